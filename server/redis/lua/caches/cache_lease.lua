-- Whether the lease of an attempt has expired: see caches_attempt.c. An empty one never does.
--- @include "lib/clock.lua"
local function is_late(until_us) return until_us ~= '' and now_us > until_us + 0 end
