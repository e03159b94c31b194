-- What cache.find shows of an entry. KEYS: entry, fill, rules. Answer: version (0: there is none),
-- size of the value, what is left of its life in ms (0: it stays), and its tags.
--- @include "caches/cache_cleared.lua"
--- @include "caches/cache_tags.lua"
local unsettled, tags = tags_settle(ARGV[RK_SHOW_ENTRY_VERDICT])
if unsettled then return unsettled end
local version = redis.call('HGET', KEYS[1], 'version')
if not version then return {0, 0, 0} end
return {tonumber(version), redis.call('HSTRLEN', KEYS[1], 'value'),
        math.max(redis.call('PTTL', KEYS[1]), 0), tags or ''}
