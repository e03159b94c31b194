-- Which task of rukun.async is running, and whether it can yield here.

local versions = require "rukun.versions"

local running = {
    count = 0, -- of the tasks of all loops that have not ended
    tasks = setmetatable({}, { __mode = "kv" }), -- by coroutine
}

-- The innermost task that its loop has resumed. The running coroutine can be one of its own.
local resumed

-- Lua 5.1 and 5.2 can only try to yield. A task then yields this, and is resumed at once.
local PROBE = {}

local function after_resume(task, outer, ok, ...)
    if ok and ... == PROBE then
        return after_resume(task, outer, coroutine.resume(task.coroutine))
    end
    resumed = outer
    return ok, ...
end

--- Like coroutine.resume.
function running.resume(task, ...)
    local outer = resumed
    resumed = task
    return after_resume(task, outer, coroutine.resume(task.coroutine, ...))
end

--- The task whose own coroutine is running, or nil.
function running.own_task() return running.tasks[coroutine.running() or running] end

--- The task that runs this code, also in a nested coroutine, or nil.
function running.task() return running.own_task() or resumed end

--- The running task if it can yield here, or nil. Lua 5.1 raises if it cannot.
function running.yielding_task()
    local task = running.own_task()
    if not task then return nil end
    if versions.isyieldable then return versions.isyieldable() and task or nil end
    if task ~= resumed then return task end
    if versions.can_yield_in_pcall then return pcall(coroutine.yield, PROBE) and task or nil end
    coroutine.yield(PROBE)
    return task
end

return running
