-- The caches with their numbers, as nodes note them: entries are spread over all keys, and nobody
-- can count them when asked. KEYS: 1 names in order; 2 name -> line, '' -> the sums of all; 3 names
-- by their bytes; 4 one that never exists, for want of which a Cluster runs no script while the
-- slot moves.
-- A line: entries, bytes, hits, misses, fills, when an entry was last put, when they were last
-- counted, both in ms. The sums: the first five.
-- The operations are note, counted, drop, top, page and line.
-- Answers: time in ms, then names and lines, of a page one more than asked for if there are more.
--
-- Statistics:
--
-- Each node adds its counts to `{cache:names}:lines` once per second. Expirations are not
-- reported, so one node continuously recounts the entries. Counts are accurate within seconds, or
-- within minutes for a cache that changes constantly.
--- @include "lib/clock.lua"
local call, format = redis.call, string.format
local now = math.floor(now_us / 1000)
local SUMS = 5
local PUT, COUNTED = 6, 7
local NAMES_MAX = 65536     -- later ones are in the sums alone
local COUNT_AGAIN = 60000   -- of one that changes all the time
local LATE = 5000           -- for so long a node may not have noted a put

local function numbers(line)
    local out = {}
    for number in (line or ''):gmatch('%d+') do out[#out + 1] = number + 0 end
    for i = #out + 1, COUNTED do out[i] = 0 end
    return out
end

local function text(n, count)
    local out = {}
    for i = 1, count do out[i] = format('%.0f', math.max(n[i], 0)) end
    return table.concat(out, ' ')
end

local sums

-- The first write decides whether a full Redis takes the others, too.
local function begin()
    if sums then return end
    call('UNLINK', KEYS[4])
    sums = numbers(call('HGET', KEYS[2], ''))
end

local function save(name, n)
    call('HSET', KEYS[2], name, text(n, COUNTED))
    call('ZADD', KEYS[3], format('%.0f', n[2]), name)
end

local function remove(name, n)
    begin()
    sums[1], sums[2] = sums[1] - n[1], sums[2] - n[2]
    call('HDEL', KEYS[2], name)
    call('ZREM', KEYS[1], name)
    call('ZREM', KEYS[3], name)
end

-- Entries that went took as much as the others have on average.
local function resize(n, entries, bytes)
    local before, size = n[1], n[2]
    n[1] = math.max(before + entries, 0)
    n[2] = n[1] > 0 and size + bytes or 0
    if entries < 0 and n[1] > 0 then n[2] = math.floor(size * n[1] / before) + bytes end
    sums[1], sums[2] = sums[1] + n[1] - before, sums[2] + n[2] - size
end

local function note()
    begin()
    for at = RK_INDEX_END, #ARGV - 1, RK_TALLY_END do
        local name, is_made = ARGV[at + RK_TALLY_NAME], ARGV[at + RK_TALLY_IS_MADE] == '1'
        local reads = {ARGV[at + RK_TALLY_HITS], ARGV[at + RK_TALLY_MISSES],
            ARGV[at + RK_TALLY_FILLS]}
        local line = call('HGET', KEYS[2], name)
        local is_named = line or (is_made and call('HLEN', KEYS[2]) <= NAMES_MAX)
        for k = 3, SUMS do sums[k] = sums[k] + reads[k - 2] end
        if is_named then
            local n = numbers(line)
            if not line then
                call('ZADD', KEYS[1], 0, name)
                n[COUNTED] = now
            end
            resize(n, ARGV[at + RK_TALLY_ENTRIES] + 0, ARGV[at + RK_TALLY_BYTES] + 0)
            for k = 3, SUMS do n[k] = n[k] + reads[k - 2] end
            if is_made then n[PUT] = now end
            save(name, n)
        end
    end
end

local function counted(began)
    for at = RK_RECOUNT_END, #ARGV - 1, RK_COUNTED_END do
        local name = ARGV[at + RK_COUNTED_NAME]
        local entries, bytes = ARGV[at + RK_COUNTED_ENTRIES] + 0, ARGV[at + RK_COUNTED_BYTES] + 0
        local line = call('HGET', KEYS[2], name)
        local n = numbers(line)
        local is_quiet = n[PUT] + LATE < began
        if line and entries == 0 and is_quiet and ARGV[at + RK_COUNTED_STAYS] ~= '1' then
            remove(name, n)
        elseif entries ~= n[1] or bytes ~= n[2] then
            -- What was put while they were counted may be missing there.
            if is_quiet or n[COUNTED] + COUNT_AGAIN < now then
                begin()
                if not line then call('ZADD', KEYS[1], 0, name) end
                sums[1], sums[2] = sums[1] + entries - n[1], sums[2] + bytes - n[2]
                n[1], n[2], n[COUNTED] = entries, bytes, now
                save(name, n)
            end
        end
    end
end

local function page(prefix, after, most)
    local from = (after ~= '' and after >= prefix) and '(' .. after or '[' .. prefix
    local to = prefix ~= '' and '[' .. prefix .. string.rep('\255', 8) or '+'
    return call('ZRANGEBYLEX', KEYS[1], from, to, 'LIMIT', 0, most + 1)
end

local names = {}
if ARGV[RK_INDEX_OP] == 'note' then
    note()
elseif ARGV[RK_INDEX_OP] == 'counted' then
    counted(ARGV[RK_RECOUNT_BEGAN_MS] + 0)
elseif ARGV[RK_INDEX_OP] == 'drop' then
    local line = call('HGET', KEYS[2], ARGV[RK_ONE_CACHE_NAME])
    if line then remove(ARGV[RK_ONE_CACHE_NAME], numbers(line)) end
elseif ARGV[RK_INDEX_OP] == 'top' then
    names = call('ZREVRANGE', KEYS[3], 0, ARGV[RK_TOP_LIMIT] - 1)
elseif ARGV[RK_INDEX_OP] == 'page' then
    names = page(ARGV[RK_PAGE_PREFIX], ARGV[RK_PAGE_AFTER], ARGV[RK_PAGE_LIMIT] + 0)
else
    names = {ARGV[RK_ONE_CACHE_NAME]}
end
if sums then call('HSET', KEYS[2], '', text(sums, SUMS)) end

local out = {now}
local lines = #names > 0 and call('HMGET', KEYS[2], unpack(names)) or {}
for i, name in ipairs(names) do
    out[#out + 1] = name
    out[#out + 1] = lines[i] or ''
end
return out
