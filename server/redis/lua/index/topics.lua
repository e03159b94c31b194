-- The list of topics. KEYS: 1 hash name -> number, 2 hash number -> name, 3 the names in
-- order. See queues_index.c. ARGV:
--   add <name> <at most> <force> [<number>]: lists a topic, under the first free number from there
--   reserve, with the same arguments: takes such a number in KEYS[1], the hash of a {tag}
--   restore <name> <at most> <force> <number> <slot>: lists a topic that has this number already
--   page <prefix> <after> <limit>
--
-- On Redis Cluster:
--
-- An ID names its topic by number and Rukun slot. The number in the topic's `:info` is
-- authoritative. A new number is a hash of the name, so a topic can be created while the index is
-- missing. The index resolves collisions if it is available, and `q:{<tag>}:numbers` does so
-- within a tag. Otherwise two topics share both number and slot with a probability of 1 in 4
-- billion.
--
-- A node rebuilds the index and the watch list by scanning all masters for `q:{*:info`. If another
-- topic has the same number, the entry in `{q:topics}:numbers` is `<number>/<slot>`.
--
-- After a full scan, the field `complete` of `{q:topics}:numbers` has the run ID of the index's
-- master, so a replica that takes over is not trusted. A node that bypasses the index removes that
-- field and `scan`, the token of a scan in progress. A topic that is created without the index
-- gets a number from 2^20 to 2^21, for which the mark is ignored.
local call, operation, name = redis.call, ARGV[RK_INDEX_OP], ARGV[RK_NAMED_TOPIC]
local wanted = tonumber(ARGV[RK_HASHED_NUMBER] or '')

-- A full Redis checks only the first write, and accepts this one.
local function begin()
    if ARGV[RK_NAMED_FORCE] == '1' then call('HDEL', KEYS[1], '') end
end

local function first_free(numbers)
    local number = wanted
    while (call('HGET', numbers, number) or name) ~= name do number = number + 1 end
    return number
end

-- The numbers of ended topics are used again once the counter has reached the hashed ones.
local function next_counted()
    local COUNTED_MAX = 2 ^ 21 - 1 -- see queues_index.c
    local number = tonumber(call('HGET', KEYS[2], 'last')) or 0
    repeat
        number = number % COUNTED_MAX + 1
    until call('HEXISTS', KEYS[2], number) == 0
    call('HSET', KEYS[2], 'last', number)
    return number
end

local function list(number, field)
    call('HSET', KEYS[1], name, number)
    call('HSET', KEYS[2], field, name)
    call('ZADD', KEYS[3], 0, name)
    return number
end

if operation == 'add' then
    local number = call('HGET', KEYS[1], name)
    if number then return tonumber(number) end
    if call('HLEN', KEYS[1]) >= tonumber(ARGV[RK_NAMED_TOPICS_MAX]) then return RK_ELIMIT end
    begin()
    number = wanted and first_free(KEYS[2]) or next_counted()
    return list(number, number)
end

if operation == 'reserve' then
    local number = first_free(KEYS[1])
    begin()
    call('HSET', KEYS[1], number, name)
    return number
end

if operation == 'restore' then
    local is_free = (call('HGET', KEYS[2], wanted) or name) == name
    local field = is_free and wanted or wanted .. '/' .. ARGV[RK_HASHED_SLOT]
    local held = tonumber(call('HGET', KEYS[1], name))
    if held == wanted and call('HGET', KEYS[2], field) == name and call('ZSCORE', KEYS[3], name) then
        return wanted
    end
    begin()
    if held and held ~= wanted and call('HGET', KEYS[2], held) == name then
        call('HDEL', KEYS[2], held)
    end
    -- Older nodes count the numbers, and must not use this one again.
    local last = tonumber(call('HGET', KEYS[2], 'last')) or 0
    if wanted > last and wanted <= ARGV[RK_NAMED_TOPICS_MAX] + 0 then
        call('HSET', KEYS[2], 'last', wanted)
    end
    return list(wanted, field)
end

-- One more than asked for tells whether there are more.
local prefix, after = ARGV[RK_PAGE_PREFIX], ARGV[RK_PAGE_AFTER]
local from = (after ~= '' and after >= prefix) and '(' .. after or '[' .. prefix
local to = prefix ~= '' and '[' .. prefix .. string.rep('\255', 8) or '+'
return call('ZRANGEBYLEX', KEYS[3], from, to, 'LIMIT', 0, ARGV[RK_PAGE_LIMIT] + 1)
