-- queue.consume. The answer has how many more messages there are, in how many ms to look again
-- (-1: nothing is due, or there are deliveries), and the deliveries. A retry gets a status in place
-- of one that has ended.
--- @include "topic/queue_answers.lua"
--- @include "topic/queue_unreceived.lua"
local flags = ARGV[RK_CONSUME_FLAGS] or ''
local is_group_batch, has_details = flags:find(RK_TAKE_GROUP_BATCH), flags:find(RK_TAKE_DETAILS)
local has_failures = flags:find(RK_TAKE_FAILURES)
-- Of each delivery: the message id alone, or id, attempt and home unless those are 1 and ''.
local names = ARGV[RK_ARG_CLIENT] ~= '' and {}

local function due_in(topic, rate_wait_ms)
    local bases, least = {topic.base}, rate_wait_ms and now + rate_wait_ms
    local resume_at = topic.controls_due or 0
    if resume_at ~= 0 then least = math.min(least or resume_at, resume_at) end
    if topic.is_dead then bases[2] = topic.base:sub(1, -6) end
    for _, base in ipairs(bases) do
        local first = call('ZRANGE', base .. ':due', '0', '0', 'WITHSCORES')[2]
        if first and (not least or first + 0 < least) then least = first + 0 end
    end
    return least and math.max(least - now, 0) or -1
end

-- A delivery begins; the message's own counters are up to date.
local function job_taken(topic, m, consumer)
    local OVERDRAWN_JOBS_MAX = 64
    local job, home = job_of(topic, m), job_home(topic, m)
    if not job or not job.keep_ms then
        if topic.keep_ms == 0 or topic.is_dead then return end
        -- With reserves, Redis is overdrawn only by data that has none, such as these records.
        if has_reserves(ARGV) and is_overdrawn() and
            call('ZCARD', home.base .. ':jobs') >= OVERDRAWN_JOBS_MAX then
            return
        end
        job_begin(topic, m)
        job = {topic = topic.name, published = text(published_ms(home, m)),
            progress = job and job.progress}
    end
    job_note_tenant(job, m)
    job.attempts, job.taken, job.consumer = text(m.attempt), now_text, consumer
    if topic.keep_ms ~= 0 then job.keep_ms = text(topic.keep_ms) end
    job_save(home, m.id, job)
end

local function delivery_show(topic, m)
    local body = body_load(topic, m)
    local has_times = has_details and m.first_at
    local is_final, is_alone = is_worn_out(topic, m), is_suspect(topic, m)
    local line = {m.id, m.attempt, m.priority, m.group, body, m.tenant}
    local has_more = has_times or is_final or is_alone or m.failures ~= 0
    if not has_more and not has_failures then return line end
    line[RK_LINE_TENANT], line[RK_LINE_STATE] = m.tenant or '', m.state
    line[RK_LINE_PUBLISHED_AT] = has_times and published_before(topic, m) or
        has_failures and published_ms(job_home(topic, m), m) or 0
    if not has_more then return line end
    line[RK_LINE_DUE_AT], line[RK_LINE_FIRST_AT] = 0, has_times and m.first_at or 0
    line[RK_LINE_DELIVERIES] = has_times and m.deliveries or 0
    if is_final or is_alone or m.failures ~= 0 then
        line[RK_LINE_ALONE], line[RK_LINE_IS_FINAL] = is_alone and 1 or 0, is_final and 1 or 0
        line[RK_LINE_FAILURES] = m.failures
    end
    return line
end

