-- queue.publish: all messages or none. The response has their IDs, then the index of each
-- duplicate, and with keys the set's `added`. For a replacement, it has the index plus the number
-- of messages.
--- @include "topic/overdraft.lua"
--- @include "topic/queue_enter.lua"
--- @include "jobsets/join.lua"
local function publish(topic)
    local fence_name = ARGV[RK_ENTER_HAS_FENCE_NAME] == '1' and ARGV[RK_ENTER_FENCE_NAME]
    local fence = tonumber(ARGV[RK_ENTER_FENCE])
    local known = fence and (fence_name and tables().get(topic.base, 'fence', fence_name) or
        not fence_name and call('GET', topic.base .. ':fence'))
    local highest, idle_at = (known or ''):match('^(%d+) until=(%d+)$')
    highest = highest and now < idle_at + 0 and highest + 0
    if highest and fence < highest then
        return refuse(RK_EFENCE, 'fence', 'fence ' .. text(fence) .. ' is below ' ..
            text(highest), highest)
    end
    local inputs = {}
    for at = RK_ENTER_END, #ARGV - 1, RK_MSG_END do
        local input = message_in(at)
        if input.debounce then debounce_prepare(topic, input) end
        if input.replaces and select(2, replaced_by(topic, input)) and not repeated(topic, input) then
            return refuse(RK_EEXIST, 'unique',
                'the holder of the key ' .. input.unique .. ' cannot be replaced')
        end
        inputs[#inputs + 1] = input
    end
    local refusal, joined
    if ARGV[RK_ENTER_JOBSET] ~= '' then refusal, joined = joining().publish(topic, inputs) end
    if refusal then return refusal end
    for i = 1, topic.routed and #inputs or 0 do
        if not topic.routed.admits(inputs[i]) then
            return refuse(RK_ERANGE, 'messages', 'the batch is too large for ' ..
                text(topic.subscriptions) .. ' subscriptions')
        end
    end
    refusal = no_room(topic, inputs, topic.is_extended)
    if refusal then return refusal end
    prepare(topic)
    local out, size = {}, #inputs
    for i, input in ipairs(inputs) do
        local id, is_duplicate, has_replaced = publish_one(topic, input)
        out[i] = id
        if is_duplicate or has_replaced then
            out[size + 1], size = i - 1 + (has_replaced and #inputs or 0), size + 1
        end
    end
    if topic.routed then outboxes().flush(topic) end
    local added = joined and joined()
    if added then out[size + 1], size = added, size + 1 end
    if fence then
        local ttl_ms = ARGV[RK_ENTER_FENCE_MS]
        local value = format('%.0f until=%.0f', fence, now + ttl_ms)
        if fence_name then
            tables().set(topic.base, 'fence', fence_name, value, ttl_ms)
        else
            call('SET', topic.base .. ':fence', value, 'PX', keep_ms(ttl_ms))
        end
    end
    return answer_of(unpack(out, 1, size))
end

local function main()
    local topic = topic_open(KEYS[RK_KEYS_TOPIC], ARGV[RK_ARG_IS_DEAD] == '1')
    local lacks_set = ARGV[RK_ENTER_JOBSET] ~= '' and not topic.jobsets -- nothing will be stored
    local answer = repeated_answer()
    if answer then return answer end
    -- This comes first, because the node lists a new topic for such a request even in a full Redis.
    begin_overdraft(OVERDRAWN_SHARE)
    answer = not lacks_set and not_ready(topic)
    if answer then return answer end
    begin(true)
    return remember(publish(topic_begin()))
end

return finish(main())
