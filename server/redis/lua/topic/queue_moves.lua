-- Part of all scripts of topics, after queue_jobs.lua: how messages come, move and go, and what
-- happens to them by itself when its time has come.
--- @include "topic/queue_jobs.lua"
--- @include "topic/queue_outbox.lua"
--- @include "topic/queue_controls.lua"

-- --- where a message stands

local function count_state(topic, m, by)
    if m.state == 'D' then add(topic, 'delayed', by) end
    if m.state ~= 'R' then blocking_change(topic, m, by) end
    if topic.tenants then topic.tenants.count_state(topic, m, by) end
end

-- At the end of a topic; its order and state are set. Saves it.
local function attach(topic, m, is_newest)
    if m.tenant then
        extend(topic)
        if m.source ~= '' then
            call('ZADD', topic.base .. ':letters', text(m.order), m.job_digest or m.id)
        end
        m.job_digest = nil
        if m.tenant ~= '' then fairness().enable(topic) end
    end
    if topic.tenants then topic.tenants.count(topic, m, 1) end
    if m.group ~= '' then
        if not topic.unindexed and not has_old_nodes(ARGV) then
            set(topic, 'unindexed', call('EXISTS', topic.base .. ':groups') * (m.order - 1))
        end
        call('ZADD', topic.base .. ':groups', 0, group_member(m))
    end
    call('ZADD', topic.base .. ':order', text(m.order), m.id)
    add(topic, 'count', 1)
    add(topic, 'bytes', m.cost)
    count_state(topic, m, 1)
    m.place = '-'
    if is_poppable(topic, m) then ready_insert(topic, m, is_newest) end
    message_save(topic, m)
end

-- See core/api/contracts/dead_letter.h. A nack or a snooze settles the delivery of other
-- delayed messages.
local function is_overdue(m) return m.state == 'D' and m.timeouts and m.settled ~= 's' end

-- Out of its topic; the next of its group may become ready.
local function detach(topic, m)
    ready_remove(topic, m)
    call('HDEL', topic.base .. ':state', m.id)
    call('ZREM', topic.base .. ':order', m.id)
    if m.tenant and m.source ~= '' then
        call('ZREMRANGEBYSCORE', topic.base .. ':letters', text(m.order), text(m.order))
    end
    timer_stop(topic, m)
    add(topic, 'count', -1)
    add(topic, 'bytes', -m.cost)
    if topic.tenants then topic.tenants.count(topic, m, -1) end
    count_state(topic, m, -1)
    if m.state == 'F' then call('HDEL', topic.flight, m.id) end
    if m.group == '' then return end
    call('ZREM', topic.base .. ':groups', group_member(m))
    local head = group_head(topic, m)
    local after = head and message_load(topic, head)
    if after and after.state == 'R' and after.place == '-' and not is_group_paused(topic, m.group)
    then
        ready_insert(topic, after)
        message_save(topic, after)
    elseif after and is_overdue(after) then
        topic.woken_at = topic.timer_at or now
        timer_set(topic, after, topic.woken_at)
    end
end

-- A message is found by the topic that made it, whose number its id has: `home`, where that is
-- not the topic in which it stands or whose dead letter it is. That one knows where it moved.

-- Changes the state and what follows from it; not the timer. Saves it.
local function move(topic, m, state)
    ready_remove(topic, m)
    count_state(topic, m, -1)
    if m.state == 'F' and state ~= 'F' then call('HDEL', topic.flight, m.id) end
    m.state = state
    count_state(topic, m, 1)
    job_changed(topic, m)
    if is_poppable(topic, m) then ready_insert(topic, m) end
    message_save(topic, m)
end

-- Deletes the message of a job that has ended.
local function discard(topic, m)
    detach(topic, m)
    call('HDEL', topic.base .. ':msg', m.id)
    if m.home ~= '' then call('HDEL', m.home .. ':moved', m.id) end
end

-- at: when, if that was not now.
local function remove(topic, m, at)
    job_end(topic, m, 'removed', at or now)
    discard(topic, m)
end

-- As queue.delete does. A message that has no job yet gets one, as in rk_job_cancelled.
-- successor: the ID of the job that replaces it, if any.
local function message_delete(topic, m, successor)
    local job = job_of(topic, m) or false
    if not (job and job.keep_ms) and topic.keep_ms ~= 0 and not topic.is_dead then
        local home = job_home(topic, m)
        if home.jobs == 0 then set(home, 'jobs', 1) end
        job = job or job_load(home, m.id)
        job.topic, job.keep_ms = topic.name, text(topic.keep_ms)
    end
    if job then job.replaced_by = successor end
    job_end(topic, m, 'removed', now, job)
    discard(topic, m)
end

