-- Part of all scripts of topics: when a message expires. core/state/queues/expiry.h has the rules.
--
-- A topic has `ttl_steps` steps, in the fields ttl_order<n>, ttl_taken<n> and ttl_granted<n>. A
-- message has its original time in `stored_expiry`, and the extended one in `expires_at`.
--- @include "lib/message_state.lua"

-- 0: never.
local function expiry_of(topic, order, stored)
    if stored % 1 == 0 then return stored end
    local at = stored - TOPIC_TTL
    for n = 1, topic.ttl_steps or 0 do
        if order <= topic['ttl_order' .. n] then
            local granted = topic['ttl_granted' .. n]
            return granted ~= 0 and at + granted - topic['ttl_taken' .. n] or 0
        end
    end
    return at
end

-- Gives an arriving message the TTL of its topic.
local function ttl_take(topic, m, due_at)
    m.expires_at = topic.ttl_ms ~= 0 and due_at + topic.ttl_ms or 0
    m.stored_expiry = topic.ttl_ms ~= 0 and m.expires_at + TOPIC_TTL or 0
end

local function due_time(input)
    return input.deliver_at ~= 0 and math.max(input.deliver_at, now) or now + input.delay_ms
end
