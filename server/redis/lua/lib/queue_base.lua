-- The first part of all topic scripts and of cache writes.
--- @include "lib/clock.lua"
--- @include "lib/notify.lua"
local call, format = redis.call, string.format
local now = math.floor(now_us / 1000)

-- The values of `:summary`, `:client:<client>`, `:awaited` and `:waited` of the request's topic,
-- if the batch script has read them for a fast path that then declined.
local prefetched

-- %d is several times faster, but has only 32 bits on some platforms.
local function text(number)
    return format(number * number < 2 ^ 60 and '%d' or '%.0f', number)
end

-- `a` holds the arguments of the request.
local function is_limited(a) return a[RK_ARG_FEATURES]:find(RK_FEATURE_MAXMEMORY, 1, true) end

-- Whether the request must store only what format 12 has.
local function has_old_nodes(a) return a[RK_ARG_FEATURES]:find(RK_FEATURE_OLD_NODES, 1, true) end

-- Tells the nodes that jobs have ended: the byte 1, and then how and their IDs between spaces. A
-- purge sends the byte 2 and the topic's name instead. `revoked` is removed after a delivery.
-- `pending` jobs have only changed, which is reported while `:waited` is '2'.
local function ended_announce(a, how, ids)
    notify(a[RK_ARG_CHANNEL], '\1' .. how .. ' ' .. table.concat(ids, ' '))
end

-- Whether waiting consumers could miss a timer at that time. Their nodes read the timers at least
-- every 10 s (RK_AWAIT_AGAIN_MS).
local function is_soon(at) return at < now + 11000 end

-- A packed message has a header before its body in `:msg`, and needs no entry in `:state`. The
-- first byte is 128 plus the priority, plus 16 if the header has an expiry time, plus 32 if it ends
-- with a lead: the ms by which the number was ahead of the clock. With 64 instead of 32, a shorter
-- number and order make room for the lead. Returns where the body starts, and the number, order,
-- cost, size, priority, expiry time and lead. nil without a header.
local function header_read(value)
    local kind = value:byte()
    if not kind or kind < 128 then return nil end
    local expires_at, lead, number, order, cost, size, at = 0, 0
    if kind >= 192 then
        number, order, lead, cost, size, at = struct.unpack('<I6I6I4HH', value, 2)
    else
        number, order, cost, size, at = struct.unpack('<ddHH', value, 2)
    end
    if kind % 32 >= 16 then expires_at, at = struct.unpack('<d', value, at) end
    if kind >= 160 and kind < 192 then lead, at = struct.unpack('<I5', value, at) end
    return at, number, order, cost, size, kind % 16, expires_at, lead
end
