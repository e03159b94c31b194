-- Caches. Made by client:cache(name).

local core = require "rukun.calls"
local json = require "rukun.json"
local stale = require "rukun.stale"
local values = require "rukun.values"
local versions = require "rukun.versions"

local Cache = {}
Cache.__index = Cache
Cache.__name = "rukun.Cache"

--- The value, its version and whether it is stale; nil alone if there is none; or nil,
--- message, code. Never older than what this client has seen or written.
function Cache:get(key)
    local found, message, code, details
    if self.near then
        found, message, code, details = core.near_get(self.near, key)
    else
        found, message, code, details = core.cache_get(self.client.handle, self.name, key)
    end
    if message then return nil, message, code, details end
    if found == nil then return nil, nil, nil end
    local value, problem, problem_code = values.decode(core.value_data(found),
                                                       core.value_encoding(found))
    if value == nil then return nil, problem, problem_code end
    return value, core.value_version(found), core.value_is_stale(found) ~= 0
end

local put_known = values.set("ttl", "soft_ttl", "if_version", "if_absent", "fence",
                             "fence_name", "raw")

--- Stores a value: its version, or nil, message, code (version_mismatch, exists,
--- stale_fence). options: ttl and soft_ttl (seconds), if_version, if_absent, fence,
--- fence_name, raw.
function Cache:put(key, value, options)
    options = values.check(options, put_known)
    return core.cache_put(self.client.handle, self.name, key,
                          values.encode(value, options.raw), {
        ttl_ms = values.milliseconds(options.ttl, "ttl"),
        soft_ttl_ms = values.milliseconds(options.soft_ttl, "soft_ttl"),
        if_version = values.number(options.if_version, "if_version", 1, 0),
        if_absent = options.if_absent,
        fence = values.number(options.fence, "fence", 1, 0),
        fence_name = options.fence_name,
    })
end

--- Whether the key was there (and is gone now); or nil, message, code.
function Cache:delete(key, options)
    options = values.check(options, values.set("if_version"))
    return core.cache_delete(self.client.handle, self.name, key,
                             values.number(options.if_version, "if_version", 1, 0) or 0)
end

--- Adds to a counter, which begins at options.initial (0): its value, or nil, message, code.
function Cache:add(key, delta, options)
    options = values.check(options, values.set("initial", "ttl"))
    return core.cache_add(self.client.handle, self.name, key, delta or 1,
                          options.initial or 0,
                          values.milliseconds(options.ttl, "ttl") or 0)
end

--- A table of the values of those keys that have one; or nil, message, code.
function Cache:get_many(keys)
    if values.length(keys, "keys") == 0 then return {} end
    keys = { versions.unpack(keys) } -- another task may change the caller's table
    local batch, message, code, details = core.cache_get_many(self.client.handle, self.name, keys)
    if not batch then return nil, message, code, details end
    local found = {}
    for i, key in ipairs(keys) do
        local data, encoding = core.values_item(batch, i - 1)
        if data then
            found[key], message, code = values.decode(data, encoding)
            if found[key] == nil then return nil, message, code end
        end
    end
    return found
end

function Cache:call(operation, fields)
    local request = {}
    for name, value in pairs(fields or {}) do request[name] = value end
    if self.name ~= "" then request.cache = self.name end
    return self.client:call(operation, request)
end

--- Whether the key is there; from now on it lives for `ttl` seconds.
function Cache:touch(key, ttl)
    local answer, message, code, details = self:call("cache.touch", {
        key = key, ttl_ms = values.milliseconds(ttl, "ttl") })
    if not answer then return nil, message, code, details end
    return answer.touched
end

--- How many entries were removed: all, or those whose keys begin with prefix.
function Cache:invalidate(prefix)
    local answer, message, code, details = self:call("cache.invalidate", { prefix = prefix })
    if not answer then return nil, message, code, details end
    return answer.count
end

function Cache:stats() return self:call("cache.stats") end

function Cache:configure(settings) return self:call("cache.configure", settings) end

-- memoize --------------------------------------------------------------------------------

-- A function whose data change again and again while it computes is called so often; then its
-- result is given, and not kept.
local TRIES_MAX = 4

-- As it will come from the cache.
local function as_kept(result) return values.decode(versions.unpack(values.encode(result))) end

local function times_of(options)
    local keep = stale.keep(options)
    return options.ttl + keep, keep > 0 and options.ttl or nil
end

local function compute_and_put(self, key, compute, options)
    local result = compute()
    if result == nil then return nil end
    local ttl, soft_ttl = times_of(options)
    local _, message, code = self:put(key, result, { ttl = ttl, soft_ttl = soft_ttl })
    return as_kept(result), message, code
end

