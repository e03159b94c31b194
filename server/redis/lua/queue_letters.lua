-- Part of all topic scripts: how a message becomes a dead letter, and how it returns.
-- core/api/dead_letter.h has the rules, and core/state/queues/letters.c the same functions.

function letters()
    local letter = {}
    letters = function() return letter end
    local ORIGIN, SOURCE_ID = 'rukun-origin', 'rukun-source-id'
    local LETTER, RETRACT, RETURN = '\0letter', '\0retract', '\0return'
    local LATE_ACK_MS, OVERDUE_CHECK_MS, ACKED = 3600000, 60000, '2'
    local RECALL, ATTEMPTS, DEAD_JOB_MS = '\0recall', '\0attempts', 30 * 86400000
    local NOTICE, has_notices = '\0notice', ARGV[RK_ARG_PREFIX]:find('s', 1, true)
    local REASON_TIMEOUT = 'visibility timeout expired'

    local function values_of(body)
        local values, _, headers = {}, body_parts(body)
        for _, header in ipairs(headers) do values[header.name] = header.value end
        return values
    end

    local function kept_key(values) return (values[LETTER] or ''):match(' (.*)') or '' end

    local function copy_of(m, body)
        local input = {
            body = body, priority = m.priority, group = m.group, tenant = m.tenant or '',
            delay_ms = 0, deliver_at = 0, ttl_ms = 0, publish_id = '', scope = '0', unique = '',
        }
        input.cost = cost_of(input, body)
        return input
    end

    -- --- becoming a dead letter

    local function origin_of(topic, m, old)
        local deliveries, rest = (old or ''):match('^(%d+)( .*)$')
        if rest and #deliveries <= 9 then return text(deliveries + m.deliveries) .. rest end
        return format('%s %s %s %s', text(m.deliveries), m.id, text(published_before(topic, m)),
            text(m.first_at))
    end

    -- The least time for which the record of a dead letter stays.
    local function retention_ms(is_late)
        return has_lifecycle and DEAD_JOB_MS or is_late and LATE_ACK_MS or 0
    end

    -- Returns the record with what a late ack, a delete or a return needs, or false. The table
    -- `home` leads a returning dead letter to the record, if another topic keeps that.
    local function job_buried(topic, m, body)
        local home, is_late = job_home(topic, m), m.settled ~= 's'
        local job = job_of(topic, m) or
            (is_late or has_lifecycle) and not is_overdrawn() and job_load(home, m.id)
        if not job then return false end
        extend(home)
        if home.jobs == 0 then set(home, 'jobs', 1) end
        if not job.topic then job.topic, job.reason = topic.name, values_of(body)[REASON] end
        if is_late then job.reason = REASON_TIMEOUT else job.nacked = '1' end
        job.attempts, job.source, job.to = text(m.attempt), topic.base, topic.dead_topic
        job.pinned, job.tag = has_notices and '1', topic.jobsets and topic.jobsets.tag_of(body)
        if has_lifecycle then
            job.failures = text(m.failures)
            job.published = job.published or text(published_ms(home, m))
        end
        if home ~= topic then
            local ttl_ms = math.max(tonumber(job.keep_ms or 0), retention_ms(is_late))
            tables().set(ARGV, topic.base, 'home', m.id, home.base, ttl_ms + LATE_ACK_MS)
        end
        return job
    end

    local function send_to_dead_topic(topic, m, at, body, headers, note)
        table.insert(headers, {ATTEMPTS})
        table.insert(headers, {'rukun-source', topic.name})
        table.insert(headers, {SOURCE_ID, m.id})
        if m.first_at then
            table.insert(headers, {ORIGIN, origin_of(topic, m, values_of(body)[ORIGIN])})
        end
        headers[#headers + 1] = note
        local copy = copy_of(m, with_headers(body, headers))
        copy.is_dead = true
        local job = note and job_buried(topic, m, body)
        if job then copy.scope, copy.unique = ACKED, '\0' .. m.id end
        m.fate = 'handled'
        job_end(topic, m, note and 'dead' or 'removed', at, job,
            job and retention_ms(not job.nacked))
        outboxes().append(topic, copy, {topic.dead_topic}, at)
        outboxes().flush(topic)
        discard(topic, m)
    end

    -- The TTL of the message is replaced with that of the dead letters, from `at` on.
    local function move_to_dead_queue(topic, m, at, body)
        local dead = topic_dead(topic)
        if dead.is_absent then
            topic_create(dead, topic.name .. '/dead')
            needs_listing = true
        end
        job_end(topic, m, 'dead', at, false) -- the record lasts as long as the message
        detach(topic, m)
        call('HSET', dead.base .. ':msg', m.id, body)
        call('HDEL', topic.base .. ':msg', m.id)
        add(dead, 'order', 1)
        add(dead, 'published', 1)
        m.order, m.requeue_order, m.state = dead.order, nil, 'R'
        if has_worker_forms then m.cost = cost_of(m, body) end
        m.expires_at = dead.ttl_ms ~= 0 and at + dead.ttl_ms or 0
        if m.expires_at ~= 0 then timer_set(dead, m, m.expires_at) end
        attach(dead, m, true)
    end

    local function key_to_keep(m, body, moves_on)
        if (m.source or '') == '' then return m.home == '' and m.unique or '' end
        return moves_on and '' or kept_key(values_of(body))
    end

    function letter.bury(topic, m, at)
        local body, headers, note = body_load(topic, m), {}, nil
        local moves_on = topic.is_extended and topic.dead_topic ~= ''
        if has_worker_forms then
            if m.settled ~= 's' then headers[1] = {REASON, REASON_TIMEOUT} end
            note = {LETTER, text(at) .. ' ' .. key_to_keep(m, body, moves_on)}
        end
        if m.settled ~= 's' then m.outcome = REASON_TIMEOUT end
        if moves_on then return send_to_dead_topic(topic, m, at, body, headers, note) end
        headers[#headers + 1] = note
        move_to_dead_queue(topic, m, at, note and with_headers(body, headers) or body)
    end

    -- The same after the last delivery has timed out, unless the message is overdue.
    function letter.time_out(topic, m, at)
        if not m.timeouts or m.group == '' or group_head(topic, m.group) == m.id then
            return letter.bury(topic, m, at)
        end
        timer_set(topic, m, at + OVERDUE_CHECK_MS) -- detach ends the wait
        move(topic, m, 'D')
    end

    -- --- late acks and deletes

    -- A job that went to a dead_topic, and that nobody has acked or deleted; or nil.
    function letter.find_late(home, id)
        local job = job_load(home, id)
        if not job.line or job.state == 'done' or job.retracted then return nil end
        local lines = home.base .. (job.pinned and ':pinned' or ':ended')
        if now >= tonumber(call('ZSCORE', lines, job.line) or 0) then return nil end
        local is_recent = now < job.ended + math.max(tonumber(job.keep_ms or 0), LATE_ACK_MS)
        return {id = id, home = home, topic = topic_open(job.source, false), job = job,
            attempt = job.attempts + 0, is_dead = job.state == 'dead',
            is_open = is_recent and not job.nacked}
    end

    local function send_after(late, headers)
        table.insert(headers, {RETRACT, '\0' .. late.id})
        local entry = copy_of({priority = 0, group = ''}, with_headers('\3\0', headers))
        outboxes().append(late.topic, entry, {late.job.to})
    end

    -- Sends a retraction after the dead letter, and ends the job again.
    local function retract(late, how, result)
        local m = message_absent(late.home, late.id, late.job.tag)
        m.outcome, late.job.pinned = result, nil
        send_after(late, {})
        job_forget(late.home, late.job.line)
        job_end(late.topic, m, how, now, late.job, retention_ms(true))
    end

    -- Has the dead letter redriven.
    function letter.recall(late)
        send_after(late, {{RECALL, '1'}})
        outboxes().flush(late.topic)
        late.job.nacked = '1'
        job_save(late.home, late.id, late.job)
    end

    function letter.is_recall(input) return values_of(input.body)[RECALL] end

    function letter.is_notice(input) return values_of(input.body)[NOTICE] end

    -- The dead letter with this hidden key, if it is in this dead_topic.
    function letter.find(topic, key)
        local id = call('HGET', topic.base .. ':unique', key)
        return id and message_load(topic, id)
    end

    -- The caller flushes the outboxes of late.topic.
    function letter.ack_late(late, result)
        add(late.topic, 'acked', 1)
        if result ~= '' and late.job.keep_ms then late.job.result = result end
        retract(late, 'done', result)
    end

    function letter.delete(late)
        late.job.retracted = '1'
        retract(late, 'removed')
        outboxes().flush(late.topic)
    end

    -- --- notices

    local notices = {}

    -- A dead letter with this body has ended in `topic`. fate is removed or handled.
    function letter.notify(topic, source, body, fate)
        local id = has_notices and values_of(body)[SOURCE_ID]
        if not id then return end
        local root = topic_open(strip(topic.base), false)
        if root.is_absent then root = topic end
        local key = table.concat({root.base, source, fate}, '\0')
        if notices[key] then return table.insert(notices[key], id) end
        notices[key] = {id}
        defer(function()
            local ids = table.concat(notices[key], ' ')
            local entry = copy_of({priority = 0, group = ''},
                with_headers('\3' .. number_write(#ids) .. ids, {{NOTICE, fate}, {RETRACT, '\0'}}))
            extend(root)
            -- The watch list can follow, because a late notice does no harm.
            root.is_unwatched = root.is_unwatched or root.watched + root.outbox == 0
            outboxes().append(root, entry, {source})
            outboxes().flush(root)
        end)
    end

    -- For job_end. A letter that returns, or moves to the dead-letter queue, still needs its record.
    function letter.ended(topic, m, fate)
        if fate == 'returned' or fate == 'dead' then return end
        letter.notify(topic, m.source, body_load(topic, m), fate == 'done' and 'handled' or fate)
    end

    local function home_of(topic, id)
        local base = tables().get(topic.base, 'home', id) or topic.base
        return topic_open(base, base:sub(-5) == ':dead')
    end

    -- The job's dead letter is gone, so its record becomes like that of any finished job.
    local function release(topic, id, fate)
        local home = home_of(topic, id)
        local job = job_load(home, id)
        if not job.line then return end
        job_forget(home, job.line)
        job.pinned = nil
        if job.state == 'dead' and fate == 'removed' then
            job.retracted = '1'
            return job_end(topic, message_absent(home, id), 'removed', now, job, 0)
        end
        local is_open = job.state == 'dead' and not job.nacked
        job_close(home, id, job, job.state, job.ended + 0, is_open and LATE_ACK_MS or 0)
    end

    -- Acts on the hidden header of an outbox entry, and removes it. True: nothing is to be stored.
    function letter.receive(topic, input)
        local values = values_of(input.body)
        if values[NOTICE] then
            local size, at = number_read(input.body, 2)
            for id in input.body:sub(at, at + size - 1):gmatch('%w+') do
                release(topic, id, values[NOTICE])
                topic.released = (topic.released or 0) + 1
            end
            return true
        elseif values[RETRACT] then
            local m = letter.find(topic, values[RETRACT])
            if m and not values[RECALL] then
                remove(topic, m)
            elseif m and m.state ~= 'F' then
                letter.send(topic, topic, m, m.source)
                outboxes().flush(topic)
            end
            return true
        end
        local id = values[RETURN]
        local home = home_of(topic, id)
        local job = job_load(home, id)
        if job.state == 'dead' and has_lifecycle and not topic.routed then
            input.late = letter.find_late(home, id)
        elseif job.state == 'dead' then
            job.state = 'removed'
            job_save(home, id, job)
        end
        if job.pinned and not input.late then release(topic, id) end
        input.body = with_headers(input.body, {{RETURN}})
        input.cost = cost_of(input, input.body)
        return job.retracted or job.state == 'done' and job.to
    end

    -- --- returning

    -- Gives the new message of a returning dead letter the identity of its job.
    function letter.resume(topic, input, m)
        local id, home, job = input.late.id, input.late.home, input.late.job
        m.id, m.number, m.attempt, m.settled = id, id_number(id), input.late.attempt, 's'
        m.lead = job.published and math.max(m.number + EPOCH_MS - job.published, 0) or 0
        m.ghost = 'g' -- a ready list may still have a stale entry with this ID
        if home ~= topic then
            m.home = home.base
            call('HSET', home.base .. ':moved', id, topic.base)
        end
        input.body = with_headers(input.body, {{ATTEMPTS, job.attempts}})
        m.cost = cost_of(input, input.body)
        job_forget(home, job.line)
        if not job.keep_ms then return end
        for _, field in ipairs({'state', 'ended', 'line', 'expires_at', 'nacked', 'source', 'to',
            'pinned', 'tag'}) do
            job[field] = nil
        end
        call('ZADD', home.base .. ':jobs', now_text, id)
        job_save(home, id, job)
    end

    -- The headers that a redrive removes from a dead letter with these values.
    local function obsolete_headers(values)
        local has_timed_out = values[LETTER] and values[REASON] == REASON_TIMEOUT
        return {{LETTER}, has_timed_out and {REASON} or nil}
    end

    -- Moves a dead letter to the end of a topic in the same slot. key_find is unique_find.
    function letter.revive(m, from, to, keeps_source, key_find)
        detach(from, m)
        local stored, home = body_load(from, m), m.home ~= '' and m.home or strip(from.base)
        call('HDEL', from.base .. ':msg', m.id)
        -- The topic that made a message finds it where it is.
        if home == to.base then
            call('HDEL', home .. ':moved', m.id)
            m.home = ''
        else
            call('HSET', home .. ':moved', m.id, to.base)
            m.home = home
        end
        if (m.source or '') ~= '' and not keeps_source then
            letter.notify(from, m.source, stored, 'handled')
            m.source = ''
        end
        if to.jobsets and (m.source or '') == '' then to.jobsets.revive(to, m, stored) end
        local body, key = stored, ''
        if (m.source or '') == '' and body:find(LETTER, 1, true) then
            local values = values_of(body)
            body, key = with_headers(body, obsolete_headers(values)), kept_key(values)
        end
        if key ~= '' and m.home == '' and m.scope == '0' and to.base == strip(from.base) and
            not key_find(to, key) then
            m.scope, m.unique = ACKED, key
            call('HSET', to.base .. ':unique', key, m.id)
        end
        call('HSET', to.base .. ':msg', m.id, body)
        if m.tenant or body ~= stored then m.cost = cost_of(m, body) end
        add(to, 'order', 1)
        m.order, m.requeue_order, m.state, m.settled = to.order, nil, 'R', 's'
        m.expires_at = to.ttl_ms ~= 0 and now + to.ttl_ms or 0
        if m.expires_at ~= 0 then timer_set(to, m, m.expires_at) end
        attach(to, m, true)
    end

    -- Moves a message of `from` to an outbox of `topic`. The caller flushes that.
    function letter.send(topic, from, m, to)
        local body = body_load(from, m)
        local values = values_of(body)
        local headers, returns = obsolete_headers(values), values[LETTER] and to == m.source
        table.insert(headers, {ATTEMPTS})
        if (m.source or '') ~= '' then table.insert(headers, {ORIGIN}) end
        if returns then table.insert(headers, {RETURN, values[SOURCE_ID]}) end
        local copy = copy_of(m, with_headers(body, headers))
        if returns and kept_key(values) ~= '' then
            copy.scope, copy.unique = ACKED, kept_key(values)
        end
        outboxes().append(topic, copy, {to})
        m.fate = returns and 'returned' or 'handled'
        remove(from, m)
    end

    -- Subscribers get an ordinary copy of a dead letter.
    function letter.make_plain(input)
        input.body, input.scope, input.unique = with_headers(input.body, {{LETTER}}), '0', ''
        input.cost = cost_of(input, input.body)
    end

    return letter
end
