-- Whose data this is. KEYS: 1 rukun:meta. ARGV: format, cluster, a history to begin with.
-- Only the first one to ask decides. Later ones write nothing, so that they are answered also
-- by a Redis that is full or can write nothing now.
local fields = {'format', 'cluster', 'history'}
local held = redis.call('HMGET', KEYS[1], unpack(fields))
for i, field in ipairs(fields) do
    if not held[i] then
        redis.call('HSET', KEYS[1], field, ARGV[i])
        held[i] = ARGV[i]
    end
end
-- A node raises the format once its whole cluster supports the new one. Older binaries then reject
-- the data. If Redis takes no writes now, the node asks again later.
-- A full Redis checks only the first write.
if held[2] == ARGV[2] and (tonumber(held[1]) or math.huge) < ARGV[1] + 0 and
    type(redis.pcall('HDEL', KEYS[1], '')) ~= 'table' then
    redis.call('HSET', KEYS[1], 'format', ARGV[1])
    held[1] = ARGV[1]
end
return held
