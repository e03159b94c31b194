-- The operations of core/api/outbox.h other than deliver, queue.outbox, and the topic's side of
-- the watch list. None of them keeps an idempotency record. Each function lists its arguments.
local function arg(i) return ARGV[ARGS + i] end

local TRIM_BATCHES_MAX = 10
local WATERMARK_MS = 7 * 86400000 -- RK_WATERMARK_MS
local WATCH_IDLE_MS = 30000

local outbox = outboxes()
local relay = {}

local function refs_read(topic, seqs)
    local refs = call('HMGET', topic.base .. ':outbox:refs', unpack(seqs))
    for i, line in ipairs(refs) do
        local count, cost, size, at = line:match('^(%d+) (%d+) (%d+) (%d+)$')
        refs[i] = {count = count + 0, cost = cost + 0, size = size + 0, at = at + 0}
    end
    return refs
end

-- Name, number or '', history, version, the encoded routes, dead_topic, subscription count.
-- KEYS 4, 5: see is_as_told. The response says whether a topic has changed.
function relay.routes(topic)
    local is_empty = arg(6) == '' and arg(7) == '0'
    if topic.is_extended and topic.routes_version >= arg(4) + 0 then return answer_of() end
    if topic.is_absent and is_empty then
        begin()
        extend(topic)
        set(topic, 'routes_version', arg(4) + 0)
        return answer_of()
    end
    local answer = topic.number == 0 and not_yet(4)
    if answer then return answer end
    local unwatched = arg(6) ~= '' and call('HLEN', topic.flight) > 0 and outbox.unwatched(topic)
    if unwatched then return unwatched end
    begin()
    if topic.is_absent then topic_create(topic, arg(1), 0) end
    if topic.number == 0 then set(topic, 'number', tonumber(arg(2))) end
    if topic.history == '' then set(topic, 'history', arg(3)) end
    needs_listing = false
    outbox.set_routes(topic, unpack(ARGV, ARGS + 4, ARGS + 7))
    return answer_of(1)
end

-- Destination, seq, limit, bytes, whether the node will send WAIT. The response has the seq and
-- the entry of each message.
function relay.outbox_read(topic)
    local seqs = call('ZRANGEBYSCORE', outbox.key(topic, arg(1)), '(' .. arg(2), '+inf',
        'LIMIT', 0, arg(3))
    if #seqs == 0 then return answer_of() end
    local count, bytes, bytes_max = 0, 0, arg(4) + 0
    for _, ref in ipairs(refs_read(topic, seqs)) do
        if bytes > bytes_max then break end
        count, bytes = count + 1, bytes + ref.size
    end
    -- An entry that a failover can still undo must not leave: its seq could be used again.
    -- WAIT covers it only if this script writes.
    if arg(5) == '1' then
        begin()
        call('HINCRBY', topic.base .. ':info', 'reads', 1)
    end
    local answer = answer_of()
    local entries = call('HMGET', topic.base .. ':outbox:entries', unpack(seqs, 1, count))
    for i, entry in ipairs(entries) do
        answer[2 + 2 * i], answer[3 + 2 * i] = seqs[i] + 0, entry
    end
    return answer
end

-- Destination, seq. The response has the number of entries that are left, and a 1 if the trim has
-- to be repeated.
function relay.outbox_trim(topic)
    local key = outbox.key(topic, arg(1))
    for _ = 1, TRIM_BATCHES_MAX do
        if not outbox.trim(topic, arg(1), arg(2)) then return answer_of(call('ZCARD', key)) end
    end
    return answer_of(call('ZCARD', key), 1)
end

-- Source, seq, history. The watermark of stream 0 applies to all streams: see queue_append.lua.
function relay.watermark(topic)
    begin()
    for _, stream in ipairs({'0', arg(3)}) do
        local key = topic.base .. ':mark:' .. stream .. ':' .. arg(1)
        local seq = math.max(arg(2) + 0, (call('GET', key) or '0'):match('^%d+') + 0)
        call('SET', key, text(seq) .. ' until=' .. text(now + WATERMARK_MS), 'PX',
            keep_ms(WATERMARK_MS))
    end
    return answer_of()
end

local function destinations(topic, after, limit)
    return call('ZRANGEBYLEX', topic.base .. ':outbox:names', after ~= '' and '(' .. after or '-',
        '+', 'LIMIT', 0, limit)
end

-- The destination after which the page begins or '', limit, the only destination to show or ''.
-- The response says whether there are more, and then has destination, count, bytes, age and the
-- topic's seq for each outbox.
function relay.outbox(topic)
    if topic.is_absent then return refuse(-4, 'topic', 'there is no such topic') end
    local limit = arg(2) + 0
    local names = arg(3) == '' and destinations(topic, arg(1), limit + 1) or
        call('ZRANGEBYLEX', topic.base .. ':outbox:names', '[' .. arg(3), '[' .. arg(3))
    local answer = answer_of(#names > limit and 1 or 0)
    for i = 1, math.min(#names, limit) do
        local key = outbox.key(topic, names[i])
        local first = refs_read(topic, call('ZRANGE', key, 0, 0))[1]
        answer[4 + i] = {names[i], call('ZCARD', key),
            call('HGET', topic.base .. ':outbox:bytes', names[i]) + 0, now - first.at, topic.seq}
    end
    return answer
end

-- The token under which the node has added the topic to the watch list.
function relay.watch(topic)
    if topic.is_absent then return answer_of() end
    begin()
    extend(topic)
    if arg(1) + 0 > topic.retired then
        set(topic, 'watched', math.max(topic.watched, arg(1) + 0))
        set(topic, 'watched_at', now)
    end
    return answer_of()
end

-- The topic's token on the watch list, limit. The response says whether the topic can leave the
-- list and whether timers have changed it, and then has the destinations with entries.
function relay.poll(topic)
    local has_changed = has_begun and 1 or 0
    if topic.is_absent then return answer_of(1, 0) end
    if topic.is_extended and (outbox.is_active(topic) or
        now < math.max(topic.watched_at, topic.seq / 1000) + WATCH_IDLE_MS) then
        return answer_of(0, has_changed, unpack(destinations(topic, '', arg(2))))
    end
    begin()
    extend(topic)
    set(topic, 'retired', math.max(topic.retired, topic.watched, arg(1) + 0))
    set(topic, 'watched', 0)
    return answer_of(1, has_changed)
end

return finish(relay[ARGV[1]](topic_begin()))
