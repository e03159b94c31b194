-- Reads a topic for a migration. Runs no timers and writes nothing.
--- @include "topic/queue_letters.lua"
--- @include "topic/queue_tasks.lua"
--- @include "topic/queue_order.lua"
--- @include "jobsets/show.lua"
local PAGE, PAGE_BYTES = 256, 2 ^ 22
local topic = topic_read(KEYS[RK_KEYS_TOPIC], false)

-- Names and values, like HGETALL. The first value of a name counts.
if ARGV[RK_ARG_OP] == 'topic' then
    return {'in_flight', call('HLEN', topic.flight), 'last', topic.last, 'published',
        topic.published, 'delivered', topic.delivered, 'acked', topic.acked,
        unpack(call('HGETALL', topic.base .. ':info'))}
end

-- These two are paged by rank.
local function names_of(key)
    return ipairs(call('ZRANGE', key, ARGV[RK_EXPORT_AFTER], ARGV[RK_EXPORT_AFTER] + PAGE - 1))
end

if ARGV[RK_ARG_OP] == 'controls' then
    local page = {}
    for i, name in names_of(topic.base .. ':controls:names') do
        page[i] = controls().show(topic, name)
    end
    return page
end

if ARGV[RK_ARG_OP] == 'buckets' then
    local page = {}
    for i, name in names_of(topic.base .. ':tenants:used') do
        local bucket = tenant_bucket(topic, name)
        page[i] = {[RK_BUCKET_OUT_TENANT] = name, [RK_BUCKET_OUT_USED] = bucket.used,
            [RK_BUCKET_OUT_AT] = bucket.at, [RK_BUCKET_OUT_PERIOD_MS] = bucket.period,
            [RK_BUCKET_OUT_FILL_MS] = bucket.fill, [RK_BUCKET_OUT_COUNT] = bucket.count,
            [RK_BUCKET_OUT_AGE_MS] = bucket.age}
    end
    return page
end

local function step_show(number, name)
    local stored = call('HGET', topic.base .. ':sets:steps', number .. name)
    local step = stored and cmsgpack.unpack(stored)
    return step and {
        [RK_MSG_BODY] = step.body, [RK_MSG_COST] = step.cost, [RK_MSG_SIZE] = step.size,
        [RK_MSG_PRIORITY] = step.priority, [RK_MSG_GROUP] = step.group,
        [RK_MSG_DELAY_MS] = step.delay_ms, [RK_MSG_DELIVER_AT] = step.deliver_at,
        [RK_MSG_TTL_MS] = step.ttl_ms, [RK_MSG_PUBLISH_ID] = step.publish_id,
        [RK_MSG_SCOPE] = step.scope + 0, [RK_MSG_UNIQUE] = step.unique,
        [RK_MSG_TENANT] = step.tenant, [RK_MSG_DEBOUNCE] = '', [RK_FOLLOW_UP_TOPIC] = step.topic,
    } or {}
end

if ARGV[RK_ARG_OP] == 'jobsets' then
    local first = ARGV[RK_EXPORT_AFTER] % RK_JOBS_RANK
    local rank = (ARGV[RK_EXPORT_AFTER] - first) / RK_JOBS_RANK
    local name = call('ZRANGE', topic.base .. ':sets:names', rank, rank)[1]
    if not name then return {} end
    local jobset = jobsets().load(topic, name)
    local page = {[RK_SET_PAGE_NEXT] = 0, [RK_SET_PAGE_SET] = jobset_show(jobset),
        [RK_SET_PAGE_ON_COMPLETE] = first == 0 and step_show(1, name) or {},
        [RK_SET_PAGE_ON_SUCCESS] = first == 0 and step_show(2, name) or {},
        [RK_SET_PAGE_ON_ABORT] = first == 0 and step_show(3, name) or {}}
    local rest = rows_show(page, jobset, first, PAGE, {[0] = true, true, true, true})
    page[RK_SET_PAGE_NEXT] = rank * RK_JOBS_RANK + (rest == 0 and RK_JOBS_RANK or rest)
    return page
end

local lines, bytes = {}, 0
for i, id in ipairs((messages_after(topic, ARGV[RK_EXPORT_AFTER] + 0, PAGE))) do
    local m = assert(message_load(topic, id), 'message ' .. id .. ' is malformed')
    local has_topic_ttl = m.expires_at ~= 0 and (m.stored_expiry or 0) % 1 ~= 0
    m.lead = 0 -- the other engine has no use for it, or for the steps of the topic's TTL
    m.stored_expiry = has_topic_ttl and m.expires_at + TOPIC_TTL or nil
    lines[i] = {
        [RK_EXPORTED_ID] = id, [RK_EXPORTED_ORDER] = m.order,
        [RK_EXPORTED_STATE] = message_state(m), [RK_EXPORTED_BODY] = body_load(topic, m),
        [RK_EXPORTED_DUE_AT] = m.state == 'D' and call('ZSCORE', topic.base .. ':due', id) or 0,
    }
    bytes = bytes + m.cost
    if bytes >= PAGE_BYTES then break end
end
return lines
