-- The names of topics that have ended because they were idle: see queues_idle.c.
-- KEYS: 1 the names, by the time of their end or their last lookup. ARGV: add, find or forget, and
-- the name. The response to find is 1 if the name is there.
--
-- The end of a topic:
--
-- A topic is deleted after `queue.drop`, or when two checks at least 10 minutes apart find it
-- empty, unconfigured and idle. `idle_at` and `idle_mark` in `:info` record the first. Idempotency
-- records, fencing tokens and watermarks expire as usual.
--
-- A later topic of the same name repeats no ID, because message numbers follow the clock. If they
-- are ahead of it, `:info` stays with the field `ended` until the clock has caught up.
--- @include "lib/clock.lua"
local NAMES_MAX = 10000
local key, operation, name = KEYS[1], ARGV[RK_INDEX_OP], ARGV[RK_IDLE_TOPIC]
local time = string.format('%.0f', now_us)

if operation == 'forget' then return redis.call('ZREM', key, name, name .. '/dead') end
if operation == 'find' and not redis.call('ZSCORE', key, name) then return 0 end

-- A full Redis checks only the first write. A lookup succeeds even if Redis accepts no write.
if type(redis.pcall('ZREM', key, '')) == 'number' then
    redis.call('ZADD', key, time, name)
    redis.call('ZREMRANGEBYRANK', key, 0, -NAMES_MAX - 1)
end
return 1
