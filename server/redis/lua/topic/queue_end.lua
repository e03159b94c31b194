-- Part of the admin and read scripts: deletes a topic that was dropped or is idle, from format 8 on.
-- core/state/queues/operations/queues_gone.c has the rules. These functions run after `finish`.
--
-- The node then removes the topic from the index: see queues_end.c. Keys that have a TTL stay,
-- because retries need the idempotency records and the relay needs the watermarks.
--- @include "topic/queue_rates.lua"
--- @include "topic/queue_reclaim.lua"

local function endings()
    local ends = {}

    -- Rises with everything that happens to the topic.
    local function activity_of(topic)
        return topic.order + topic.published + topic.delivered + topic.acked + topic.failed +
            topic.expired
    end

    local function is_configured(topic)
        local usual, later = {paused = 0, RK_BASIC_DEFAULTS}, {RK_LATER_DEFAULTS}
        if topic.is_dead then usual.deliveries_max = 0 end
        for name, value in pairs(later) do usual[name] = value end
        for name, value in pairs(usual) do
            if (topic[name] or value) ~= value then return true end
        end
        return false
    end

    local function is_unused(topic)
        if topic.count ~= 0 or topic.jobs ~= 0 or topic.drop_cursor then return false end
        for _, field in ipairs({'tasks', 'sets', 'sets_markers', 'outbox', 'subscriptions', 'plans',
            'pauses'}) do
            if (topic[field] or 0) ~= 0 then return false end
        end
        if bucket_full_at(topic_bucket(topic)) > now or buckets_used(topic) ~= 0 then
            return false
        end
        return (topic.dead_topic or '') == '' and not is_configured(topic) and
            call('HEXISTS', topic.base .. ':dead:info', 'order') == 0
    end

    -- A message that was redriven to another topic is found through this one. A purge of that topic
    -- leaves its entry behind.
    local function has_moved_messages(topic)
        local key = topic.base .. ':moved'
        local found = call('HSCAN', key, 0, 'COUNT', 256)[2]
        for i = 1, #found, 2 do
            local id, base = found[i], found[i + 1]
            if call('HEXISTS', base .. ':state', id) == 1 or
                call('HEXISTS', base .. ':dead:state', id) == 1 then
                return true
            end
            call('HDEL', key, id)
        end
        return call('EXISTS', key) == 1
    end

    -- The next topic of this name continues the counters that follow the clock, so they stay until
    -- the clock has passed them. They stay longer if that topic gets the same number, in case a
    -- failover sets the clock back, or if a late request could reinstall old routes or watch tokens.
    local function tombstone_write(topic)
        local HASHED_MIN = 2 ^ 21 -- see queues_index.c
        local ahead_us = math.max(topic.seq or 0, topic.sets_last or 0)
        local ttl_ms = math.max(topic.last + EPOCH_MS, math.floor(ahead_us / 1000)) + 1 - now
        if topic.is_extended or topic.number >= HASHED_MIN then
            ttl_ms = math.max(ttl_ms, IDLE_MS)
        end
        if ttl_ms <= 0 then return end
        local key = topic.base .. ':info'
        call('HSET', key, 'ended', 'yes', 'last', text(topic.last))
        if topic.is_extended then
            call('HSET', key, 'extended', 1, 'seq', text(topic.seq), 'sets_last',
                text(topic.sets_last or 0), 'routes_version', text(topic.routes_version), 'retired',
                text(math.max(topic.retired, topic.watched)))
        end
        call('PEXPIRE', key, keep_ms(ttl_ms))
    end

    -- The node repeats a request of its own lanes only after a lost connection. The IDs in a stored
    -- response are void now, so such a repeat gets unknown_outcome. Redis then stores the node's
    -- bucket in its compact encoding, which halves what a temporary topic leaves for a while.
    local function lane_records_shrink(topic)
        local COMPACT_FIELDS_MAX, COMPACT_BYTES_MAX = 128, 64 -- the defaults of Redis
        local node = ARGV[RK_ARG_CLIENT]:match('^~node%-%x+')
        local bucket = node and tables().bucket(topic.base, 'client', node)
        local ttl_ms = bucket and call('PTTL', bucket) or 0
        if ttl_ms <= 0 or call('HLEN', bucket) > COMPACT_FIELDS_MAX then return end
        local fields = call('HGETALL', bucket)
        local void = cmsgpack.pack({RK_EUNKNOWN, 0, 0, '', 'the topic was dropped', 0})
        for i = 2, #fields, 2 do
            if fields[i - 1]:sub(1, #node) == node and #fields[i] > COMPACT_BYTES_MAX then
                local expires_at, first, seq = struct.unpack('<ddBc0', fields[i])
                fields[i] = struct.pack('<ddBc0I4c0', expires_at, first, #seq, seq, #void, void)
            end
        end
        call('DEL', bucket)
        call('HSET', bucket, unpack(fields))
        call('PEXPIRE', bucket, ttl_ms)
    end

    -- False: the topic is still in use.
    local function topic_end(topic)
        if topic.is_absent or not is_unused(topic) or has_moved_messages(topic) then return false end
        local keys = message_keys(topic)
        for _, part in ipairs({'info', 'summary', 'outbox:due', 'tenants', 'tenants:size',
            'tenants:ready', 'tenants:next', 'tenants:held', 'tenants:due', 'tenants:order'}) do
            keys[#keys + 1] = topic.base .. ':' .. part
        end
        call('UNLINK', unpack(keys))
        local numbers = topic.base:match('^.*}') .. ':numbers'
        if call('HGET', numbers, text(topic.number)) == topic.name then
            call('HDEL', numbers, text(topic.number))
        end
        tombstone_write(topic)
        return true
    end

    -- Adds a FREED row to the response for each of these topics that ends. Any other one ends at the
    -- first check that finds it unused, unless it is active before that.
    function ends.dropped(topics, answer)
        for _, topic in ipairs(topics) do
            if topic_end(topic) then
                lane_records_shrink(topic)
                local at = #answer
                answer[at + RK_FREED_TOPIC] = topic.name
                answer[at + RK_FREED_COUNTERS] = format('%.0f %.0f %.0f %.0f %.0f', topic.published,
                    topic.delivered, topic.acked, topic.failed, topic.expired)
                if topic.number == 0 then
                    answer[RK_REPLY_UNLISTED] = bit.band(answer[RK_REPLY_UNLISTED], -2)
                end
            elseif not topic.is_absent then
                call('HSET', topic.base .. ':info', 'idle_at', 0, 'idle_mark',
                    text(activity_of(topic)))
            end
        end
    end

    -- A topic ends if two checks, IDLE_MS apart, find it unused and with the same activity. Returns
    -- whether it has ended. A Redis that rejects writes still serves the check.
    function ends.idle(topic)
        if now < (topic.idle_at or 0) + IDLE_MS then return false end
        if not is_unused(topic) or not pcall(begin) then return false end
        if topic.idle_mark ~= activity_of(topic) then
            call('HSET', topic.base .. ':info', 'idle_at', now_text, 'idle_mark',
                text(activity_of(topic)))
            return false
        end
        return call('EXISTS', topic.base .. ':forwardings') == 0 and topic_end(topic)
    end

    return ends
end
