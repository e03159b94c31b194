-- The first step of every script on a cache entry: deletes the entry and its fill tokens if an
-- invalidation has cleared them. caches_clear.c explains the rules.
--
-- KEYS start with the entry, and end with the rules of its slot. That hash maps the start of an
-- entry's key to "<time in µs> <task ID>", and is usually empty.
--
-- Invalidation and memory:
--
-- `cache.invalidate` takes its keys from the node's index (caches/caches_index.c), and
-- deletes each one. Entries that are written meanwhile may survive.
--
-- A request searches and deletes for about a second. It then clears the rest at once:
--
-- 1. It stores a task in `{cache:names}:clears`.
-- 2. It stores a rule with the current time in `rukun:{<n>}:cleared`. That is one key, or one in
--    each of the 16,384 slots of a Cluster. Every script on an entry first deletes it if a rule
--    covers its version.
-- 3. It marks the task as ready, and publishes `{"op":"clear","cache":…,"prefix":…,"version":…}`.
--    The nodes drop their copies with that prefix.
--
-- The node that counts entries then sweeps: it finds the keys as a request does, deletes the
-- covered entries, and removes the rules and the task. Until it ends, statistics and quotas
-- include those entries, and `rukun migrate` rejects the data.
--
-- `INFO memory` costs Redis as much as a write, so a node reads it twice per second, and scripts
-- run it only near the limit.
local cleared_us, was_cleared = 0, false

local rule_count = redis.call('HLEN', KEYS[#KEYS])
if rule_count > 0 then
    -- Reads all rules, or looks up each start of the key, whichever are fewer.
    local entry = KEYS[1]
    local starts, brace = {}, entry:find('{', 1, true)
    if rule_count < #entry - brace then
        for _, start in ipairs(redis.call('HKEYS', KEYS[#KEYS])) do
            if entry:sub(1, #start) == start then starts[#starts + 1] = start end
        end
    else
        for last = brace, #entry - 1 do starts[#starts + 1] = entry:sub(1, last) end
    end
    for _, rule in ipairs(starts[1] and redis.call('HMGET', KEYS[#KEYS], unpack(starts)) or {}) do
        if rule then cleared_us = math.max(cleared_us, rule:match('^%d+') + 0) end
    end
    if cleared_us > 0 then
        for key, field in pairs({[KEYS[1]] = 'version', [KEYS[1] .. ':fill'] = 'base'}) do
            if (tonumber(redis.call('HGET', key, field)) or math.huge) <= cleared_us then
                redis.call('DEL', key)
                was_cleared = was_cleared or key == KEYS[1]
            end
        end
    end
end
