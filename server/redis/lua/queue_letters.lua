-- Part of all topic scripts: how a message becomes a dead letter, and how it returns.
-- core/api/dead_letter.h has the rules, and core/state/queues/letters.c the same functions.
local letters_module

function letters()
    if letters_module then return letters_module end
    local letter = {}
    letters_module = letter
    local ORIGIN, LETTER = 'rukun-origin', '\0letter'
    local REASON_TIMEOUT = 'visibility timeout expired'

    local function values_of(body)
        local values, _, headers = {}, body_parts(body)
        for _, header in ipairs(headers) do values[header.name] = header.value end
        return values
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

    local function send_to_dead_topic(topic, m, at, body, headers, note)
        table.insert(headers, {'rukun-source', topic.name})
        table.insert(headers, {'rukun-source-id', m.id})
        if m.first_at then
            table.insert(headers, {ORIGIN, origin_of(topic, m, values_of(body)[ORIGIN])})
        end
        headers[#headers + 1] = note
        local copy = copy_of(m, with_headers(body, headers))
        copy.is_dead = true
        outboxes().append(topic, copy, {topic.dead_topic}, at)
        outboxes().flush(topic)
        remove(topic, m, at)
    end

    -- The TTL of the message is replaced with that of the dead letters, from `at` on.
    local function move_to_dead_queue(topic, m, at, body)
        local dead = topic_dead(topic)
        if dead.is_absent then
            topic_create(dead, topic.name .. '/dead')
            needs_listing = true
        end
        unique_release(topic, m)
        detach(topic, m)
        call('HSET', dead.base .. ':msg', m.id, body)
        call('HDEL', topic.base .. ':msg', m.id)
        add(dead, 'order', 1)
        add(dead, 'published', 1)
        m.order, m.requeue_order, m.state, m.cost = dead.order, nil, 'R', cost_of(m, body)
        m.expires_at = dead.ttl_ms ~= 0 and at + dead.ttl_ms or 0
        if m.expires_at ~= 0 then timer_set(dead, m, m.expires_at) end
        attach(dead, m, true)
    end

    function letter.bury(topic, m, at)
        local body, headers, note = call('HGET', topic.base .. ':msg', m.id), {}, nil
        if has_worker_forms then
            if m.settled ~= 's' then headers[1] = {REASON, REASON_TIMEOUT} end
            note = {LETTER, text(at) .. ' '}
        end
        if topic.is_extended and topic.dead_topic ~= '' then
            return send_to_dead_topic(topic, m, at, body, headers, note)
        end
        headers[#headers + 1] = note
        move_to_dead_queue(topic, m, at, note and with_headers(body, headers) or body)
    end

    -- --- returning

    -- The headers that a redrive removes from a dead letter with these values.
    local function obsolete_headers(values)
        local has_timed_out = values[LETTER] and values[REASON] == REASON_TIMEOUT
        return {{LETTER}, has_timed_out and {REASON} or nil}
    end

    -- The body of a dead letter as an ordinary message.
    function letter.revive(body)
        if not body:find(LETTER, 1, true) then return body end
        return with_headers(body, obsolete_headers(values_of(body)))
    end

    -- Moves a message of `from` to an outbox of `topic`. The caller flushes that.
    function letter.send(topic, from, m, to)
        local body = call('HGET', from.base .. ':msg', m.id)
        local headers = obsolete_headers(values_of(body))
        if (m.source or '') ~= '' then table.insert(headers, {ORIGIN}) end
        outboxes().append(topic, copy_of(m, with_headers(body, headers)), {to})
        remove(from, m)
    end

    -- Subscribers get an ordinary copy of a dead letter.
    function letter.make_plain(input)
        input.body = with_headers(input.body, {{LETTER}})
        input.cost = cost_of(input, input.body)
    end

    return letter
end
