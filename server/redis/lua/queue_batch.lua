-- The end of the batch script, which runs publishes, consumes and settlements in order.
--
-- Each ARGV is one request in msgpack: the arguments of its general script, its keys, and their
-- number. A long request has them in one array, because Lua limits the number of results. KEYS are
-- those of the first request; on Redis Cluster, all requests share its slot. The response has one
-- element per request, which is an error if that request failed.
--
-- The build wraps the general scripts in general_publish, general_consume and general_settle.
-- The functions in `fast` are shortcuts for plain messages in a plain topic. They take the decoded
-- request and the index of its last argument. Each returns the same response and stores the same
-- data as its general script, or returns nil without any effect. RK_ONLY lists the arguments that
-- a shortcut handles. tests/redis/test_batch_script.py compares the two paths.
local pack, now_text, fast = cmsgpack.pack, format('%.0f', now), {}

-- --- idempotency records (see queue_answers.lua)

local RECORDS_MAX = 4096
local record_key, record_first -- of the current request; record_first: its first_unanswered
local obsolete                 -- the fields below record_first, or nil
local is_first_raised

-- For a client that waits for each response, all records are obsolete: one command reads them.
local function records_read_all(seq_text, first)
    local fields, kept = call('HGETALL', record_key), nil
    for i = 1, #fields, 2 do
        local field = fields[i]
        if field == 'first' then
            kept = fields[i + 1] + 0
        elseif field == seq_text or field + 0 > first then
            return false
        elseif obsolete then
            obsolete[#obsolete + 1] = field
        else
            obsolete = {field}
        end
    end
    is_first_raised = kept and first > kept
    return (not kept or kept <= first) and #fields <= 2 * RECORDS_MAX
end

local function records_read_window(seq_text, seq, first)
    local known = call('HMGET', record_key, 'first', seq_text)
    if known[2] or seq < first then return false end
    local kept = known[1] and known[1] + 0
    if not kept then return true end
    if first <= kept then
        record_first = known[1]
        return seq >= kept and call('HLEN', record_key) <= RECORDS_MAX
    end
    is_first_raised, obsolete = true, {}
    local gap = first - kept
    if gap <= 8 or (gap <= 64 and call('HLEN', record_key) > gap) then
        for i = 1, gap do obsolete[i] = text(kept + i - 1) end
        return true
    end
    for _, field in ipairs(call('HKEYS', record_key)) do
        if field ~= 'first' and field + 0 < first then obsolete[#obsolete + 1] = field end
    end
    return #obsolete <= RECORDS_MAX
end

-- False for a repeated request, and for one that may have to be rejected.
local function is_new(a, base)
    local client, seq, first = a[RK_ARG_CLIENT], a[RK_ARG_SEQ], a[RK_ARG_FIRST_UNANSWERED]
    record_key, record_first, obsolete, is_first_raised = nil, first, nil, false
    if client == '' then return true end
    record_key = base .. ':client:' .. client
    if seq == first then return records_read_all(seq, first + 0) end
    return records_read_window(seq, seq + 0, first + 0)
end

local function obsolete_delete()
    if obsolete and obsolete[1] then call('HDEL', record_key, unpack(obsolete)) end
end

local function record(a, response, short)
    if not record_key then return response end
    call('HSET', record_key, 'first', record_first, a[RK_ARG_SEQ],
        short and pack({RK_EUNKNOWN, 0, 0}, a[RK_ARG_OP], short) or pack(response, a[RK_ARG_OP]))
    obsolete_delete()
    call('PEXPIRE', record_key, a[RK_ARG_KEEP_MS])
    return response
end

-- --- publish

-- The cost of the messages. nil unless all are plain, and have neither RK_HEADER_DESTINATIONS nor a
-- publish ID that is known.
local function plain_cost(a, base, last)
    local cost, seen = 0, nil
    for at = RK_ENTER_END, last - 1, RK_MSG_END do
        if not RK_ONLY(a, at, 'MSG', 'BODY COST SIZE PUBLISH_ID') or
            a[at + RK_MSG_BODY]:find('\0destinations', 1, true) then
            return nil
        end
        local publish_id = a[at + RK_MSG_PUBLISH_ID]
        if publish_id ~= '' then
            seen = seen or {}
            if seen[publish_id] or call('EXISTS', base .. ':id:' .. publish_id) == 1 then
                return nil
            end
            seen[publish_id] = true
        end
        cost = cost + a[at + RK_MSG_COST]
    end
    return cost
end

function fast.publish(a, last)
    local base, n = a[last + RK_KEYS_TOPIC], (last - RK_ENTER_END) / RK_MSG_END
    local cost = RK_ONLY(a, 0, 'ENTER', 'ID_HEAD ID_CRC ID_BITS ID_BIT_COUNT FENCE_MS IS_CHECKED')
        and plain_cost(a, base, last)
    if not cost then return nil end
    local info = base .. ':info'
    local number, last_number, order, count, bytes, poppable, published, paused, ttl_ms,
        messages_max, bytes_max, history, extended = unpack(call('HMGET', info, 'number', 'last',
        'order', 'count', 'bytes', 'poppable', 'published', 'paused', 'ttl_ms', 'messages_max',
        'bytes_max', 'history', 'extended'))
    if history ~= a[RK_MADE_HISTORY] or number == '0' or extended then return nil end
    count, bytes = count + n, bytes + cost
    if (messages_max ~= '0' and count > messages_max + 0) or
        (bytes_max ~= '0' and bytes > bytes_max + 0) or
        call('ZCOUNT', base .. ':due', '-inf', now_text) ~= 0 or not is_new(a, base) then
        return nil
    end
    local response
    response, last_number, order = append(a, RK_MSG_END, last, nil, base, number + 0,
        last_number + 0, order + 0, ttl_ms == '0' and ttl_ms or text(now + ttl_ms))
    call('HSET', info, 'last', last_number, 'order', order, 'count', text(count), 'bytes',
        text(bytes), 'poppable', text(poppable + n), 'published', text(published + n))
    record(a, response)
    if paused == '0' and call('EXISTS', base .. ':awaited') == 1 then
        call('PUBLISH', a[RK_ARG_CHANNEL], base)
    end
    return response
end

-- --- consume

-- The IDs at the head of the list that fit into the response, the arguments of HSET that put them
-- in flight, and whether any has a TTL. nil unless all are plain and have never been delivered.
-- With details, `published` receives the times of their publishes.
local function take(base, max, poppable, bytes_max, published)
    local ids = call('LRANGE', base, '0', max == 1 and '0' or text(max - 1))
    if #ids ~= math.min(max, poppable) then return nil end
    local states, bytes, costs, has_ttl = {'', ''}, 0, 0, false
    local tail = published and ' 0 0 0 \0\0\0' .. '0 ' .. now_text or ' 0 0 0 '
    for i, state in ipairs(call('HMGET', base .. ':state', unpack(ids))) do
        local head, number, expires_at, cost, size = (state or ''):match(
            '^Rl%-%- ((%d+) %d+ 0 (%d+)) 0 0 0 (%d+) (%d+) 0 0 0 $')
        if not head or (published and number + 0 < 2 ^ 34) then return nil end -- see CLOCK_MIN
        bytes, costs = bytes + size, costs + cost
        if i > 1 and (bytes > bytes_max or costs > 4 * bytes_max) then
            return {unpack(ids, 1, i - 1)}, states, has_ttl
        end
        states[2 * i - 1] = ids[i]
        states[2 * i] = 'F--- ' .. head .. ' 1 1 0 ' .. cost .. ' ' .. size .. tail
        has_ttl = has_ttl or expires_at ~= '0'
        if published then published[i] = math.min(number + 1577836800000, now) end
    end
    return ids, states, has_ttl
end

local function hand_out(a, last, response, ids, states, until_ms, published)
    local base, until_text = a[last + RK_KEYS_TOPIC], text(until_ms)
    local flight = 'attempt=1 until=' .. until_text .. ' consumer=' .. a[RK_CONSUME_CONSUMER]
    local bodies = call('HMGET', base .. ':msg', unpack(ids))
    local timers, flights = {'', ''}, {'', ''}
    for i = 1, #ids do
        local id = ids[i]
        response[RK_TAKEN_END + i] = not published and {id, 1, 0, '', bodies[i]} or
            {id, 1, 0, '', bodies[i], '', 'F', published[i], 0, now, 1}
        timers[2 * i - 1], timers[2 * i] = until_text, id
        flights[2 * i - 1], flights[2 * i] = id, flight
    end
    if #ids == 1 then call('LPOP', base) else call('LTRIM', base, text(#ids), '-1') end
    call('ZADD', base .. ':due', unpack(timers))
    call('HSET', a[last + RK_KEYS_FLIGHT], unpack(flights))
    call('HSET', base .. ':state', unpack(states))
end

function fast.consume(a, last)
    local flags = last >= RK_CONSUME_FLAGS and a[RK_CONSUME_FLAGS] or ''
    local details, names = flags:match('^g?(d?)(n?)$')
    if not names or a[RK_ARG_PREFIX]:find('+', 1, true) or -- a grace period
        not RK_ONLY(a, 0, 'CONSUME', 'MAX VISIBILITY_MS BYTES CONSUMER AWAIT_MS FLAGS') then
        return nil
    end
    local base, max = a[last + RK_KEYS_TOPIC], a[RK_CONSUME_MAX] + 0
    local info = base .. ':info'
    local number, poppable, delivered, paused, visibility_ms, keep, jobs, levels, extended =
        unpack(call('HMGET', info, 'number', 'poppable', 'delivered', 'paused', 'visibility_ms',
            'keep_ms', 'jobs', 'levels', 'extended'))
    if paused ~= '0' or number == '0' or extended or (keep or '0') ~= '0' or
        (jobs or '0') ~= '0' or (levels or '0') ~= '0' then
        return nil
    end
    local due = call('ZRANGE', base .. ':due', '0', '0', 'WITHSCORES')[2]
    due, poppable = due and due + 0, poppable + 0
    if (due and due <= now) or not is_new(a, base) then return nil end
    if poppable == 0 or max == 0 then
        local await_ms = a[RK_CONSUME_AWAIT_MS]
        if await_ms ~= '' then call('SET', base .. ':awaited', '1', 'PX', await_ms) end
        if is_first_raised then
            call('HSET', record_key, 'first', record_first)
            obsolete_delete()
        end
        return {RK_OK, now_us, 0, poppable, due and due - now or -1}
    end
    local is_awaited = call('EXISTS', base .. ':back', base .. ':awaited') ~= 0
    if is_awaited and call('EXISTS', base .. ':back') == 1 then return nil end
    if a[RK_CONSUME_VISIBILITY_MS] ~= '' then visibility_ms = a[RK_CONSUME_VISIBILITY_MS] end
    local until_ms, published = now + visibility_ms, details ~= '' and {}
    local ids, states, has_ttl = take(base, max, poppable, a[RK_CONSUME_BYTES] + 0, published)
    if not ids or until_ms == now then return nil end
    local is_next_timer = not due or until_ms < due
    local due_ms = (is_next_timer and until_ms or due) - now
    local response = {RK_OK, now_us, 0, poppable - #ids, due_ms, 0}
    hand_out(a, last, response, ids, states, until_ms, published)
    if has_ttl and not is_next_timer then -- the first timer may have been one of these TTLs
        response[RK_TAKEN_DUE_MS] = call('ZRANGE', base .. ':due', '0', '0', 'WITHSCORES')[2] - now
    end
    call('HSET', info, 'poppable', text(poppable - #ids), 'delivered', text(delivered + #ids))
    record(a, response, names ~= '' and ids)
    if is_awaited and is_next_timer then call('PUBLISH', a[RK_ARG_CHANNEL], base) end
    return response
end

-- --- ack

local function is_in_scope(scope, name)
    for prefix in scope:gmatch('%Z+') do
        if name:sub(1, #prefix) == prefix then return true end
    end
    return false
end

-- The IDs and the cost of their messages. nil unless all are distinct, plain and in flight with
-- that attempt.
local function acked_ids(a, base, n)
    local ids, seen, cost = {''}, n > 1 and {}, 0
    for i = 1, n do
        local id = a[RK_SETTLE_END - RK_RECEIPT_END + RK_RECEIPT_ID + RK_RECEIPT_END * i]
        if seen then
            if seen[id] then return nil end
            seen[id] = true
        end
        ids[i] = id
    end
    for i, state in ipairs(call('HMGET', base .. ':state', unpack(ids))) do
        local attempt, its_cost, tail = (state or ''):match(
            '^F%-%-%- %d+ %d+ %d %d+ (%d+) %d+ %d+ (%d+) %d+ 0 0 0 (%z?%z?%z?)[%d ]*$')
        local given = a[RK_SETTLE_END - RK_RECEIPT_END + RK_RECEIPT_ATTEMPT + RK_RECEIPT_END * i]
        if attempt ~= given or #tail % 3 ~= 0 then return nil end
        cost = cost + its_cost
    end
    return ids, cost
end

function fast.ack(a, last)
    local base, has_scope = a[last + RK_KEYS_TOPIC], (last - RK_SETTLE_END) % RK_RECEIPT_END == 1
    if not RK_ONLY(a, 0, 'SETTLE', 'DELAY_MS BURY REASON VALUE') then return nil end
    local info, due = base .. ':info', base .. ':due'
    local number, count, bytes, acked, jobs, extended =
        unpack(call('HMGET', info, 'number', 'count', 'bytes', 'acked', 'jobs', 'extended'))
    if not count or number == '0' or extended or (jobs or '0') ~= '0' or
        (has_scope and not is_in_scope(a[last], call('HGET', info, 'topic'))) then
        return nil
    end
    local n = (last - RK_SETTLE_END - (has_scope and 1 or 0)) / RK_RECEIPT_END
    local ids, cost = acked_ids(a, base, n)
    if not ids or call('ZCOUNT', due, '-inf', now_text) ~= 0 or not is_new(a, base) then
        return nil
    end
    call('HDEL', base .. ':state', unpack(ids))
    call('ZREM', base .. ':order', unpack(ids))
    call('ZREM', due, unpack(ids))
    call('HDEL', a[last + RK_KEYS_FLIGHT], unpack(ids))
    call('HDEL', base .. ':msg', unpack(ids))
    call('HSET', info, 'count', text(count - n), 'bytes', text(bytes - cost), 'acked',
        text(acked + n))
    local response = {RK_OK, now_us, 0, RK_OK}
    for i = 2, n do response[RK_REPLY_END + i] = RK_OK end
    return record(a, response)
end

-- --- the batch

-- Redis checks memory only at a script's first write, so one probe decides for the whole batch.
-- If it fails, each request that adds data gets its error from `begin` in queue.lua.
local probe = redis.pcall('RPUSHX', KEYS[RK_KEYS_NONE], '')
local is_writable = type(probe) ~= 'table'
local server = is_writable and redis or {
    pcall = function(command, ...)
        return command == 'RPUSHX' and probe or redis.pcall(command, ...)
    end,
    call = function(command, ...)
        if command == 'RPUSHX' then error(probe.err, 0) end
        return call(command, ...)
    end,
}

local function run(request)
    local a = {cmsgpack.unpack(request)}
    if not a[2] then a = a[1] end
    local size, operation = #a, a[RK_ARG_OP]
    local last = size - 1 - a[size]
    local path = is_writable and fast[operation]
    local response = path and
        RK_ONLY(a, 0, 'ARG', 'OP PREFIX CHANNEL CLIENT SEQ FIRST_UNANSWERED KEEP_MS') and
        path(a, last)
    if response then return response end
    local keys = {unpack(a, last + 1, size - 1)}
    for i = size, last + 1, -1 do a[i] = nil end
    local general = operation == 'publish' and general_publish or
        operation == 'consume' and general_consume or general_settle
    return general(keys, a, server)
end

local responses = {}
for i = 1, #ARGV do
    local is_done, result = pcall(run, ARGV[i])
    if not is_done then
        local message = tostring(type(result) == 'table' and result.err or result)
        -- Before Redis 7, a location precedes the error code. The node skips it after this text.
        if message:find('^@?user_script:') then message = 'ERR Error running script: ' .. message end
        result = {err = message}
    end
    responses[i] = result
end
return responses
