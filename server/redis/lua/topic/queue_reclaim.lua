-- Part of the admin and read scripts: frees memory in steps, when a topic is checked. Each function
-- returns whether another step should follow soon.
--- @include "topic/queue_jobs.lua"
--- @include "jobsets/retention.lua"

-- Whether an earlier check has found the shortage too. A batch that the relay moves takes memory in
-- both topics for a moment, which is no reason to lose results. A longer wait lets a growing backlog
-- fill Redis first, so that publishes and cache writes fail.
local function has_lasted(home, is_short)
    local LASTING_MS, since = 500, home.short_at or 0
    if is_short ~= (since ~= 0) then
        begin()
        set(home, 'short_at', is_short and now or 0)
    end
    return is_short and since ~= 0 and now - since >= LASTING_MS
end

-- Finished jobs beyond the topic's allowance give way to other writes. A few recent ones stay.
local function jobs_reclaim(home)
    local JOBS_RECENT_MS = 30000
    if home.jobs_bytes <= JOBS_KEPT_MIN then return false end
    local used, limit = memory_read()
    if not used then return lacks_memory() and jobs_evict(home, SMALL_BYTES, SMALL_BYTES) end
    home.maxmemory = limit -- for the response
    if limit == 0 then return false end
    local allowance = jobs_allowance(home, ARGV[RK_CHECKUP_ALLOWANCE], limit)
    local kept = used > limit and math.min(limit / 256, SMALL_BYTES) or limit / 256
    local before, excess = home.jobs_bytes, used - RK_JOBS_PERCENT / 100 * limit
    local is_short = excess > 0 and before > allowance
    if not has_lasted(home, is_short) and used <= limit then return is_short end
    if jobs_evict(home, excess, math.max(kept, allowance)) then return true end
    excess = excess - (before - home.jobs_bytes)
    return jobs_evict(home, excess, allowance, now - JOBS_RECENT_MS)
end

-- The records of jobs in a dead_topic end with their time. Unless they are spare, they give way only
-- to a full Redis, and only where they alone exceed the reserve of finished jobs.
local function pinned_reclaim(home)
    local pinned = home.base .. ':pinned'
    local count = home.is_extended and call('ZCARD', pinned) or 0
    if count == 0 then return false end
    if letters().evict_spare(home) then return true end
    local lines = call('ZRANGEBYSCORE', pinned, '-inf', now_text, 'LIMIT', 0, JOBS_EVICT_MAX)
    if not lines[1] and is_limited(ARGV) and is_above(1) then
        local kept = select(2, memory_read()) / RK_JOBS_DIVISOR / JOB_BYTES
        return letters().evict(home, call('ZCARD', pinned) - math.ceil(kept))
    end
    for _, line in ipairs(lines) do
        begin()
        job_forget(home, line)
    end
    return #lines == JOBS_EVICT_MAX
end