-- Nodes of 0.1.0 give all callers the right to fill: a lock keeps them apart.
local function remembered_locked(self, key, compute, options, value)
    local wait = options.wait or 30
    if value ~= nil then wait = 0 end -- someone else is at it already
    local lock, message, code = self.client:lock("memoize/" .. self.name .. "/" .. key,
                                                 { wait = wait })
    if not lock then
        if code ~= "held" and code ~= "wait_timeout" then return nil, message, code end
        if value ~= nil then return value end
        return compute_and_put(self, key, compute, options)
    end
    return versions.finally(function() lock:release() end, function()
        local again, _, still_stale = self:get(key)
        if again ~= nil and not still_stale then return again end
        return compute_and_put(self, key, compute, options)
    end)
end

-- What it computed, and whether it is settled: not where the key was changed since, for then
-- it may be of older data.
local function fill(self, key, turn, compute, options)
    local token = turn.fill_token
    local is_used = not token
    local function pass_on() -- to the next one, at once
        if not is_used then self:call("cache.get", { key = key, fill_token = token }) end
    end
    return versions.finally(pass_on, function()
        local result = compute()
        if result == nil then return nil, true end
        local kept = as_kept(result)
        local ttl, soft_ttl = times_of(options)
        local answer, message, code = self:call("cache.put", {
            key = key, value = result, fill_token = token,
            if_version = not token and turn.version or nil,
            ttl_ms = values.milliseconds(ttl, "ttl"),
            soft_ttl_ms = values.milliseconds(soft_ttl, "ttl"),
        })
        is_used = is_used or answer ~= nil or code == "void_token"
        if code == "void_token" or code == "version_mismatch" then return kept, false end
        return kept, true, message, code
    end)
end

local TAKEOVER_VERSION = 16 -- of the state machine

-- A response with the value, a fill token or neither. After a whole wait, the token passes to
-- only one waiter. A node that cannot issue tokens responds at once.
local function wait_for_turn(self, key, token, wait_ms)
    local takeover_ms
    while true do
        local began = core.clock_now()
        local answer, message, code, details = self:call("cache.get", {
            key = key, fill_token = token, wait_ms = wait_ms, takeover_ms = takeover_ms,
            fill_ms = math.max(10000, math.min(wait_ms, 60000)),
        })
        if wait_ms > 0 and wait_ms < 10000 and
            core.client_machine_version(self.client.handle) >= TAKEOVER_VERSION then
            takeover_ms = wait_ms
        end
        local is_passed_on = (wait_ms >= 10000 or takeover_ms) and
            core.clock_now() - began >= wait_ms / 2000
        if not answer or answer.found or answer.fill_token or not is_passed_on then
            return answer, message, code, details
        end
    end
end

local function wait_ms_of(options)
    return values.milliseconds(math.min(options.wait or 30, 600), "wait")
end

local function get_or_fill(self, key, compute, options, value)
    local wait_ms = wait_ms_of(options)
    local token, result = "none", nil -- nodes of 0.1.0 know no such field of cache.get
    for _ = 1, TRIES_MAX do
        local answer, message, code, details = wait_for_turn(self, key, token, wait_ms)
        if not answer then
            local field = type(details) == "table" and details.field
            if field ~= "fill_token" then return nil, message, code end
            return remembered_locked(self, key, compute, options, value)
        end
        token = answer.fill_token
        if not token and answer.found and stale.may_serve(answer, options) then
            return answer.value
        elseif not token and not answer.found then
            result = compute() -- someone else is at it for longer than we wait
            if result == nil then return nil end
            return as_kept(result)
        end
        local is_settled
        result, is_settled, message, code = fill(self, key, answer, compute, options)
        if is_settled then return result, message, code end
    end
    return result
end

local function remembered(self, call, compute)
    local key, options = call.key, call.options
    local value, version, is_stale = self:get(key)
    if value == nil and version then return nil, version, is_stale end -- an error
    if value ~= nil and not is_stale then return value end
    function call.fill() return get_or_fill(self, key, compute, options, value) end
    if value == nil or not stale.covers_errors(options) then return call.fill() end
    function call.wait_for_turn(other, wait_ms)
        return wait_for_turn(self, other, nil, wait_ms or wait_ms_of(options))
    end
    return stale.refresh(self, call)
end

-- The calls of the function itself keep their deadlines.
local function remembered_while_available(self, call, compute)
    local before = core.retry_use(core.RETRY_WHILE_AVAILABLE)
    local function compute_as_before()
        core.retry_use(before)
        local result = compute()
        core.retry_use(core.RETRY_WHILE_AVAILABLE)
        return result
    end
    return versions.finally(function() core.retry_use(before) end, function()
        return remembered(self, call, compute_as_before)
    end)
end

