-- Part of the publish, deliver, consume and redrive scripts: finds the message that has a key.
--- @include "topic/queue_answers.lua"

-- The message ID under a deduplication key, unless its window has ended. queue.drop deletes
-- those of older formats only in steps, so it records the last number that it has made void.
local function window_find(topic, kind, key, tenant)
    local id = not topic.is_absent and window_read(topic.base, kind, key, tenant)
    return id and (not topic.dropped or id_number(id) > topic.dropped) and id or nil
end

-- The key prefix of the topic in which a message of this one stands, or nil. A message that was
-- redriven may have been purged elsewhere.
local function base_of(topic, id)
    if call('HEXISTS', topic.base .. ':state', id) == 1 then return topic.base end
    local base = call('HGET', topic.base .. ':moved', id)
    return base and call('HEXISTS', base .. ':state', id) == 1 and base or nil
end

-- The ID of the message that holds the unique key.
local function held_by(topic, key, tenant)
    local ids = call('HMGET', topic.base .. ':unique', key .. '\0' .. (tenant or ''), key)
    if ids[1] and base_of(topic, ids[1]) then return ids[1] end
    local base = ids[2] and base_of(topic, ids[2])
    if not base or key_stored(ARGV, key, tenant) == key then return base and ids[2] or nil end
    local holder = message_load(topic_open(base, base:sub(-5) == ':dead'), ids[2])
    return (holder.tenant or '') == (tenant or '') and ids[2] or nil
end

local function unique_find(topic, key, tenant)
    return held_by(topic, key, tenant) or window_find(topic, 'window', key, tenant)
end

-- The same for the argument KEY of a request, as in rk_dedup_find_requested. The second result is
-- the rejection of a miss that may have meant a tenant's job.
local function requested_find(topic, argument)
    local key, separator, tenant = argument:match('^(%Z*)(%z?)(.*)$')
    local id = not topic.is_absent and unique_find(topic, key, tenant)
    if has_old_nodes(ARGV) then return id end
    local m = id and message_load(topic, id)
    if id and (not m or (m.tenant or '') == tenant) then return id end
    return nil, separator == '' and topic.tenants and topic.tenants.named_count(topic) ~= 0 and
        refuse(RK_EINVAL, 'tenant', 'the topic has messages of tenants')
end