-- Sets from before format 7 enter the indexes here. The topic's sets_rank is the cursor.
local function sets_check(topic)
    local SETS_MAX, sets, rank = 500, topic.jobsets, topic.sets_rank or 0
    if not sets then return false end
    if topic.sets_shelved == topic.sets then
        return sets_relieve(topic, SETS_MAX, ARGV[RK_CHECKUP_SPARE_ALLOWANCE],
            ARGV[RK_CHECKUP_SHRUNK_ALLOWANCE])
    end
    begin()
    local names = call('ZRANGE', topic.base .. ':sets:names', rank, rank + SETS_MAX - 1)
    for _, name in ipairs(names) do sets.touch(sets.load(topic, name), 0) end
    set(topic, 'sets_rank', #names == SETS_MAX and rank + SETS_MAX or 0)
    return true
end

local function buckets_of(topic, kind)
    local buckets = {}
    for i = 1, tables().BUCKETS do buckets[i] = topic.base .. format(':table:%s:%d', kind, i - 1) end
    return buckets
end

-- The keys that hold or index the topic's messages.
local function message_keys(topic)
    local keys = {topic.base, topic.flight}
    for _, part in ipairs({'msg', 'state', 'due', 'order', 'back', 'groups', 'unique', 'since',
        'letters', 'reserve', 'blocking'}) do
        keys[#keys + 1] = topic.base .. ':' .. part
    end
    for priority = 1, 9 do keys[#keys + 1] = topic.base .. ':p' .. priority end
    return keys
end

-- After a burst, the remaining writes are too few to sweep a table. Names are spread evenly, so one
-- bucket shows whether the others need a sweep. Jobs have the index `:ended` instead.
local function tables_reclaim(topic)
    local kinds, samples = {'client', 'id', 'window', 'fence', 'mark', 'rate', 'home'}, {}
    for i, kind in ipairs(kinds) do samples[i] = tables().bucket(topic.base, kind, now_text) end
    if call('EXISTS', unpack(samples)) == 0 then return false end
    for i, kind in ipairs(kinds) do
        if call('HLEN', samples[i]) > 8 and tables().sweep(samples[i], 32) > 0.25 then
            for _, bucket in ipairs(buckets_of(topic, kind)) do tables().sweep(bucket, 256) end
            return true
        end
    end
    return false
end

-- Before format 3 and after an import, publish IDs, deduplication windows and watermarks are keys of
-- their own, so after a drop SCAN finds them. The topic has `drop_cursor` until then. Any key that
-- no scan finds expires as usual.
-- Watermarks stay for IDLE_MS, for the deliveries that are in flight.

-- Frees those of the keys that predate the drop, and returns their number.
local function leftovers_free(topic, keys, dropped, dropped_at)
    local WATERMARK_MS = 7 * 86400000 -- RK_WATERMARK_MS
    local count = 0
    for _, key in ipairs(keys) do
        local kind = key:match('^:(%a+):', #topic.base + 1)
        if kind == 'id' or kind == 'window' then
            if topic.last == dropped or
                id_number((call('GET', key) or ''):match('%S*$')) <= dropped then
                count = count + call('UNLINK', key)
            end
        elseif kind == 'mark' then
            local expires_at = tonumber((call('GET', key) or ''):match('until=(%d+)$'))
            if expires_at and expires_at - WATERMARK_MS < dropped_at then
                local left_ms = math.min(dropped_at + IDLE_MS, expires_at) - now
                count = count + call('PEXPIRE', key, keep_ms(math.max(left_ms, 1)))
            end
        end
    end
    return count
end

-- A step goes on while it finds much. The scan of a large Redis for a few keys is thus slow, and
-- cheap. dropped_at: watermarks that were last used before this time are affected.
local function drop_reclaim_from(topic, cursor, dropped, dropped_at)
    local SCAN_COUNT, SCANS_MAX = 1000, 5
    local pattern, is_dense = topic.base:gsub('[%*%?%[%]\\]', '\\%0') .. ':[imw]*', false
    begin()
    for _ = 1, SCANS_MAX do
        local found = redis.pcall('SCAN', cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT)
        cursor = found[1] or '0'
        is_dense = leftovers_free(topic, found[2] or {}, dropped, dropped_at) >= SCAN_COUNT / 20
        if cursor == '0' then
            call('HDEL', topic.base .. ':info', 'drop_cursor', 'dropped_at')
            topic.drop_cursor = nil
            return false
        end
        if not is_dense then break end
    end
    call('HSET', topic.base .. ':info', 'drop_cursor', cursor)
    topic.drop_cursor = cursor
    return is_dense
end

local function drop_reclaim_begin(topic)
    call('UNLINK', unpack(buckets_of(topic, 'id')))
    call('UNLINK', unpack(buckets_of(topic, 'window')))
    local marks = buckets_of(topic, 'mark')
    for _, bucket in ipairs(call('EXISTS', unpack(marks)) > 0 and marks or {}) do
        for _, name in ipairs(call('HKEYS', bucket)) do
            local value = name ~= '' and tables().read(bucket, name)
            if value then tables().write(bucket, name, value, now + IDLE_MS, true) end
        end
        call('PEXPIRE', bucket, keep_ms(IDLE_MS))
    end
    if (topic.came_ms or 0) == 0 then return end
    call('HSET', topic.base .. ':info', 'dropped_at', now_text)
    drop_reclaim_from(topic, '0', topic.last, now + 1)
end

local function drop_reclaim(topic)
    if not topic.drop_cursor then return false end
    local cursor, dropped, dropped_at =
        unpack(call('HMGET', topic.base .. ':info', 'drop_cursor', 'dropped', 'dropped_at'))
    return drop_reclaim_from(topic, cursor, dropped + 0, dropped_at + 0)
end
