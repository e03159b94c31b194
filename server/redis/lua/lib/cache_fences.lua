-- The highest fencing tokens of a cache key: a hash from the fence_name, or '', to the token. Those
-- of a hash tag are stored under the key `{tag}`.
local function fence_read(key, name) return tonumber(redis.call('HGET', key, name) or 0) end

local function fence_store(key, name, fence)
    redis.call('HSET', key, name, fence)
    redis.call('PEXPIRE', key, 86400000)
end
