-- Part of all topic scripts: holds the memory that a topic's messages can still need.
--
-- A delivery, a delay or a failure gives a message more index entries, and a full Redis must accept
-- all of them. With a maxmemory and `reserve=1`, the list `:reserve` occupies that memory from the
-- publish on. See docs/internals/decisions/redis.md.
--- @include "lib/queue_base.lua"
--- @include "lib/memory.lua"

local function has_reserves(a) return a[RK_ARG_FEATURES]:find(RK_FEATURE_RESERVES, 1, true) end

-- Adjusts the reserve to `count` messages. It grows by at most the share of `arrivals` messages, so
-- that a backlog without a reserve does not fill Redis at once.
local function reserve_fit(a, base, count, arrivals)
    local ENTRY_BYTES, CHUNK_BYTES = 140, 2000 -- four chunks fill a node of the list
    local MESSAGE_ENTRIES, JOB_ENTRIES, LETTER_ENTRIES = 4, 4, 3
    local key, wanted = base .. ':reserve', 0
    local held = call('LLEN', key)
    if held + arrivals == 0 then return end
    if count > 0 and has_reserves(a) and (is_limited(a) or (select(2, memory_read()) or 0) > 0) then
        local keep, dead_topic = unpack(call('HMGET', base .. ':info', 'keep_ms', 'dead_topic'))
        local each, used = MESSAGE_ENTRIES + ((dead_topic or '') ~= '' and LETTER_ENTRIES or 0), 0
        if (keep or '0') ~= '0' then
            each = each + JOB_ENTRIES
            used = JOB_ENTRIES * math.min(call('ZCARD', base .. ':jobs'), count)
        end
        -- An overdrawn Redis starts few jobs and moves few dead letters.
        if each > MESSAGE_ENTRIES and is_above(OVERDRAWN_SHARE) then
            each, used = MESSAGE_ENTRIES, 0
        end
        local in_flight = call('HLEN', (base:gsub('q:{', 'q:inflight:{', 1)))
        local for_keys = in_flight == 0 and base:sub(-5) ~= ':dead' and 1 or 0 -- of these indexes
        used = used + call('HLEN', base .. ':state') + in_flight
        for _, index in ipairs({':order', ':due', ':since', ':back'}) do
            used = used + call('ZCARD', base .. index)
        end
        wanted = math.min(math.floor((count * each - used) * ENTRY_BYTES / CHUNK_BYTES) + for_keys,
            held + math.ceil(arrivals * each * ENTRY_BYTES / CHUNK_BYTES))
    end
    if wanted > held then
        local chunk = ('\0'):rep(40):rep(CHUNK_BYTES / 40)
        for _ = held + 1, wanted do call('RPUSH', key, chunk) end
    elseif held > 0 and wanted <= 0 then
        call('UNLINK', key)
    elseif held > 0 and wanted < held then
        call('LTRIM', key, 0, wanted - 1)
    end
end

-- Takes the topic's counters before and after a change, and adjusts the reserve every few messages.
-- A node may not know of a new maxmemory yet, so a large backlog is checked without one too.
local function reserve_follow(a, base, old_order, old_count, old_delivered, order, count, delivered)
    local step = not is_limited(a) and 256 or count < 4 and 1 or count < 256 and 4 or 32
    if count < step and old_count < step or not has_reserves(a) then return end
    local arrivals = order - order % step - (old_order - old_order % step)
    local events, old_events = order - count + delivered, old_order - old_count + old_delivered
    if arrivals > 0 or count < step or events - events % step > old_events then
        reserve_fit(a, base, count, 2 * arrivals)
    end
end
