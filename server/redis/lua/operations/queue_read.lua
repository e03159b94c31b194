-- queue.info, queue.job, queue.finished, queue.peek, the overviews, usage, message_usage, numbers
-- (info for the node that checks the topic) and await (a node wants to be notified of messages).
-- Beside what became due or is reclaimed nothing changes.
--- @include "topic/queue_answers.lua"
--- @include "topic/queue_end.lua"
--- @include "topic/queue_order.lua"
--- @include "topic/queue_overview.lua"
--- @include "topic/queue_unique.lua"

-- Since when a message could have been delivered, in ms; 0: none is ready. It examines those that
-- came back, and then the first of each place that is as it was published. The second result is the
-- longest wait for a tenant's own limit: {tenant, limit, since}.
local function waits_since(topic)
    local LOOKS = 16 -- for the oldest, in each place
    local since, least = topic.base .. ':since', now
    local limited = {tenant = '', limit = '', since = now}
    if topic.poppable == 0 then return 0, limited end
    -- Returns whether the message waits only for a consumer.
    local function note(m, at)
        if is_tenant_paused(topic, m) then return false end
        local limit = topic.tenants and topic.tenants.limit_reached(topic, m.tenant)
        if not limit then
            least = math.min(least, at)
        elseif at < limited.since then
            limited = {tenant = m.tenant or '', limit = limit, since = at}
        end
        return not limit
    end
    local oldest = call('ZRANGE', since, 0, LOOKS - 1, 'WITHSCORES')
    for i = 1, #oldest, 2 do
        local m = message_load(topic, oldest[i])
        if not m or m.place == '-' then -- handed out by a node of an earlier version
            begin()
            call('ZREM', since, oldest[i])
        elseif note(m, oldest[i + 1] + 0) then
            break
        end
    end
    for _, id in ipairs(topic.tenants and topic.tenants.upcoming(topic) or {}) do
        note(message_load(topic, id), (call('ZSCORE', since, id) or now) + 0)
    end
    local function look(ids)
        for _, id in ipairs(ids) do
            local m = message_load(topic, id)
            if m and m.place ~= '-' and is_fresh(m) then
                return m.number >= CLOCK_MIN and note(m, m.number - m.lead + EPOCH_MS)
            end
        end
    end
    for level in topic.levels:gmatch('.') do
        look(call('LRANGE', list_of(topic, level + 0), 0, LOOKS - 1))
    end
    look(call('ZRANGE', topic.base .. ':back', 0, LOOKS - 1))
    return least, limited
end

-- Where a message of that topic may stand: there, in the topic to which it was redriven, or among
-- the dead letters of either.
local function is_somewhere(home, id)
    for _, base in ipairs({home.base, call('HGET', home.base .. ':moved', id) or nil}) do
        if call('HEXISTS', base .. ':state', id) == 1 then return true end
        if call('HEXISTS', base .. ':dead:state', id) == 1 then return true end
    end
    return false
end

-- Ends jobs whose messages went without a word: those at which nobody looked for long, or, if
-- there are more jobs than `count` messages, the next ones.
local function jobs_look(home, count)
    local JOBS_LOOK_MS = 3600000 -- between two checks of a job
    local JOBS_LOOKS_MAX = 256 -- checks in one call
    if home.jobs == 0 then return end
    local jobs, before = home.base .. ':jobs', now - JOBS_LOOK_MS
    local live = call('ZCARD', jobs)
    if live > count + call('HLEN', home.base .. ':moved') then before = now end
    local ids = call('ZRANGEBYSCORE', jobs, '-inf', text(before), 'LIMIT', 0, JOBS_LOOKS_MAX)
    if #ids > 0 then begin() end
    for _, id in ipairs(ids) do
        if is_somewhere(home, id) then
            call('ZADD', jobs, now_text, id)
        else
            job_end(home, message_absent(home, id), 'removed', now, job_load(home, id))
        end
    end
    if live == 0 and home.keep_ms == 0 and
        call('EXISTS', home.base .. ':ended', home.base .. ':pinned') == 0 then
        begin()
        set(home, 'jobs', 0)
    end
