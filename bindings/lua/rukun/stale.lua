-- The option stale_if_error of memoize: an expired entry covers for a failing function.
--
-- The entry is stored with a soft TTL, and outlives it by the longer of stale and stale_if_error.
-- A node returns a stale entry at once, so the callers that must not get it wait on a second key,
-- the retry key. Its fill token selects who runs the function, and its value marks a recent
-- failure. See docs/internals/sdk-formats.md.

local versions = require "rukun.versions"

local stale = {}

-- After a failure, the function rests until the mark is stale. While the mark exists, callers get
-- the old value without waiting for the next attempt.
local REST_MS, MARK_MS = 1000, 61000

--- For how many seconds an entry outlives its TTL.
function stale.keep(options) return math.max(options.stale or 0, options.stale_if_error or 0) end

function stale.covers_errors(options) return (options.stale_if_error or 0) > 0 end

local function is_within(response, options, span)
    return not response.stale or
        span > 0 and (response.ttl_ms or math.huge) >= (stale.keep(options) - span) * 1000
end

--- Whether a caller may get the entry of a response although the function has not failed.
function stale.may_serve(response, options)
    return not stale.covers_errors(options) or is_within(response, options, options.stale or 0)
end

-- Reads the entry again, because it may have been invalidated meanwhile.
local function fallback(cache, key, options)
    local response = cache:call("cache.get", { key = key, consistency = "linearizable" })
    if response and response.found and is_within(response, options, options.stale_if_error) then
        return response
    end
    return nil
end

local function mark_failure(cache, retry_key)
    cache:call("cache.put",
               { key = retry_key, value = true, soft_ttl_ms = REST_MS, ttl_ms = MARK_MS })
end

local function report(key, options, failure)
    if options.on_error then return options.on_error(failure[1], failure[2]) end
    io.stderr:write("rukun: the function for ", key, " failed; returning the stale value: ",
                    tostring(failure[1]), "\n")
end

--- Replaces a stale entry, and returns what call.fill returns or else the old value. `call` has
--- key, options, wait_for_turn(key), value_of(response), fill(), is_running (of the function), and
--- failure: a list of what the function has raised or returned after nil.
function stale.refresh(cache, call)
    local key, options = call.key, call.options
    local old, message, code = cache:call("cache.get", { key = key })
    if not old then return nil, message, code end
    if not old.stale then return call.fill() end
    local retry_key = string.format("%s/retry/%.0f", key, old.version)
    local may_serve = stale.may_serve(old, options)
    local turn
    turn, message, code = call.wait_for_turn(retry_key, may_serve and 0 or nil)
    if not turn then return nil, message, code end
    if not turn.fill_token then
        -- A function that outlasts the whole wait counts as failed.
        old = may_serve and old or
            (turn.found or turn.has_timed_out) and fallback(cache, key, options)
        if old and old.stale and turn.has_timed_out then mark_failure(cache, retry_key) end
        if old then return call.value_of(old) end
    end
    local function pass_on()
        -- nginx has ended the function's thread or request, as after a timeout.
        if call.is_running then mark_failure(cache, retry_key) end
        if not turn.fill_token then return end
        cache:call("cache.get", { key = retry_key, fill_token = turn.fill_token })
    end
    return cache.backend.finally(pass_on, function()
        local outcome = versions.pack(pcall(call.fill))
        old = call.failure and fallback(cache, key, options)
        if not old then
            if not outcome[1] then error(outcome[2], 0) end
            return versions.unpack(outcome, 2, outcome.n)
        end
        mark_failure(cache, retry_key)
        local failure = call.failure
        call.failure = nil
        report(key, options, failure)
        return call.value_of(old)
    end)
end

return stale
