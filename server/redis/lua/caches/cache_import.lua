-- An entry, its fences or one of its tags, before any node serves. KEYS: 1 entry or tag, 2 fences,
-- 3 one that never exists: while their slot moves to another server, Redis does not run the
-- script, and fails it nowhere after the DEL.
-- A fence is passed as the value. A time of 0 means never.
local call, expires_at = redis.call, ARGV[RK_CACHED_EXPIRES_AT]
if ARGV[RK_INDEX_OP] == 'fence' then
    call('HSET', KEYS[2], '', ARGV[RK_CACHED_VALUE])
    call('PEXPIRE', KEYS[2], 86400000)
    return 0
end
if ARGV[RK_INDEX_OP] == 'tag' then
    local time = call('TIME')
    local left_ms = expires_at + 1000 - (time[1] * 1000 + math.floor(time[2] / 1000))
    call('HSET', KEYS[1], 'generation', ARGV[RK_CACHED_VALUE])
    if call('PTTL', KEYS[1]) < math.max(left_ms, 1) then
        call('PEXPIRE', KEYS[1], string.format('%.0f', math.max(left_ms, 1)))
    end
    return 0
end
call('DEL', KEYS[1])
call('HSET', KEYS[1], 'value', ARGV[RK_CACHED_VALUE], 'encoding', ARGV[RK_CACHED_ENCODING],
    'version', ARGV[RK_CACHED_VERSION])
if ARGV[RK_CACHED_SOFT_US] ~= '0' then call('HSET', KEYS[1], 'soft', ARGV[RK_CACHED_SOFT_US]) end
if ARGV[RK_CACHED_TAGS] ~= '' then call('HSET', KEYS[1], 'tags', ARGV[RK_CACHED_TAGS]) end
if expires_at ~= '0' then call('PEXPIREAT', KEYS[1], expires_at) end
return 0
