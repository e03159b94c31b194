-- Part of the job set script and of a topic's check: finished sets give way if they are the cause
-- of a shortage. core/policy/finished_sets.def has the rules, and core/state/jobsets/retention.c
-- evicts in the same way.
--- @include "jobsets/sets.lua"

local SETS_KEPT = 16 -- RK_JOBSET_KEPT

-- The bytes of the topic's spare sets, and of its shrunk ones. Only the total of all sets is
-- stored, so this reads the spare sets, or else subtracts the unfinished ones. The result is an
-- estimate only if the topic has more than READ_MAX spare sets, and also others.
local function sets_held(topic)
    local READ_MAX, base = 256, topic.base .. ':sets'
    if not topic.jobsets then return 0, 0 end
    local function bytes_on(shelf)
        local names, sum = call('ZRANGE', base .. shelf, 0, READ_MAX - 1), 0
        for _, record in ipairs(names[1] and call('HMGET', base, unpack(names)) or {}) do
            sum = sum + topic.jobsets.bytes_of(record)
        end
        return names[1] and math.floor(sum / #names * call('ZCARD', base .. shelf) + 0.5) or 0
    end
    local SET_BYTES = topic.jobsets.SET_BYTES
    local spare_count = call('ZCARD', base .. ':spare')
    local shrunk_count = call('ZCARD', base .. ':shrunk')
    local shrunk = shrunk_count * SET_BYTES + 3 * (topic.sets_shrunk_names or 0)
    local rest = topic.sets_bytes - shrunk - (topic.sets_markers or 0)
    if spare_count + shrunk_count == topic.sets then return math.max(rest, 0), shrunk end
    if spare_count <= READ_MAX then return bytes_on(':spare'), shrunk end
    return math.max(rest - bytes_on(':unfinished'), spare_count * SET_BYTES), shrunk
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

-- Shrinks up to `most` of the oldest spare sets with `retain`, or else deletes shrunk ones, until
-- about `bytes` are freed. Returns the freed bytes. Deleted sets leave markers.
local function sets_reclaim(topic, retain, bytes, most)
    if bytes <= 0 then return 0 end
    local sets, freed = jobsets(), 0
    local key, count = sets_evictable(topic, retain and 'spare' or 'shrunk')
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
            markers().add(jobset)
            sets.delete(jobset)
        end
    end
    return freed
end

-- Redis needs about 3 MiB for itself and the scripts, and caches always leave a tenth.
local function sets_capacity(limit)
    return math.max(limit - 4 * 2 ^ 20, (1 - ENTRIES_SHARE) * limit)
end

-- Frees up to `most` sets of each kind once Redis rejects cache writes. The allowances are the
-- topic's part of what all sets keep (queues_allowance.c), and without them it has the whole.
-- Returns whether anything was freed.
local function sets_relieve(topic, most, spare_allowance, shrunk_allowance)
    if call('EXISTS', topic.base .. ':sets:spare', topic.base .. ':sets:shrunk') == 0 then
        return false
    end
    -- Without asking is_limited, because a node notices a new maxmemory only seconds later.
    local used, limit = memory_read()
    if not used and lacks_memory() then used, limit = 8 * SMALL_BYTES, 8 * SMALL_BYTES end
    if not used or limit == 0 then return false end
    local capacity = sets_capacity(limit)
    topic.sets_capacity = math.floor(capacity) -- for the response
    if used <= ENTRIES_SHARE * limit then return false end
    local wanted = used - ENTRIES_SHARE * limit + limit / 16 -- for the next writes too
    local spare, shrunk = sets_held(topic)
    local function free(retain, held, kept, allowance)
        local excess = held - math.min(kept, tonumber(allowance) or kept)
        return sets_reclaim(topic, retain, math.min(wanted, excess), most)
    end
    local percents = {RK_SET_RULES}
    local names_kept, all_kept = capacity * percents.NAMES / 100, capacity * percents.RESULTS / 100
    local freed = free(false, shrunk, names_kept, shrunk_allowance)
    wanted, shrunk = wanted - freed, shrunk - freed
    if freed > 0 and shrunk > names_kept then return true end -- names are still the cause
    return freed + free(true, spare, all_kept - shrunk, spare_allowance) > 0
end
