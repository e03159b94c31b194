-- The list of topics. KEYS: 1 hash name -> number, 2 hash number -> name, 3 the names in
-- order. ARGV: add <name> <at most> <force>, or page <prefix> <after> <limit>.
local call, name = redis.call, ARGV[RK_NAMED_TOPIC]

if ARGV[RK_INDEX_OP] == 'add' then
    local number = call('HGET', KEYS[1], name)
    if number then return tonumber(number) end
    if call('HLEN', KEYS[1]) >= tonumber(ARGV[RK_NAMED_NUMBER]) then return RK_ELIMIT end
    -- A full Redis checks only the first write, and accepts this one.
    if ARGV[RK_NAMED_FORCE] == '1' then call('HDEL', KEYS[1], '') end
    number = call('HINCRBY', KEYS[2], 'last', 1)
    call('HSET', KEYS[1], name, number)
    call('HSET', KEYS[2], number, name)
    call('ZADD', KEYS[3], 0, name)
    return number
end

-- One more than asked for tells whether there are more.
local prefix, after = ARGV[RK_PAGE_PREFIX], ARGV[RK_PAGE_AFTER]
local from = (after ~= '' and after >= prefix) and '(' .. after or '[' .. prefix
local to = prefix ~= '' and '[' .. prefix .. string.rep('\255', 8) or '+'
return call('ZRANGEBYLEX', KEYS[3], from, to, 'LIMIT', 0, ARGV[RK_PAGE_LIMIT] + 1)
