-- Deletes one entry if it was cleared. KEYS: entry, fill, rules.
-- Answer: {whether it was, whether it had tags}.
local has_tags = redis.call('HEXISTS', KEYS[1], 'tags')
--- @include "caches/cache_cleared.lua"
return {was_cleared and 1 or 0, has_tags}