-- Replaces a header of a stored message, or removes it if there is no value. The caller saves it.
local function header_set(topic, m, name, value)
    local body = with_headers(body_load(topic, m), {{name, value}})
    call('HSET', topic.base .. ':msg', m.id, body)
    local cost = cost_of(m, body)
    add(topic, 'bytes', cost - m.cost)
    if topic.tenants then topic.tenants.resize(topic, m, cost - m.cost) end
    m.cost = cost
end

-- Whether it has `waiting_for`. Its first delivery has none until that is settled.
local function has_wait(topic, m)
    if m.attempt < (m.settled == 's' and 1 or 2) then return false end
    local body = body_load(topic, m)
    return body:find(WAITING, 1, true) and header_of(body, WAITING)
end

local function is_busy(topic, m) return m.state == 'F' or has_wait(topic, m) end

-- Removes a job in favor of the one with the ID `successor`. at: when, if that was not now.
local function supersede(topic, m, successor, at)
    local job = job_of(topic, m) or false
    if job then job.replaced_by = successor end
    job_end(topic, m, 'removed', at or now, job)
    discard(topic, m)
end

-- The holder of the key, if it is a debounced job of that tenant.
local function debounce_holder(topic, key, tenant)
    tenant = tenant or ''
    local ids = call('HMGET', topic.base .. ':unique', key .. '\0' .. tenant, key)
    for i = 1, 2 do
        local m = ids[i] and message_load(topic, ids[i])
        if m and is_debounced(m) and m.group:sub(2) == key and (m.tenant or '') == tenant then
            return m
        end
    end
    return nil
end

-- The job that has superseded this one, if it is debounced; or false.
local function successor_of(topic, m)
    local holder = is_debounced(m) and not topic.is_dead and
        debounce_holder(topic, m.group:sub(2), m.tenant)
    return holder and holder.id ~= m.id and holder
end

-- at: when, if that is not now. Its life may have ended while somebody had it.
local function make_ready(topic, m, at)
    if m.expires_at ~= 0 then
        timer_set(topic, m, math.max(m.expires_at, at or now))
    else
        timer_stop(topic, m)
    end
    if m.requeue_order == SNOOZED then
        add(topic, 'order', 1)
        m.requeue_order = topic.order
    elseif m.requeue_order == WAITS then
        m.requeue_order = nil
        if topic.tenants then topic.tenants.refund(topic, m) end
    end
    move(topic, m, 'R')
end

-- Sets the timer of a delayed message. The delay ends no later than the TTL.
local function delay_set(topic, m, at)
    if m.expires_at ~= 0 then at = math.min(at, math.max(m.expires_at, now)) end
    timer_set(topic, m, at)
end

-- --- failures

local due_move

-- The topic of its dead letters; it may be absent.
local function topic_dead(topic)
    local base = topic.base .. ':dead'
    local is_new = opened[base] == nil
    local dead = topic_open(base, true)
    if is_new and not dead.is_absent then
        needs_listing = needs_listing or dead.number == 0
        due_move(dead)
    end
    return dead
end

local function is_worn_out(topic, m)
    return topic.deliveries_max ~= 0 and not topic.is_dead and
        m.deliveries >= topic.deliveries_max
end

-- Whether its current or next delivery is marked `alone`. core/state has the same function.
local function is_suspect(topic, m)
    return m.timeouts == 2 or m.timeouts and topic.deliveries_max ~= 0 and
        m.deliveries + (m.state == 'F' and 0 or 1) >= topic.deliveries_max
end

local function count_failure(topic, m)
    m.failures = m.failures + 1
    add(topic, 'failed', 1)
end

local function time_out(topic, m, at)
    count_failure(topic, m)
    m.timeouts = m.timeouts and 2 or 1
    if has_wait(topic, m) then header_set(topic, m, WAITING) end
    job_failed(topic, m, at, 'timed_out', '')
    local successor = successor_of(topic, m)
    if successor then return supersede(topic, m, successor.id, at) end
    if is_worn_out(topic, m) then letters().time_out(topic, m, at) else make_ready(topic, m, at) end
end

-- The visibility timeout of a delivery starts. One that starts in a grace period needs no grace.
local function visibility_set(topic, m, ms)
    timer_set(topic, m, now + ms)
    if ms == 0 then topic.expires_now = true end
    if ARGV[RK_ARG_GRACE_MS] == '' then return end
    call('HSET', topic.base .. ':fresh', m.id, ARGV[RK_ARG_GRACE_ID])
    call('PEXPIRE', topic.base .. ':fresh', keep_ms(ARGV[RK_ARG_GRACE_MS] + 1000))
end

