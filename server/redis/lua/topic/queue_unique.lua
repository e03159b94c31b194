-- Part of the publish, deliver, consume and redrive scripts: finds the message that has a key.
--- @include "topic/queue.lua"

-- The message ID under a deduplication key, unless its window has ended. queue.drop deletes
-- those of older formats only in steps, so it records the last number that it has made void.
local function window_find(topic, kind, name)
    local value = tables().get(topic.base, kind, name)
    if not value then return nil end
    local expires_at, id = value:match('^(%d+) (.*)$')
    if now >= expires_at + 0 then return nil end
    if topic.is_absent then return nil end
    return (not topic.dropped or id_number(id) > topic.dropped) and id or nil
end

-- The id of the message with which the unique key goes. One that was redriven may have been
-- purged elsewhere: its key is free.
local function held_by(topic, unique)
    local id = call('HGET', topic.base .. ':unique', unique)
    if not id or call('HEXISTS', topic.base .. ':state', id) == 1 then return id end
    local base = call('HGET', topic.base .. ':moved', id)
    return base and call('HEXISTS', base .. ':state', id) == 1 and id
end

local function unique_find(topic, unique)
    return held_by(topic, unique) or window_find(topic, 'window', unique)
end
