-- Part of the deliver script, right after queue.lua: watermarks, and a fast path for plain
-- messages to a plain topic. Schedules and the relay mostly send those. The fast path returns
-- before Redis creates the functions of the other parts.
--- @include "fast/append.lua"
--- @include "topic/queue.lua"
local WATERMARK_MS = 7 * 86400000

-- The watermark key of each message, and key -> the highest seq. A purge also raises the
-- watermark of stream 0, which applies to all streams of its source.
local function marks_load()
    local function seq_of(key)
        local value = tables().get(KEYS[RK_KEYS_TOPIC], 'mark', key) or ''
        local seq, expires_at = value:match('^(%d+) until=(%d+)$')
        return seq and now < expires_at + 0 and seq + 0 or 0
    end
    local keys, marks = {}, {}
    for at = RK_ENTER_END, #ARGV - 1, RK_ORIGIN_END do
        local source = ARGV[at + RK_ORIGIN_SOURCE]
        local key = ARGV[at + RK_ORIGIN_STREAM] .. ':' .. source
        marks[key] = marks[key] or math.max(seq_of(key), seq_of('0:' .. source))
        keys[#keys + 1] = key
    end
    return keys, marks
end

local function marks_save(marks)
    local base, suffix = KEYS[RK_KEYS_TOPIC], ' until=' .. text(now + WATERMARK_MS)
    for key, seq in pairs(marks) do
        if seq ~= 0 then tables().set(base, 'mark', key, text(seq) .. suffix, WATERMARK_MS) end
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
        RK_ONLY(ARGV, 0, 'ARG',
            'OP PREFIX_SIZE CHANNEL CLIENT SEQ FIRST_UNANSWERED KEEP_MS FEATURES ' ..
            'VALID_UNTIL GRACE_MS GRACE_ID')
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
    begin()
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

local is_full = lacks_memory()

do
    local topic = topic_read(KEYS[RK_KEYS_TOPIC], ARGV[RK_ARG_IS_DEAD] == '1')
    if topic.is_absent and topic.history == '' and ARGV[RK_MADE_NUMBER] == '' then
        return {RK_NEEDS_LISTING, now_us, 0}
    end
    if not is_full and are_plain() and is_plain(topic) then return finish(deliver_plain(topic)) end
end
