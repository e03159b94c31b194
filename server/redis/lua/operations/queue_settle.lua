-- What becomes of deliveries: ack, nack, extend, progress, return, wait_for, wake and delete. The
-- response has a status for each.
--- @include "topic/queue_answers.lua"
--- @include "jobsets/join.lua"
local operation, flags = ARGV[RK_ARG_OP], ARGV[RK_SETTLE_FLAGS]
local follow_ups = ARGV[RK_SETTLE_FOLLOW_UPS] + 0
local IDS = RK_SETTLE_END + follow_ups * RK_FOLLOW_UP_END -- arguments before the first receipt
local id_count = math.floor((#ARGV - IDS) / RK_RECEIPT_END)
local LAST = IDS + (id_count - 1) * RK_RECEIPT_END -- and before the last one
local result = ARGV[RK_SETTLE_VALUE] -- of the current receipt
local result_size = math.max(#result, math.ceil(#ARGV[RK_SETTLE_RESULTS] / id_count)) -- on average
local is_full -- whether Redis is at maxmemory

local settle = {}
local join_sets -- stores the follow-ups that name a set, which must not complete without them
local displaced = {} -- ids of jobs whose results are not stored; see find_displaced

local function follow_up(topic)
    for at = RK_SETTLE_END, IDS - 1, RK_FOLLOW_UP_END do
        if ARGV[at + RK_FOLLOW_UP_JOBSET] == '' then
            outboxes().append(topic, message_in(at), {ARGV[at + RK_FOLLOW_UP_TOPIC]})
        end
    end
    outboxes().flush(topic)
end

function settle.ack(topic, m)
    add(topic, 'acked', 1)
    if join_sets then
        unique_release(topic, m)
        join_sets()
    end
    if displaced[m.id] then job_discard(topic, m) end
    local job = job_of(topic, m) or false
    if job and result ~= '' then job.result = result end
    m.outcome = result
    job_end(topic, m, 'done', now, job)
    discard(topic, m)
    if follow_ups ~= 0 then follow_up(topic) end
end

local function find_late(home, id)
    return home.is_extended and home.jobs ~= 0 and letters().find_late(home, id) or nil
end

-- For a message that is gone. One that went to a dead_topic can still be acked or deleted.
local function late_status(late, attempt)
    if late and operation == 'delete' then return late.is_dead and RK_OK or RK_EGONE end
    if not late or not late.is_open or attempt > late.attempt then return RK_EGONE end
    if operation ~= 'ack' or flags:find(RK_SETTLING_IF_IN_FLIGHT) or attempt < late.attempt or
        not late.is_dead then
        return RK_ESTALE
    end
    return RK_OK
end

local function settle_late(home, id, attempt)
    local late = find_late(home, id)
    local status = late_status(late, attempt)
    if status == RK_OK and operation == 'delete' then
        letters().delete(late)
    elseif status == RK_OK then
        if join_sets then join_sets() end
        letters().ack_late(late, result)
        follow_up(late.topic)
    end
    return status
end

local function requeue(topic, m, delay_ms)
    if delay_ms == 0 then return make_ready(topic, m) end
    delay_set(topic, m, now + delay_ms)
    move(topic, m, 'D')
end

local function backoff_ms(topic, m)
    local delay, i, jitter = topic.retry_ms, 1, topic.retry_jitter_ms or 0
    while i < m.failures and delay < topic.retry_max_ms and delay > 0 do
        delay, i = delay * 2, i + 1
    end
    -- Before Redis 7, math.random has the same seed in every call.
    if jitter ~= 0 then
        jitter = tonumber(redis.sha1hex(m.id .. m.attempt):sub(1, 8), 16) % (jitter + 1)
    end
    return math.min(delay, topic.retry_max_ms) + jitter
end

function settle.nack(topic, m)
    -- An expiry has counted the failure already when the message is no more in flight.
    if m.state == 'F' then count_failure(topic, m) end
    if has_wait(topic, m) then header_set(topic, m, WAITING) end
    m.settled, m.timeouts = 's', nil
    local reason = is_full and '' or ARGV[RK_SETTLE_REASON]
    job_failed(topic, m, now, 'failed', reason)
    local successor = successor_of(topic, m)
    if successor then return supersede(topic, m, successor.id) end
    if reason ~= '' then header_set(topic, m, REASON, reason) end
    if (flags:find(RK_SETTLING_BURY) and not topic.is_dead) or is_worn_out(topic, m) then
        m.outcome = reason
        return letters().bury(topic, m, now)
    end
    requeue(topic, m, tonumber(ARGV[RK_SETTLE_DELAY_MS]) or backoff_ms(topic, m))
end

function settle.extend(topic, m)
    local ms = ARGV[RK_SETTLE_VISIBILITY_MS] + 0
    if ms == 0 then return m.state == 'F' and time_out(topic, m, now) end
    visibility_set(topic, m, ms)
    move(topic, m, 'F')
    flight_renew(topic, m, now + ms)
end

function settle.delete(topic, m) message_delete(topic, m) end

function settle.progress(topic, m)
    local job, home = job_of(topic, m)
    if not job then
        job, home = {topic = topic.name}, job_begin(topic, m)
        message_save(topic, m) -- a message with a record is not packed
    end
    job.progress = ARGV[RK_SETTLE_VALUE]
    job_save(home, m.id, job)
    job_changed(topic, m)
end

-- The delivery does not count. One that has timed out was counted already, and can only be
-- postponed. requeue_order: that of a snooze, or nil.
local function give_back(topic, m, delay_ms, requeue_order)
    if m.state == 'F' then
        m.deliveries = m.deliveries - 1
        add(topic, 'delivered', -1)
    elseif delay_ms == 0 then
        return
    end
    m.settled = 's'
    if requeue_order then
        ready_remove(topic, m)
        m.requeue_order, m.timeouts = requeue_order, nil
    end
    requeue(topic, m, delay_ms)
end

settle['return'] = function(topic, m)
    local successor = successor_of(topic, m)
    if successor and not has_wait(topic, m) then return supersede(topic, m, successor.id) end
    give_back(topic, m, tonumber(ARGV[RK_SETTLE_DELAY_MS]) or 0,
        flags:find(RK_SETTLING_SNOOZE) and SNOOZED)
end

-- See core/api/contracts/waiting.h.
function settle.wait_for(topic, m)
    header_set(topic, m, WAITING, ARGV[RK_SETTLE_REASON])
    give_back(topic, m, tonumber(ARGV[RK_SETTLE_DELAY_MS]) or 1, WAITS)
end

function settle.wake(topic, m) make_ready(topic, m) end

-- RK_OK if the delivery may still be acted on: the last one, and not given back since. One that
-- timed out counts until the message is handed out again. Of dead letters only the ack is
-- still of use.
local function status_of(topic, m, attempt)
    if not m then return RK_EGONE end
    if operation == 'delete' then
        return flags:find(RK_SETTLING_ONLY_DEAD) and not topic.is_dead and RK_EGONE or RK_OK
    end
    if operation == 'wake' then
        return attempt == m.attempt and m.requeue_order == WAITS and RK_OK or RK_ESTALE
    end
    if attempt < m.attempt or m.settled == 's' then return RK_ESTALE end
    if attempt > m.attempt then return RK_EGONE end
    if m.state == 'F' then return RK_OK end
    if operation ~= 'nack' and flags:find(RK_SETTLING_IF_IN_FLIGHT) then return RK_ESTALE end
    if operation ~= 'ack' and topic.is_dead then return RK_ESTALE end
    if operation == 'extend' and topic.tenants then
        return topic.tenants.admits(topic, m) and RK_OK or RK_ESTALE
    end
    return RK_OK
end

local function has_foreign(home)
    if #ARGV == LAST + RK_RECEIPT_END or home.is_absent then return false end
    for at = IDS, LAST, RK_RECEIPT_END do
        local id = ARGV[at + RK_RECEIPT_ID]
        local topic = find(home, id) or (find_late(home, id) or {}).topic
        if topic and not is_in_scope(ARGV[#ARGV], topic.name) then return true end
    end
    return false
end

-- How many bytes of results one ack may store.
local function results_max()
    if is_full then return small_bytes() end
    local used, limit = memory_read()
    if not used or limit == 0 then return JOBS_ENDED_MAX end
    return math.min(math.max(limit - used, SMALL_BYTES), JOBS_ENDED_MAX)
end

-- One ack may give a large result to more jobs than a topic or Redis can keep. The last ones would
-- displace the first ones at once, so those are never written: Redis would buffer every copy for
-- its append-only file and its replicas.
local function find_displaced(home)
    local size, bytes, seen = #ARGV[RK_SETTLE_VALUE], 0, {}
    if home.is_absent or id_count == 1 or size * id_count <= SMALL_BYTES then return end
    local bytes_max = math.max(results_max(), size)
    if size * id_count <= bytes_max then return end
    for at = LAST, IDS, -RK_RECEIPT_END do
        local topic, m = find(home, ARGV[at + RK_RECEIPT_ID])
        local is_acked = status_of(topic, m, tonumber(ARGV[at + RK_RECEIPT_ATTEMPT])) == RK_OK
        if is_acked and not seen[m.id] and job_of(topic, m) then
            seen[m.id], bytes = true, bytes + size
            displaced[m.id] = bytes > bytes_max
        end
    end
end

-- Follow-ups, retractions and dead letters go to an outbox. An extend restarts a timer that can.
local function unwatched(home)
    local may_retract = operation == 'ack' or operation == 'delete'
    for at = IDS, may_retract and home.is_extended and LAST or 0, RK_RECEIPT_END do
        local late = find_late(home, ARGV[at + RK_RECEIPT_ID])
        local answer = late and outboxes().unwatched(late.topic)
        if answer then return answer end
    end
    if follow_ups == 0 then
        if operation ~= 'nack' and operation ~= 'extend' then return nil end
        if not home.is_extended and call('EXISTS', home.base .. ':moved') == 0 then return nil end
    end
    for at = IDS, home.is_absent and 0 or LAST, RK_RECEIPT_END do
        local topic = find(home, ARGV[at + RK_RECEIPT_ID])
        local answer = topic and (follow_ups > 0 or (topic.dead_topic or '') ~= '') and
            outboxes().unwatched(topic)
        if answer then return answer end
    end
    return nil
end

-- A worker whose progress report fails may fail its job. A full Redis therefore accepts a report
-- that is no larger than the last one, or than the job's part of small_bytes.
local function progress_grows()
    local size = #ARGV[RK_SETTLE_VALUE]
    if size * call('ZCARD', KEYS[RK_KEYS_TOPIC] .. ':jobs') <= small_bytes() or
        size <= JOB_BYTES and not is_overdrawn() then
        return false
    end
    for at = IDS, LAST, RK_RECEIPT_END do
        local job = job_load({base = KEYS[RK_KEYS_TOPIC]}, ARGV[at + RK_RECEIPT_ID])
        if #(job.progress or '') < size then return true end
    end
    return false
end

-- Whether a full Redis has to reject the request. A pipeline can free memory only if its acks
-- pass, so follow-up messages are accepted while the outboxes that they enter hold little, or if
-- they are no larger than the message that they replace.
local function grows()
    if operation == 'progress' then return progress_grows() end
    if follow_ups == 0 then return false end
    local id = ARGV[IDS + RK_RECEIPT_ID]
    local moved = call('HGET', KEYS[RK_KEYS_TOPIC] .. ':moved', id)
    local base, bytes = moved or KEYS[RK_KEYS_TOPIC], 0
    for _, info in ipairs({base .. ':info', base .. ':dead:info'}) do
        bytes = bytes + (call('HGET', info, 'outbox_bytes') or 0)
    end
    if bytes < small_bytes() then return false end
    local m, cost = message_load(topic_open(base, base:sub(-5) == ':dead'), id), 0
    for at = RK_SETTLE_END, IDS - 1, RK_FOLLOW_UP_END do cost = cost + ARGV[at + RK_MSG_COST] end
    return not m or id_count > 1 or cost > m.cost
end

-- The topic and the message that the ack of this receipt would end, or nil.
local function find_acked(home, at)
    local id, attempt = ARGV[at + RK_RECEIPT_ID], tonumber(ARGV[at + RK_RECEIPT_ATTEMPT])
    local topic, m = find(home, id)
    if m then return status_of(topic, m, attempt) == RK_OK and topic or nil, m end
    local late = find_late(home, id)
    if late_status(late, attempt) ~= RK_OK then return nil end
    return late.topic, message_absent(home, id, late.job.tag)
end

-- Checks what an ack adds to job sets. Returns a rejection, or nil and join_sets.
-- That data is never evicted, so an overdrawn Redis accepts only what the acks free.
local function sets_admit(home)
    local size, inputs, growth, root, own = result_size, {}, 0, nil, nil
    for at = RK_SETTLE_END, IDS - 1, RK_FOLLOW_UP_END do
        if ARGV[at + RK_FOLLOW_UP_JOBSET] ~= '' then
            local input = message_in(at)
            input.topic, input.jobset = ARGV[at + RK_FOLLOW_UP_TOPIC], ARGV[at + RK_FOLLOW_UP_JOBSET]
            inputs[#inputs + 1], growth = input, growth + input.cost + jobsets().ROW_BYTES
        end
    end
    local is_tight = is_full or growth + size * id_count > SMALL_BYTES
    if not inputs[1] and not (is_tight and home.jobsets) then return nil end
    for at = IDS, LAST, RK_RECEIPT_END do
        local topic, m = find_acked(home, at)
        root = topic and topic_open(strip(topic.base), false)
        own = topic and root.jobsets and root.jobsets.member(root, topic, m, true)
        if topic then growth = growth + (own and size or 0) - (m.cost or 0) end
    end
    if inputs[1] and not root then return nil end
    if is_tight and growth > 0 then
        local used, limit = memory_read()
        if growth > JOBS_ENDED_MAX then
            return refuse(RK_ERANGE, 'ids', 'the results of one ack exceed 64 MiB; ack fewer jobs')
        elseif used and limit > 0 and used + growth > OVERDRAWN_SHARE * limit or
            is_full and not used then
            -- Waiting cannot help a set whose own results take the memory.
            local is_hopeless = used and own and not inputs[1] and own.bytes + size > limit / 4
            return refuse(RK_EFULL, is_hopeless and 'value' or '', 'Redis is full (maxmemory), and ' ..
                'this ack adds more to a job set than it frees; retry later, or ack without the ' ..
                'result or follow-ups')
        end
    end
    if inputs[1] then return joining().follow_ups(root, inputs, own) end
end

local function main()
    local answer = repeated_answer()
    if answer then return answer end
    is_full = lacks_memory()
    begin(is_full and grows())
    local home = topic_begin()
    if has_foreign(home) then
        return remember(refuse(RK_EDENIED, 'id', 'the token may not use the topic of a message'))
    end
    answer = unwatched(home)
    if answer then return forget(answer) end
    if operation == 'ack' and not home.is_absent then
        answer, join_sets = sets_admit(home)
    end
    if answer then return (answer[RK_REPLY_STATUS] == RK_EFULL and forget or remember)(answer) end
    local one = settle[operation]
    local statuses, next_result = {}, ARGV[RK_SETTLE_RESULTS]:gmatch('%Z+')
    if operation == 'ack' then find_displaced(home) end
    for at = IDS, LAST, RK_RECEIPT_END do
        local topic, m
        result = next_result() or result
        if not home.is_absent then topic, m = find(home, ARGV[at + RK_RECEIPT_ID]) end
        local attempt = tonumber(ARGV[at + RK_RECEIPT_ATTEMPT])
        local status = m and status_of(topic, m, attempt) or
            settle_late(home, ARGV[at + RK_RECEIPT_ID], attempt)
        if m and status == RK_OK then one(topic, m) end
        statuses[#statuses + 1] = status
    end
    local ends_jobs = operation == 'ack' or operation == 'delete'
    if is_full and ends_jobs and home.jobs_bytes > small_bytes() then
        local _, limit = memory_read()
        local kept = math.max(jobs_allowance(home, ARGV[RK_SETTLE_ALLOWANCE], limit), small_bytes())
        -- Twice what the call can have added, so that draining lowers the used memory.
        jobs_evict(home, 2 * id_count * (JOB_BYTES + result_size), kept)
    end
    return remember(answer_of(unpack(statuses)))
end

return finish(main())
