-- queue.publish: all messages or none. queue_enter.lua lists the arguments.
local function publish(topic)
    local fence_key = topic.base .. (arg(7) == '1' and ':fence:' .. arg(8) or ':fence')
    local fence = tonumber(arg(6))
    local known = fence and call('GET', fence_key)
    local highest, idle_at = (known or ''):match('^(%d+) until=(%d+)$')
    highest = highest and now < idle_at + 0 and highest + 0
    if highest and fence < highest then
        return refuse(-27, 'fence', 'fence ' .. text(fence) .. ' is below ' .. text(highest),
            highest)
    end
    local inputs = {}
    for at = ARGS + BEFORE, #ARGV - 1, MESSAGE_ARGS do inputs[#inputs + 1] = message_in(at) end
    for i = 1, topic.routed and #inputs or 0 do
        if not topic.routed.admits(inputs[i]) then
            return refuse(-6, 'messages', 'the batch is too large for ' ..
                text(topic.subscriptions) .. ' subscriptions')
        end
    end
    local refusal = no_room(topic, inputs, topic.is_extended)
    if refusal then return refusal end
    prepare(topic)
    local ids = {}
    for i, input in ipairs(inputs) do ids[i] = publish_one(topic, input) end
    if topic.routed then outboxes().flush(topic) end
    if fence then
        call('SET', fence_key, format('%.0f until=%.0f', fence, now + arg(9)), 'PX',
            keep_ms(arg(9)))
    end
    return answer_of(unpack(ids))
end

local function main()
    local answer = repeated_answer() or not_ready(topic_open(KEYS[1], ARGV[2] == '1'))
    if answer then return answer end
    begin(true)
    forget()
    return remember(publish(topic_begin()))
end

return finish(main())
