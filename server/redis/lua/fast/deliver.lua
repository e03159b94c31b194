-- Part of the deliver script, right after queue.lua: watermarks, and a fast path for plain
-- messages to a plain topic. Schedules and the relay mostly send those. The fast path returns
-- before Redis creates the functions of the other parts.
local WATERMARK_MS = 7 * 86400000

-- The watermark key of each message, and key -> the highest seq. A purge also raises the
-- watermark of stream 0, which applies to all streams of its source.
local function marks_load()
    local keys, distinct, marks = {}, {}, {}
    for at = RK_ENTER_END, #ARGV - 1, RK_ORIGIN_END do
        local source = ARGV[at + RK_ORIGIN_SOURCE]
        local key = KEYS[RK_KEYS_TOPIC] .. ':mark:' .. ARGV[at + RK_ORIGIN_STREAM] .. ':' .. source
        if not marks[key] then
            distinct[#distinct + 1], marks[key] = key, 0
            distinct[#distinct + 1] = KEYS[RK_KEYS_TOPIC] .. ':mark:0:' .. source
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

local function are_plain()
    for at = RK_ENTER_END, #ARGV - 1, RK_ORIGIN_END do
        if not RK_ONLY(ARGV, at, 'MSG', 'BODY COST SIZE') or
            not RK_ONLY(ARGV, at, 'ORIGIN', 'SOURCE STREAM SEQ') then
            return false
        end
    end
    return RK_ONLY(ARGV, 0, 'ENTER', 'ID_HEAD ID_CRC ID_BITS ID_BIT_COUNT FENCE_MS IS_CHECKED') and
        RK_ONLY(ARGV, 0, 'ARG', 'OP PREFIX CHANNEL CLIENT SEQ FIRST_UNANSWERED KEEP_MS')
end

local function is_plain(topic)
    if topic.extended then return false end
    if topic.is_absent then return is_as_told(RK_KEYS_END + 1) end
    return topic.number ~= 0 and topic.history == ARGV[RK_MADE_HISTORY] and
        topic.ttl_ms + topic.messages_max + topic.bytes_max == 0 and
        call('ZCOUNT', topic.base .. ':due', '-inf', now_text) == 0
end

local function deliver_plain(topic)
    local keys, marks = marks_load()
    local count, bytes, repeats = 0, 0, {}
    if topic.is_absent then topic_create(topic) end
    for i, key in ipairs(keys) do
        local at = RK_ENTER_END + (i - 1) * RK_ORIGIN_END
        local seq = ARGV[at + RK_ORIGIN_SEQ] + 0
        if seq > marks[key] then
            marks[key], count, bytes = seq, count + 1, bytes + ARGV[at + RK_MSG_COST]
        else
            repeats[at] = true
        end
    end
    begin(count > 0 and topic.bytes >= SMALL_BYTES) -- see allowed_when_full
    if count > 0 then
        local summary = {
            [RK_SUMMARY_LAST] = topic.last, [RK_SUMMARY_ORDER] = topic.order,
            [RK_SUMMARY_NUMBER] = topic.number, [RK_SUMMARY_TTL_MS] = 0, [RK_SUMMARY_TOP] = 0,
        }
        append(ARGV, RK_ORIGIN_END, #ARGV, repeats, topic.base, summary)
        set(topic, 'last', summary[RK_SUMMARY_LAST])
        for _, field in ipairs({'order', 'published', 'count', 'poppable'}) do
            add(topic, field, count)
        end
        add(topic, 'bytes', bytes)
        topic.wakes = true
    end
    marks_save(marks)
    return {RK_OK, now_us, 0, #keys}
end

do
    local topic = topic_read(KEYS[RK_KEYS_TOPIC], ARGV[RK_ARG_IS_DEAD] == '1')
    if topic.is_absent and topic.history == '' and ARGV[RK_MADE_NUMBER] == '' then
        return {RK_NEEDS_LISTING, now_us, 0}
    end
    if are_plain() and is_plain(topic) then return finish(deliver_plain(topic)) end
end
