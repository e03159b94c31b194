-- internal.deliver. The response has the number of messages that were stored or dropped, and
-- then the index of each whose unique key was a duplicate.
-- fast/deliver.lua has the watermarks and a fast path.
--- @include "lib/clock.lua"
--- @include "lib/long_arguments.lua"
--- @include "fast/deliver.lua"
--- @include "topic/queue_enter.lua"
local TTL_EXPIRED = 2 ^ 50 -- RK_OUTBOX_TTL_EXPIRED

local mark_keys, marks = marks_load()

local function inputs_read(topic)
    local inputs = {}
    for at = RK_ENTER_END, #ARGV - 1, RK_ORIGIN_END do
        local input = message_in(at)
        if input.debounce then debounce_prepare(topic, input) end
        input.mark = mark_keys[#inputs + 1]
        input.seq = ARGV[at + RK_ORIGIN_SEQ] + 0
        input.is_own = ARGV[at + RK_ORIGIN_SOURCE] == ARGV[RK_MADE_NAME]
        input.is_marked = ARGV[at + RK_ORIGIN_KIND] == RK_ENTRY_KIND_MARKED
        if ARGV[at + RK_ORIGIN_KIND] == RK_ENTRY_KIND_DEAD then
            input.is_dead, input.publish_id = true, ''
            if input.unique:byte() ~= 0 then input.scope = '0' end -- a hidden key stays
            if topic.routed then
                letters().make_plain(input)
                input.copied_from = ARGV[at + RK_ORIGIN_SOURCE]
            else
                input.source = ARGV[at + RK_ORIGIN_SOURCE]
                input.cost = cost_of(input, input.body)
            end
        end
        input.is_step = ARGV[at + RK_ORIGIN_KIND] ~= RK_ENTRY_KIND_PLAIN and
            jobsets().step_of(input.body)
        inputs[#inputs + 1] = input
    end
    return inputs
end

-- How many messages a full Redis may store. Its memory may be held by outboxes, which only
-- consumers can free. So a topic that holds little still gets a batch, and dead letters, which
-- only change their place, move in both directions. An overdrawn Redis gives such a topic only
-- as much as its consumers need to continue.
local function allowed_when_full(topic, inputs)
    local room = small_bytes() - (topic.routed and topic.outbox_bytes or topic.bytes)
    if is_overdrawn() then
        for i, input in ipairs(inputs) do
            if room <= 0 then return i - 1 end
            room = room - input.cost
        end
        return #inputs
    end
    if room > 0 then return #inputs end
    for _, input in ipairs(inputs) do
        if input.seq > marks[input.mark] and not input.is_dead and not input.is_marked then
            return 0
        end
    end
    return #inputs
end

local function is_stored(topic, input)
    return input.seq > marks[input.mark] and input.ttl_ms ~= TTL_EXPIRED and
        not (input.is_marked and letters().is_notice(input)) and not repeated(topic, input)
end

-- core/state/queues/operations/queues_publish.c has the same function, with the reasons.
local function must_wait(topic, input)
    if topic.routed and input.is_own then return false end
    if topic.messages_max == 0 and topic.bytes_max == 0 then return false end
    return topic.count + (topic.routed and topic.outbox or 0) ~= 0 and
        no_room(topic, {input}, topic.routed) ~= nil
end

local function deliver(topic, inputs, allowed)
    local count, is_partial, duplicates = 0, allowed < #inputs, {}
    prepare(topic)
    for _, input in ipairs(inputs) do
        if topic.released and topic.released >= tasks().JOBS_MAX then break end
        if input.is_marked and input.seq > marks[input.mark] then
            if letters().receive(topic, input, id_format) then marks[input.mark] = input.seq end
            -- A redrive never discards a message, so it returns without its key if that is taken.
            if topic.routed or repeated(topic, input) then input.scope, input.unique = '0', '' end
        end
        if is_partial and is_stored(topic, input) then
            if allowed == 0 then break end
            allowed = allowed - 1
        end
        if input.seq > marks[input.mark] then
            if topic.routed and not topic.routed.admits(input) then break end
            local order = topic.order
            if input.ttl_ms == TTL_EXPIRED and input.is_dead then
                letters().notify(topic, input.copied_from or input.source, input.body, 'removed')
            elseif input.ttl_ms == TTL_EXPIRED then
                add(topic, 'published', 1)
                add(topic, 'expired', 1)
            elseif must_wait(topic, input) then
                break
            else
                if input.scope ~= '0' and repeated(topic, input) then
                    duplicates[#duplicates + 1] = count
                end
                publish_one(topic, input)
                if input.copied_from then
                    letters().notify(topic, input.copied_from, input.body, 'handled')
                end
            end
            if input.is_step and topic.order == order then
                letters().step_ended(topic, input.body)
            elseif input.is_step then
                letters().expect_steps(topic)
            end
            marks[input.mark] = input.seq
        end
        count = count + 1
    end
    if topic.routed then outboxes().flush(topic) end
    marks_save(marks)
    return answer_of(count, unpack(duplicates))
end

-- A recall uses the outbox, which the relay must watch first. An absent topic cannot be watched,
-- so its batch ends before a recall that could find a message.
local function prepare_recalls(topic, inputs)
    for i, input in ipairs(inputs) do
        if input.is_marked and letters().is_recall(input) then
            if not topic.is_absent then return outboxes().unwatched(topic) end
            for last = #inputs, math.max(i, 2), -1 do inputs[last] = nil end
            return nil
        end
    end
end

local function main()
    local topic = topic_open(KEYS[RK_KEYS_TOPIC], ARGV[RK_ARG_IS_DEAD] == '1')
    local answer = not_ready(topic)
    if answer then return answer end
    local inputs = inputs_read(topic)
    if topic.is_absent and inputs[1].is_marked and letters().is_notice(inputs[1]) then
        return answer_of(1)
    end
    answer = prepare_recalls(topic, inputs)
    if answer then return answer end
    local allowed = tonumber(ARGV[RK_ENTER_OBJECTS_MAX]) or #inputs
    local fitting = is_full and allowed_when_full(topic, inputs) or #inputs
    -- A full Redis rejects the batch, unless expired messages or duplicates lead it.
    begin(fitting == 0 and allowed > 0 and is_stored(topic, inputs[1]))
    return deliver(topic_begin(), inputs, math.min(allowed, fitting))
end

return finish(main())
