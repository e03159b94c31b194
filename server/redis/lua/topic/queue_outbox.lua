-- Part of all topic scripts: appends messages to outboxes. core/api/contracts/outbox.h has the
-- rules.
--
-- An entry is stored once under its seq, however many outboxes of the topic refer to it:
--   :outbox:entries  seq -> the message; queues_outbox.c parses it
--   :outbox:refs     seq -> outboxes that have it, cost, stored size, time of the append
--   :outbox:to:<to>  the seqs of one destination
--   :outbox:names    the destinations with entries
--   :outbox:bytes    destination -> sum of the costs
--   :outbox:due      "<seq> <to>" of the entries with a TTL, by the time of their removal
--
-- The topic's field outbox_due is at most the first of those times, or 0. Older nodes
-- neither add nor remove members of :outbox:due, so a member can outlive its entry.
--- @include "topic/queue_jobs.lua"

function outboxes()
    local outbox = {}
    outboxes = function() return outbox end
    local GRACE_MS = 3000 -- RK_OUTBOX_GRACE_MS
    local BATCH, EXPIRE_BATCHES_MAX = 1000, 5

    function outbox.key(topic, to) return topic.base .. ':outbox:to:' .. to end

    -- The response that makes the node add the topic to the watch list and try again, or nil
    -- if the topic is on it. A script checks this before it appends, or starts a timer that
    -- can append. See queues_watch.c.
    function outbox.unwatched(topic)
        if topic.is_extended and topic.watched ~= 0 then return nil end
        return {RK_NEEDS_WATCH, now_us, 0, [RK_UNWATCHED_TOPIC] = topic.name,
            [RK_UNWATCHED_RETIRED] = topic.retired or 0}
    end

    -- Whether it has entries, or can get one when a timer expires.
    function outbox.is_active(topic)
        return topic.outbox ~= 0 or topic.jobsets or
            (topic.dead_topic ~= '' and call('HLEN', topic.flight) > 0)
    end

    function outbox.set_routes(topic)
        local dead_topic, subscriptions = ARGV[RK_ROUTING_DEAD_TOPIC], ARGV[RK_ROUTING_COUNT]
        extend(topic)
        set(topic, 'routes_version', ARGV[RK_ROUTING_VERSION] + 0)
        set(topic, 'dead_topic', dead_topic)
        set(topic, 'subscriptions', subscriptions + 0)
        if dead_topic == '' and subscriptions == '0' then
            call('UNLINK', topic.base .. ':routes')
        else
            call('SET', topic.base .. ':routes', ARGV[RK_ROUTING_ENCODED])
        end
    end

    -- A dead-letter queue that a script created has no history of its own.
    local function stream_of(topic)
        local history = topic.history
        if history == '' then history = topic_open(strip(topic.base), false).history end
        return history ~= '' and history or '0'
    end

    local function encode(input, stream)
        local deliver_at = input.deliver_at
        if deliver_at == 0 and input.delay_ms ~= 0 then deliver_at = now + input.delay_ms end
        local scope = input.scope .. (input.debounce and '+' .. text(input.debounce) or '')
        return format('%s %d %d %s %.0f %.0f %d %d %d %d ', stream, input.is_dead and 1 or 0,
            input.priority, scope, deliver_at, input.ttl_ms, #input.group, #input.tenant,
            #input.publish_id, #input.unique) ..
            input.group .. input.tenant .. input.publish_id .. input.unique .. input.body
    end

    -- Nothing is written before outbox.flush. at: the time of the append, if not now. others: the
    -- number of outboxes that have the entry already, in an import.
    function outbox.add(topic, seq, input, stream, destinations, at, others)
        local entry, cost = encode(input, stream), input.cost
        -- The TTL counts from the time in the seq, as in rk_outbox_age.
        local due_at = input.ttl_ms ~= 0 and math.floor(seq / 1000) + input.ttl_ms + GRACE_MS
        local batch = topic.batch or {entries = {}, refs = {}, lanes = {}}
        local size, member = #batch.entries, text(seq)
        topic.batch = batch
        batch.entries[size + 1], batch.entries[size + 2] = member, entry
        batch.refs[size + 1] = member
        batch.refs[size + 2] =
            format('%d %d %d %s', #destinations + (others or 0), cost, #entry, at or now_text)
        for _, to in ipairs(destinations) do
            local lane = batch.lanes[to] or {bytes = 0, size = 0, timers = {}}
            batch.lanes[to] = lane
            lane[lane.size + 1], lane[lane.size + 2] = member, member
            lane.size, lane.bytes = lane.size + 2, lane.bytes + cost
            if due_at then
                local timers = lane.timers
                timers[#timers + 1] = text(due_at)
                timers[#timers + 1] = member .. ' ' .. to
            end
        end
        if due_at and (topic.outbox_due == 0 or due_at < topic.outbox_due) then
            set(topic, 'outbox_due', due_at)
        end
        add(topic, 'outbox', #destinations)
        add(topic, 'outbox_bytes', #destinations * cost)
    end

    function outbox.append(topic, input, destinations, at)
        set(topic, 'seq', math.max(topic.seq + 1, now * 1000))
        outbox.add(topic, topic.seq, input, stream_of(topic), destinations, at and text(at))
    end

    -- Announces the outboxes that were empty: NUL, the topic, then NUL and a destination each.
    function outbox.flush(topic)
        local batch, woken = topic.batch, {'', topic.name}
        if not batch then return end
        topic.batch = nil
        call('HSET', topic.base .. ':outbox:entries', unpack(batch.entries))
        call('HSET', topic.base .. ':outbox:refs', unpack(batch.refs))
        for to, lane in pairs(batch.lanes) do
            call('ZADD', outbox.key(topic, to), unpack(lane))
            if lane.timers[1] then
                call('ZADD', topic.base .. ':outbox:due', unpack(lane.timers))
            end
            if call('HINCRBY', topic.base .. ':outbox:bytes', to, text(lane.bytes)) == lane.bytes
            then
                call('ZADD', topic.base .. ':outbox:names', 0, to)
                woken[#woken + 1] = to
            end
        end
        if #woken > 2 and ARGV[RK_ARG_CHANNEL] ~= '' then
            notify(ARGV[RK_ARG_CHANNEL], table.concat(woken, '\0'))
        end
    end

    -- Accounts for entries that the caller has taken out of the outbox for `to`.
    local function release(topic, to, seqs)
        local shared, unused, bytes = {}, {}, 0
        for i, line in ipairs(call('HMGET', topic.base .. ':outbox:refs', unpack(seqs))) do
            local count, rest, cost = line:match('^(%d+)( (%d+) .*)$')
            bytes = bytes + cost
            if count == '1' then
                unused[#unused + 1] = seqs[i]
            else
                shared[#shared + 1] = seqs[i]
                shared[#shared + 1] = format('%d%s', count - 1, rest)
            end
        end
        if #shared > 0 then call('HSET', topic.base .. ':outbox:refs', unpack(shared)) end
        if #unused > 0 then
            call('HDEL', topic.base .. ':outbox:refs', unpack(unused))
            call('HDEL', topic.base .. ':outbox:entries', unpack(unused))
        end
        add(topic, 'outbox', -#seqs)
        add(topic, 'outbox_bytes', -bytes)
        if call('HINCRBY', topic.base .. ':outbox:bytes', to, text(-bytes)) == 0 then
            call('HDEL', topic.base .. ':outbox:bytes', to)
            call('ZREM', topic.base .. ':outbox:names', to)
        end
    end

    -- Removes one batch of the entries up to a seq. True: more of them may follow.
    function outbox.trim(topic, to, last)
        local key = outbox.key(topic, to)
        local seqs = call('ZRANGEBYSCORE', key, '-inf', last, 'LIMIT', 0, BATCH)
        if #seqs == 0 then return false end
        begin()
        call('ZREMRANGEBYRANK', key, 0, #seqs - 1)
        release(topic, to, seqs)
        if topic.outbox_due ~= 0 then
            for i, seq in ipairs(seqs) do seqs[i] = seq .. ' ' .. to end
            call('ZREM', topic.base .. ':outbox:due', unpack(seqs))
        end
        return #seqs == BATCH
    end

    -- Discards a limited number of expired entries, wherever they are in their outboxes.
    function outbox.expire(topic)
        local due = topic.base .. ':outbox:due'
        begin()
        for _ = 1, EXPIRE_BATCHES_MAX do
            local members = call('ZRANGEBYSCORE', due, '-inf', now_text, 'LIMIT', 0, BATCH)
            if #members == 0 then break end
            call('ZREMRANGEBYRANK', due, 0, #members - 1)
            local lanes = {}
            for _, member in ipairs(members) do
                local seq, to = member:match('^(%d+) (.*)$')
                if call('ZREM', outbox.key(topic, to), seq) == 1 then
                    lanes[to] = lanes[to] or {}
                    table.insert(lanes[to], seq)
                end
            end
            for to, seqs in pairs(lanes) do
                release(topic, to, seqs)
                add(topic, 'expired', #seqs)
            end
        end
        set(topic, 'outbox_due', tonumber(call('ZRANGE', due, 0, 0, 'WITHSCORES')[2]) or 0)
    end

    return outbox
end
