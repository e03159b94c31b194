-- The layout of a message's entry in `:state`, for the general scripts and the fast paths.
--
-- Four letters give its state, its place, whether its delivery is settled, and its stale list entry.
-- Then come, between spaces: number and lead, order, priority, expiry time, attempt, deliveries,
-- failures, cost, size, scope, and the sizes of its group and unique key. Those two follow, and then
-- what message_tail in topic/queue.lua describes.
--- @include "lib/queue_base.lua"
local STATE = '^(.)(.)(.)(.) (%d+)%-?(%d*) (%d+) (%d+) (%d+) (%d+) (%d+) (%d+) ' ..
    '(%d+) (%d+) (%d+) (%d+) (%d+) ()'

-- The expiry time of a message that took its topic's TTL has this fraction, or in text a leading 0.
local TOPIC_TTL = 0.25

local function expiry_write(at) return at % 1 == 0 and text(at) or '0' .. text(at - TOPIC_TTL) end

local function expiry_read(digits)
    return digits ~= '0' and digits:byte() == 48 and digits + TOPIC_TTL or digits + 0
end

local function state_write(letters, number, lead, order, priority, expires_at, attempt, deliveries,
    failures, cost, size, scope, group, unique)
    return format('%s %s %s %d %s %s %s %s %d %d %s %d %d ', letters,
        format(lead == 0 and '%.0f' or '%.0f-%.0f', number, lead), text(order), priority,
        expiry_write(expires_at), text(attempt), text(deliveries), text(failures), cost, size,
        scope, #group, #unique) .. group .. unique
end

-- Of a message without a group or unique key, which has never failed.
local function simple_state_write(letters, number, lead, order, priority, expires_at, attempt, cost,
    size)
    return state_write(letters, number, lead, order, priority, expires_at, attempt, attempt, 0, cost,
        size, '0', '', '')
end

-- nil if the message has a group or unique key. Otherwise its letters, its attempt and what follows
-- the numbers as strings, and then the same values as from header_read.
local function simple_state_read(value)
    local state, place, settled, ghost, number, lead, order, priority, expires_at, attempt, _, _,
        cost, size, scope, group_size, unique_size, at = value:match(STATE)
    if scope ~= '0' or group_size ~= '0' or unique_size ~= '0' then return nil end
    return state .. place .. settled .. ghost, attempt, value:sub(at), number + 0, order + 0,
        cost + 0, size + 0, priority + 0, expiry_read(expires_at), tonumber(lead) or 0
end
