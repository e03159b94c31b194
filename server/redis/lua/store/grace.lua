-- A node's heartbeat, which detects outages; see store_grace.c. KEYS: 1 rukun:meta or a copy.
--
-- Grace period after an outage:
--
-- Each node runs `grace.lua` every 500 ms, and reports whether it has a quorum. The field
-- `heartbeat` of `rukun:meta` holds four numbers in ms: the last ready heartbeat, the last
-- heartbeat, the end of the grace period, and the time spent in consecutive grace periods. If no
-- node was ready for 2 s, the script moves the end to 10 s from now. Topic scripts move a due
-- visibility timer to that end, unless `:fresh` shows that it started within the period.
--
-- The same script sets the fields `tokens` and `permissions`, which confirm a node's permissions
-- (docs/internals/decisions/code.md).
--- @include "lib/clock.lua"
local call, now = redis.call, math.floor(now_us / 1000)
local is_ready, gap_ms = ARGV[RK_BEAT_IS_READY] == '1', ARGV[RK_BEAT_GAP_MS] + 0
local grace_ms, limit_ms = ARGV[RK_BEAT_GRACE_MS] + 0, ARGV[RK_BEAT_LIMIT_MS] + 0
local out = {[RK_BEAT_OUT_NOW] = now, [RK_BEAT_OUT_LEFT_MS] = 0, [RK_BEAT_OUT_ENDS_AT] = 0}

-- A replica acknowledges once per second.
local replication = redis.pcall('INFO', 'replication')
out[RK_BEAT_OUT_HAS_INFO] = type(replication) == 'string' and 1 or 0
replication = tostring(replication)
out[RK_BEAT_OUT_REPLID] = tonumber((replication:match('\nmaster_replid:(%x+)') or '0'):sub(1, 8), 16)
out[RK_BEAT_OUT_REPLICAS] = select(2, replication:gsub('state=online[^\n]*,lag=[0-2]%D', ''))

local held = call('HMGET', KEYS[1], 'history', 'heartbeat', 'tokens', 'permissions')
out[RK_BEAT_OUT_HAS_TOKENS] = held[3] and 1 or 0
out[RK_BEAT_OUT_PERMISSIONS] = tonumber(held[4]) or 0
out[RK_BEAT_OUT_IS_FOREIGN] = held[1] ~= ARGV[RK_BEAT_HISTORY] and 1 or 0
if held[1] ~= ARGV[RK_BEAT_HISTORY] or not (held[2] or is_ready) then return out end
local ready_at, called_at, ends_at, spent_ms = (held[2] or ''):match('^(%d+) (%d+) (%d+) (%d+)$')
ready_at, called_at = tonumber(ready_at) or now, tonumber(called_at) or now
ends_at, spent_ms = tonumber(ends_at) or 0, tonumber(spent_ms) or 0

-- A grace period counts towards the limit only while a consumer could renew its delivery.
if called_at < ends_at and ARGV[RK_BEAT_IS_IDLE] ~= '1' then
    spent_ms = spent_ms + math.max(math.min(now - called_at, gap_ms), 0)
end
if now - ready_at > gap_ms then
    ends_at = now + grace_ms
    if is_ready and now - ready_at > limit_ms then spent_ms = 0 end
elseif now >= ends_at then
    ends_at, spent_ms = 0, 0
end
ends_at = math.min(ends_at, now + grace_ms) -- the clock may have gone back

call('HDEL', KEYS[1], '') -- a full Redis checks only the first write
-- A node without a quorum learns here that authentication was enabled, or a permission changed.
if ARGV[RK_BEAT_HAS_TOKENS] == '1' and not held[3] then call('HSET', KEYS[1], 'tokens', 1) end
if (tonumber(ARGV[RK_BEAT_PERMISSIONS]) or 0) > out[RK_BEAT_OUT_PERMISSIONS] then
    call('HSET', KEYS[1], 'permissions', ARGV[RK_BEAT_PERMISSIONS])
    out[RK_BEAT_OUT_PERMISSIONS] = ARGV[RK_BEAT_PERMISSIONS] + 0
end
call('HSET', KEYS[1], 'heartbeat',
    string.format('%.0f %.0f %.0f %.0f', is_ready and now or ready_at, now, ends_at, spent_ms))
out[RK_BEAT_OUT_LEFT_MS] = spent_ms >= limit_ms and -1 or math.max(ends_at - now, 0)
out[RK_BEAT_OUT_ENDS_AT] = ends_at
return out
