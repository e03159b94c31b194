-- Part of the read script: queue.tenants, queue.controls and queue.groups.
--- @include "topic/queue_answers.lua"
--- @include "topic/queue_selection.lua"

-- The answer goes on with the number of tenants, and a line for each of the largest.
local function tenants_show(topic)
    if topic.tenants then topic.tenants.save(topic) end
    local count, tenants = math.min(topic.count, 1), {}
    local name = ARGV[RK_OVERVIEW_SELECTOR]:match('^tenant:(.*)')
    if name then
        tenants[1] = topic.tenants and topic.tenants.find(topic, name) or nil
        count = #tenants
    elseif topic.tenants then
        count, tenants = topic.tenants.largest(topic, ARGV[RK_OVERVIEW_LIMIT] + 0)
    elseif count > 0 then
        tenants[1] = {name = '', count = topic.count, delayed = topic.delayed, bytes = topic.bytes,
            in_flight = call('HLEN', topic.flight)}
    end
    local answer = answer_of(count)
    for i, one in ipairs(tenants) do
        answer[RK_RESULT_END + i] = {
            [RK_TENANT_OUT_NAME] = one.name, [RK_TENANT_OUT_BYTES] = one.bytes,
            [RK_TENANT_OUT_READY] = one.count - one.delayed - one.in_flight,
            [RK_TENANT_OUT_DELAYED] = one.delayed, [RK_TENANT_OUT_IN_FLIGHT] = one.in_flight,
        }
    end
    return answer
end

-- The answer goes on with the cursor or '', and the lines.
local function controls_show(topic)
    local selector, after = ARGV[RK_OVERVIEW_SELECTOR], ARGV[RK_OVERVIEW_AFTER]
    local from, to = after ~= '' and '(' .. after or '-', '+'
    if selector ~= '' then from, to = '[' .. selector, '[' .. selector end
    local limit = ARGV[RK_OVERVIEW_LIMIT] + 0
    local names =
        call('ZRANGEBYLEX', topic.base .. ':controls:names', from, to, 'LIMIT', 0, limit + 1)
    local answer = answer_of(names[limit + 1] and names[limit] or '')
    for i = 1, math.min(#names, limit) do
        answer[RK_RESULT_END + i] = controls().show(topic, names[i])
    end
    return answer
end

local function is_tenant_paused(topic, m)
    return (m.tenant or '') ~= '' and topic.pauses > topic.paused_groups and
        controls().get(topic, 'tenant:' .. m.tenant).paused == 1
end

-- Why the message blocks its group, or nil.
local function blockage_of(topic, m)
    if m.group == '' or is_hidden(m.group) or group_head(topic, m) ~= m.id then return nil end
    if m.state == 'F' then return 'in_flight' end
    if is_group_paused(topic, m.group) or is_tenant_paused(topic, m) then return 'paused' end
    return m.state == 'D' and 'delayed' or nil
end

-- The names of the topic's pauses, or nil if there are too many to follow.
local function pauses_of(topic)
    local PAUSES_MAX, CONTROLS_MAX = 32, 1024 -- RK_INDEXED_PAUSES_MAX, RK_INDEXED_CONTROLS_MAX
    local key, names = topic.base .. ':controls', {}
    if (topic.pauses or 0) == 0 then return names end
    if topic.pauses > PAUSES_MAX or call('HLEN', key) > CONTROLS_MAX then return nil end
    local fields = call('HGETALL', key)
    for i = 1, #fields, 2 do
        if fields[i + 1]:find(' 1 %d+$') then names[#names + 1] = fields[i] end
    end
    return names
end

-- The next IDs and orders of delayed, in-flight or paused messages, and of some others.
local function blocking_after(topic, pauses, after)
    if not pauses or after < (topic.unindexed or math.huge) then
        return scored_after(topic.base .. ':order', after)
    end
    local found, horizon = {}, math.huge
    local function merge(ids, orders)
        for i, order in ipairs(orders) do found[order] = ids[i] end
        horizon = math.min(horizon, orders[CANDIDATES_MAX] or horizon)
    end
    merge(scored_after(topic.base .. ':blocking', after))
    for _, name in ipairs(pauses) do
        local group = name:match('^group:(.*)')
        if group then
            merge(members_after(topic.base .. ':groups', group_prefix(group), 0, 1))
        else
            merge(tenant_after(topic, name:match('^tenant:(.*)'), after))
        end
    end
    local ids, orders = {}, {}
    for order in pairs(found) do
        if order > after and order <= horizon then orders[#orders + 1] = order end
    end
    table.sort(orders)
    for i, order in ipairs(orders) do ids[i] = found[order] end
    return ids, orders
end

-- The answer goes on with the position or '', and the lines.
local function groups_show(topic)
    local COUNTED_MAX, VISIT_LOOKS = 1000, 2 -- RK_GROUP_COUNTED_MAX
    local key, answer = topic.base .. ':groups', answer_of('')
    local selection = selection_begin('', (topic.pauses or 0) ~= 0 and '' or 'DF',
        ARGV[RK_OVERVIEW_AFTER], call('EXISTS', key) == 1 and topic)
    local pauses = pauses_of(topic)
    selection.candidates = function(after) return blocking_after(topic, pauses, after) end
    selection_walk(selection, 1, topic, function(m)
        local state, prefix = blockage_of(topic, m), '[' .. group_prefix(m.group)
        if not state then return VISIT_LOOKS end
        if #answer == RK_RESULT_END + ARGV[RK_OVERVIEW_LIMIT] then return false end
        answer[#answer + 1] = {
            [RK_GROUP_OUT_NAME] = m.group, [RK_GROUP_OUT_ID] = m.id, [RK_GROUP_OUT_STATE] = state,
            [RK_GROUP_OUT_REASON] = header_of(body_load(topic, m), REASON) or '',
            [RK_GROUP_OUT_TENANT] = m.tenant or '',
            [RK_GROUP_OUT_MESSAGES] =
                math.min(call('ZLEXCOUNT', key, prefix, prefix .. '\255'), COUNTED_MAX),
        }
        return VISIT_LOOKS + math.floor(m.cost / 4096) -- its body was read
    end)
    answer[RK_RESULT_VALUE] = selection_position(selection)
    return answer
end
