-- Part of all topic scripts: how a message becomes a dead letter, and how it returns.
-- core/api/contracts/dead_letter.h has the rules, and core/state/queues/jobs/letters.c the same
-- functions.
--- @include "topic/queue_moves.lua"

function letters()
    local letter = {}
    letters = function() return letter end
    local ORIGIN, SOURCE_ID = 'rukun-origin', 'rukun-source-id'
    local LETTER, RETRACT, RETURN = '\0letter', '\0retract', '\0return'
    local LATE_ACK_MS, OVERDUE_CHECK_MS, ACKED = 3600000, 60000, '2'
    local RECALL, ATTEMPTS, DEAD_JOB_MS = '\0recall', '\0attempts', 30 * 86400000
    local NOTICE = '\0notice'
    local REASON_TIMEOUT = 'visibility timeout expired'

    local function values_of(body)
        local values, _, headers = {}, body_parts(body)
        for _, header in ipairs(headers) do values[header.name] = header.value end
        return values
    end

    local function kept_key(values) return (values[LETTER] or ''):match(' (.*)') or '' end

    local function kept_identity(values) return (values[LETTER] or ''):match('^%d+(,%S*)') or '' end

    -- The fields of a job that an identity has. They are 0 if it is empty.
    local function identity_read(identity)
        local attempts, failures, published = identity:match('^,(%d+),(%d+),(%d+)')
        return {attempts = tonumber(attempts) or 0, failures = tonumber(failures) or 0,
            published = tonumber(published) or 0}
    end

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

    -- Returns the record with what a late ack, a delete or a return needs, or false. The table
    -- `home` leads a returning dead letter to the record, if another topic keeps that.
    local function job_buried(topic, m, body)
        local home, is_late = job_home(topic, m), m.settled ~= 's'
        local job = job_of(topic, m) or not is_overdrawn() and job_load(home, m.id)
        if not job then return false end
        extend(home)
        if home.jobs == 0 then set(home, 'jobs', 1) end
        if not job.topic then job.topic, job.reason = topic.name, values_of(body)[REASON] end
        if is_late then job.reason = REASON_TIMEOUT else job.nacked = '1' end
        job.attempts, job.source, job.to = text(m.attempt), topic.base, topic.dead_topic
        job.pinned, job.tag = '1', topic.jobsets and topic.jobsets.tag_of(body)
        job.carried, job.failures = '1', text(m.failures)
        job.published = job.published or text(published_ms(home, m))
        if home ~= topic then
            local ttl_ms = math.max(tonumber(job.keep_ms or 0), DEAD_JOB_MS)
            tables().set(topic.base, 'home', m.id, home.base, ttl_ms + LATE_ACK_MS)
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
        local job = job_buried(topic, m, body)
        if job then copy.scope, copy.unique = ACKED, '\0' .. m.id end
        m.fate = 'handled'
        job_end(topic, m, 'dead', at, job, job and DEAD_JOB_MS)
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
        m.cost = cost_of(m, body)
        ttl_take(dead, m, at)
        if m.expires_at ~= 0 then timer_set(dead, m, m.expires_at) end
        attach(dead, m, true)
    end

    local function key_to_keep(m, body, moves_on)
        if (m.source or '') == '' then
            return not has_key_at_home(m) and key_name(m.unique) or ''
        end
        return moves_on and '' or kept_key(values_of(body))
    end

    local function identity_to_keep(topic, m, body, moves_on)
        if not moves_on then
            return (m.source or '') ~= '' and kept_identity(values_of(body)) or ''
        end
        return format(',%s,%s,%s', text(m.attempt), text(m.failures),
            text(published_ms(job_home(topic, m), m)))
    end

    function letter.bury(topic, m, at)
        local body, headers, job = body_load(topic, m), {}, job_of(topic, m)
        if job and not job.keep_ms then job_discard(topic, m) end -- it only has progress
        local moves_on = topic.is_extended and topic.dead_topic ~= ''
        local note = {LETTER, text(at) .. identity_to_keep(topic, m, body, moves_on) .. ' ' ..
            key_to_keep(m, body, moves_on)}
        if m.settled ~= 's' then headers[1], m.outcome = {REASON, REASON_TIMEOUT}, REASON_TIMEOUT end
        if moves_on then return send_to_dead_topic(topic, m, at, body, headers, note) end
        headers[#headers + 1] = note
        move_to_dead_queue(topic, m, at, with_headers(body, headers))
    end

    -- The same after the last delivery has timed out, unless the message is overdue.
    function letter.time_out(topic, m, at)
        if not m.timeouts or m.group == '' or group_head(topic, m) == m.id then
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
        job_end(late.topic, m, how, now, late.job, DEAD_JOB_MS)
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

    -- From format 5 on, a hidden key needs no entry in `:unique`. Its digest is the member of
    -- `:letters`, whose score leads to the message through `:order`.
    local function digest_of(key)
        local hex = redis.sha1hex(key)
        return struct.pack('>I4I4I4', tonumber(hex:sub(1, 8), 16), tonumber(hex:sub(9, 16), 16),
            tonumber(hex:sub(17, 24), 16))
    end

    -- The member for a new dead letter, or nil if that has to be its ID.
    function letter.digest_for(topic, key)
        local digest = digest_of(key)
        return not call('ZSCORE', topic.base .. ':letters', digest) and digest or nil
    end

    -- The message for a score of `:letters`.
    function letter.at(topic, order)
        return message_load(topic, call('ZRANGEBYSCORE', topic.base .. ':order', order, order)[1])
    end

    -- The dead letter with this hidden key, if it is in this dead_topic.
    function letter.find(topic, key)
        local id = call('HGET', topic.base .. ':unique', key)
        if id then return message_load(topic, id) end
        local order = call('ZSCORE', topic.base .. ':letters', digest_of(key))
        return order and letter.at(topic, order)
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

    -- --- evicted records

    -- The letters of evicted jobs up to that number may be in the dead_topic `to`.
    function letter.forward(home, to, number)
        local key = home.base .. ':forwardings'
        call('HSET', key, to, text(math.max(number, (call('HGET', key, to) or 0) + 0)))
        call('PEXPIRE', key, keep_ms(DEAD_JOB_MS))
    end

    -- Evicts up to `count` of the oldest pinned records, while they pass the optional test, and
    -- leaves forwardings for them. True: more may follow.
    function letter.evict(home, count, is_spare)
        if count < 1 then return false end
        local last, evicted = {}, 0
        local most = math.min(math.floor(count), JOBS_EVICT_MAX)
        for _, line in ipairs(call('ZRANGE', home.base .. ':pinned', 0, most - 1)) do
            local id = line:match(' (%S+) ')
            local job = job_load(home, id)
            if job.to and is_spare and not is_spare(job) then break end
            begin()
            if job.to then last[job.to] = math.max(last[job.to] or 0, id_number(id)) end
            job_forget(home, line)
            evicted = evicted + 1
        end
        for to, number in pairs(last) do letter.forward(home, to, number) end
        return evicted == JOBS_EVICT_MAX
    end

    -- A record is spare if it only repeats what its dead letter carries. Another topic's check can
    -- evict results before this topic is checked, so such records stay few even with free space.
    function letter.evict_spare(home)
        local KEPT, SHORT_SHARE = 128, 0.75 -- RK_DEAD_JOBS_KEPT; results are evicted from 0.85
        if not is_limited(ARGV) then return false end
        -- A dead letter cannot be found while it is in an outbox.
        local count = call('ZCARD', home.base .. ':pinned') - home.outbox
        if count <= KEPT then return false end
        local used, limit = memory_read()
        if not used or limit == 0 then return false end
        local is_short = used > SHORT_SHARE * limit
        local kept = is_short and KEPT or math.max(limit / 256 / JOB_BYTES, KEPT)
        return letter.evict(home, count - kept, function(job)
            local age_ms = now - job.ended
            return age_ms >= tonumber(job.keep_ms or 0) and
                (is_short or job.carried and (job.nacked or age_ms >= LATE_ACK_MS))
        end)
    end

    -- The dead_topics that may have the dead letter of an evicted job, and whether any job has one.
    function letter.forwardings(home, id)
        local names, fields = {}, call('HGETALL', home.base .. ':forwardings')
        for i = 1, #fields, 2 do
            if id_number(id) <= fields[i + 1] + 0 then names[#names + 1] = fields[i] end
        end
        return names, fields[1]
    end

    -- Whether a job of the topic has a dead letter. That is assumed if its record was evicted.
    function letter.exists(topic, id)
        local dead = topic_dead(topic)
        if not dead.is_absent and message_load(dead, id) then return true end
        local job = job_load(topic, id)
        return job.pinned or not job.topic and letter.forwardings(topic, id)[1]
    end

    -- What a dead letter in a dead_topic carries of its job.
    function letter.job_of(topic, m)
        local values = values_of(body_load(topic, m))
        local job = identity_read(kept_identity(values))
        job.reason = values[REASON] or ''
        job.ended = tonumber((values[LETTER] or ''):match('^%d+')) or 0
        return job
    end

    -- Like find_late, for a returning dead letter whose record was evicted. It also needs the ID
    -- to be one of `home`, which is not so after a restore or a loss of data.
    local function find_evicted(topic, home, id, identity, id_format)
        if identity == '' or not letter.forwardings(home, id)[1] or
            id_number(id) <= tonumber(home.dropped or 0) or message_load(topic, id) or
            id ~= id_format(ARGV[RK_ENTER_ID_HEAD], ARGV[RK_ENTER_ID_CRC] + 0,
                ARGV[RK_ENTER_ID_BITS] + 0, ARGV[RK_ENTER_ID_BIT_COUNT] + 0, home.number,
                id_number(id)) then
            return nil
        end
        local job = identity_read(identity)
        return {id = id, home = home, attempt = job.attempts,
            job = {attempts = text(job.attempts), published = job.published}}
    end

    -- --- notices

    local notices = {}

    local function notice_add(topic, source, id, fate)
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

    -- A dead letter with this body has ended in `topic`. fate is removed or handled.
    function letter.notify(topic, source, body, fate)
        local id = values_of(body)[SOURCE_ID]
        if id then notice_add(topic, source, id, fate) end
    end

    -- From now on, job_end looks for the next steps of job sets in the topic and its dead letters.
    function letter.expect_steps(topic)
        local root = topic_open(strip(topic.base), false)
        if root.is_absent then root = topic end
        extend(root)
        if not root.has_steps then set(root, 'has_steps', 1) end
    end

    -- Notifies the set of a message that has ended, if that is a next step.
    function letter.step_ended(topic, body)
        local source, token = jobsets().step_of(body)
        if source then notice_add(topic, source, token, 'handled') end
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
    -- Only the caller has id_format, which is too costly to include in every script.
    function letter.receive(topic, input, id_format)
        local values = values_of(input.body)
        if values[NOTICE] then
            local size, at = number_read(input.body, 2)
            for id in input.body:sub(at, at + size - 1):gmatch('%w+') do
                if id:sub(1, 1) == 's' then
                    jobsets().step_ended(topic, id)
                else
                    release(topic, id, values[NOTICE])
                end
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
        local id, identity = values[RETURN]:match('^([^,]*)(.*)')
        local home = home_of(topic, id)
        local job = job_load(home, id)
        if job.state == 'dead' and not topic.routed then
            input.late = letter.find_late(home, id)
        elseif job.state == 'dead' then
            job.state = 'removed'
            job_save(home, id, job)
        elseif not job.topic and not topic.routed then
            input.late = find_evicted(topic, home, id, identity, id_format)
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
        if job.line then job_forget(home, job.line) end
        if not job.keep_ms then return end
        for _, field in ipairs({'state', 'ended', 'line', 'expires_at', 'nacked', 'source', 'to',
            'pinned', 'carried', 'tag'}) do
            job[field] = nil
        end
        call('ZADD', home.base .. ':jobs', now_text, id)
        job_save(home, id, job)
    end

    -- The headers that a redrive removes from a dead letter with these values.
    local function obsolete_headers(values)
        local has_timed_out = values[LETTER] and values[REASON] == REASON_TIMEOUT
        return {{LETTER}, {WAITING}, has_timed_out and {REASON} or nil}
    end

    -- A job without a time is from before format 13, and is the older one.
    local function is_newer(topic, holder, m)
        local holder_at = tonumber(header_of(body_load(topic, holder), PUBLISH_TIME)) or 0
        local at = tonumber(header_of(body_load(topic, m), PUBLISH_TIME)) or 0
        return holder_at > at or holder_at == at and holder.number > m.number
    end

    -- A former dead letter has arrived in a topic, as in rk_debounce_return.
    function letter.retake_key(topic, m, key_find)
        if not is_debounced(m) or m.scope ~= '0' then return end
        local key, other = m.group:sub(2), successor_of(topic, m)
        if other and is_newer(topic, other, m) then return supersede(topic, m, other.id) end
        if other then
            unique_release(topic, other)
            message_save(topic, other)
        elseif key_find(topic, key, m.tenant) then
            return
        end
        unique_hold(topic, m, ACKED, key)
        message_save(topic, m)
        if other and not is_busy(topic, other) then supersede(topic, other, m.id) end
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
        if topic_open(strip(from.base), false).has_steps then letter.expect_steps(to) end
        local body, key = stored, ''
        if (m.source or '') == '' and body:find(LETTER, 1, true) then
            local values = values_of(body)
            body, key = with_headers(body, obsolete_headers(values)), kept_key(values)
        end
        if key ~= '' and m.home == '' and m.scope == '0' and to.base == strip(from.base) and
            not key_find(to, key, m.tenant) then
            unique_hold(to, m, ACKED, key)
        end
        call('HSET', to.base .. ':msg', m.id, body)
        if m.tenant or m.body or body ~= stored then m.cost = cost_of(m, body) end
        add(to, 'order', 1)
        m.order, m.requeue_order, m.state, m.settled = to.order, nil, 'R', 's'
        ttl_take(to, m, now)
        if m.expires_at ~= 0 then timer_set(to, m, m.expires_at) end
        attach(to, m, true)
        letter.retake_key(to, m, key_find)
    end

    -- Moves a message of `from` to an outbox of `topic`. The caller flushes that.
    function letter.send(topic, from, m, to)
        local body = body_load(from, m)
        local values = values_of(body)
        local headers, returns = obsolete_headers(values), values[LETTER] and to == m.source
        table.insert(headers, {ATTEMPTS})
        if (m.source or '') ~= '' then table.insert(headers, {ORIGIN}) end
        if returns then
            local id = values[SOURCE_ID]
            table.insert(headers, {RETURN, id and id .. kept_identity(values)})
        end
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
        if is_hidden(input.group) then input.group = '' end
        input.cost = cost_of(input, input.body)
    end

    return letter
end
