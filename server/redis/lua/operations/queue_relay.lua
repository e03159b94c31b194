-- The operations of core/api/contracts/outbox.h other than deliver, queue.outbox, and the topic's
-- side of the watch list. None of them keeps an idempotency record.
--- @include "fast/outbox_read.lua"
--- @include "topic/queue_answers.lua"
local TRIM_BATCHES_MAX = 10
local WATERMARK_MS = 7 * 86400000 -- RK_WATERMARK_MS
local WATCH_IDLE_MS = 30000

local outbox = outboxes()
local relay = {}

-- The response says whether a topic has changed.
function relay.routes(topic)
    local version, has_dead_topic = ARGV[RK_ROUTING_VERSION] + 0, ARGV[RK_ROUTING_DEAD_TOPIC] ~= ''
    local is_empty = not has_dead_topic and ARGV[RK_ROUTING_COUNT] == '0'
    if topic.is_extended and topic.routes_version >= version then return answer_of() end
    if topic.is_absent and is_empty then
        begin()
        extend(topic)
        set(topic, 'routes_version', version)
        set(topic, 'ended', 'yes')
        return answer_of()
    end
    if topic.is_absent then check_spare_memory() end
    local answer = topic.number == 0 and not_yet(RK_KEYS_END + 1)
    if answer then return answer end
    local unwatched = has_dead_topic and call('HLEN', topic.flight) > 0 and outbox.unwatched(topic)
    if unwatched then return unwatched end
    begin()
    if topic.is_absent then topic_create(topic) end
    if topic.number == 0 then set(topic, 'number', tonumber(ARGV[RK_MADE_NUMBER])) end
    if topic.history == '' then set(topic, 'history', ARGV[RK_MADE_HISTORY]) end
    needs_listing = false
    outbox.set_routes(topic)
    return answer_of(1)
end

function relay.outbox_read(topic) return outbox_read(topic.base, answer_of()) end

function relay.outbox_trim(topic)
    local answer, has_more = answer_of(), true
    for _ = 1, TRIM_BATCHES_MAX do
        has_more = has_more and outbox.trim(topic, ARGV[RK_LANE_TO], ARGV[RK_LANE_SEQ])
    end
    if (topic.dead_topic or '') == ARGV[RK_LANE_TO] then letters().evict_spare(topic) end
    answer[RK_TRIMMED_LEFT] = call('ZCARD', outbox.key(topic, ARGV[RK_LANE_TO]))
    answer[RK_TRIMMED_MORE] = has_more and 1 or 0
    return answer
end

-- The watermark of stream 0 applies to all streams: see fast/deliver.lua.
function relay.watermark(topic)
    begin()
    for _, stream in ipairs({'0', ARGV[RK_MARK_HISTORY]}) do
        local name = stream .. ':' .. ARGV[RK_MARK_SOURCE]
        local known = tables().get(topic.base, 'mark', name) or '0'
        local seq = math.max(ARGV[RK_MARK_SEQ] + 0, known:match('^%d+') + 0)
        tables().set(topic.base, 'mark', name,
            text(seq) .. ' until=' .. text(now + WATERMARK_MS), WATERMARK_MS)
    end
    return answer_of()
end

local function destinations(topic, after, limit)
    return call('ZRANGEBYLEX', topic.base .. ':outbox:names', after ~= '' and '(' .. after or '-',
        '+', 'LIMIT', 0, limit)
end

-- The response says whether there are more, and then has a line for each outbox.
function relay.outbox(topic)
    if topic.is_absent then return refuse(RK_ENOENT, 'topic', 'there is no such topic') end
    local limit, only = ARGV[RK_LANES_LIMIT] + 0, ARGV[RK_LANES_TO]
    local names = only == '' and destinations(topic, ARGV[RK_LANES_AFTER], limit + 1) or
        call('ZRANGEBYLEX', topic.base .. ':outbox:names', '[' .. only, '[' .. only)
    local answer = answer_of(#names > limit and 1 or 0)
    for i = 1, math.min(#names, limit) do
        local key = outbox.key(topic, names[i])
        local first = refs_read(topic.base, call('ZRANGE', key, 0, 0))[1]
        answer[RK_RESULT_END + i] = {
            [RK_LANE_OUT_TO] = names[i], [RK_LANE_OUT_COUNT] = call('ZCARD', key),
            [RK_LANE_OUT_BYTES] = call('HGET', topic.base .. ':outbox:bytes', names[i]) + 0,
            [RK_LANE_OUT_AGE_MS] = now - first.at, [RK_LANE_OUT_SEQ] = topic.seq,
        }
    end
    return answer
end

-- The token under which the node has added the topic to the watch list.
function relay.watch(topic)
    if topic.is_absent then return answer_of() end
    begin()
    extend(topic)
    if ARGV[RK_POLL_TOKEN] + 0 > topic.retired then
        set(topic, 'watched', math.max(topic.watched, ARGV[RK_POLL_TOKEN] + 0))
        set(topic, 'watched_at', now)
    end
    return answer_of()
end

-- The response says whether the topic can leave the watch list and whether timers have changed it,
-- and then has the destinations with entries.
function relay.poll(topic)
    local answer = answer_of()
    answer[RK_POLLED_IS_IDLE] = 1
    answer[RK_POLLED_HAS_CHANGED] = has_begun and not topic.is_absent and 1 or 0
    if topic.is_absent then return answer end
    if topic.is_extended and (outbox.is_active(topic) or
        now < math.max(topic.watched_at, topic.seq / 1000) + WATCH_IDLE_MS) then
        answer[RK_POLLED_IS_IDLE] = 0
        for i, to in ipairs(destinations(topic, '', ARGV[RK_POLL_LIMIT])) do
            answer[RK_POLLED_END + i] = to
        end
        return answer
    end
    begin()
    extend(topic)
    set(topic, 'retired', math.max(topic.retired, topic.watched, ARGV[RK_POLL_TOKEN] + 0))
    set(topic, 'watched', 0)
    return answer
end

return finish(relay[ARGV[RK_ARG_OP]](topic_begin()))
