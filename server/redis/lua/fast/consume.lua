-- The fast path of queue.consume. queue_batch.lua describes its interface.
--
-- Stored responses of consumes:
--
-- An idempotency record is a sequence of msgpack values: the response, the operation, and for a
-- consume the ID and attempt of each delivery. In that case the first value is the error
-- `unknown_outcome`, and a retry reads the messages again.
--- @include "lib/message_state.lua"
--- @include "lib/waiters.lua"
--- @include "fast/summary.lua"
--- @include "fast/pairs.lua"

-- The next `count` entries of the ready lists, and the list of each. A single one is removed.
local function entries_read(base, s, count)
    local ids, lists, levels = {''}, {''}, s[RK_SUMMARY_LEVELS]
    local n = 0
    for i = 1, #levels do
        local level = levels:byte(i) - 48
        if level <= s[RK_SUMMARY_TOP] then
            local list = level == 0 and base or base .. ':p' .. levels:sub(i, i)
            if n == 0 then s[RK_SUMMARY_TOP] = level end
            if count == 1 then
                ids[1], lists[1] = call('LPOP', list), list
                if ids[1] then return ids, lists end
            else
                for _, id in ipairs(call('LRANGE', list, '0', text(count - n - 1))) do
                    n = n + 1
                    ids[n], lists[n] = id, list
                end
                if n == count then return ids, lists end
            end
        end
    end
    return nil
end

-- For each message with a state, the same values as from header_read, or false if it has options or
-- was delivered before. The second result is how many messages can fit into the response at most.
local function states_read(base, ids, bytes_max)
    local states, bytes, costs = {}, 0, 0
    for i, state in ipairs(call('HMGET', base .. ':state', unpack(ids))) do
        if state then
            local letters, attempt, tail, number, order, cost, size, priority, expires_at, lead =
                simple_state_read(state)
            states[i] = letters == 'Rl--' and attempt == '0' and tail == '' and
                {number, order, cost, size, priority, expires_at, lead}
            if not states[i] then return states, i end
            bytes, costs = bytes + size, costs + cost
            if i > 1 and (bytes > bytes_max or costs > 4 * bytes_max) then return states, i - 1 end
        end
    end
    return states, #ids
end

-- Adds the deliveries that fit to the response, and returns their number and the arguments of ZADD
-- for `:order` and of HSET for `:state`. nil unless all are simple and have never been delivered.
local function deliveries_add(response, base, s, ids, bytes_max, flags)
    local known, count = nil, #ids
    local has_details = flags:find(RK_TAKE_DETAILS, 1, true)
    local has_time = has_details or flags:find(RK_TAKE_FAILURES, 1, true)
    if s[RK_SUMMARY_IS_FINAL] == '' then
        local deliveries_max = call('HGET', base .. ':info', 'deliveries_max')
        s[RK_SUMMARY_IS_FINAL] = deliveries_max == '1' and '1' or '0'
    end
    if s[RK_SUMMARY_HAS_STATES] == 1 then known, count = states_read(base, ids, bytes_max) end
    local bytes, costs, orders, states = 0, 0, nil, nil
    for i, body in ipairs(call('HMGET', base .. ':msg', unpack(ids, 1, count))) do
        local id, state = ids[i], known and known[i]
        local at, number, order, cost, size, priority, expires_at, lead = header_read(body or '')
        if state then number, order, cost, size, priority, expires_at, lead = unpack(state) end
        if state == false or not number or (has_time and number < 2 ^ 34) then -- see CLOCK_MIN
            return nil
        end
        bytes, costs = bytes + size, costs + cost
        if i > 1 and (bytes > bytes_max or costs > 4 * bytes_max) then
            return i - 1, orders, states
        end
        if not state then
            orders = with_pair(orders, text(order), id)
        end
        if state or has_details then
            states = with_pair(states, id, simple_state_write('F---', number, lead, order, priority,
                expires_at, 1, cost, size) .. (has_details and '\0\0\0' .. '0 ' .. text(now) or ''))
        end
        if at then body = body:sub(at) end
        local published = has_time and math.min(number - lead + 1577836800000, now) or 0
        local first_at, deliveries = has_details and now or 0, has_details and 1 or 0
        response[RK_TAKEN_END + i] = s[RK_SUMMARY_IS_FINAL] == '1' and
            {id, 1, priority, '', body, '', 'F', published, 0, first_at, deliveries, 0, 1, 0} or
            has_details and {id, 1, priority, '', body, '', 'F', published, 0, now, 1} or
            has_time and {id, 1, priority, '', body, '', 'F', published} or
            {id, 1, priority, '', body}
    end
    return count, orders, states
end

