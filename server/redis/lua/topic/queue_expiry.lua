-- Part of all scripts of topics: when a message expires. core/state/queues/expiry.h has the rules.
--
-- A topic has `ttl_steps` steps, in the fields ttl_order<n>, ttl_taken<n> and ttl_granted<n>. A
-- message has its original time in `stored_expiry`, and the extended one in `expires_at`.
--- @include "lib/message_state.lua"

-- The taken and the granted TTL of the step that covers a message, or nil.
local function ttl_step(topic, order)
    for n = 1, topic.ttl_steps or 0 do
        if order <= topic['ttl_order' .. n] then
            return topic['ttl_taken' .. n], topic['ttl_granted' .. n]
        end
    end
    return nil
end

-- 0: never.
local function expiry_of(topic, order, stored)
    if stored % 1 == 0 then return stored end
    local at, taken, granted = stored - TOPIC_TTL, ttl_step(topic, order)
    if not taken then return at end
    return granted ~= 0 and at + granted - taken or 0
end

-- Gives an arriving message the TTL of its topic. A replaced job keeps its order, and a step extends
-- it from that step's TTL.
local function ttl_take(topic, m, due_at)
    m.stored_expiry = topic.ttl_ms ~= 0 and
        due_at + (ttl_step(topic, m.order) or topic.ttl_ms) + TOPIC_TTL or 0
    m.expires_at = expiry_of(topic, m.order, m.stored_expiry)
end

local function due_time(input)
    return input.deliver_at ~= 0 and math.max(input.deliver_at, now) or now + input.delay_ms
end
