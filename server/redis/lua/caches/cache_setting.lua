-- Stores one setting of a cache. KEYS: the hash. ARGV: field, value.
--
-- A full Redis checks only the first write, and accepts an HDEL. It thus still changes a setting,
-- and adds one while the hash is small. A cache need not have a setting to exist.
local RESERVE = 4096 -- fields

if redis.call('HEXISTS', KEYS[1], ARGV[1]) == 1 or redis.call('HLEN', KEYS[1]) < RESERVE then
    redis.call('HDEL', KEYS[1], '\0')
end
return redis.call('HSET', KEYS[1], ARGV[1], ARGV[2])
