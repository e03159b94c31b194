-- Part of the publish and deliver scripts: how a message enters a topic.
--- @include "lib/queue_id_format.lua"
--- @include "topic/queue_answers.lua"
--- @include "topic/queue_fanout.lua"
--- @include "topic/queue_unique.lua"
local GROUP_SEARCHED_MAX = 64 -- RK_GROUP_SEARCHED_MAX

-- The ID of the next message. Its number is the milliseconds since 2020, or one more than the last
-- one if that is higher. A replica that was behind when it became the master thus repeats no ID.
local function id_next(topic, is_fan_out)
    local fan_out_bit = is_fan_out and 2 ^ 23 or 0 -- RK_FAN_OUT_BIT
    set(topic, 'last', math.max(topic.last + 1, now - EPOCH_MS))
    local head, crc = ARGV[RK_ENTER_ID_HEAD], ARGV[RK_ENTER_ID_CRC]
    local bits, bit_count = ARGV[RK_ENTER_ID_BITS], ARGV[RK_ENTER_ID_BIT_COUNT]
    if topic.id_start then head, crc, bits, bit_count = unpack(topic.id_start) end -- in an ack
    return id_format(head, crc + 0, bits + 0, bit_count + 0, topic.number + fan_out_bit, topic.last)
end

local function window_keep(topic, kind, key, tenant, id)
    if topic.dedup_ms == 0 then return end
    window_write(ARGV, topic.base, kind, key, tenant, id, topic.dedup_ms)
end

-- The id of the first message that this one repeats. Subscribers check unique keys themselves.
local function repeated(topic, input)
    if input.first and input.first.id then return input.first.id end -- by its key in a set
    local id = input.publish_id ~= '' and window_find(topic, 'id', input.publish_id, input.tenant)
    if not id and input.scope ~= '0' and not topic.routed and not input.debounce then
        id = unique_find(topic, input.unique, input.tenant)
    end
    return id
end

-- Sets the state and the timer of a message that enters, or that is replaced.
local function timer_start(topic, m, input)
    m.state = due_time(input) > now and 'D' or 'R'
    if m.state == 'D' then
        delay_set(topic, m, due_time(input))
    elseif m.expires_at ~= 0 then
        timer_set(topic, m, m.expires_at)
    end
end

-- The job that a message with `replace` changes or removes, if any, and whether the holder makes a
-- publish fail instead. core/api/contracts/debounce.h has the rules.
local function replaced_by(topic, input)
    local m = debounce_holder(topic, input.unique, input.tenant)
    if m then return not is_busy(topic, m) and m end
    local id = ARGV[RK_ARG_OP] == 'publish' and not has_old_nodes(ARGV) and
        held_by(topic, input.unique, input.tenant)
    m = id and message_load(topic, id)
    if m and (is_busy(topic, m) or m.group ~= '' or
        topic.jobsets and topic.jobsets.member(topic, topic, m, true)) then
        return nil, true
    end
    return m
end

-- Gives a message with `replace` the time of its publish. With fan-out, each destination does that,
-- and replaces its own job.
local function debounce_prepare(topic, input)
    input.replaces = input.debounce and not topic.routed
    if not input.replaces or has_old_nodes(ARGV) then return end
    input.body = with_headers(input.body, {{PUBLISH_TIME, format('%013.0f', now)}})
    input.cost = cost_of(input, input.body)
end

-- Removes the letters of the key from <topic>/dead, in both of its hidden groups.
local function letters_supersede(topic, input, successor)
    local groups = topic.base .. ':dead:groups'
    if topic.is_dead or call('EXISTS', groups) == 0 then return end
    for _, mark in ipairs(input.tenant ~= '' and {'\255', '\0'} or {'\0'}) do
        local prefix = group_prefix(mark .. input.unique, input.tenant)
        for _, id in ipairs((members_after(groups, prefix, 0, GROUP_SEARCHED_MAX))) do
            local dead = topic_dead(topic)
            local m = message_load(dead, id)
            if m and is_debounced(m) and (m.tenant or '') == input.tenant then
                supersede(dead, m, successor)
            end
        end
    end
