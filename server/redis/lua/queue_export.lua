-- Reads a topic for a migration. Runs no timers and writes nothing.
local PAGE, PAGE_BYTES = 256, 2 ^ 22
local topic = topic_read(KEYS[RK_KEYS_TOPIC], false)

-- Names and values, like HGETALL. The first value of a name counts.
if ARGV[RK_ARG_OP] == 'topic' then
    return {'in_flight', call('HLEN', topic.flight), 'last', topic.last, 'published',
        topic.published, 'delivered', topic.delivered, 'acked', topic.acked,
        unpack(call('HGETALL', topic.base .. ':info'))}
end

local lines, bytes = {}, 0
for i, id in ipairs((messages_after(topic, ARGV[RK_EXPORT_AFTER] + 0, PAGE))) do
    local m = assert(message_load(topic, id), 'message ' .. id .. ' is malformed')
    m.lead = 0 -- the other engine has no use for it
    lines[i] = {
        [RK_EXPORTED_ID] = id, [RK_EXPORTED_ORDER] = m.order,
        [RK_EXPORTED_STATE] = message_state(m), [RK_EXPORTED_BODY] = body_load(topic, m),
        [RK_EXPORTED_DUE_AT] = m.state == 'D' and call('ZSCORE', topic.base .. ':due', id) or 0,
    }
    bytes = bytes + m.cost
    if bytes >= PAGE_BYTES then break end
end
return lines
