-- Lets any later install replace a topic's routes; see queues/route_audit.c.
-- KEYS: 1 the topic's :info. ARGV: 1 the version that the node has read there.
if redis.call('HGET', KEYS[1], 'routes_version') ~= ARGV[1] then return 0 end
redis.call('HDEL', KEYS[1], '') -- a full Redis checks only the first write
return redis.call('HSET', KEYS[1], 'routes_version', 0)
