-- Leader election for rukun.resty. As in all SDKs, the leader holds the lock election/NAME, and
-- its owner is a unique ID, "=" and its value. The leadership has a lease, which extend() restarts.

local exit = require "rukun.resty_exit"
local options_of = require "rukun.options"
local now = require("rukun.resty_leases").now

local milliseconds, check, set = options_of.milliseconds, options_of.check, options_of.set
local ngx = ngx

local PREFIX = "election/"
local NAME_MAX, VALUE_MAX = 512 - #PREFIX, 400
local POLL_SECONDS = 0.2

local outages = set("connect", "unavailable", "unknown_outcome", "busy")

local function failure(message, code)
    return nil, message, code, { outcome = "not_done", retryable = code == "wait_timeout" }
end

local function value_of(owner) return owner:match("=(.*)") or "" end

local function end_of(wait)
    if wait == nil or wait == math.huge then return math.huge end
    return now() + milliseconds(wait, "wait", 2) / 1000
end

-- A lock with `client` and `resign`.
local function resign(lock, to)
    if to == nil then return lock:release() end
    if not lock:check() then return failure(select(2, lock:check())) end
    local info, message, code, details = lock.client:call("lock.info", { resource = lock.name })
    if not info then return nil, message, code, details end
    for _, waiter in ipairs(info.waiters) do
        if value_of(waiter.owner) == to then
            if not lock:check() then return failure(select(2, lock:check())) end
            local response
            response, message, code, details = lock.client:call("lock.release", {
                resource = lock.name, owner = lock.owner, fence = lock.fence, to = waiter.owner })
            if response then return true end
            -- Sending the request has ended the safe time. Only a renewal can restore it.
            if details.outcome == "not_done" and code ~= "not_owner" then lock:extend() end
            return nil, message, code, details
        end
    end
    return failure("no candidate has the value " .. tostring(to), "not_found")
end

local Election = {}
Election.__index = Election

local campaign_known = set("wait", "lease", "priority")

--- Waits until this candidate leads. Returns a lock that also has resign(to); or nil, message,
--- code. value: up to 400 bytes that others see. options: wait (nil: forever), lease, priority.
--- After 60 seconds or an outage, the candidate waits again at the end of the line.
function Election:campaign(value, options)
    options, value = check(options, campaign_known), value or ""
    if type(value) ~= "string" then error("value: expected string, got " .. type(value), 2) end
    if #value > VALUE_MAX then
        return failure("value: longer than " .. VALUE_MAX .. " bytes", "out_of_bounds")
    end
    local ends, wait = end_of(options.wait), options.wait
    while true do
        local lock, message, code, details = exit.race(ends, function()
            return self.client:lock(PREFIX .. self.name, {
                owner = self.client.calls:new_owner() .. "=" .. value, wait = wait,
                lease = options.lease, priority = options.priority })
        end, true)
        if lock then
            lock.client, lock.resign = self.client, resign
            return lock
        end
        if code ~= "wait_timeout" and not outages[code] or now() >= ends then
            return nil, message, code, details
        end
        if code ~= "wait_timeout" then ngx.sleep(POLL_SECONDS) end
        wait = math.max(ends - now(), 0.001) -- 0 would fail with held
    end
end

--- The leader's value and fence; or nil, message, code (not_found: there is no leader).
function Election:leader()
    local info, message, code, details =
        self.client:call("lock.info", { resource = PREFIX .. self.name })
    if not info then return nil, message, code, details end
    local holder = info.holders[1]
    if not holder then return failure("election " .. self.name .. " has no leader", "not_found") end
    return value_of(holder.owner), holder.fence
end

--- An iterator over the value and fence of the leader, and then of each new one. It ends after
--- `wait` seconds without a change (nil: never). options.vacancies: also yield false, 0 when
--- there is no leader.
function Election:observe(wait, options)
    local has_vacancies, seen = check(options, set("vacancies")).vacancies, nil
    return function()
        local ends = end_of(wait)
        while true do
            if exit.ends_wait(ends, true) then return exit.cancel() end
            local value, fence, code, details = self:leader()
            if code == "not_found" and has_vacancies then value, fence = false, 0 end
            if value ~= nil and fence ~= seen then
                seen = fence
                return value, fence
            end
            local is_over = now() >= ends
            if code and code ~= "not_found" and (is_over or not outages[code]) then
                return nil, fence, code, details
            end
            if is_over then return failure("the leader did not change", "wait_timeout") end
            ngx.sleep(math.max(math.min(POLL_SECONDS, ends - now()), 0.001))
        end
    end
end

return function(client, name)
    if type(name) ~= "string" or name == "" or #name > NAME_MAX then
        error("election: the name must be a string of 1 to " .. NAME_MAX .. " bytes", 2)
    end
    return setmetatable({ client = client, name = name }, Election)
end
