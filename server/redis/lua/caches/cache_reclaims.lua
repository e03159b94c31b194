-- The caches with invalid entries or unused tags: see caches_reclaim.c.
--
-- KEYS: a hash from a cache to "<ID> <when it was last emptied, in µs, or 0>". Each `add` changes
-- the ID, so that a pass that began earlier does not finish the task.
--- @include "lib/clock.lua"
local TASKS_MAX = 16384 -- beyond that, the memory of a cache follows its TTLs
local cache = ARGV[RK_CACHE_TASK_NAME]
local stored = redis.call('HGET', KEYS[1], cache)
if ARGV[RK_INDEX_OP] == 'finish' then
    if stored == ARGV[RK_CACHE_TASK_VALUE] then redis.call('HDEL', KEYS[1], cache) end
elseif stored or redis.call('HLEN', KEYS[1]) < TASKS_MAX then
    local id, emptied_us = (stored or '0 0'):match('(%d+) (%d+)')
    redis.call('HDEL', KEYS[1], cache) -- a full Redis checks only the first write
    redis.call('HSET', KEYS[1], cache, string.format('%.0f %.0f', math.max(now_us, id + 1),
        math.max(emptied_us + 0, ARGV[RK_CACHE_TASK_VALUE] + 0)))
end
return {0}
