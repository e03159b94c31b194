-- The private module as the layer uses it. In a task of rukun.async a call does not block: it
-- is started, and the coroutine rests until it has ended. All else is as it is.

local core = require "rukun._rukun"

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

return calls
