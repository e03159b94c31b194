-- Stores one setting of a cache. KEYS: the hash. The response is 0 if the attempt is late.
-- Only a mirrored hash has a version; see client/mirror.h.
--
-- A full Redis checks only the first write, and accepts an HDEL. It thus still changes a setting,
-- and adds one while the hash is small. A cache need not have a setting to exist.
--- @include "caches/cache_lease.lua"
local RESERVE = 4096 -- fields
if is_late(ARGV[RK_CACHE_SETTING_UNTIL_US]) then return 0 end

-- A new version would hide a rollback, so the change waits until a node has restored the hash.
local version = tonumber(redis.call('HGET', KEYS[1], ''))
if version and version < ARGV[RK_CACHE_SETTING_VERSION] + 0 then
    return redis.error_reply('TRYAGAIN the cache settings are being restored')
end

if redis.call('HEXISTS', KEYS[1], ARGV[RK_CACHE_SETTING_FIELD]) == 1 or
    redis.call('HLEN', KEYS[1]) < RESERVE then
    redis.call('HDEL', KEYS[1], '\0')
end
if ARGV[RK_CACHE_SETTING_VALUE] == '' then
    redis.call('HDEL', KEYS[1], ARGV[RK_CACHE_SETTING_FIELD])
else
    redis.call('HSET', KEYS[1], ARGV[RK_CACHE_SETTING_FIELD], ARGV[RK_CACHE_SETTING_VALUE])
end
if ARGV[RK_CACHE_SETTING_DELETED] ~= '' then
    redis.call('HDEL', KEYS[1], ARGV[RK_CACHE_SETTING_DELETED])
end
if version then
    redis.call('HSET', KEYS[1], '', string.format('%.0f', math.max(version + 1, now_us)))
end
return 1