local memoize_known = values.set("ttl", "stale", "stale_if_error", "name", "wait", "key",
                                 "on_error")

-- Which text tells calls apart.
local function text_of(options, ...)
    if options.key then return tostring(options.key(...)) end
    local arguments, last = json.array({ ... }), select("#", ...)
    while last > 0 and arguments[last] == nil do last = last - 1 end -- as if not given
    for i = 1, last do
        if arguments[i] == nil then arguments[i] = json.null end
    end
    local text, message = json.encode(arguments)
    if not text then error("memoize: " .. message, 4) end
    return text
end

local function key_of(options, ...)
    local key = options.name .. "/" .. text_of(options, ...)
    if #key > 300 then error("memoize: the arguments exceed the 300-byte key limit", 3) end
    return key
end

-- Runs f. call.result is what it returned. call.failure is what it raised, or returned after nil.
local function run(call, f, arguments)
    local outcome
    if stale.covers_errors(call.options) then
        outcome = versions.pack(pcall(f, versions.unpack(arguments, 1, arguments.n)))
    else
        outcome = versions.pack(true, f(versions.unpack(arguments, 1, arguments.n)))
    end
    if not outcome[1] then
        call.failure = versions.pack(outcome[2])
        error(outcome[2], 0)
    end
    call.has_run, call.result, call.failure = true, outcome[2], nil
    if outcome[2] == nil and outcome[3] ~= nil then
        call.failure = versions.pack(versions.unpack(outcome, 3, outcome.n))
    end
    return call.result
end

local function result_of(self, call, compute)
    local on_error = call.options.on_error
    if not on_error then return remembered(self, call, compute) end
    local value, message, code = remembered_while_available(self, call, compute)
    if not message then return value end
    on_error(message, code)
    if not call.has_run then compute() end
    if call.result == nil then return nil end
    return as_kept(call.result)
end

-- The options of each memoized function.
local memoized = setmetatable({}, { __mode = "k" })

--- A function that keeps what f returned for its arguments for options.ttl seconds. On a
--- miss one caller in the whole cluster computes; the others wait for it. What is deleted or
--- invalidated meanwhile counts: it is called again, and what it found before is not kept.
--- With options.stale the old value is given for so many seconds more, to all but the one
--- that computes. options.name is needed: functions have no names of their own.
--- options.key gets the arguments and gives the text that tells calls apart. options.on_error
--- gets message and code where the cache cannot be used, and f's own result is given; without
--- it they are returned after nil. If f returns nil, nothing is cached, and its caller also
--- gets the results after nil. For options.stale_if_error seconds after the TTL, callers get the
--- old value if f raises an error or returns nil and a message. The error then goes to
--- options.on_error, or else to stderr.
function Cache:memoize(f, options)
    options = values.check(options, memoize_known)
    values.callable(f, "memoize")
    if type(options.name) ~= "string" then error("memoize: options.name is required", 2) end
    if not options.ttl or options.ttl <= 0 then error("memoize: options.ttl must be > 0", 2) end
    values.milliseconds(options.stale_if_error, "stale_if_error")
    local function read(...)
        local call = { key = key_of(options, ...), options = options }
        local arguments = versions.pack(...)
        local value, message, code =
            result_of(self, call, function() return run(call, f, arguments) end)
        if value == nil and call.failure then
            return nil, versions.unpack(call.failure, 1, call.failure.n)
        end
        if message == nil then return value end
        return value, message, code
    end
    memoized[read] = options
    return read
end

--- Deletes the result of a memoized function for these arguments. Returns whether there was one,
--- or nil, message, code.
function Cache:forget(f, ...)
    if not memoized[f] then error("forget: expected a function that memoize has returned", 2) end
    local key = key_of(memoized[f], ...)
    return self:delete(key)
end

function Cache:__tostring()
    return "rukun.Cache " .. self.name
end

--- Of a near cache: whether hits are served now (live), and counters; else nil.
function Cache:near_stats()
    return self.near and core.near_stats_take(self.near)
end

local near_known = values.set("bytes_max", "stale")

-- All of a client share one near cache for a name.
local function near_of(client, name, options)
    options = values.check(options ~= true and options or nil, near_known)
    client.nears = client.nears or {}
    if client.nears[name] then return client.nears[name] end
    local near, message, code = core.near_open(client.handle, name, {
        bytes_max = options.bytes_max,
        stale_ms = values.milliseconds(options.stale, "stale"),
    })
    client.nears[name] = near
    return near, message, code
end

return function(client, name, options)
    options = values.check(options, values.set("near"))
    local cache = setmetatable({ client = client, name = name or "" }, Cache)
    if not options.near then return cache end
    local message, code
    cache.near, message, code = near_of(client, cache.name, options.near)
    if not cache.near then return nil, message, code end
    return cache
end
