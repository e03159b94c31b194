-- Adds or removes the rules of invalidations in one slot: see cache_cleared.lua. KEYS: the rules.
-- ARGV has a row RULE for each. The response has the time. A rule is never replaced or removed for
-- an older task.
--- @include "caches/cache_lease.lua"
for at = 0, #ARGV - 1, RK_RULE_END do
    local start, id = ARGV[at + RK_RULE_START], ARGV[at + RK_RULE_ID]
    local held_id = tonumber((redis.call('HGET', KEYS[1], start) or ''):match(' (%d+)$')) or 0
    if ARGV[at + RK_RULE_OP] == 'remove' then
        if held_id <= id + 0 then redis.call('HDEL', KEYS[1], start) end
    elseif held_id < id + 0 and not is_late(ARGV[at + RK_RULE_UNTIL_US]) then
        redis.call('HDEL', KEYS[1], start) -- a full Redis checks only the first write
        redis.call('HSET', KEYS[1], start, string.format('%.0f ', now_us) .. id)
    end
end
return {now_us}
