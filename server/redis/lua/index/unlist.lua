-- Removes a topic that has ended from the index: see queues_end.c. Its counters stay in the sums.
-- KEYS: 1 to 8 as in figures.lua; 9 number -> name; 10 the topic's `:info`, unless Redis has slots.
-- The response is 1 if the name was removed.
--- @include "index/lines.lua"
local PUBLISHED = 7 -- the first counter in a line
local LATE_IDS_MS = 3600000
local name, counters = ARGV[RK_UNLIST_TOPIC], ARGV[RK_UNLIST_COUNTERS]
local number, line = call('HGET', KEYS[4], name), call('HGET', KEYS[1], name)
if not number and not line then return 0 end

-- A later line belongs to a new topic of that name.
local is_later = (numbers(line)[1] or 0) > ARGV[RK_UNLIST_TIME_US] + 0
local has_successor = is_later or KEYS[10] and call('HEXISTS', KEYS[10], 'order') == 1
if has_successor and counters == '' then return 0 end

call('UNLINK', KEYS[6]) -- a full Redis checks only the first write
local sums, less = numbers(call('HGET', KEYS[1], '')), share(name, not is_later and line or nil)
local final = counters == '' and less or share(name, ('0 '):rep(PUBLISHED - 1) .. counters)
for k = 1, #less do
    sums[k] = (sums[k] or 0) - less[k] + (k >= PUBLISHED and k <= SUMS and final[k] or 0)
end
sums_save(sums)
if is_later then return 0 end
call('HDEL', KEYS[1], name)
for _, ranking in ipairs({KEYS[2], KEYS[3], KEYS[7], KEYS[8]}) do call('ZREM', ranking, name) end
if has_successor or not number then return 0 end

call('HDEL', KEYS[4], name)
call('ZREM', KEYS[5], name)
local identity = number .. '/' .. ARGV[RK_UNLIST_SLOT]
for _, field in ipairs({number, identity}) do
    if call('HGET', KEYS[9], field) == name then call('HDEL', KEYS[9], field) end
end
-- With slots, the index alone cannot prove that the topic of an ID is gone.
if not KEYS[10] then call('SET', KEYS[4] .. ':ended:' .. identity, name, 'PX', LATE_IDS_MS) end
return 1
