-- queue.redrive. KEYS 4: the destination if it is in the same slot, else the topic itself;
-- 5, 6: see is_as_told.
--- @include "topic/queue_answers.lua"
--- @include "topic/queue_selection.lua"
--- @include "topic/queue_unique.lua"
local to_name, flags = ARGV[RK_MADE_NAME], ARGV[RK_REDRIVE_FLAGS]
local is_far, has_to = flags:find(RK_MOVE_FAR), flags:find(RK_MOVE_NAMED)
local is_denied -- it has stopped at a message whose source the caller may not write to

local new_data = ARGV[RK_REDRIVE_DATA] or ''

-- The body of a loaded message with the request's data.
local function repaired_body(from, m)
    local body = body_load(from, m)
    local size, at = number_read(body, 2)
    return new_data:sub(1, 1) .. number_write(#new_data - 1) .. new_data:sub(2) ..
        body:sub(at + size)
end

local function is_full(to, from, m)
    local cost = new_data ~= '' and cost_of(m, repaired_body(from, m)) or m.cost
    return (to.messages_max ~= 0 and to.count >= to.messages_max) or
        (to.bytes_max ~= 0 and to.bytes + cost > to.bytes_max)
end

-- Gives a loaded message the request's data, if there is any. The move then stores that body.
local function repair(from, m)
    if new_data ~= '' then m.body, m.size = repaired_body(from, m), #new_data - 1 end
end

-- As `edit` in core/state/queues/operations/queues_redrive.c. Returns whether it has done that.
local function edit(topic, m)
    if has_to or m.state == 'F' then return false end
    is_denied = not is_in_scope(ARGV[RK_REDRIVE_SCOPE], to_name)
    local body = repaired_body(topic, m)
    local growth = cost_of(m, body) - m.cost
    if is_denied or topic.bytes_max ~= 0 and growth > 0 and topic.bytes + growth > topic.bytes_max
    then
        return false
    end
    call('HSET', topic.base .. ':msg', m.id, body)
    add(topic, 'bytes', growth)
    if topic.tenants then topic.tenants.resize(topic, m, growth) end
    m.body, m.size, m.cost, m.settled = body, #new_data - 1, m.cost + growth, 's'
    make_ready(topic, m)
    return true
end

-- Each of these moves a message, or returns false if its destination is full or not permitted.
local function movers(topic, from, to)
    local function move_letter(m)
        is_denied = not has_to and not is_in_scope(ARGV[RK_REDRIVE_SCOPE] or '', m.source)
        if is_denied then return false end
        repair(topic, m)
        letters().send(topic, topic, m, has_to and to_name or m.source)
        return true
    end
    local function move_dead(m)
        if topic == from and (m.source or '') ~= '' then return move_letter(m) end
        is_denied = new_data ~= '' and not has_to and
            not is_in_scope(ARGV[RK_REDRIVE_SCOPE], to_name)
        if is_denied or to and is_full(to, from, m) then return false end
        repair(from, m)
        -- One that also failed in its dead_topic returns there as a dead letter.
        if to then
            m.deliveries, m.failures, m.first_at, m.timeouts = 0, 0, nil, nil
            letters().revive(m, from, to, to == topic, unique_find)
        else
            letters().send(topic, from, m, to_name)
        end
        return true
    end
    return move_dead, move_letter
end

-- Oldest first, skipping those in flight. Returns the count, and whether the destination is full.
local function redrive(from, index, last, limit, move_one)
    local count, after = 0, 0
    while count < limit do
        local found = call('ZRANGEBYSCORE', from.base .. index, '(' .. text(after), last,
            'WITHSCORES', 'LIMIT', 0, 100)
        if #found == 0 then break end
        for i = 1, #found, 2 do
            local m = index == ':letters' and letters().at(from, found[i + 1]) or
                message_load(from, found[i])
            after = m.order
            if count >= limit then break end
            if m.state ~= 'F' then
                if not move_one(m) then return count, true end
                count = count + 1
            end
        end
    end
    return count, false
end

local function redrive_all(topic, from, to)
    local move_dead, move_letter = movers(topic, from, to)
    local limit, count, is_stopped = tonumber(ARGV[RK_REDRIVE_LIMIT]), 0, false
    local last = text(topic.order)
    if from then count, is_stopped = redrive(from, ':order', '+inf', limit, move_dead) end
    if is_stopped or topic.is_dead then return count end
    return count + redrive(topic, ':letters', last, limit - count, move_letter)
end

-- The same with a selector. Also returns the position, and whether a destination is full.
local function redrive_selected(topic, from, to, has_letters)
    local MOVE_LOOKS = 8 -- what a move costs, so that Redis serves others in between
    local move_dead, move_letter = movers(topic, from, to)
    local count, is_stopped = 0, false
    local selection = selection_begin(ARGV[RK_REDRIVE_SELECTOR], '', ARGV[RK_REDRIVE_POSITION], from,
        has_letters and not topic.is_dead and topic)
    local function visit(m, move_one)
        if count == ARGV[RK_REDRIVE_LIMIT] + 0 then return false end
        if m.state == 'F' then return 1 end
        is_stopped = not move_one(m)
        if is_stopped then return false end
        count = count + 1
        return MOVE_LOOKS
    end
    if selection_walk(selection, 1, from, function(m) return visit(m, move_dead) end) then
        selection_walk(selection, 2, topic, function(m)
            return (m.source or '') == '' and 1 or visit(m, move_letter)
        end)
    end
    return count, selection_position(selection), is_stopped
end

-- Only those that are named: dead letters, and delayed messages of their topic, which become
-- ready at once.
local function redrive_named(topic, base, from, to)
    local move_dead, move_letter = movers(topic, from, to)
    local count = 0
    for i = RK_REDRIVE_END + 1, #ARGV do
        local dead = from and message_load(from, ARGV[i])
        local m = not dead and
            (message_load(base, ARGV[i]) or letters().find(base, '\0' .. ARGV[i]))
        local is_moved = dead and dead.state ~= 'F' and move_dead(dead)
        if m and m.state ~= 'F' and (m.source or '') ~= '' and topic == base then
            is_moved = move_letter(m)
        elseif m and new_data ~= '' then
            is_moved = edit(base, m)
        elseif m and m.state == 'D' and (not has_to or to_name == base.name) then
            make_ready(base, m)
            is_moved = true
        end
        if is_denied then break end
        if is_moved then count = count + 1 end
    end
    return count
end

-- The destination of direct moves, or nil if they go through the outbox. Or nil and a response.
local function destination()
    local to = not is_far and topic_open(KEYS[RK_KEYS_END + 1], false)
    if not to or (to.is_extended and to.subscriptions ~= 0) then return nil end
    if not to.is_absent then
        due_move(to)
        return to
    end
    local answer = not_yet(RK_KEYS_END + 2)
    if answer then return nil, answer end
    topic_create(to)
    return to
end

local function run(topic)
    local base, is_named = topic_open(strip(KEYS[RK_KEYS_TOPIC]), false), #ARGV > RK_REDRIVE_END
    local from, to, answer = topic, nil, nil
    if not topic.is_dead then from = not topic.is_absent and topic_dead(topic) or nil end
    if from and from.is_absent then from = nil end
    if not from and base.is_absent then
        return refuse(RK_ENOENT, 'topic', 'there is no such topic')
    end
    if from or is_named then to, answer = destination() end
    local has_letters = topic.is_extended and call('EXISTS', topic.base .. ':letters') == 1
    if not answer and (has_letters or (from and from.count > 0 and not to)) then
        answer = outboxes().unwatched(topic)
    end
    if answer then return answer end
    local count, position, is_stopped
    if ARGV[RK_REDRIVE_SELECTOR] ~= '' then
        count, position, is_stopped = redrive_selected(topic, from, to, has_letters)
    else
        count = is_named and redrive_named(topic, base, from, to) or redrive_all(topic, from, to)
    end
    if topic.batch then outboxes().flush(topic) end
    if is_denied and count == 0 then
        return refuse(RK_EDENIED, 'topic', 'the token may not redrive to the source topic')
    elseif is_stopped and count == 0 then
        return refuse(RK_EBUSY, 'topic', 'the destination of the redrive is full')
    end
    return answer_of(count, position)
end

local function main()
    local answer = repeated_answer()
    if answer then return answer end
    begin()
    answer = run(topic_begin())
    if answer[RK_REPLY_STATUS] <= RK_OK then return remember(answer) end
    return forget(answer)
end

return finish(main())
