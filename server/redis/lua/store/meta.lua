-- Whose data this is. KEYS: 1 rukun:meta.
-- Only the first one to ask decides. Later ones write nothing, so that they are answered also
-- by a Redis that is full or can write nothing now.
--
-- Ownership and data loss:
--
-- The first node to connect writes `rukun:meta`, and nodes reject data
-- (server/redis/client/identity.h) of another cluster.
--
-- Every ID contains the history from `rukun:meta`. After Redis has lost everything, the nodes
-- start a new history, so old IDs return `gone`. New IDs have the lowest bit of the history
-- cleared. One with that bit set keeps its earlier, lower SQS `SequenceNumber`.
--
-- If a lagging replica becomes the master, the latest operations are lost. Messages may be missing
-- or redelivered. Message numbers follow the clock in milliseconds, so the IDs of lost messages
-- are not reused unless the topic received more than 1,000 messages per second.
--
-- Older data:
--
-- The scripts read every format (docs/internals/formats.md), so existing data needs no conversion.
-- A node sets `format` in `rukun:meta` to 9 at the version floor (docs/internals/formats.md), and
-- to 12 when all nodes are upgraded. Older binaries then reject the Redis.
--
-- Written before format | What differs:
-- - 2 | Messages, summaries and records are not packed.
-- - 3 | Messages have no lead. Each item of a table is the key `q:{<t>}:<kind>:<name>`, as after a
--   migration from the embedded engine.
-- - 5 | A member of `:letters` is the message's ID, and the letter's hidden key is in `:unique`.
-- - 7 | Sets are missing from `:sets:unfinished`, `:spare` and `:shrunk`, until the checks of
--   their topic add them.
-- - 13 | Keys (core/api/contracts/keys.h) lack the NUL and the tenant. Messages are missing from
--   `:tenants:order` and `:blocking`, so selections walk that part of the topic.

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
