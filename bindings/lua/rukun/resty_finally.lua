-- A `finally` that also runs if nginx ends the request, as after ngx.exit or a client's abort.
--
-- nginx then drops the request's threads without any notice. A light thread therefore counts beats
-- while the function runs, and a timer cleans up when they stop. Both count their own turns instead
-- of the time, so a function that blocks the worker process is not taken for dead.

local now = require("rukun.resty_leases").now
local versions = require "rukun.versions"

local ngx = ngx

local BEAT_SECONDS, CHECK_SECONDS, MISSED_MAX = 0.1, 0.15, 3
local BEATS_MAX = 600 -- as long as the longest fill token
local TIMER_LOST_SECONDS = 1 -- nginx drops a timer without notice if too many are running
-- nginx keeps about 250 bytes of each ended thread until its request or timer ends.
local THREADS_PER_REQUEST_MAX = 1000

local guards, newest = {}, 0
local timer -- the current one, with the time at which it was started or last ran
local thread_counts = setmetatable({}, { __mode = "k" }) -- by ngx.ctx

-- nginx does not kill this thread with its parent, and it must not keep the request open.
local function beat(guard, parent)
    for _ = 1, BEATS_MAX do
        ngx.sleep(BEAT_SECONDS)
        if coroutine.status(parent) == "dead" then return end
        guard.missed = 0
    end
    guards[guard] = nil
end

-- Inner guards come first, as if the stack were unwound.
local function take_abandoned()
    local abandoned = {}
    for guard in pairs(guards) do
        guard.missed = guard.missed + 1
        if guard.missed > MISSED_MAX then abandoned[#abandoned + 1], guards[guard] = guard, nil end
    end
    table.sort(abandoned, function(a, b) return a.number > b.number end)
    return abandoned
end

local function clean_up(abandoned)
    for _, guard in ipairs(abandoned) do guard.done(false) end
end

-- nginx limits its timers, so a worker process uses one.
local function watch(_, own)
    while next(guards) do
        ngx.sleep(CHECK_SECONDS)
        if timer ~= own then return end
        own.seen_at = now()
        local abandoned = take_abandoned()
        if abandoned[1] then ngx.thread.spawn(clean_up, abandoned) end
    end
    if timer == own then timer = nil end
end

local function ensure_timer()
    if timer and now() - timer.seen_at < TIMER_LOST_SECONDS then return end
    timer = { seen_at = now() }
    ngx.timer.at(0, watch, timer)
end

--- Like versions.finally. `done` may run in a timer.
return function(done, run)
    local count = (thread_counts[ngx.ctx] or 0) + 1
    if count > THREADS_PER_REQUEST_MAX then return versions.finally(done, run) end
    thread_counts[ngx.ctx], newest = count, newest + 1
    local guard = { done = done, number = newest, missed = 0 }
    guards[guard] = true
    ensure_timer()
    local thread = ngx.thread.spawn(beat, guard, (coroutine.running()))
    return versions.finally(function(has_returned)
        guards[guard] = nil
        ngx.thread.kill(thread)
        done(has_returned)
    end, run)
end
