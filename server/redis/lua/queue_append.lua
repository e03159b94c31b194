-- Part of the deliver script, right after queue_ids.lua: watermarks, and a fast path for plain
-- messages to a plain topic. Schedules and the relay mostly send those. The fast path returns
-- before Redis creates the functions of the other parts, and writes each key once per batch.
-- It must store exactly what queue_deliver.lua would.
local EACH = MESSAGE_ARGS + 4
local WATERMARK_MS = 7 * 86400000

-- The watermark key of each message, and key -> the highest seq. A purge also raises the
-- watermark of stream 0, which applies to all streams of its source.
local function marks_load()
    local keys, distinct, marks = {}, {}, {}
    for origin = ARGS + BEFORE + MESSAGE_ARGS, #ARGV - 1, EACH do
        local key = KEYS[1] .. ':mark:' .. ARGV[origin + 2] .. ':' .. ARGV[origin + 1]
        if not marks[key] then
            distinct[#distinct + 1], marks[key] = key, 0
            distinct[#distinct + 1] = KEYS[1] .. ':mark:0:' .. ARGV[origin + 1]
        end
        keys[#keys + 1] = key
    end
    for i, value in ipairs(call('MGET', unpack(distinct))) do
        local key = distinct[i - (i - 1) % 2]
        local seq, expires_at = (value or ''):match('^(%d+) until=(%d+)$')
        if seq and now < expires_at + 0 then marks[key] = math.max(marks[key], seq + 0) end
    end
    return keys, marks
end

-- Also after a repeat: WAIT confirms the first attempt only if this one writes, too.
local function marks_save(marks)
    local suffix, ttl_ms = ' until=' .. text(now + WATERMARK_MS), keep_ms(WATERMARK_MS)
    for key, seq in pairs(marks) do
        if seq ~= 0 then call('SET', key, text(seq) .. suffix, 'PX', ttl_ms) end
    end
end

-- No priority, group, delay, TTL, publish ID, unique key or tenant, and no dead letter.
local function are_plain()
    for at = ARGS + BEFORE, #ARGV - 1, EACH do
        if ARGV[at + 4] ~= '0' or ARGV[at + 5] ~= '' or ARGV[at + 6] ~= '0' or
            ARGV[at + 7] ~= '0' or ARGV[at + 8] ~= '0' or ARGV[at + 9] ~= '' or
            ARGV[at + 10] ~= '0' or ARGV[at + 12] ~= '' or ARGV[at + EACH] ~= '0' then
            return false
        end
    end
    return true
end

local function is_plain(topic)
    if topic.has_extension or topic.is_dead then return false end
    if topic.is_absent then return is_as_told(4, arg(1), arg(2), arg(3)) end
    return topic.number ~= 0 and topic.history == arg(3) and
        topic.ttl_ms + topic.messages_max + topic.bytes_max == 0 and
        call('ZCOUNT', topic.base .. ':due', '-inf', now_text) == 0
end

local function append(topic)
    local keys, marks = marks_load()
    local ids, bodies, states, orders, bytes = {}, {}, {}, {}, 0
    local m = {
        state = 'R', place = 'l', settled = '-', ghost = '-', priority = 0, expires_at = 0,
        attempt = 0, deliveries = 0, failures = 0, scope = '0', group = '', unique = '', home = '',
    }
    if topic.is_absent then
        topic_create(topic, arg(1), tonumber(arg(2)))
        set(topic, 'history', arg(3))
    end
    for i, key in ipairs(keys) do
        local at = ARGS + BEFORE + (i - 1) * EACH
        local seq = ARGV[at + MESSAGE_ARGS + 3] + 0
        if seq > marks[key] then
            local n = #ids + 1
            m.number, m.order = number_next(topic), topic.order + n
            m.cost, m.size = ARGV[at + 2] + 0, ARGV[at + 3] + 0
            local id = id_text(topic, m.number)
            ids[n], marks[key], bytes = id, seq, bytes + m.cost
            bodies[2 * n - 1], bodies[2 * n] = id, ARGV[at + 1]
            states[2 * n - 1], states[2 * n] = id, message_state(m)
            orders[2 * n - 1], orders[2 * n] = text(m.order), id
        end
    end
    begin(#ids > 0 and topic.bytes >= SMALL_BYTES) -- see grows in queue_deliver.lua
    if #ids > 0 then
        call('HSET', topic.base .. ':msg', unpack(bodies))
        call('HSET', topic.base .. ':state', unpack(states))
        call('ZADD', topic.base .. ':order', unpack(orders))
        call('RPUSH', topic.base, unpack(ids))
        for _, field in ipairs({'order', 'published', 'count', 'poppable'}) do
            add(topic, field, #ids)
        end
        add(topic, 'bytes', bytes)
        topic.wakes = true
    end
    marks_save(marks)
    return {0, now_us, 0, #keys}
end

do
    local topic = topic_read(KEYS[1], ARGV[2] == '1')
    if topic.is_absent and topic.history == '' and arg(2) == '' then return {1, now_us, 0} end
    if arg(6) == '' and are_plain() and is_plain(topic) then return finish(append(topic)) end
end
