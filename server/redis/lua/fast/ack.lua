-- The fast path of queue.ack. queue_batch.lua describes its interface.
--- @include "lib/message_state.lua"

local function is_in_scope(scope, name)
    for prefix in scope:gmatch('%Z+') do
        if name:sub(1, #prefix) == prefix then return true end
    end
    return false
end

-- The IDs, the cost of the messages with a state, and the IDs of the others. nil unless all are
-- distinct, and each with a state is simple and in flight with that attempt.
local function receipts_read(a, base, n, has_states)
    local ids, seen, cost = {''}, n > 1 and {}, 0
    for i = 1, n do
        local id = a[RK_SETTLE_END - RK_RECEIPT_END + RK_RECEIPT_ID + RK_RECEIPT_END * i]
        if seen then
            if seen[id] then return nil end
            seen[id] = true
        end
        ids[i] = id
    end
    local states = has_states and call('HMGET', base .. ':state', unpack(ids))
    local packed = states and {} or ids
    for i = 1, n do
        local attempt, its_cost = '1', 0
        if states and states[i] then
            local letters, its_attempt, tail, _, _, stored_cost = simple_state_read(states[i])
            if letters ~= 'F---' or tail ~= '' and not tail:find('^%z%z%z[%d ]*$') then
                return nil
            end
            attempt, its_cost = its_attempt, stored_cost
        elseif states then
            packed[#packed + 1] = ids[i]
        end
        local given = a[RK_SETTLE_END - RK_RECEIPT_END + RK_RECEIPT_ATTEMPT + RK_RECEIPT_END * i]
        if attempt ~= given then return nil end
        cost = cost + its_cost
    end
    return ids, cost, packed
end

return function(a, last, base, s, _, is_waited)
    local has_scope = (last - RK_SETTLE_END) % RK_RECEIPT_END == 1
    if not RK_ONLY(a, 0, 'SETTLE', 'FLAGS DELAY_MS VISIBILITY_MS ALLOWANCE REASON RESULTS VALUE') or
        a[RK_SETTLE_FLAGS] ~= '' and a[RK_SETTLE_FLAGS] ~= RK_SETTLING_IF_IN_FLIGHT or
        (has_scope and not is_in_scope(a[last], call('HGET', base .. ':info', 'topic'))) then
        return nil
    end
    local n, flight = (last - RK_SETTLE_END - (has_scope and 1 or 0)) / RK_RECEIPT_END,
        a[last + RK_KEYS_FLIGHT]
    local ids, cost, packed = receipts_read(a, base, n, s[RK_SUMMARY_HAS_STATES] == 1)
    if not ids then return nil end
    local values = packed[1] and call('HMGET', base .. ':msg', unpack(packed))
    local taken = packed[1] and n > 1 and call('HMGET', flight, unpack(packed))
    for i = 1, #packed do
        local at, _, _, its_cost = header_read(values[i] or '')
        if not at or (taken and not taken[i]) then return nil end
        cost = cost + its_cost
    end
    -- This also checks that a single packed message is in flight.
    if call('HDEL', flight, unpack(ids)) == 0 then return nil end
    if #packed < n then call('HDEL', base .. ':state', unpack(ids)) end
    call('ZREM', base .. ':order', unpack(ids))
    call('ZREM', base .. ':due', unpack(ids))
    call('HDEL', base .. ':msg', unpack(ids))
    s[RK_SUMMARY_COUNT], s[RK_SUMMARY_BYTES] = s[RK_SUMMARY_COUNT] - n, s[RK_SUMMARY_BYTES] - cost
    s[RK_SUMMARY_ACKED] = s[RK_SUMMARY_ACKED] + n
    if s[RK_SUMMARY_COUNT] == 0 then
        s[RK_SUMMARY_DUE_AT], s[RK_SUMMARY_HAS_STATES] = math.huge, 0
    end
    -- These jobs have no record, unique key or set, so this is all that job_end would do.
    if is_waited then ended_announce(a, 'done', ids) end
    local response = {RK_OK, now_us, 0, RK_OK}
    for i = 2, n do response[RK_REPLY_END + i] = RK_OK end
    return response, true
end
