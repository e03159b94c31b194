-- Whose data this is. KEYS: 1 rukun:meta.
-- Only the first one to ask decides. Later ones write nothing, so that they are answered also
-- by a Redis that is full or can write nothing now.

-- First, use what the other scripts need and some servers lack. The error then rejects the server.
assert(cmsgpack.unpack(cmsgpack.pack(struct.pack('<I6', bit.bor(1, 2)))) and redis.sha1hex(''))
redis.call('TIME')
if KEYS[2] then redis.call('HLEN', KEYS[1] .. ':undeclared') end -- only a server without slots

local fields = {'format', 'cluster', 'history'}
local given = {ARGV[RK_META_FORMAT], ARGV[RK_META_CLUSTER], ARGV[RK_META_HISTORY]}
local held = redis.call('HMGET', KEYS[1], unpack(fields))
if not held[2] and ARGV[RK_META_MUST_EXIST] == '1' then return {'', '', ''} end
for i, field in ipairs(fields) do
    if not held[i] then
        redis.call('HSET', KEYS[1], field, given[i])
        held[i] = given[i]
    end
end
-- A node raises the format once its whole cluster supports the new one. Older binaries then reject
-- the data. If Redis takes no writes now, the node asks again later.
-- A full Redis checks only the first write.
if held[2] == ARGV[RK_META_CLUSTER] and ARGV[RK_META_MAY_RAISE] == '1' and
    (tonumber(held[1]) or math.huge) < ARGV[RK_META_FORMAT] + 0 and
    type(redis.pcall('HDEL', KEYS[1], '')) ~= 'table' then
    redis.call('HSET', KEYS[1], 'format', ARGV[RK_META_FORMAT])
    held[1] = ARGV[RK_META_FORMAT]
end
return held
