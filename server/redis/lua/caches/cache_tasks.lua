-- The invalidations whose entries have yet to be deleted: see caches_clear.c.
--
-- KEYS: a hash from the start of the entries' keys to the task's ID, the time from which it may be
-- swept, its cache and its prefix. The response has an ID, or 0 for none. For `next`, the cache and
-- prefix follow.
--- @include "caches/cache_announce.lua"
local MARGIN_MS = 5000 -- after its deadline, a request no longer writes rules
local operation, start = ARGV[RK_INDEX_OP], ARGV[RK_CLEAR_START]

if operation == 'next' then
    local oldest, cursor = {0}, '0'
    repeat -- there can be thousands, so it takes the oldest of one page
        local page = redis.call('HSCAN', KEYS[1], cursor, 'COUNT', 32)
        for at = 2, #page[2], 2 do
            local id, due_us, cache, prefix = cmsgpack.unpack(page[2][at])
            if due_us + 0 <= now_us and (oldest[1] == 0 or id + 0 < oldest[1]) then
                oldest = {id + 0, cache, prefix}
            end
        end
        cursor = page[1]
    until oldest[1] ~= 0 or cursor == '0'
    -- Again, because the request may have failed before it did so.
    if oldest[1] ~= 0 then announce(oldest[2], oldest[3]) end
    return oldest
end

local function save(id, due_us)
    redis.call('HDEL', KEYS[1], start) -- a full Redis checks only the first write
    redis.call('HSET', KEYS[1], start, cmsgpack.pack(string.format('%.0f', id),
        string.format('%.0f', due_us), ARGV[RK_CLEAR_CACHE], ARGV[RK_CLEAR_PREFIX]))
end

local stored = redis.call('HGET', KEYS[1], start)
local id, held_id, held_due_us = ARGV[RK_CLEAR_ID] + 0, 0, 0
if stored then held_id, held_due_us = cmsgpack.unpack(stored) end
held_id = held_id + 0
if operation == 'begin' then
    if not stored and redis.call('HLEN', KEYS[1]) >= ARGV[RK_CLEAR_TASKS_MAX] + 0 then return {0} end
    id = math.max(now_us, held_id + 1)
    -- The request of the replaced task may still write its rules. An earlier sweep would pass
    -- entries that they do not cover yet, and then remove them.
    save(id, math.max(held_due_us + 0, now_us + (ARGV[RK_CLEAR_LEFT_MS] + MARGIN_MS) * 1000))
elseif operation == 'ready' then
    if held_id <= id then save(id, 0) end
    announce(ARGV[RK_CLEAR_CACHE], ARGV[RK_CLEAR_PREFIX])
elseif operation == 'finish' and held_id == id then
    redis.call('HDEL', KEYS[1], start)
end
return {id}
