-- Part of the topic and cache scripts: how full Redis is. INFO costs as much as a whole request.
--
-- When Redis is full:
--
-- The Redis engine's page (docs/operations/redis-engine.md) lists the writes that continue at
-- `maxmemory`.
--
-- Finished jobs may keep 5% of each master's `maxmemory`. A topic's *allowance* is its part of
-- that: small topics keep what they have, and the larger ones divide the rest equally. Above
-- `maxmemory`, or after two checks above 85% (`short_at` in `:info`), job history beyond the
-- allowance is evicted, so that draining lowers the used memory. In a full Redis, a nack loses its
-- `reason`.
--
-- Redis checks memory only at a script's first write. Each script therefore starts with a write
-- that has no effect. Scripts that add data use `RPUSHX` on a missing key, which a full Redis
-- rejects. The others use `UNLINK`, which it accepts. A batch tries `RPUSHX` once, and fails only
-- the requests that add data. It can therefore exceed `maxmemory` by its own size.
--
-- When Redis is overdrawn:
--
-- The exceptions above could add up without limit. From 105% of `maxmemory`, they shrink to what
-- consumers need to continue:
--
-- Data | Limit:
-- - Relayed messages, dead letters for a `dead_topic`, follow-ups, results and progress | 8 KiB
--   instead of 1 MiB. Dead letters wait in their outbox.
-- - Job history | With `reserve=1`, a delivery starts a record only while the topic has fewer than
--   64 unfinished ones. A failure replaces the job's oldest one. A job without a record loses its
--   ID in a `dead_topic`.
-- - Job sets | An ack fails with 507 if its results and the follow-ups that join a set are larger
--   than its messages, each of which counts 320 bytes more than its size.
-- - Consumer names | Not stored
-- - Idempotency records of cache deletes | A tombstone, about as large as the smallest entry
--
-- A new queue request fails with 507 if its client does not confirm responses. Retries are still
-- served.

-- Cache entries are rejected from this share of maxmemory.
local ENTRIES_SHARE = 0.9

-- So are other things that are not messages, from this share.
local BOOKKEEPING_SHARE = 0.95

-- A full Redis still accepts what frees memory. From this share of maxmemory on it is overdrawn, and
-- such requests store only the minimum.
local OVERDRAWN_SHARE = 1.05

-- The argument that ends with the node's own reading, " <used>/<limit>", if scripts cannot run INFO.
local node_reading = ''

-- The bytes that count toward maxmemory, and that limit or 0. nil without the INFO permission.
local function memory_read()
    local used, limit = node_reading:match(' (%d+)/(%d+)$')
    if used then return tonumber(used), tonumber(limit) end
    local info = redis.pcall('INFO', 'memory')
    if type(info) ~= 'string' then return nil end
    local function field(name) return tonumber(info:match('\n' .. name .. ':(%d+)')) or 0 end
    return field('used_memory') - field('mem_not_counted_for_evict'), field('maxmemory')
end

-- The used share of maxmemory, read once per script. A topic script sets it to 0 if Redis has
-- accepted a write that adds data.
local used_share

local function is_above(share)
    if not used_share then
        local used, limit = memory_read()
        used_share = used and limit > 0 and used / limit or 0
    end
    return used_share > share
end
