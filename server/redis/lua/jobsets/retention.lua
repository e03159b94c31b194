-- Part of the job set script and of a topic's check: successful sets give way to live work.
-- core/state/jobsets/retention.c has the same rules.
--- @include "jobsets/sets.lua"

local SETS_KEPT = 16 -- RK_JOBSET_KEPT

-- The bytes of the topic's sets themselves, and of their rows.
local function sets_held(topic)
    if not topic.jobsets then return 0, 0 end
    local own = topic.sets * jobsets().SET_BYTES + 3 * (topic.sets_shrunk_names or 0)
    return own, math.max(topic.sets_bytes - own, 0)
end

-- The key of a shelf, and how many of its sets may be evicted.
local function sets_evictable(topic, shelf)
    local KEPT_BYTES = 16384 -- RK_JOBSET_KEPT_SIZE
    local key = topic.base .. ':sets:' .. shelf
    local count, kept_bytes = call('ZCARD', key), 0
    for _, name in ipairs(call('ZREVRANGE', key, 0, SETS_KEPT - 1)) do
        kept_bytes = kept_bytes + jobsets().load(topic, name).bytes
        if kept_bytes > KEPT_BYTES then break end
        count = count - 1
    end
    return key, count
end

-- Shrinks up to `most` of the oldest spare sets with `retain`, or else deletes them, shrunk ones
-- first, until about `bytes` are freed. Returns the freed bytes.
local function sets_reclaim(topic, retain, bytes, most)
    if bytes <= 0 then return 0 end
    local sets, freed, key, count = jobsets(), 0, nil, 0
    if not retain then key, count = sets_evictable(topic, 'shrunk') end
    if count == 0 then key, count = sets_evictable(topic, 'spare') end
    if count == 0 then return 0 end
    begin()
    for _, name in ipairs(call('ZRANGE', key, 0, math.min(count, most) - 1)) do
        if freed >= bytes then break end
        local jobset = sets.load(topic, name)
        local rest = retain and sets.SET_BYTES + 3 * #name or 0
        freed = freed + math.max(jobset.bytes - rest, 1)
        if retain then
            sets.rows_free(jobset)
            sets.touch(jobset, rest - jobset.bytes)
            jobset.shrunk = 1
            sets.shelve(jobset)
        else
            sets.delete(jobset)
        end
    end
    return freed
end

-- Frees up to `most` sets of each kind if Redis is short of memory, and they exceed their
-- allowance. may_delete: no other finished work of the topic is left to evict. Without `given`,
-- the topic has the whole reserve. Returns whether anything was freed.
local function sets_relieve(topic, most, may_delete, given)
    if call('EXISTS', topic.base .. ':sets:spare', topic.base .. ':sets:shrunk') == 0 then
        return false
    end
    -- Without asking is_limited, because a node notices a new maxmemory only seconds later.
    local used, limit = memory_read()
    if not used and lacks_memory() then used, limit = 8 * SMALL_BYTES, 8 * SMALL_BYTES end
    if not used or limit == 0 then return false end
    topic.maxmemory = limit -- for the response
    local excess, own, rows = used - RK_JOBS_PERCENT / 100 * limit, sets_held(topic)
    local kept = math.min(tonumber(given) or limit, limit / RK_JOBS_DIVISOR)
    local freed = sets_reclaim(topic, true, math.min(excess, rows - kept), most)
    if may_delete then
        freed = freed + sets_reclaim(topic, false, math.min(excess - freed, own - kept), most)
    end
    return freed > 0
end