end

-- Gives a job that has never been delivered the message's data and options.
local function replace(topic, m, input)
    local body, first_at = input.body, published_ms(job_home(topic, m), m)
    if input.debounce ~= 0 and due_time(input) > first_at + input.debounce then
        input.deliver_at, input.delay_ms = 0, math.max(first_at + input.debounce - now, 0)
    end
    ready_remove(topic, m)
    count_state(topic, m, -1)
    timer_stop(topic, m)
    local growth = cost_of(m, body) - m.cost
    add(topic, 'bytes', growth)
    if topic.tenants then topic.tenants.resize(topic, m, growth) end
    m.cost, m.size, m.priority = m.cost + growth, input.size, input.priority
    m.expires_at, m.stored_expiry = now + input.ttl_ms, nil
    if input.ttl_ms == 0 then ttl_take(topic, m, due_time(input)) end
    call('HSET', topic.base .. ':msg', m.id, body)
    timer_start(topic, m, input)
    count_state(topic, m, 1)
    move(topic, m, m.state)
    return m.id
end

-- A new debounced job takes its key from whatever has it.
local function key_take(topic, key, tenant)
    local id = held_by(topic, key, tenant)
    if id then
        local place, m = find(topic, id)
        unique_release(place, m)
        message_save(place, m)
    end
    if window_find(topic, 'window', key, tenant) then
        window_write(ARGV, topic.base, 'window', key, tenant, '', 0)
    end
end

-- The hidden group of a new debounced job, as in rk_debounce_group.
local function debounce_group(topic, input)
    local shared = input.group
    if input.tenant == '' or has_old_nodes(ARGV) then return shared end
    local ids = members_after(topic.base .. ':groups', group_prefix(shared), 0, GROUP_SEARCHED_MAX)
    for _, id in ipairs(ids) do
        if message_load(topic, id).tenant == input.tenant then return shared end
    end
    local holder = ids[GROUP_SEARCHED_MAX] and debounce_holder(topic, input.unique, input.tenant)
    return holder and holder.group == shared and shared or '\255' .. input.unique
end

local function enter(topic, input)
    local SCOPE_WINDOW = '3'
    add(topic, 'order', 1)
    local id = id_next(topic)
    add(topic, 'published', 1)
    local m = {
        id = id, number = topic.last, order = topic.order,
        lead = topic.last + EPOCH_MS - now,
        state = 'R', place = '-', settled = '-', ghost = '-', priority = input.priority,
        expires_at = now + input.ttl_ms, attempt = 0, deliveries = 0,
        failures = 0, cost = input.cost, size = input.size, group = input.group,
        scope = '0', unique = '', home = topic.is_dead and topic.base or '',
    }
    if input.ttl_ms == 0 then ttl_take(topic, m, due_time(input)) end
    if input.late then letters().resume(topic, input, m) end
    if input.join then
        input.join(m)
    elseif topic.jobsets and not input.source then
        topic.jobsets.revive(topic, m, input.body)
    end
    if input.tenant ~= '' or input.source then
        m.tenant, m.source = input.tenant, input.source or ''
    end
    if input.debounce then
        m.group = debounce_group(topic, input)
        key_take(topic, input.unique, input.tenant)
    end
    timer_start(topic, m, input)
    m.job_digest = input.source and input.scope ~= '0' and letters().digest_for(topic, input.unique)
    if input.scope == SCOPE_WINDOW then
        window_keep(topic, 'window', input.unique, input.tenant, m.id)
    elseif input.scope ~= '0' and not m.job_digest then
        unique_hold(topic, m, input.scope, input.unique)
    end
    call('HSET', topic.base .. ':msg', m.id, input.body)
    attach(topic, m, true)
    if m.scope == '0' and is_debounced(m) then letters().retake_key(topic, m, unique_find) end
    return m.id
