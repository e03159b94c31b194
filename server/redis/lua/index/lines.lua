-- The statistics of each topic in the index, which figures.lua describes, and their sums.
-- KEYS start with those of figures.lua.
local call, format = redis.call, string.format
local SUMS, MORE, SETS, CONTROLS = 11, 3, 2, 2
local JOBS_AT = SUMS + 2 + MORE + 1
local SETS_END = JOBS_AT + SETS + 3

local function numbers(line)
    local out = {}
    for number in (line or ''):gmatch('%d+') do out[#out + 1] = number + 0 end
    return out
end

-- The topic whose dead letters these are.
local function base_of(name) return name:match('^(.+)/dead$') end

-- What a line adds to the sums. Dead letters are those of their topic's line.
local function share(name, line)
    local n, out = numbers(line), {}
    for i = 2, SUMS do out[i] = n[i] or 0 end
    for i = 1, MORE do out[SUMS + i] = n[SUMS + 2 + i] or 0 end
    for i = 1, SETS do out[SUMS + MORE + i] = n[JOBS_AT + i] or 0 end
    for i = 1, CONTROLS do out[SUMS + MORE + SETS + i] = n[SETS_END + i] or 0 end
    out[1] = n[1] and not base_of(name) and 1 or 0
    if base_of(name) then out[2], out[7] = 0, 0 end
    return out
end

local function sums_save(sums)
    for k = 1, #sums do sums[k] = format('%.0f', math.max(sums[k], 0)) end
    local has_more = table.concat(sums, '', SUMS + 1) ~= ('0'):rep(#sums - SUMS)
    call('HSET', KEYS[1], '', table.concat(sums, ' ', 1, has_more and #sums or SUMS))
end
