-- Part of the fast paths of publish and deliver, after queue_id_format.lua: adds simple messages to
-- a simple topic. The general scripts must see exactly what queue_enter.lua would have stored.
--
-- Packed format:
--
-- Numbers are little-endian.
--
-- Form | Contents | Replaces:
-- - Packed message | A header before the body in `:msg`: one byte (128 + priority, + 16 with a
--   TTL), number and order (doubles), cost and size (16 bits each), and with a TTL the expiry time
--   (double, + 0.25 for the topic's TTL: see `topic/queue_expiry.lua`) | Its entries in `:state`
--   and, while it is ready, in `:order`
-- - Summary | The `SUMMARY` row of `replies.def`. The first eight doubles are counters. The rest
--   caches settings and the first timer. | Those counters in `:info`, which are then outdated
-- - Packed records | `first_unanswered` (double), then each seq and record after their sizes (8
--   and 32 bits) | The hash of a client with up to about 512 bytes of records
--
-- The fast paths pack messages of up to about 2 KiB. A packed message is either ready and has
-- never been delivered, or it is in `q:inflight:{<t>}` with its first attempt. Any other change
-- gives it an entry in `:state`, which overrides the header. A general script that changes a topic
-- moves the counters back to `:info` and deletes the summary. Topics with job history, routes,
-- tenants or limits on delivery have none.
--
-- Publish times:
--
-- A message's number is the time in ms, or one more than the last number. Above 1,000 messages per
-- second, it runs ahead of the clock. That *lead* is stored, so that ages and `published_at` are
-- exact. A packed header then has 64 added to its first byte, and keeps its size: the number and
-- the order take 48 bits each, and the lead 32. If they do not fit, 32 is added instead, and the
-- lead follows the header in 40 bits. `:state` has `<number>-<lead>`.
--- @include "lib/message_state.lua"
--- @include "lib/keys.lua"
--- @include "lib/queue_id_format.lua"
--- @include "fast/pairs.lua"

-- Stores the messages among the arguments `a`, one every `step` up to `last`, except those whose
-- offset is in `skipped`. Updates the summary `s`, except for its counts. Returns the response of a
-- publish.
local function append(a, step, last, skipped, base, s)
    local response, priorities, bodies, states, orders, timers = {RK_OK, now_us, 0, ''}, {''}
    local head, crc = a[RK_ENTER_ID_HEAD], a[RK_ENTER_ID_CRC] + 0
    local bits, bit_count = a[RK_ENTER_ID_BITS] + 0, a[RK_ENTER_ID_BIT_COUNT] + 0
    -- Reading a header reads the body too, so only small messages are packed.
    local n, order, packed_cost_max = 0, s[RK_SUMMARY_ORDER], 2560
    local number = math.max(s[RK_SUMMARY_LAST], now - 1577836800001) -- see id_next
    for at = RK_ENTER_END, last - 1, step do
        if not (skipped and skipped[at]) then
            n, number, order = n + 1, number + 1, order + 1
            local id = id_format(head, crc, bits, bit_count, s[RK_SUMMARY_NUMBER], number)
            local body, cost, size = a[at + RK_MSG_BODY], a[at + RK_MSG_COST], a[at + RK_MSG_SIZE]
            local priority, ttl_ms = a[at + RK_MSG_PRIORITY] + 0, a[at + RK_MSG_TTL_MS]
            local mark = ttl_ms == '0' and TOPIC_TTL or 0
            ttl_ms = ttl_ms == '0' and s[RK_SUMMARY_TTL_MS] or ttl_ms + 0
            local expires_at = ttl_ms ~= 0 and now + ttl_ms + mark or 0
            local lead = number + 1577836800000 - now
            if cost + 0 <= packed_cost_max then -- see header_read
                local kind = priority + (ttl_ms == 0 and 128 or 144)
                if lead > 0 and lead < 2 ^ 32 and order < 2 ^ 48 then
                    body = struct.pack(ttl_ms == 0 and '<BI6I6I4HH' or '<BI6I6I4HHd', kind + 64,
                        number, order, lead, cost, size, expires_at) .. body
                else
                    if lead ~= 0 then kind, body = kind + 32, struct.pack('<I5', lead) .. body end
                    body = struct.pack(ttl_ms == 0 and '<BddHH' or '<BddHHd', kind, number, order,
                        cost, size, expires_at) .. body
                end
            else
                orders = with_pair(orders, text(order), id)
                states = with_pair(states, id, simple_state_write('Rl--', number, lead, order,
                    priority, expires_at, 0, cost, size))
            end
            if ttl_ms ~= 0 then
                timers = with_pair(timers, text(now + ttl_ms), id)
                s[RK_SUMMARY_DUE_AT] = math.min(s[RK_SUMMARY_DUE_AT], now + ttl_ms)
            end
            if priority > s[RK_SUMMARY_TOP] then s[RK_SUMMARY_TOP] = priority end
            response[RK_REPLY_END + n], priorities[n] = id, priority
            bodies = with_pair(bodies, id, body)
            local publish_id, dedup_ms = a[at + RK_MSG_PUBLISH_ID], s[RK_SUMMARY_DEDUP_MS]
            if publish_id ~= '' and dedup_ms ~= 0 then
                window_write(a, base, 'id', publish_id, '', id, dedup_ms)
            end
        end
    end
    call('HSET', base .. ':msg', unpack(bodies))
    if timers then call('ZADD', base .. ':due', unpack(timers)) end
    if states then
        call('ZADD', base .. ':order', unpack(orders))
        call('HSET', base .. ':state', unpack(states))
        s[RK_SUMMARY_HAS_STATES] = 1
    end
    local from = 1
    for i = 1, n do
        if priorities[i] ~= priorities[i + 1] then
            call('RPUSH', priorities[i] == 0 and base or base .. ':p' .. text(priorities[i]),
                unpack(response, RK_REPLY_END + from, RK_REPLY_END + i))
            from = i + 1
        end
    end
    s[RK_SUMMARY_LAST], s[RK_SUMMARY_ORDER] = number, order
    return response
end
