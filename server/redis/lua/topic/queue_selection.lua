-- Part of the admin, read and redrive scripts: the messages of one tenant or one ordering group.
-- core/api/contracts/selection.h has the rules. Such messages are never packed, so `:order` and
-- `:state` have all of them.
--- @include "topic/queue_controls.lua"
local CANDIDATES_MAX = 128 -- that are read at once

-- selector: see rk_control_name. state: R, D, F, or '' for any. Without a position, it starts with
-- all that the topics have now. Each topic may be nil.
local function selection_begin(selector, state, position, first, second)
    local LOOKS_MAX = 2048
    local numbers = {position:match('^s(%d+)%.(%d+)%.(%d+)%.(%d+)$')}
    local selection = {
        tenant = selector:match('^tenant:(.*)'), group = selector:match('^group:(.*)'),
        state = state, looks = LOOKS_MAX}
    for i = 1, 2 do
        local topic = i == 1 and first or i == 2 and second
        selection[i] = topic and {after = tonumber(numbers[2 * i - 1]) or 0,
            stop = tonumber(numbers[2 * i]) or topic.order} or {after = 0, stop = 0}
    end
    return selection
end

-- The next IDs and orders of a sorted set whose scores are orders.
local function scored_after(key, after)
    local ids, orders = {}, {}
    local found = call('ZRANGEBYSCORE', key, '(' .. text(after), '+inf', 'WITHSCORES', 'LIMIT', 0,
        CANDIDATES_MAX)
    for i = 1, #found / 2 do ids[i], orders[i] = found[2 * i - 1], found[2 * i] + 0 end
    return ids, orders
end

-- The same for a tenant's messages. While its index lacks some, all messages are candidates.
local function tenant_after(topic, name, after)
    local tenant = topic.tenants and topic.tenants.find(topic, name)
    if not tenant then return {}, {} end
    local key, prefix = topic.base .. ':tenants:order', name .. '\0'
    if call('ZLEXCOUNT', key, '[' .. prefix, '[' .. prefix .. '\255') ~= tenant.count then
        return scored_after(topic.base .. ':order', after)
    end
    return members_after(key, prefix, after, CANDIDATES_MAX)
end

-- The IDs and orders of the next messages that may match. A selection without a selector has its
-- own function for that.
local function candidates_of(selection, topic, after)
    if selection.tenant then return tenant_after(topic, selection.tenant, after) end
    if not selection.group then return selection.candidates(after) end
    return members_after(topic.base .. ':groups', group_prefix(selection.group), after,
        CANDIDATES_MAX)
end

-- The message, if it matches. `stored` is its entry in `:state`, which rules most out cheaply.
local function match_of(selection, topic, id, stored)
    local tenant = selection.tenant
    if not stored or selection.state ~= '' and not selection.state:find(stored:sub(1, 1), 1, true) or
        tenant and not stored:find('\0' .. tenant .. '\0', 1, true) then
        return nil
    end
    local m = message_load(topic, id)
    return m and (not tenant or m.tenant == tenant) and m
end

-- Visits the matches of stretch n in order. The visit returns how many looks it has cost, or false
-- to stop before that message. The result says whether the stretch has ended.
local function selection_walk(selection, n, topic, visit)
    local stretch = selection[n]
    while stretch.after < stretch.stop do
        local ids, orders = candidates_of(selection, topic, stretch.after)
        if not ids[1] then break end
        for i, stored in ipairs(call('HMGET', topic.base .. ':state', unpack(ids))) do
            if orders[i] > stretch.stop then
                stretch.after = stretch.stop
                return true
            end
            local m = selection.looks > 0 and match_of(selection, topic, ids[i], stored)
            local cost = selection.looks > 0 and (not m and 1 or visit(m))
            if not cost then return false end
            stretch.after, selection.looks = orders[i], selection.looks - cost
        end
    end
    stretch.after = stretch.stop
    return true
end

-- '' at the end.
local function selection_position(selection)
    local first, second = selection[1], selection[2]
    if first.after >= first.stop and second.after >= second.stop then return '' end
    return format('s%.0f.%.0f.%.0f.%.0f', first.after, first.stop, second.after, second.stop)
end
