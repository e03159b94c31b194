-- The graceful stop of queue:run after SIGTERM. stopping.i has the signal handler.

local core = require "rukun.calls"
local versions = require "rukun.versions"

local stopping = { is_stopping = core.is_stopping }

local has_stopped = false -- SIGTERM has ended a run

local can_yield_in_pcall = _VERSION ~= "Lua 5.1" or rawget(_G, "jit") ~= nil

local function after(done, ...)
    done()
    return ...
end

--- Like versions.finally. A task of Lua 5.1 cannot wait inside pcall, so an error skips done().
function stopping.finally(done, work, ...)
    if can_yield_in_pcall or not core.loops[coroutine.running()] then
        return versions.finally(done, work, ...)
    end
    return after(done, work(...))
end

local function worker_end(worker)
    if worker.has_ended then return end
    worker.has_ended = true
    if core.worker_end() then has_stopped = true end
end

--- Calls run(), the loop of a worker, and returns its results. A program that restarts a run in a
--- loop would outlive the signal, so any run after a stopped one ends the process.
function stopping.guard(run)
    if has_stopped then core.terminate() end
    core.worker_begin()
    -- The finalizer covers a coroutine that is never resumed.
    local worker = setmetatable({}, { __gc = worker_end })
    return stopping.finally(function() worker_end(worker) end, run)
end

--- Calls work(...). After SIGTERM, a call in it is cancelled once it has waited for `grace`
--- seconds. The work must not include a handler.
function stopping.within(grace, work, ...)
    local running = coroutine.running()
    local loop = core.loops[running]
    local function set(seconds)
        if loop then loop:stop_after(running, seconds) else core.stop_after(seconds) end
    end
    set(grace)
    return stopping.finally(function() set(nil) end, work, ...)
end

return stopping