end

local function reclaim(topic)
    reserve_fit(ARGV, topic.base, topic.count, 0)
    local has_more = topic.jobs_bytes > 0 and jobs_expire(topic, JOBS_EVICT_MAX)
    has_more = jobs_reclaim(topic) or pinned_reclaim(topic) or has_more
    has_more = sets_check(topic) or has_more
    has_more = tables_reclaim(topic) or has_more
    return drop_reclaim(topic) or has_more
end

-- Completes an answer whose elements are given by position.
local function answer_with(answer)
    answer[RK_REPLY_STATUS], answer[RK_REPLY_TIME_US] = RK_OK, now_us
    answer[RK_REPLY_UNLISTED] = needs_listing and 1 or 0
    return answer
end

local function info(topic)
    local has_more = ARGV[RK_ARG_OP] == 'numbers' and reclaim(topic)
    local in_flight = call('HLEN', topic.flight)
    local dead = topic
    if not topic.is_dead then dead = topic_dead(topic) end
    jobs_look(topic, topic.count + dead.count)
    local settings, defaults = {RK_SETTINGS}, {RK_LATER_DEFAULTS}
    local out = answer_of(unpack({}, RK_REPLY_END + 1, RK_INFO_END + #settings)) -- never grows
    out[RK_INFO_READY], out[RK_INFO_DEAD] = topic.count - topic.delayed - in_flight, dead.count
    out[RK_INFO_DELAYED], out[RK_INFO_IN_FLIGHT] = topic.delayed, in_flight
    out[RK_INFO_BYTES], out[RK_INFO_PUBLISHED] = topic.bytes, topic.published
    out[RK_INFO_DELIVERED], out[RK_INFO_ACKED] = topic.delivered, topic.acked
    out[RK_INFO_FAILED], out[RK_INFO_EXPIRED] = topic.failed, topic.expired
    local since, limited = waits_since(topic)
    out[RK_INFO_PAUSED], out[RK_INFO_SINCE] = topic.paused, since
    out[RK_INFO_LIMITED_TENANT], out[RK_INFO_LIMIT] = limited.tenant, limited.limit
    out[RK_INFO_LIMITED_SINCE] = limited.since
    out[RK_INFO_OUTBOX], out[RK_INFO_OUTBOX_BYTES] = topic.outbox or 0, topic.outbox_bytes or 0
    out[RK_INFO_UNROUTED], out[RK_INFO_DEAD_TOPIC] = topic.unrouted or 0, topic.dead_topic or ''
    out[RK_INFO_SUBSCRIPTIONS] = topic.subscriptions or 0
    out[RK_INFO_TENANTS] = topic.tenants and topic.tenants.named_count(topic) or 0
    out[RK_INFO_JOBS_BYTES], out[RK_INFO_MAXMEMORY] = jobs_footprint(topic), topic.maxmemory or 0
    out[RK_INFO_SETS], out[RK_INFO_SETS_OPEN] = topic.sets or 0, topic.sets_open or 0
    out[RK_INFO_SETS_RUNNING] = topic.sets_running or 0
    out[RK_INFO_SETS_BYTES] = topic.sets_bytes or 0
    out[RK_INFO_SETS_CAPACITY] = topic.sets_capacity or 0
    out[RK_INFO_SPARE_BYTES], out[RK_INFO_SHRUNK_BYTES] = sets_held(topic)
    out[RK_INFO_NUMBER], out[RK_INFO_RESUME_AT] = topic.number, topic.resume_at or 0
    out[RK_INFO_PLANS], out[RK_INFO_PAUSES] = topic.plans or 0, topic.pauses or 0
    out[RK_INFO_AGAIN] = has_more and 1 or 0 -- the topic should be checked again soon
    for i = 1, #settings do out[RK_INFO_END + i] = topic[settings[i]] or defaults[settings[i]] end
    return out
end

local function show(topic, m)
    local due_at = m.state ~= 'R' and call('ZSCORE', topic.base .. ':due', m.id) or 0
    return {m.id, m.attempt, m.priority, m.group, body_load(topic, m),
        m.tenant or '', m.state, published_ms(job_home(topic, m), m), due_at + 0, 0, 0,
        is_suspect(topic, m) and 1 or 0, 0, m.failures,
        m.unique:byte() ~= 0 and key_name(m.unique) or ''}
end

-- The ids of a page, and the last id that was examined if more follow.
local function page_ids(topic, from, limit, state)
    local PEEK_EXAMINED_MAX = 8192 -- messages for one page with a state filter
    local ids, in_flight = {}, call('HLEN', topic.flight)
    local counts = {D = topic.delayed, F = in_flight, R = topic.count - topic.delayed - in_flight}
    local all = counts[state]
    limit = math.min(limit, all or limit)
    local left, last_id = state == '' and limit or PEEK_EXAMINED_MAX, nil
    while left > 0 and #ids < limit do
        local batch, orders, is_indexed = messages_after(topic, from, math.min(left, 512))
        if #batch == 0 then return ids end
        local states = state ~= '' and call('HMGET', topic.base .. ':state', unpack(batch))
        for i, id in ipairs(batch) do
            if #ids == limit then break end
            if not states or (states[i] or is_indexed[id] and 'F' or 'R'):sub(1, 1) == state then
                ids[#ids + 1] = id
            end
            left, from, last_id = left - 1, orders[i], id
        end
    end
    return ids, #ids ~= all and #messages_after(topic, from, 1) > 0 and last_id
end

-- from: the order of the message that `after` names, or else 0.
local function peek_selected(topic, from)
    local selection = selection_begin(ARGV[RK_PEEK_SELECTOR], ARGV[RK_PEEK_STATE], ARGV[RK_PEEK_AFTER],
        topic)
    local out, bytes_max, bytes, cost = {}, ARGV[RK_PEEK_BYTES] + 0, 0, 0
    selection[1].after = math.max(selection[1].after, from)
    selection_walk(selection, 1, topic, function(m)
        bytes, cost = bytes + m.size, cost + m.cost
        if #out == ARGV[RK_PEEK_LIMIT] + 0 or out[1] and (bytes > bytes_max or cost > 4 * bytes_max)
        then
            return false
        end
        out[#out + 1] = show(topic, m)
        return 1
    end)
    return answer_of(selection_position(selection), unpack(out))
end

-- The answer goes on with the id after which the next page begins or '', and the messages.
local function peek(topic)
    if ARGV[RK_PEEK_ID] ~= '' then
        local m = not topic.is_absent and message_load(topic, ARGV[RK_PEEK_ID])
        if not m then
            return refuse(RK_ENOENT, 'id', 'there is no such message in the topic')
        end
        return answer_of('', show(topic, m))
    end
    local from, has_selector = 0, ARGV[RK_PEEK_SELECTOR] ~= ''
    if ARGV[RK_PEEK_AFTER] ~= '' and not (has_selector and ARGV[RK_PEEK_AFTER]:find('^s%d+%.')) then
        local m = message_load(topic, ARGV[RK_PEEK_AFTER])
        if not m then return refuse(RK_EGONE, 'after', 'that message is gone') end
        from = m.order
    end
    if has_selector then return peek_selected(topic, from) end
    local limit, bytes_max, bytes = ARGV[RK_PEEK_LIMIT] + 0, ARGV[RK_PEEK_BYTES] + 0, 0
    local ids, after = page_ids(topic, from, limit, ARGV[RK_PEEK_STATE])
    local out = {}
    local cost = 0 -- includes headers; core/state has the same limit
    for i = 1, #ids do
        local m = message_load(topic, ids[i])
        bytes, cost = bytes + m.size, cost + m.cost
        if i > 1 and (bytes > bytes_max or cost > 4 * bytes_max) then
            after = ids[i - 1]
            break
        end
        out[i] = show(topic, m)
    end
    return answer_of(after or '', unpack(out))
end

local JOB = {'topic', 'state', 'attempts', 'failures', 'published', 'reason', 'consumer', 'taken',
    'ended', 'progress', 'result', 'tries', 'keep_ms', 'tenant'}

local function job_read(home, id)
    local job = job_load(home, id)
    for _, name in ipairs(JOB) do job[name] = job[name] or '' end
    for _, name in ipairs({'attempts', 'failures', 'published', 'taken', 'ended', 'keep_ms'}) do
        job[name] = tonumber(job[name]) or 0
    end
    if job.state == '' then job.state = 'removed' end
    if job.topic == '' then return nil end
    local is_dead = job.state == 'dead'
    return (is_dead or job.ended == 0 or now < job.ended + job.keep_ms) and job
end

-- What the message itself knows comes before what was noted of it.
local function job_now(home, topic, m, job)
    local states = {R = topic.is_dead and 'dead' or 'ready', D = 'delayed', F = 'in_flight'}
    -- Handed out since by a node of 0.1.0, which did not say to whom.
    if m.attempt ~= job.attempts then job.consumer, job.taken = '', 0 end
    job.topic, job.state, job.tenant = topic.name, states[m.state], m.tenant or ''
    job.attempts, job.failures, job.published = m.attempt, m.failures, published_ms(home, m)
    local body = body_load(topic, m)
    job.reason, job.waiting_for = header_of(body, REASON) or '', header_of(body, WAITING)
end

-- Has the endings in this topic announced, or with the level '2' all changes, until well after the
-- wait polls again. A Redis that rejects writes still serves the read.
local function wait_note(topic, level)
    local WAITED_MS, RENEW_MS, key = 120000, 90000, topic.base .. ':waited'
    if topic.is_waited == '2' then level = '2' end
    if topic.is_waited == level and call('PTTL', key) > RENEW_MS then return end
    if pcall(begin) then call('SET', key, level, 'PX', WAITED_MS) end
end

local function job_show(home, id, key)
    local topic, m
    if key ~= '' then
        local rejection
        id, rejection = requested_find(home, key)
        if rejection then return rejection end
        m = id and message_load(home, id)
        if m then home = job_home(home, m) end
    end
    if id and not home.is_absent then topic, m = find(home, id) end
    local job = id and home.jobs ~= 0 and job_read(home, id)
    if not m and (not job or job.keep_ms + job.ended == 0) then
        if key ~= '' then return refuse(RK_ENOENT, 'unique_key', 'no job holds that key') end
        return refuse(RK_ENOENT, 'id', 'there is no such job, or it is not kept any more')
    end
    job = job or {consumer = '', taken = 0, ended = 0, progress = '', result = '', tries = ''}
    if m then job_now(home, topic, m, job) end
    if m and ARGV[RK_LOOKUP_WAIT] ~= '0' then wait_note(topic, ARGV[RK_LOOKUP_WAIT]) end
    local answer = answer_with({
        [RK_JOB_OUT_TOPIC] = job.topic, [RK_JOB_OUT_STATE] = job.state,
        [RK_JOB_OUT_ATTEMPTS] = job.attempts, [RK_JOB_OUT_FAILURES] = job.failures,
        [RK_JOB_OUT_PUBLISHED] = job.published, [RK_JOB_OUT_REASON] = job.reason,
        [RK_JOB_OUT_CONSUMER] = job.consumer, [RK_JOB_OUT_TAKEN] = job.taken,
        [RK_JOB_OUT_ENDED] = job.ended, [RK_JOB_OUT_PROGRESS] = job.progress,
        [RK_JOB_OUT_RESULT] = job.result, [RK_JOB_OUT_ID] = key ~= '' and id or '',
        [RK_JOB_OUT_TENANT] = job.tenant, [RK_JOB_OUT_REPLACED_BY] = job.replaced_by or '',
        [RK_JOB_OUT_WAITING_FOR] = job.waiting_for or '',
    })
    for i, try in ipairs(job.tries ~= '' and cmsgpack.unpack(job.tries) or {}) do
        answer[RK_JOB_OUT_END + i] = try
    end
    return answer
end

-- A job that has a record needs no forwarding. Its dead letter may be about to go.
local function forwardings_show(home, id)
    local names, has_any = letters().forwardings(home, id)
    local answer = answer_with({[RK_FORWARDS_HAS_ANY] = has_any and 1 or 0})
    if not names[1] or job_load(home, id).topic then return answer end
    for i, to in ipairs(names) do answer[RK_FORWARDS_END + i] = to end
    return answer
end

local function letter_show(topic, id)
    local m = not topic.is_absent and letters().find(topic, '\0' .. id)
    if not m then return answer_of() end
    local job = letters().job_of(topic, m)
    return answer_with({
        [RK_JOB_OUT_TOPIC] = m.source, [RK_JOB_OUT_STATE] = 'dead',
        [RK_JOB_OUT_ATTEMPTS] = job.attempts, [RK_JOB_OUT_FAILURES] = job.failures,
        [RK_JOB_OUT_PUBLISHED] = job.published, [RK_JOB_OUT_REASON] = job.reason,
        [RK_JOB_OUT_CONSUMER] = '', [RK_JOB_OUT_TAKEN] = 0, [RK_JOB_OUT_ENDED] = job.ended,
        [RK_JOB_OUT_PROGRESS] = '', [RK_JOB_OUT_RESULT] = '', [RK_JOB_OUT_ID] = m.id,
        [RK_JOB_OUT_TENANT] = m.tenant or '', [RK_JOB_OUT_REPLACED_BY] = '',
        [RK_JOB_OUT_WAITING_FOR] = '',
    })
end

-- The response has the cursor, which is a line of `:ended` or '', and then the jobs.
local function finished(home)
    local key, after, first = home.base .. ':ended', ARGV[RK_ENDED_AFTER], 0
    if after ~= '' then
        local rank = call('ZREVRANK', key, after)
        if not rank then return refuse(RK_EGONE, 'after', 'that message is gone') end
        first = rank + 1
    end
    local answer, examined_max, bytes = answer_of(''), ARGV[RK_ENDED_EXAMINED] + 0, 0
    local lines = call('ZREVRANGE', key, first, first + examined_max)
    for i, line in ipairs(lines) do
        if i > examined_max or bytes > ARGV[RK_ENDED_BYTES] + 0 or
            #answer == RK_RESULT_END + ARGV[RK_ENDED_LIMIT] then
            answer[RK_RESULT_VALUE] = lines[i - 1]
            break
        end
        local id, size = line:match('^%d+ (%S+) (%d+)$')
        local job = job_read(home, id)
        bytes = bytes + size
        -- The record of a moved message is stored here, but can belong to another topic.
        if job and job.topic == home.name and now < job.ended + job.keep_ms then
            local is_small = #job.result <= 1 + ARGV[RK_ENDED_RESULT_BYTES] -- with its encoding
            answer[#answer + 1] = {
                [RK_ENDED_OUT_ID] = id, [RK_ENDED_OUT_STATE] = job.state,
                [RK_ENDED_OUT_ATTEMPTS] = job.attempts, [RK_ENDED_OUT_PUBLISHED] = job.published,
                [RK_ENDED_OUT_CONSUMER] = job.consumer, [RK_ENDED_OUT_TAKEN] = job.taken,
                [RK_ENDED_OUT_AT] = job.ended, [RK_ENDED_OUT_TENANT] = job.tenant,
                [RK_ENDED_OUT_RESULT] = is_small and job.result or '',
            }
        end
    end
    return answer
end

-- The objects and bytes that count toward a quota, and those that count toward its allowance for
-- waiting messages. core/state/quotas/usage.c has the rule.
local function usage(topic, prefix)
    local objects, bytes = 0, 0 -- of the outboxes that count toward the quota itself
    if (topic.outbox or 0) ~= 0 and topic.subscriptions == 0 then
        local names = topic.base .. ':outbox:names'
        for _, to in ipairs(call('ZRANGEBYLEX', names, '[' .. prefix, '(' .. prefix .. '\255')) do
            objects = objects + call('ZCARD', outboxes().key(topic, to))
            bytes = bytes + call('HGET', topic.base .. ':outbox:bytes', to)
        end
    end
    local spare_bytes, shrunk_bytes = sets_held(topic)
    local TENANT_BYTES, bucket_count = 640, buckets_used(topic) -- RK_TENANT_BYTES
    local control_count = topic.controls_bytes and call('HLEN', topic.base .. ':controls') or 0
    return answer_with({
        [RK_USAGE_SPARE_BYTES] = spare_bytes, [RK_USAGE_SHRUNK_BYTES] = shrunk_bytes,
        [RK_USAGE_MARKER_BYTES] = topic.sets_markers or 0,
        [RK_USAGE_OBJECTS] = topic.count + objects + control_count + bucket_count,
        [RK_USAGE_BYTES] = topic.bytes + bytes + (topic.sets_bytes or 0) +
            (topic.controls_bytes or 0) + TENANT_BYTES * bucket_count,
        [RK_USAGE_OUTBOX] = (topic.outbox or 0) - objects,
        [RK_USAGE_OUTBOX_BYTES] = (topic.outbox_bytes or 0) - bytes,
    })
end

-- The response has the message's topic and cost, or nothing if it is gone.
local function message_usage(home, id)
    if home.is_absent then return answer_of() end
    local topic, m = find(home, id)
    topic = topic or (letters().find_late(home, id) or {}).topic
    if not topic then return answer_of() end
    local jobset = m and topic.jobsets and topic.jobsets.member(topic, topic, m, true)
    return answer_with({[RK_COST_TOPIC] = topic.name, [RK_COST_BYTES] = m and m.cost or 0,
        [RK_COST_SET_BYTES] = jobset and jobset.bytes or 0})
end

-- A node without a waiting consumer gives up its turns, and the next nodes are woken instead.
local function turn_pass(topic)
    local key, waiters = topic.base .. ':awaited', is_awaited(topic) or ''
    local first, last = waiters:find(ARGV[RK_PASSING_NODE], 1, true)
    if first then
        begin()
        topic.awaited = waiters:sub(1, first - 1) .. waiters:sub(last + 1)
        call('SET', key, topic.awaited, 'PX', math.max(call('PTTL', key), 1))
        topic.is_passed, topic.wakes = true, topic.wakes or topic.poppable > 0
    end
    return answer_of()
end

local function main()
    local topic, operation = topic_begin(), ARGV[RK_ARG_OP]
    if operation == 'job' then return job_show(topic, ARGV[RK_LOOKUP_ID], ARGV[RK_LOOKUP_KEY]) end
    if operation == 'forwardings' then return forwardings_show(topic, ARGV[RK_LOOKUP_ID]) end
    if operation == 'letter_find' then return letter_show(topic, ARGV[RK_LOOKUP_ID]) end
    if operation == 'finished' then return finished(topic) end
    if operation == 'usage' then return usage(topic, ARGV[RK_QUOTA_USE_PREFIX]) end
    if operation == 'message_usage' then return message_usage(topic, ARGV[RK_LOOKUP_ID]) end
    if operation == 'await' then
        begin()
        call('SET', topic.base .. ':awaited', '1', 'PX', ARGV[RK_AWAITING_TTL_MS])
        return answer_of(topic.paused == 0 and topic.poppable or 0)
    end
    if operation == 'pass' then return turn_pass(topic) end
    if topic.is_absent then return refuse(RK_ENOENT, 'topic', 'there is no such topic') end
    if operation == 'tenants' then return tenants_show(topic) end
    if operation == 'controls' then return controls_show(topic) end
    if operation == 'groups' then return groups_show(topic) end
    if operation ~= 'peek' then return info(topic) end
    if ARGV[RK_PEEK_DEAD] == '1' and not topic.is_dead then topic = topic_dead(topic) end
    if topic.is_absent and ARGV[RK_PEEK_ID] == '' then return answer_of('') end
    return peek(topic)
end

local answer = finish(main())
if ARGV[RK_ARG_OP] == 'numbers' and answer[RK_REPLY_STATUS] == RK_OK and
    endings().idle(opened[KEYS[RK_KEYS_TOPIC]]) then
    -- The number is 1 unless a drop has marked the topic for this end.
    return refuse(RK_ENOENT, 'topic', 'there is no such topic',
        opened[KEYS[RK_KEYS_TOPIC]].idle_at ~= 0 and 1 or 0)
end
return answer
