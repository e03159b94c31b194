-- The first step of every script on a cache entry: deletes the entry and its fill tokens if an
-- invalidation has cleared them. caches_clear.c explains the rules.
--
-- KEYS start with the entry, and end with the rules of its slot. That hash maps the start of an
-- entry's key to "<time in µs> <task ID>", and is usually empty.
local cleared_us, was_cleared = 0, false

local rule_count = redis.call('HLEN', KEYS[#KEYS])
if rule_count > 0 then
    -- Reads all rules, or looks up each start of the key, whichever are fewer.
    local entry = KEYS[1]
    local starts, brace = {}, entry:find('{', 1, true)
    if rule_count < #entry - brace then
        for _, start in ipairs(redis.call('HKEYS', KEYS[#KEYS])) do
            if entry:sub(1, #start) == start then starts[#starts + 1] = start end
        end
    else
        for last = brace, #entry - 1 do starts[#starts + 1] = entry:sub(1, last) end
    end
    for _, rule in ipairs(starts[1] and redis.call('HMGET', KEYS[#KEYS], unpack(starts)) or {}) do
        if rule then cleared_us = math.max(cleared_us, rule:match('^%d+') + 0) end
    end
    if cleared_us > 0 then
        for key, field in pairs({[KEYS[1]] = 'version', [KEYS[1] .. ':fill'] = 'base'}) do
            if (tonumber(redis.call('HGET', key, field)) or math.huge) <= cleared_us then
                redis.call('DEL', key)
                was_cleared = was_cleared or key == KEYS[1]
            end
        end
    end
end
