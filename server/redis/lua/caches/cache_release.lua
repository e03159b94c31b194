-- Releases the fill token of a read whose response nobody has received. That does not count as a
-- failed fill. KEYS: the entry, its fill tokens.
--- @include "caches/cache_reader.lua"
--- @include "lib/clock.lua"
--- @include "lib/notify.lua"
if not token_of(ARGV[RK_RELEASE_READER]) then return 0 end
redis.call('HDEL', KEYS[2], 'until', 'reader') -- a full Redis accepts this
notify(ARGV[RK_RELEASE_CHANNEL], ARGV[RK_RELEASE_MESSAGE] .. string.format('%.0f}', now_us))
return 1
