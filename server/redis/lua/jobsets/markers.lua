-- Part of all topic scripts: markers reserve the names of evicted job sets until their keep_ms
-- ends, from format 11 on. core/state/jobsets/markers.c does the same.
--
-- A marker is 8 bytes of the name's SHA-1, and that time. A member of :sets:markers is a page: its
-- lowest hash prefix, a NUL, and the markers from that prefix up to the next page's. All scores are
-- 0, so the pages are sorted by prefix. A page's timer is in :sets:due, as the byte 255 and the
-- prefix. The topic's sets_markers has the size of the pages, which is part of sets_bytes.
--- @include "topic/queue.lua"

function markers()
    local MARKER, MARKER_SIZE, HEAD_SIZE, PAGE_MARKERS = '>I4I4d', 16, 5, 128
    local PAGE_COST, MARKER_COST = 256, 18 -- in bytes, with the allocator's rounding
    local TIMER = '\255'                     -- no name starts with it
    local marks = {}
    markers = function() return marks end

    local function hash_of(name)
        local hex = redis.sha1hex(name)
        return tonumber(hex:sub(1, 8), 16), tonumber(hex:sub(9, 16), 16)
    end

    local function page_find(topic, prefix)
        return call('ZREVRANGEBYLEX', topic.base .. ':sets:markers',
            '(' .. struct.pack('>I4B', prefix, 1), '-', 'LIMIT', 0, 1)[1]
    end

    -- `sign` is 1 for a page that was added, or -1.
    local function page_count(topic, page, sign)
        local bytes = sign * (PAGE_COST + (#page - HEAD_SIZE) / MARKER_SIZE * MARKER_COST)
        set(topic, 'sets_markers', (topic.sets_markers or 0) + bytes)
        add(topic, 'sets_bytes', bytes)
    end

    -- Returns the time of the page's timer.
    local function page_remove(topic, page)
        local due, timer = topic.base .. ':sets:due', TIMER .. page:sub(1, 4)
        local at = call('ZSCORE', due, timer)
        call('ZREM', due, timer)
        call('ZREM', topic.base .. ':sets:markers', page)
        page_count(topic, page, -1)
        return at + 0
    end

    local function page_add(topic, page, at)
        call('ZADD', topic.base .. ':sets:markers', 0, page)
        call('ZADD', topic.base .. ':sets:due', text(at), TIMER .. page:sub(1, 4))
        if topic.sets_due == 0 or at < topic.sets_due then set(topic, 'sets_due', at) end
        page_count(topic, page, 1)
    end

    -- Adds a page with the unexpired markers of `page` whose prefix is in [low, stop), if any.
    local function page_add_part(topic, page, low, stop)
        local parts, first = {struct.pack('>I4B', low, 0)}, math.huge
        for at = HEAD_SIZE + 1, #page, MARKER_SIZE do
            local prefix, _, until_ms = struct.unpack(MARKER, page, at)
            if prefix >= low and prefix < stop and until_ms > now then
                parts[#parts + 1] = page:sub(at, at + MARKER_SIZE - 1)
                first = math.min(first, until_ms)
            end
        end
        if parts[2] then page_add(topic, table.concat(parts), first) end
    end

    local function page_add_halves(topic, page)
        local prefixes = {}
        for at = HEAD_SIZE + 1, #page, MARKER_SIZE do
            prefixes[#prefixes + 1] = struct.unpack('>I4', page, at)
        end
        table.sort(prefixes)
        local median = prefixes[math.ceil(#prefixes / 2)]
        page_add_part(topic, page, struct.unpack('>I4', page), median)
        page_add_part(topic, page, median, math.huge)
    end

    -- Reserves the name of a set that is being evicted, unless its keep_ms has ended.
    function marks.add(jobset)
        local until_ms = jobset.released ~= 0 and jobset.expires_at or
            jobset.ended_at + jobset.keep_ms
        if until_ms <= now then return end
        local topic, prefix, suffix = jobset.topic, hash_of(jobset.name)
        local page = page_find(topic, prefix)
        local at = math.min(page and page_remove(topic, page) or until_ms, until_ms)
        page = (page or ('\0'):rep(HEAD_SIZE)) .. struct.pack(MARKER, prefix, suffix, until_ms)
        if #page > HEAD_SIZE + PAGE_MARKERS * MARKER_SIZE then
            return page_add_halves(topic, page)
        end
        page_add(topic, page, at)
    end

    function marks.has(topic, name)
        if (topic.sets_markers or 0) == 0 then return false end
        local prefix, suffix = hash_of(name)
        local page, hash = page_find(topic, prefix) or '', struct.pack('>I4I4', prefix, suffix)
        local at = page:find(hash, HEAD_SIZE + 1, true)
        while at do
            local is_aligned = (at - HEAD_SIZE - 1) % MARKER_SIZE == 0
            if is_aligned and struct.unpack('>d', page, at + #hash) > now then return true end
            at = page:find(hash, at + 1, true)
        end
        return false
    end

    -- If this member of :sets:due is the timer of a page, removes the page's expired markers and
    -- returns true.
    function marks.run_timer(topic, member)
        if member:sub(1, 1) ~= TIMER then return false end
        local low = struct.unpack('>I4', member, 2)
        local page = page_find(topic, low)
        page_remove(topic, page)
        page_add_part(topic, page, low, math.huge)
        return true
    end

    return marks
end
