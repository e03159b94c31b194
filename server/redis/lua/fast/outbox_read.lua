-- The start of the relay script: reads an outbox. If no timer or task of the topic is due, the
-- script returns here, before Redis creates the functions of the other parts.
--- @include "lib/queue_base.lua"
local function refs_read(base, seqs)
    local refs = call('HMGET', base .. ':outbox:refs', unpack(seqs))
    for i, line in ipairs(refs) do
        local count, cost, size, at = line:match('^(%d+) (%d+) (%d+) (%d+)$')
        refs[i] = {count = count + 0, cost = cost + 0, size = size + 0, at = at + 0}
    end
    return refs
end

-- Appends the seq and the entry of each message to the response.
local function outbox_read(base, answer)
    local seqs = call('ZRANGEBYSCORE', base .. ':outbox:to:' .. ARGV[RK_LANE_TO],
        '(' .. ARGV[RK_LANE_SEQ], '+inf', 'LIMIT', 0, ARGV[RK_LANE_LIMIT])
    if #seqs == 0 then return answer end
    local count, bytes, bytes_max = 0, 0, ARGV[RK_LANE_BYTES] + 0
    for _, ref in ipairs(refs_read(base, seqs)) do
        if bytes > bytes_max then break end
        count, bytes = count + 1, bytes + ref.size
    end
    local entries = call('HMGET', base .. ':outbox:entries', unpack(seqs, 1, count))
    for i, entry in ipairs(entries) do
        answer[RK_REPLY_END - 1 + 2 * i], answer[RK_REPLY_END + 2 * i] = seqs[i] + 0, entry
    end
    return answer
end

-- Whether topic_begin would do nothing.
local function is_quiet(base)
    local number, tasks, outbox_due, sets_due =
        unpack(call('HMGET', base .. ':info', 'number', 'tasks', 'outbox_due', 'sets_due'))
    local function is_due(at) return at and at ~= '0' and at + 0 <= now end
    return (number or '0') ~= '0' and (tasks or '0') == '0' and not is_due(outbox_due) and
        not is_due(sets_due) and call('ZCOUNT', base .. ':due', '-inf', text(now)) == 0
end

if ARGV[RK_ARG_OP] == 'outbox_read' and ARGV[RK_ARG_IS_DEAD] ~= '1' and
    is_quiet(KEYS[RK_KEYS_TOPIC]) then
    return outbox_read(KEYS[RK_KEYS_TOPIC], {RK_OK, now_us, 0})
end
