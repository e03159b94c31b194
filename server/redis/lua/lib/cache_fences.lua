-- The highest fencing tokens of a cache key: a hash from the fence_name, or '', to the token. Those
-- of a hash tag are stored under the key `{tag}`.
local FENCE_TTL_MS = 86400000

local function fence_read(key, name) return tonumber(redis.call('HGET', key, name) or 0) end

local function fence_store(key, name, fence)
    redis.call('HSET', key, name, fence)
    redis.call('PEXPIRE', key, FENCE_TTL_MS)
end
