-- The watch list; see queues_watch.c. KEYS: 1 hash name -> token, 2 the names in order.
-- The operations are add, remove and page.
--
-- Outboxes:
--
-- A message for another topic goes to an outbox in the script that causes the move. Fan-out stores
-- the message once, and adds its sequence number to the outbox of each subscriber.
--
-- The relay learns of entries from `q:wake`, and polls the topics on the *watch list* every second
-- in case a notification is lost. On Redis Cluster, that list is in another slot, so a node adds a
-- topic under a new token before a script may append to its outbox.
--
-- Reading, delivering and trimming each wait for the replicas, so a failover neither loses nor
-- repeats a relayed message.
--
-- With `wait=0`, a failover can lose a relayed message like any other recent write. Sequence
-- numbers follow the clock of Redis. If a new master lost entries and its clock is behind by more
-- than the failover took, destinations drop its new entries until the clock catches up.
local call = redis.call

if ARGV[RK_INDEX_OP] == 'page' then
    local from, limit = ARGV[RK_WATCH_PAGE_FROM], ARGV[RK_WATCH_PAGE_LIMIT]
    local out, names = {}, call('ZRANGEBYLEX', KEYS[2], from, '+', 'LIMIT', 0, limit)
    local tokens = #names > 0 and call('HMGET', KEYS[1], unpack(names))
    for i = 1, #names do out[2 * i - 1], out[2 * i] = names[i], tonumber(tokens[i]) or 0 end
    return out
end

local name, known = ARGV[RK_WATCHED_TOPIC], ARGV[RK_WATCHED_TOKEN] + 0
local token = tonumber(call('HGET', KEYS[1], name)) or 0
if ARGV[RK_INDEX_OP] == 'remove' then
    if token ~= known then return 0 end
    call('HDEL', KEYS[1], name)
    return call('ZREM', KEYS[2], name)
end

-- A full Redis checks only the first write. Consumers and the relay must be able to go on.
call('HDEL', KEYS[1], '')
token = math.max(token, known) + 1
call('HSET', KEYS[1], name, string.format('%.0f', token))
call('ZADD', KEYS[2], 0, name)
return token