local function flight_renew(topic, m, at)
    local known = call('HGET', topic.flight, m.id)
    local consumer = known and known:match('consumer=.*$') or 'consumer='
    call('HSET', topic.flight, m.id, format('attempt=%.0f until=%.0f ', m.attempt, at) .. consumer)
end

-- A visibility timeout ran out. If an outage may have kept the consumer from acking, the timer
-- moves to the end of the grace period. An outdated request waits for the node's next heartbeat.
local function visibility_end(topic, m, at)
    local valid_until, id = tonumber(ARGV[RK_ARG_VALID_UNTIL]), ARGV[RK_ARG_GRACE_ID]
    local wait_ms = tonumber(ARGV[RK_ARG_GRACE_MS]) or 0
    if topic.expires_now and at == now then
        wait_ms = 0
    elseif valid_until and now > valid_until then
        wait_ms = math.max(wait_ms, 500)
    elseif wait_ms > 0 and call('HGET', topic.base .. ':fresh', m.id) == id then
        wait_ms = 0
    end
    if wait_ms == 0 then return time_out(topic, m, at) end
    timer_set(topic, m, now + wait_ms)
    flight_renew(topic, m, now + wait_ms)
end

-- Timers that ran out, each as of its own time: a bounded number, the rest with later calls.
function due_move(topic)
    local left = DUE_MAX
    while left > 0 do
        local due = call('ZRANGEBYSCORE', topic.base .. ':due', '-inf', now_text,
            'WITHSCORES', 'LIMIT', '0', text(left))
        if #due == 0 then return end
        begin()
        local messages = {}
        topic.woken_at = nil
        for i = 1, #due, 2 do
            local m = message_load(topic, due[i])
            if m then
                m.at = due[i + 1] + 0
                messages[#messages + 1] = m
            else
                call('ZREM', topic.base .. ':due', due[i])
            end
        end
        table.sort(messages, function(a, b)
            if a.at ~= b.at then return a.at < b.at end
            return a.number < b.number
        end)
        for _, known in ipairs(messages) do
            if topic.jobsets then topic.jobsets.expire(topic, known.at - 1) end
            -- What was carried out before may have changed where it stands.
            local m, at = message_load(topic, known.id), known.at
            if topic.woken_at and topic.woken_at < at then break end -- that timer comes first
            topic.timer_at = at
            if not m then
                assert(topic.jobsets) -- its set has expired
            elseif m.state == 'F' then
                visibility_end(topic, m, at)
            elseif is_overdue(m) and is_worn_out(topic, m) then
                letters().time_out(topic, m, at)
            elseif is_overdue(m) or m.state == 'D' and (m.expires_at == 0 or at < m.expires_at) then
                make_ready(topic, m, at)
            elseif m.expires_at == 0 then -- its topic's TTL was removed
                timer_stop(topic, m)
            elseif at < m.expires_at then -- or raised
                timer_set(topic, m, m.expires_at)
            else
                add(topic, 'expired', 1)
                remove(topic, m, at)
            end
        end
        left, topic.timer_at = left - #due / 2, nil
    end
end

-- What was due here may have made dead letters that are over, too.
local function due_move_all(topic)
    due_move(topic)
    if topic.jobsets then topic.jobsets.expire(topic, now) end
    local dead = opened[topic.base .. ':dead']
    if dead and not dead.is_absent then due_move(dead) end
end

-- The topic of this call, after what was due. What its topic buries now is its concern, too.
local function topic_begin()
    local topic = topic_open(KEYS[RK_KEYS_TOPIC], ARGV[RK_ARG_IS_DEAD] == '1')
    if topic.is_dead then
        local above = topic.base:sub(1, -6)
        if call('ZCOUNT', above .. ':due', '-inf', now_text) > 0 or
            call('ZCOUNT', above .. ':sets:due', '-inf', now_text) > 0 then
            due_move_all(topic_open(above, above:sub(-5) == ':dead'))
        end
    end
    if not topic.is_absent then
        needs_listing = needs_listing or topic.number == 0
        due_move_all(topic)
        if topic.is_extended and topic.controls_due ~= 0 and topic.controls_due <= now then
            controls().expire(topic)
        end
        if topic.is_extended and topic.outbox_due ~= 0 and topic.outbox_due <= now then
            outboxes().expire(topic)
        end
    end
    return topic
end

-- Where a message of this topic stands: here, among its dead letters, or in the topic to
-- which it was redriven.
local function find(topic, id)
    for _ = 1, 2 do
        local m = message_load(topic, id)
        if m then return topic, m end
        if not topic.is_dead then
            local dead = topic_dead(topic)
            m = not dead.is_absent and message_load(dead, id)
            if m then return dead, m end
        end
        local base = call('HGET', topic.base .. ':moved', id)
        if not base then return nil end
        topic = topic_open(base, false)
        due_move(topic)
    end
    return nil
end
