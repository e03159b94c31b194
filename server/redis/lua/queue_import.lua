-- What another engine held, before any node serves. Each call may come twice. ARGV after the
-- common ones:
-- topic: name, number, history, then names and values of settings and counters.
-- message: 1 id, 2 body, 3 number, 4 state, 5 when it is due, 6 priority, 7 expiry, 8 attempt,
--   9 deliveries, 10 failures, 11 whether it was settled, 12 cost, 13 size, 14 group, 15 scope of
--   the unique key, 16 unique key, 17 home, 18 tenant, 19 source of a dead letter,
--   20 time of the first delivery or 0.
-- window: ending of the key, message id, until when.
-- fence: ending of the key, fencing token or watermark, how long it is kept.
-- routes: the four values of outbox.set_routes, seq, unrouted.
-- entry: destination, stream, seq, whether it is a dead letter, time of the append, then the
--   message as for message_in.
local function arg(i) return ARGV[ARGS + i] end

local import = {}

function import.topic(topic)
    local number = tonumber(arg(2))
    if topic.is_absent then topic_create(topic, arg(1), number) end
    set(topic, 'number', number)
    set(topic, 'history', arg(3))
    set(topic, 'came_ms', now)
    local fields = {}
    for i = ARGS + 4, #ARGV, 2 do fields[ARGV[i]] = tonumber(ARGV[i + 1]) end
    settings_apply(topic, fields)
end

function import.message(topic)
    local id = arg(1)
    if call('HEXISTS', topic.base .. ':state', id) == 1 then return end
    add(topic, 'order', 1)
    local m = {
        id = id, number = arg(3) + 0, order = topic.order, state = arg(4), place = '-',
        settled = arg(11), ghost = '-', priority = arg(6) + 0, expires_at = arg(7) + 0,
        attempt = arg(8) + 0, deliveries = arg(9) + 0, failures = arg(10) + 0,
        cost = arg(12) + 0, size = arg(13) + 0, group = arg(14), scope = arg(15),
        unique = arg(16), home = arg(17) == '1' and topic.base or '',
    }
    if (arg(18) or '') .. (arg(19) or '') ~= '' then m.tenant, m.source = arg(18), arg(19) end
    m.first_at = arg(20) ~= '0' and tonumber(arg(20)) or nil
    if m.state == 'D' then
        timer_set(topic, m, arg(5) + 0)
    elseif m.expires_at ~= 0 then
        timer_set(topic, m, m.expires_at)
    end
    if is_fresh(m) then m.settled = 'd' end -- its number is no time
    if m.scope ~= '0' then call('HSET', topic.base .. ':unique', m.unique, id) end
    call('HSET', topic.base .. ':msg', id, arg(2))
    attach(topic, m, true)
end

function import.window(topic)
    local left = arg(3) - now
    if left > 0 then
        call('SET', topic.base .. arg(1), arg(3) .. ' ' .. arg(2), 'PX', keep_ms(left))
    end
end

function import.fence(topic)
    call('SET', topic.base .. arg(1), format('%s until=%.0f', arg(2), now + arg(3)), 'PX',
        keep_ms(arg(3)))
end

function import.routes(topic)
    outboxes().set_routes(topic, unpack(ARGV, ARGS + 1, ARGS + 4))
    set(topic, 'seq', arg(5) + 0)
    set(topic, 'unrouted', arg(6) + 0)
end

function import.entry(topic)
    local outbox, input = outboxes(), message_in(ARGS + 5)
    if call('ZSCORE', outbox.key(topic, arg(1)), arg(3)) then return end
    extend(topic)
    input.is_dead = arg(4) == '1'
    local refs = call('HGET', topic.base .. ':outbox:refs', arg(3))
    outbox.add(topic, arg(3) + 0, input, arg(2), {arg(1)}, arg(5), refs and refs:match('^%d+'))
    outbox.flush(topic)
end

begin(true)
import[ARGV[1]](topic_open(KEYS[1], ARGV[2] == '1'))
return finish({0, now_us, 0})
