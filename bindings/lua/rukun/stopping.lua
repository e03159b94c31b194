-- The graceful stop of queue:run after SIGTERM. stopping.i has the signal handler.

local core = require "rukun.calls"
local versions = require "rukun.versions"

local stopping = { is_stopping = core.is_stopping }

local stopped = {} -- the topics whose run SIGTERM has ended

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

--- Calls run(), the loop of a worker, and returns its results. A program that restarts a run in a
--- loop would outlive the signal, so a second run of a stopped topic ends the process.
function stopping.guard(label, run)
    if stopped[label] then core.terminate() end
    core.worker_begin()
    return stopping.finally(function()
        if core.worker_end() then stopped[label] = true end
    end, run)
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

--- Whether this is the error that lua(1) raises at Ctrl-C.
function stopping.is_interrupt(problem)
    return type(problem) == "string" and
        (problem == "interrupted!" or problem:find(":%d+: interrupted!$") ~= nil)
end

return stopping
