-- Part of all scripts of topics, after queue.lua: what can be handed out, and in which order.
--- @include "topic/queue.lua"

local function list_of(topic, priority)
    if priority == 0 then return topic.base end
    return topic.base .. ':p' .. priority
end

local function rank_of(m) return m.requeue_order or m.order end

local function back_score(m) return text((9 - m.priority) * 2 ^ 42 + rank_of(m)) end

local function use_level(topic, priority)
    if topic.levels:find(tostring(priority), 1, true) then return end
    local levels = {}
    for level in (topic.levels .. priority):gmatch('.') do levels[#levels + 1] = level end
    table.sort(levels, function(a, b) return a > b end)
    set(topic, 'levels', table.concat(levels))
end

-- The live message at one end of a list; entries that are stale go. `max`: give up after
-- that many, false then.
local function edge(topic, list, at, max)
    for _ = 1, max do
        local id = call('LINDEX', list, at)
        if not id then return nil end
        local m = message_load(topic, id)
        if m and m.place == 'l' then return m end
        call(at == 0 and 'LPOP' or 'RPOP', list)
        add(topic, 'stale', topic.stale > 0 and -1 or 0)
    end
    return false
end

-- For how long a message could have been handed out: of one that is as it was published its
-- number and lead say it. When another became ready stands in `since` as long as it is;
-- one that was not handed out yet is marked.
local function is_fresh(m) return m.attempt == 0 and m.settled == '-' end

local function since_start(topic, m)
    if is_fresh(m) then m.settled = 'd' end
    call('ZADD', topic.base .. ':since', now_text, m.id)
end

local function since_stop(topic, m)
    if not is_fresh(m) then call('ZREM', topic.base .. ':since', m.id) end
end

-- Into its list where publish order allows, else between the others. is_newest: it is
-- known to be after all others of its priority.
local function ready_insert(topic, m, is_newest)
    add(topic, 'poppable', 1)
    topic.wakes = true
    if topic.tenants and topic.tenants.insert(topic, m) then
        m.place = 't'
        return since_start(topic, m)
    end
    local list = list_of(topic, m.priority)
    use_level(topic, m.priority)
    m.place = 'l'
    local last = not is_newest and edge(topic, list, -1, 8)
    if m.ghost == 'g' then
        m.place = 'b'
    elseif is_newest or last == nil or (last and rank_of(last) < rank_of(m)) then
        call('RPUSH', list, m.id)
    else
        local first = last and edge(topic, list, 0, 8)
        if first and rank_of(m) < rank_of(first) then
            call('LPUSH', list, m.id)
        else
            m.place = 'b'
        end
    end
    if m.place == 'b' then call('ZADD', topic.base .. ':back', back_score(m), m.id) end
    if not is_newest or not is_fresh(m) then since_start(topic, m) end
end

-- Many entries of the list are stale, the one of `gone` among them: from its head on they
-- go, and what is live moves to where no place is ever stale.
local function shed(topic, list, gone)
    local STALE_MIN = 256 -- fewer are not worth shedding
    if topic.stale < STALE_MIN or 2 * topic.stale < call('LLEN', list) then return end
    for _ = 1, 16 do
        local id = call('LPOP', list)
        if not id then return end
        local m = message_load(topic, id)
        if m and m.place == 'l' and id ~= gone.id then
            m.place = 'b'
            call('ZADD', topic.base .. ':back', back_score(m), id)
            message_save(topic, m)
        else
            add(topic, 'stale', topic.stale > 0 and -1 or 0)
        end
    end
end

-- rank 1: near the beginning, -1: near the end. Redis has LPOS since 6.0.6.
local function is_near_end(list, id, rank)
    local found = redis.pcall('LPOS', list, id, 'RANK', rank, 'MAXLEN', EDGE_MAX)
    if type(found) ~= 'table' then return found end
    local first, last = 0, EDGE_MAX - 1
    if rank < 0 then first, last = -EDGE_MAX, -1 end
    for _, other in ipairs(call('LRANGE', list, first, last)) do
        if other == id then return true end
    end
    return false
end

-- Near an end of the list the entry goes; further inside it stays, stale, for what passes
-- there later: no call looks through a list.
local function ready_remove(topic, m)
    if m.place == '-' then return end
    add(topic, 'poppable', -1)
    since_stop(topic, m)
    local place = m.place
    m.place = '-'
    if place == 't' then return topic.tenants.remove(topic, m) end
    if place == 'b' then
        call('ZREM', topic.base .. ':back', m.id)
        return
    end
    local list = list_of(topic, m.priority)
    if is_near_end(list, m.id, 1) then
        call('LREM', list, 1, m.id)
    elseif is_near_end(list, m.id, -1) then
        call('LREM', list, -1, m.id)
    else
        m.ghost = 'g'
        add(topic, 'stale', 1)
        shed(topic, list, m)
    end
end

local function ready_first(topic)
    local top = call('ZRANGE', topic.base .. ':back', 0, 0)[1]
    local best = top and message_load(topic, top)
    for level in topic.levels:gmatch('.') do
        local m = edge(topic, list_of(topic, level + 0), 0, 1000000)
        if m then
            if not best or m.priority > best.priority or
                (m.priority == best.priority and rank_of(m) < rank_of(best)) then
                return m
            end
            return best
        end
    end
    return best
end

-- `:groups` and `:tenants:order` are sorted by their members: a prefix, the order and the ID.
local function member_of(prefix, m) return prefix .. format('%016.0f', m.order) .. m.id end

-- The IDs and orders of the next members with that prefix.
local function members_after(key, prefix, after, limit)
    local ids, orders = {}, {}
    for i, member in ipairs(call('ZRANGEBYLEX', key, '[' .. prefix .. format('%016.0f', after + 1),
        '[' .. prefix .. '\255', 'LIMIT', 0, limit))
    do
        ids[i], orders[i] = member:sub(#prefix + 17), member:sub(#prefix + 1, #prefix + 16) + 0
    end
    return ids, orders
end

-- See core/api/contracts/debounce.h for the two marks.
local function is_hidden(group) return group:byte() == 0 or group:byte() == 255 end

local function group_prefix(group, tenant)
    if group:byte() == 255 then group = group .. '\0' .. (tenant or '') end
    return format('%04d', #group) .. group
end

local function group_member(m) return member_of(group_prefix(m.group, m.tenant), m) end

-- The ID of the first message in the group of m, or of the first after that member.
local function group_head(topic, m, after)
    local prefix = group_prefix(m.group, m.tenant)
    local member = call('ZRANGEBYLEX', topic.base .. ':groups',
        after and '(' .. after or '[' .. prefix, '[' .. prefix .. '\255', 'LIMIT', 0, 1)[1]
    return member and member:sub(#prefix + 17)
end

-- `:blocking` has the messages of visible groups that are delayed or in flight, by their order.
-- Those up to the topic's `unindexed` may be missing, and all while it lacks that field.
local function blocking_change(topic, m, by)
    if not topic.unindexed or m.group == '' or is_hidden(m.group) then return end
    if by < 0 then return call('ZREM', topic.base .. ':blocking', m.id) end
    call('ZADD', topic.base .. ':blocking', text(m.order), m.id)
end

local function is_group_paused(topic, group)
    return (topic.paused_groups or 0) ~= 0 and
        call('HEXISTS', topic.base .. ':controls', 'group:' .. group) == 1
end

local function is_poppable(topic, m)
    return m.state == 'R' and
        (m.group == '' or group_head(topic, m) == m.id and not is_group_paused(topic, m.group))
end