local function hand_out(topic, m, visibility_ms)
    if m.scope == '1' then unique_release(topic, m) end
    since_stop(topic, m)
    m.attempt = m.attempt + 1
    m.deliveries = m.deliveries + 1
    m.settled = '-'
    add(topic, 'delivered', 1)
    local consumer = is_overdrawn() and '' or ARGV[RK_CONSUME_CONSUMER]
    job_taken(topic, m, consumer)
    if topic.tenants then topic.tenants.charge(topic, m) end
    -- It is the first of where it stands, or stands nowhere because it follows in its group.
    if m.place == 't' then
        topic.tenants.remove(topic, m)
    elseif m.place == 'l' then
        call('LPOP', list_of(topic, m.priority))
    elseif m.place == 'b' then
        call('ZREM', topic.base .. ':back', m.id)
    end
    if m.place ~= '-' then add(topic, 'poppable', -1) end
    if is_group_batch and m.group ~= '' then
        add(topic, 'order', 1)
        m.requeue_order = topic.order
    end
    if has_details then m.first_at = m.first_at or now end
    m.place, m.state = '-', 'F'
    blocking_change(topic, m, 1)
    visibility_set(topic, m, visibility_ms)
    call('HSET', topic.flight, m.id, format('attempt=%.0f until=%.0f consumer=', m.attempt,
        now + visibility_ms) .. consumer)
    message_save(topic, m)
    job_changed(topic, m)
    if names then
        names[#names + 1] = m.attempt == 1 and m.home == '' and m.id or {m.id, m.attempt, m.home}
    end
    return delivery_show(topic, m)
end

-- The answer to a retry. core/state has the same rule in rk_message_redeliver.
local function refill(stored)
    local topic, out = topic_begin(), {}
    local visibility_ms = tonumber(ARGV[RK_CONSUME_VISIBILITY_MS]) or topic.visibility_ms
    local collects = not flags:find(RK_TAKE_KEYED) and
        ARGV[RK_CONSUME_MAX] ~= '0' and visibility_ms ~= 0 and not topic.is_absent
    local answer = collects and (topic.dead_topic or '') ~= '' and outboxes().unwatched(topic)
    if answer then return answer end
    for i, name in ipairs(stored) do
        local id, attempt, home = name, 1, ''
        if type(name) == 'table' then id, attempt, home = unpack(name) end
        local place, m = topic, message_load(topic, id)
        if not m then place, m = find(job_home(topic, {home = home}), id) end
        if collects and not m then
            recall(topic, job_home(topic, {home = home}), id, attempt)
        elseif collects and m.attempt == attempt then
            collect(topic, place, m, visibility_ms)
        end
        out[i] = not m and RK_EGONE or (m.state ~= 'F' or m.attempt ~= attempt) and RK_ESTALE or
            delivery_show(place, m)
    end
    return answer_of(topic.paused == 0 and topic.poppable or 0, RK_TAKEN_AGAIN, unpack(out))
end

-- core/state/queues/operations/queues_consume.c has the same function.
local function next_in_group(topic, m)
    if m.group == '' or is_hidden(m.group) or topic.tenants and topic.tenants.has_limits(topic) then
        return nil
    end
    local id = group_head(topic, m, group_member(m))
    local after = id and message_load(topic, id)
    return after and after.state == 'R' and (after.expires_at == 0 or now < after.expires_at) and
        ((topic.controls_bytes or 0) == 0 or
            call('HEXISTS', topic.base .. ':controls', 'tenant:' .. (after.tenant or '')) == 0) and after
end

-- Removes the expired packed messages and the stale entries at the head of a list. Neither has a
-- record or an index entry other than its timer. True: more may follow.
local function head_expire(topic, list)
    local ids, count = call('LRANGE', list, 0, DUE_MAX - 1), 0
    local states = ids[1] and call('HMGET', topic.base .. ':state', unpack(ids))
    while count < #ids and not states[count + 1] do count = count + 1 end
    if count == 0 then return false end
    local expired, bytes = 0, 0
    for i, value in ipairs(call('HMGET', topic.base .. ':msg', unpack(ids, 1, count))) do
        local at, _, order, cost, _, _, stored = header_read(value or '')
        local expires_at = at and expiry_of(topic, order, stored)
        if at and (expires_at == 0 or now < expires_at) then
            count = i - 1
            break
        end
        if at then
            expired, bytes = expired + 1, bytes + cost
            job_end(topic, message_absent(topic, ids[i]), 'removed', now, false)
        end
    end
    if count == 0 then return false end
    call('LTRIM', list, count, -1)
    call('HDEL', topic.base .. ':msg', unpack(ids, 1, count))
    call('ZREM', topic.base .. ':due', unpack(ids, 1, count))
    set(topic, 'stale', math.max(topic.stale - (count - expired), 0))
    add(topic, 'expired', expired)
    add(topic, 'count', -expired)
    add(topic, 'poppable', -expired)
    add(topic, 'bytes', -bytes)
    return count == DUE_MAX
end

-- True: it stopped among expired messages.
local function consume(topic, out, visibility_ms)
    local max, bytes_max, bytes = ARGV[RK_CONSUME_MAX] + 0, ARGV[RK_CONSUME_BYTES] + 0, 0
    local expired, cost = 0, 0 -- the cost includes headers; core/state has the same limit
    local first, follower = ready_first, nil
    if topic.tenants then
        topic.tenants.release_due(topic)
        first = function()
            return topic.tenants.allowance(topic) > 0 and topic.tenants.first(topic)
        end
    end
    while #out < max and expired < DUE_MAX do
        local m = follower or first(topic)
        if not m then return end
        if m.expires_at ~= 0 and now >= m.expires_at then
            add(topic, 'expired', 1)
            remove(topic, m)
            expired = expired + 1
            if expired == 1 and not topic.tenants then
                while expired < DUE_MAX and head_expire(topic, list_of(topic, m.priority)) do
                    expired = expired + 16 -- it takes as long as that many removals
                end
            end
        elseif topic.jobsets and topic.jobsets.is_cancelled(topic, m) then
            remove(topic, m)
            expired, follower = expired + 1, nil
        else
            bytes, cost = bytes + m.size, cost + m.cost
            if #out > 0 and (bytes > bytes_max or cost > 4 * bytes_max) then return end
            out[#out + 1] = hand_out(topic, m, visibility_ms)
            follower = is_group_batch and #out < max and next_in_group(topic, m)
        end
    end
    return expired >= DUE_MAX
end

local function main()
    local answer, stored = repeated_answer()
    if stored then return refill(stored) end
    if answer then return answer end
    local topic = topic_begin()
    local out, is_unfinished = {}, false
    local has_some = topic.paused == 0 and topic.poppable > 0
    answer = has_some and topic.is_extended and topic.dead_topic ~= '' and
        outboxes().unwatched(topic)
    if answer then return forget(answer) end
    topic.wakes = false -- what became ready is taken here, or told by `left`
    if has_some then
        local visibility_ms = tonumber(ARGV[RK_CONSUME_VISIBILITY_MS]) or topic.visibility_ms
        begin()
        is_unfinished = consume(topic, out, visibility_ms)
        if visibility_ms == 0 then due_move_all(topic) end
    end
    local left, rate_wait_ms = topic.paused == 0 and topic.poppable or 0, nil
    if left > 0 and topic.tenants then
        left, rate_wait_ms = topic.tenants.outlook(topic)
        -- The waiting consumers of all nodes have to learn when the rate allows more.
        if rate_wait_ms and #out > 0 then topic.wakes = true end
    end
    if #out > 0 and topic.poppable == 0 and takes_turns(is_awaited(topic) or '') then
        topic.empty_ms = due_in(topic)
    end
    if #out > 0 then return remember(answer_of(left, -1, unpack(out)), names) end
    if ARGV[RK_CONSUME_AWAIT_MS] ~= '' and (left == 0 or ARGV[RK_CONSUME_MAX] ~= '0') and
        not (topic.is_absent and is_overdrawn()) then
        await_renew(topic.base, KEYS[RK_KEYS_NONE], ARGV[RK_CONSUME_AWAIT_MS],
            ARGV[RK_CONSUME_NODE] or '', is_awaited(topic) or '')
        topic.awaited = topic.awaited or '1'
    end
    return forget(answer_of(left, is_unfinished and 0 or due_in(topic, rate_wait_ms)))
end

return finish(main())
