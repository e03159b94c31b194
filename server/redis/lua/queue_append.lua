-- Part of the batch and deliver scripts, after queue_id_format.lua: how their fast paths add plain
-- messages to a plain topic. It must store exactly what queue_enter.lua would.
local call, format = redis.call, string.format
local now = math.floor(now_us / 1000)

-- %d is several times faster, but has only 32 bits on some platforms.
local function text(number) return format(number < 2 ^ 30 and '%d' or '%.0f', number) end

-- Stores the messages among the arguments `a`, one every `step` up to `last`, except those whose
-- offset is in `skipped`. number, order: those of the topic's last message. The caller updates the
-- topic. Returns the response of a publish, and the new number and order as text.
local function append(a, step, last, skipped, base, topic_number, number, order, expires_at)
    local response, ids = {RK_OK, now_us, 0, ''}, {''}
    local bodies, states, orders = {'', ''}, {'', ''}, {'', ''}
    local head, crc = a[RK_ENTER_ID_HEAD], a[RK_ENTER_ID_CRC] + 0
    local bits, bit_count = a[RK_ENTER_ID_BITS] + 0, a[RK_ENTER_ID_BIT_COUNT] + 0
    local n, dedup_ms, number_text, order_text = 0, nil, nil, nil
    number = math.max(number, now - 1577836800001) -- see id_next
    for at = RK_ENTER_END, last - 1, step do
        if not (skipped and skipped[at]) then
            n, number = n + 1, number + 1
            number_text, order_text = text(number), text(order + n)
            local id = id_format(head, crc, bits, bit_count, topic_number, number)
            local value = 2 * n
            local field, publish_id = value - 1, a[at + RK_MSG_PUBLISH_ID]
            response[RK_REPLY_END + n], ids[n] = id, id
            bodies[field], bodies[value] = id, a[at + RK_MSG_BODY]
            orders[field], orders[value] = order_text, id
            states[field], states[value] = id, 'Rl-- ' .. number_text .. ' ' .. order_text ..
                ' 0 ' .. expires_at .. ' 0 0 0 ' .. a[at + RK_MSG_COST] .. ' ' ..
                a[at + RK_MSG_SIZE] .. ' 0 0 0 '
            if publish_id ~= '' then
                dedup_ms = dedup_ms or call('HGET', base .. ':info', 'dedup_ms') + 0
                if dedup_ms ~= 0 then
                    call('SET', base .. ':id:' .. publish_id, text(now + dedup_ms) .. ' ' .. id,
                        'PX', keep_ms(dedup_ms))
                end
            end
        end
    end
    call('HSET', base .. ':msg', unpack(bodies))
    call('ZADD', base .. ':order', unpack(orders))
    if expires_at ~= '0' then
        for i = 1, n do orders[2 * i - 1] = expires_at end
        call('ZADD', base .. ':due', unpack(orders))
    end
    call('RPUSH', base, unpack(ids))
    call('HSET', base .. ':state', unpack(states))
    return response, number_text, order_text
end
