-- Part of the job set script and of a topic's check: successful sets give way to live work.
-- core/state/jobsets/retention.c has the same rules.
--- @include "jobsets/sets.lua"

local SETS_KEPT = 16 -- RK_JOBSET_KEPT

-- Shrinks up to `most` of the oldest spare sets with `retain`, or else deletes shrunk ones, until
-- about `bytes` are freed. Returns the freed bytes.
local function sets_reclaim(topic, retain, bytes, most)
    local KEPT_BYTES = 16384 -- RK_JOBSET_KEPT_SIZE
    local sets, key = jobsets(), topic.base .. (retain and ':sets:spare' or ':sets:shrunk')
    local count, kept_bytes, freed = call('ZCARD', key), 0, 0
    for _, name in ipairs(call('ZREVRANGE', key, 0, SETS_KEPT - 1)) do
        kept_bytes = kept_bytes + sets.load(topic, name).bytes
        if kept_bytes > KEPT_BYTES then break end
        count = count - 1
    end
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

-- Frees up to `most` sets of each kind if Redis is short of memory. may_delete: no other finished
-- work of the topic is left to evict. Returns whether anything was freed.
local function sets_relieve(topic, most, may_delete)
    local SHRINK_SHARE, DELETE_SHARE = 0.75, 0.85 -- of maxmemory
    if call('EXISTS', topic.base .. ':sets:spare', topic.base .. ':sets:shrunk') == 0 then
        return false
    end
    -- Without asking is_limited, because a node notices a new maxmemory only seconds later.
    local used, limit = memory_read()
    if not used and lacks_memory() then used, limit = 8 * SMALL_BYTES, 8 * SMALL_BYTES end
    if not used or limit == 0 or used <= SHRINK_SHARE * limit then return false end
    local freed = sets_reclaim(topic, true, used - SHRINK_SHARE * limit, most)
    local excess = used - freed - DELETE_SHARE * limit
    if may_delete and excess > 0 then freed = freed + sets_reclaim(topic, false, excess, most) end
    return freed > 0
end