local function hand_out(a, last, base, ids, until_ms, members)
    local until_text, timers, flights, done = text(until_ms), {'', ''}, {'', ''}, 0
    local start = 'attempt=1 until=' .. until_text .. ' consumer='
    for at = members and members.from or 0, members and members.to or 0, RK_MEMBER_END do
        local flight = start .. a[members and at + RK_MEMBER_CONSUMER or RK_CONSUME_CONSUMER]
        local to = members and done + a[at + RK_MEMBER_MAX] or #ids
        if to > #ids then to = #ids end
        for i = done + 1, to do
            timers[2 * i - 1], timers[2 * i] = until_text, ids[i]
            flights[2 * i - 1], flights[2 * i] = ids[i], flight
        end
        done = to
    end
    call('ZADD', base .. ':due', unpack(timers))
    call('HSET', a[last + RK_KEYS_FLIGHT], unpack(flights))
end

local function delivery_announce(a, base, waiters, until_ms, is_last)
    local is_urgent = is_soon(until_ms)
    if not is_urgent and not (is_last and takes_turns(waiters)) then return end
    local due_at = first_timer(base)
    if is_last and turns_announce(a, base, waiters, 0, 0, math.min(due_at, until_ms) - now) then
        return
    end
    if is_urgent and until_ms < due_at then notify(a[RK_ARG_CHANNEL], base) end
end

return function(a, last, base, s, waiters, is_waited, members)
    local flags = last >= RK_CONSUME_FLAGS and a[RK_CONSUME_FLAGS] or ''
    local visibility_ms = tonumber(a[RK_CONSUME_VISIBILITY_MS]) or s[RK_SUMMARY_VISIBILITY_MS]
    if s[RK_SUMMARY_IS_PAUSED] == 1 or visibility_ms == 0 or a[RK_ARG_GRACE_MS] ~= '' or
        flags:find(RK_FLAGS_BUT(RK_TAKE_GROUP_BATCH, RK_TAKE_DETAILS, RK_TAKE_FAILURES,
            RK_TAKE_KEYED)) or
        not RK_ONLY(a, 0, 'CONSUME', 'MAX VISIBILITY_MS BYTES CONSUMER AWAIT_MS FLAGS NODE') then
        return nil
    end
    local poppable, wanted = s[RK_SUMMARY_POPPABLE], members and 0 or a[RK_CONSUME_MAX] + 0
    if members then
        for at = members.from, members.to, RK_MEMBER_END do
            wanted = wanted + a[at + RK_MEMBER_MAX]
        end
    end
    if poppable < wanted then wanted = poppable end
    if wanted == 0 then
        local await_ms, due_at = a[RK_CONSUME_AWAIT_MS], first_timer(base)
        if await_ms ~= '' and poppable == 0 then
            await_renew(base, a[last + RK_KEYS_NONE], await_ms,
                last >= RK_CONSUME_NODE and a[RK_CONSUME_NODE] or '', waiters or '')
        end
        return {RK_OK, now_us, 0, poppable, due_at < math.huge and due_at - now or -1}
    end
    if s[RK_SUMMARY_IS_PROBED] == 0 then
        if call('EXISTS', base .. ':back') == 1 then return nil end
        s[RK_SUMMARY_IS_PROBED] = 1
        if s[RK_SUMMARY_IS_STORED] == 1 then
            s[RK_SUMMARY_HAS_STATES] = call('EXISTS', base .. ':state')
        end
    end
    local ids, lists = entries_read(base, s, wanted)
    if not ids then return nil end
    local response, until_ms = {RK_OK, now_us, 0, 0, -1, 0}, now + visibility_ms
    local count, orders, states = deliveries_add(response, base, s, ids, a[RK_CONSUME_BYTES] + 0,
        flags)
    if not count or members and count < wanted then -- each member has its own limit of bytes
        if wanted == 1 then call('LPUSH', lists[1], ids[1]) end
        return nil
    end
    for i = wanted, count + 1, -1 do ids[i], lists[i] = nil, nil end
    local from = 0
    for i = 1, wanted > 1 and count or 0 do
        if lists[i] ~= lists[i + 1] then
            call('LTRIM', lists[i], text(i - from), '-1')
            from = i
        end
    end
    if waiters then delivery_announce(a, base, waiters, until_ms, count == poppable) end
    hand_out(a, last, base, ids, until_ms, members)
    if is_waited == '2' then ended_announce(a, 'pending', ids) end
    if orders then call('ZADD', base .. ':order', unpack(orders)) end
    if states then
        call('HSET', base .. ':state', unpack(states))
        s[RK_SUMMARY_HAS_STATES] = 1
    end
    if until_ms < s[RK_SUMMARY_DUE_AT] then s[RK_SUMMARY_DUE_AT] = until_ms end
    response[RK_TAKEN_LEFT], s[RK_SUMMARY_POPPABLE] = poppable - count, poppable - count
    s[RK_SUMMARY_DELIVERED] = s[RK_SUMMARY_DELIVERED] + count
    return response, true, ids
end
