-- The private module as the layer uses it. In a task of rukun.async a call does not block: it
-- is started, and the coroutine rests until it has ended. All else is as it is.

local core = require "rukun._rukun"
local json = require "rukun.json"

local calls = setmetatable({}, { __index = core })

--- The loop of each coroutine that is a task.
calls.loops = setmetatable({}, { __mode = "k" })

local numbers, task_count = setmetatable({}, { __mode = "k" }), 0

--- A number that identifies the running task, or nil outside of a task.
function calls.task_number()
    local running = coroutine.running()
    if calls.loops[running] and not numbers[running] then
        task_count = task_count + 1
        numbers[running] = task_count
    end
    return numbers[running]
end

local function same(...) return ... end
local function done(result, ...) if result == nil then return nil, ... end return true end
local function first(ids, ...) if ids == nil then return nil, ... end return ids[1] end
local function found(value, ...) if value == 0 then return nil end return value, ... end
local function flag(number, ...) if number == nil then return nil, ... end return number ~= 0 end

for name, shape in pairs {
    lock_acquire = same, lock_acquire_many = same, lock_release = done,
    lock_extend = done, lock_upgrade = done, election_campaign = same,
    queue_publish = first, queue_publish_many = same, queue_consume = same,
    queue_ack = done, queue_ack_publish = done, queue_fail = done, queue_extend = done,
    cache_put = same, cache_get = found, near_get = found, cache_delete = flag, cache_add = same,
    limit_take = same, call = same,
} do
    local block, start = core[name], core[name .. "_start"]
    calls[name] = function(...)
        local loop = calls.loops[coroutine.running()]
        if not loop then return block(...) end
        return shape(loop:await(start, ...))
    end
end

-- What a near cache has needs no rest.
local ask = calls.near_get
function calls.near_get(near, key)
    if calls.loops[coroutine.running()] then
        local known, value = core.near_find(near, key)
        if known ~= 0 then return value end
    end
    return ask(near, key)
end

-- librukun has no _start function for the next three, so a task sends the same requests itself.

function calls.election_resign(lock, to)
    if to == nil then return calls.lock_release(lock) end
    return core.election_resign(lock, to)
end

local function call_in_task(client, operation, fields)
    local request, message = json.encode(fields)
    if not request then return nil, message, "invalid", { outcome = "not_done" } end
    return done(calls.call(client, operation, request))
end

function calls.queue_reject(client, id, reason)
    if not calls.loops[coroutine.running()] then return core.queue_reject(client, id, reason) end
    return call_in_task(client, "queue.nack", { id = id, dead = true, reason = reason })
end

-- The codes with which a cluster that is too old for queue.return rejects it.
local return_unsupported = { not_found = true, invalid = true, method_not_allowed = true,
                             unavailable = true, unsupported = true }

function calls.queue_return(client, id)
    if not calls.loops[coroutine.running()] then return core.queue_return(client, id) end
    local ok, message, code, first = call_in_task(client, "queue.return", { id = id })
    if not return_unsupported[code] then return ok, message, code, first end
    local details
    ok, message, code, details = calls.queue_fail(client, id, 0, nil)
    if not ok and first.outcome == "unknown" then details.outcome = "unknown" end
    return ok, message, code, details
end

return calls
