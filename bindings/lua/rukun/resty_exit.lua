-- Ends the long waits of rukun.resty when nginx reloads or stops, because a worker process exits
-- only after its last timer and request. A request has a visitor, so its waits continue, apart
-- from an election without a time limit. A wait that is nearly over continues anywhere.

local now = require("rukun.resty_leases").now

local ngx = ngx

local SHORT_SECONDS, CHECK_SECONDS = 60, 0.2

local exit = {}

local function may_end(ends, is_election)
    return is_election and ends == math.huge or
        ngx.get_phase() == "timer" and ends - now() > SHORT_SECONDS
end

--- Whether a wait that lasts until `ends` must end now.
function exit.ends_wait(ends, is_election)
    return ngx.worker.exiting() and may_end(ends, is_election)
end

local function failure(outcome)
    return nil, "the nginx worker process is exiting", "cancelled",
        { outcome = outcome, retryable = false }
end

--- Sleeps first, because a caller that repeats the call in a loop would block the worker.
function exit.cancel()
    ngx.sleep(CHECK_SECONDS)
    return failure("not_done")
end

local function watch(ends, is_election)
    while not exit.ends_wait(ends, is_election) do ngx.sleep(CHECK_SECONDS) end
    return true, failure("unknown") -- the request may be granted at this moment
end

--- Returns the four results of request(), a long poll that is part of a wait until `ends`.
--- Killing its thread closes its connection, which cancels the poll.
function exit.race(ends, request, is_election)
    if exit.ends_wait(ends, is_election) then return exit.cancel() end
    if not may_end(ends, is_election) then return request() end
    local poll = ngx.thread.spawn(function() return pcall(request) end)
    local watcher = ngx.thread.spawn(watch, ends, is_election)
    local _, ok, result, message, code, details = ngx.thread.wait(poll, watcher)
    ngx.thread.kill(poll)
    ngx.thread.kill(watcher)
    if not ok then error(result, 0) end
    return result, message, code, details
end

return exit
