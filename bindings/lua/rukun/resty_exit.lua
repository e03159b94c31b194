-- Ends the long waits of rukun.resty when nginx reloads or stops, because a worker process exits
-- only after its last timer and request. A wait that is nearly over continues.

local now = require("rukun.resty_leases").now

local ngx = ngx

local SHORT_SECONDS, CHECK_SECONDS = 60, 0.2

local exit = {}

--- Whether a wait that lasts until `ends` must end now.
function exit.ends_wait(ends)
    return ngx.worker.exiting() and ends - now() > SHORT_SECONDS
end

function exit.failure()
    return nil, "the nginx worker process is exiting", "cancelled",
        { outcome = "not_done", retryable = false }
end

local function watch(ends)
    while not exit.ends_wait(ends) do ngx.sleep(CHECK_SECONDS) end
    local _, message, code, details = exit.failure()
    details.outcome = "unknown" -- the request may be granted at this moment
    return true, nil, message, code, details
end

--- Returns the four results of request(), a long poll that is part of a wait until `ends`.
--- Killing its thread closes its connection, which cancels the poll.
function exit.race(ends, request)
    if exit.ends_wait(ends) then return exit.failure() end
    if ends - now() <= SHORT_SECONDS then return request() end
    local poll = ngx.thread.spawn(function() return pcall(request) end)
    local watcher = ngx.thread.spawn(watch, ends)
    local _, ok, result, message, code, details = ngx.thread.wait(poll, watcher)
    ngx.thread.kill(poll)
    ngx.thread.kill(watcher)
    if not ok then error(result, 0) end
    return result, message, code, details
end

return exit
