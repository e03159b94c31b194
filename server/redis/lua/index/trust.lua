-- The mark of an index that lists every topic: see queues_trust.c. KEYS: 1 hash number -> name.
-- ARGV: `begin` and a new token, whose response is the token to use; or `grant`, that token and the
-- mark, whose response is 1 if the token is still there.
local key, token = KEYS[1], ARGV[RK_SCANNED_TOKEN]
local held = redis.call('HGET', key, 'scan')

-- A full Redis checks only the first write.
local function write(field, value)
    redis.call('HDEL', key, '')
    redis.call('HSET', key, field, value)
end

if ARGV[RK_INDEX_OP] == 'begin' then
    if not held then write('scan', token) end
    return held or token
end
if held ~= token then return 0 end
write('complete', ARGV[RK_SCANNED_MARK])
return 1