end

-- Returns the ID, and whether it has replaced a job.
local function enter_debounced(topic, input)
    local old = replaced_by(topic, input)
    local is_changed = old and old.attempt == 0 and is_debounced(old)
    local id = is_changed and replace(topic, old, input) or enter(topic, input)
    if old and not is_changed then message_delete(topic, message_load(topic, old.id), id) end
    letters_supersede(topic, input, id)
    return id, old
end

-- Returns the ID, whether the message is a duplicate, and whether it has replaced a job.
local function publish_one(topic, input)
    if input.first and input.first.id then return input.first.id, true end
    local id = repeated(topic, input)
    local is_duplicate = id and true
    if not id and topic.routed then
        topic.routed.enter(input)
        id = id_next(topic, true)
    elseif not id and lists_destinations(input) then
        add(topic, 'published', 1)
        id = id_next(topic)
    end
    local old
    if not id and input.replaces then id, old = enter_debounced(topic, input) end
    id = id or enter(topic, input)
    -- Also when a unique key refused it: a later repeat gets the same answer.
    if input.publish_id ~= '' and not window_find(topic, 'id', input.publish_id, input.tenant) then
        window_keep(topic, 'id', input.publish_id, input.tenant, id)
    end
    return id, is_duplicate, old
end

-- with_outbox: whether the entries in the topic's outboxes count.
local function no_room(topic, inputs, with_outbox)
    local count, bytes = 0, 0
    for _, input in ipairs(inputs) do
        local is_new = not repeated(topic, input)
        local old = is_new and input.replaces and replaced_by(topic, input)
        if old then
            bytes = bytes + math.max(input.cost - old.cost, 0)
        elseif is_new then
            local copies = topic.routed and #topic.routed.destinations(input) or 1
            -- Otherwise a limit below the number of subscribers would reject every publish.
            if copies > 1 and #inputs == 1 and topic.count + topic.outbox == 0 then copies = 1 end
            count, bytes = count + copies, bytes + copies * input.cost
        end
    end
    if bytes == 0 then return nil end
    local held, held_bytes = topic.count, topic.bytes
    if with_outbox then held, held_bytes = held + topic.outbox, held_bytes + topic.outbox_bytes end
    if topic.messages_max ~= 0 and count ~= 0 and held + count > topic.messages_max then
        return refuse(RK_EBUSY, 'topic', 'the topic holds ' .. text(held) ..
            ' of at most ' .. text(topic.messages_max) .. ' messages')
    end
    if topic.bytes_max ~= 0 and held_bytes + bytes > topic.bytes_max then
        return refuse(RK_EBUSY, 'topic', 'the topic holds ' .. text(held_bytes) ..
            ' of at most ' .. text(topic.bytes_max) .. ' bytes')
    end
    return nil
end

-- The response if the node has to do something before the topic can take messages, else nil.
local function not_ready(topic)
    if topic.history ~= '' and topic.history ~= ARGV[RK_MADE_HISTORY] and
        ARGV[RK_ENTER_IS_CHECKED] ~= '1' then
        return {RK_NEEDS_HISTORY, now_us, 0}
    end
    local answer = topic.number == 0 and not_yet(RK_KEYS_END + 1)
    if answer then return answer end
    if topic.is_extended and topic.subscriptions ~= 0 then
        topic.routed = fanout(topic)
        return outboxes().unwatched(topic)
    end
    return nil
end

local function prepare(topic)
    if topic.is_absent then topic_create(topic) end
    if topic.number == 0 then set(topic, 'number', tonumber(ARGV[RK_MADE_NUMBER])) end
    if topic.history ~= ARGV[RK_MADE_HISTORY] then set(topic, 'history', ARGV[RK_MADE_HISTORY]) end
    needs_listing = false
end
