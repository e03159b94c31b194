-- The graceful stop of queue:run after SIGTERM. stopping.i has the signal handler.

local core = require "rukun.calls"
local running = require "rukun.running"
local versions = require "rukun.versions"

local stopping = { is_stopping = core.is_stopping }

local OTHER_TASKS_SECONDS = 10

local has_stopped = false -- SIGTERM has ended a run
local callers = setmetatable({}, { __mode = "k" }) -- coroutines whose run is active, or was stopped
local others_end_at -- when the signal is raised again; math.huge once no task is left

function stopping.has_stopped() return has_stopped end

local function after(done, ...)
    done()
    return ...
end

--- Like versions.finally. A task of Lua 5.1 cannot wait inside pcall, so an error skips done().
function stopping.finally(done, work, ...)
    if versions.can_yield_in_pcall or not running.own_task() then
        return versions.finally(done, work, ...)
    end
    return after(done, work(...))
end

local function worker_end(worker)
    if worker.has_ended then return end
    worker.has_ended = true
    if core.worker_end() then has_stopped = true else callers[worker.caller] = nil end
end

--- Calls run(), the loop of a worker, and returns its results. A program that restarts a run in a
--- loop would outlive the signal, so any run after a stopped one ends the process.
function stopping.guard(run)
    if has_stopped then core.terminate() end
    core.worker_begin()
    -- The finalizer covers a coroutine that is never resumed.
    local worker = setmetatable({ caller = coroutine.running() or "main" }, { __gc = worker_end })
    callers[worker.caller] = true
    return stopping.finally(function() worker_end(worker) end, run)
end

local function is_cleaning_up()
    for caller in pairs(callers) do
        if caller == "main" or coroutine.status(caller) ~= "dead" then return true end
    end
    return false
end

--- A run has kept SIGTERM from ending the program's other tasks, so this ends the process if they
--- outlast the callers of run for too long. Tasks that start after all have ended are cleanup.
function stopping.limit_other_tasks(task_count)
    if not has_stopped or is_cleaning_up() then return end
    local now = core.clock_now()
    others_end_at = task_count == 0 and math.huge or others_end_at or now + OTHER_TASKS_SECONDS
    if now >= others_end_at then core.terminate() end
end

--- Calls work(...). After SIGTERM, a call in it is cancelled once it has waited for `grace`
--- seconds. The work must not include a handler.
function stopping.within(grace, work, ...)
    local task = running.own_task()
    local function set(seconds)
        if task then task:stop_after(seconds) else core.stop_after(seconds) end
    end
    set(grace)
    return stopping.finally(function() set(nil) end, work, ...)
end

return stopping
