-- Calls the handler of queue:run within its rate limit and its timeout.

local core = require "rukun.calls"
local failures = require "rukun.failures"
local shared = require "rukun.jobs"
local values = require "rukun.values"

local HOOK_INSTRUCTIONS = 10000 -- between two checks of the clock
local OUTAGE_SNOOZE_SECONDS = 1
local SPREAD_SECONDS_MAX = 60 -- over which denied jobs are spread

local handlers = {}

--- The failure reason if the job's handler has run out of time, otherwise nil.
function handlers.timeout_of(job)
    if not job.times_out_at or job.is_settled or core.clock_now() < job.times_out_at then
        return nil
    end
    return string.format("the handler exceeded its timeout of %g s", job.timeout)
end

-- A hook raises an error in Lua code that runs too long. It cannot interrupt a C function, so the
-- keepalive ends too, and another worker gets the job.
local function call_with_timeout(handle, job, timeout)
    job.timeout, job.times_out_at = timeout, core.clock_now() + timeout
    if job.keepalive then
        core.keepalive_stop_after(job.keepalive, values.milliseconds(timeout, "timeout"))
    end
    local hook, mask, count = debug.gethook()
    local function restore()
        if type(hook) == "function" then debug.sethook(hook, mask, count) else debug.sethook() end
    end
    local ok, result, reason = failures.call(function()
        debug.sethook(function()
            local expired = handlers.timeout_of(job)
            if not expired then return end
            restore()
            error(expired, 0)
        end, "", HOOK_INSTRUCTIONS)
        local returned = handle(job)
        restore()
        return returned
    end, job, restore)
    local expired = ok and handlers.timeout_of(job)
    if expired then return false, expired, expired end
    return ok, result, reason
end

-- Returns a function that takes a token. It returns the seconds to snooze, or false if the job may
-- run, or nil and a message. Each denied job gets a later turn, because with the same delay for
-- all, a backlog would return for every single token.
local function admission(limiter)
    local interval, next_turn = (limiter.fields.per_ms or 1000) / limiter.fields.rate / 1000, 0
    return function()
        local allowed, details, code = limiter:take()
        if allowed then return false end
        if shared.outages[code] or code == "busy" then return OUTAGE_SNOOZE_SECONDS end
        if allowed == nil then return nil, details end
        local earliest = core.clock_now() + details.retry_after
        local ahead = math.max(next_turn - earliest, 0)
        if ahead > SPREAD_SECONDS_MAX then
            return details.retry_after + SPREAD_SECONDS_MAX * (1 + math.random()) / 2
        end
        next_turn = earliest + ahead + interval
        return details.retry_after + ahead
    end
end

--- Returns a function of a job, with the results of failures.call. options: timeout, limit.
function handlers.new(handle, options)
    local timeout, limiter = options.timeout, options.limit
    if values.milliseconds(timeout, "timeout", 2) == 0 then error("timeout: must be above 0", 3) end
    if limiter ~= nil and (getmetatable(limiter) or {}).__name ~= "rukun.Limiter" then
        error("limit: expected client:limiter(...), got " .. type(limiter), 3)
    end
    local admit = limiter and admission(limiter)
    return function(job)
        if admit then
            local delay, message = admit()
            if delay == nil then return false, message, message end
            if delay then
                job:snooze(delay)
                return true
            end
        end
        if timeout then return call_with_timeout(handle, job, timeout) end
        return failures.call(handle, job)
    end
end

return handlers
