-- Raises the fencing token of a hash tag before a put. In a Cluster, the entry is in another slot.
--
-- KEYS: the tag's fences. The response has the highest token before this one.
--- @include "lib/cache_fences.lua"
local name, fence = ARGV[RK_RAISE_NAME], ARGV[RK_RAISE_FENCE]
local highest = fence_read(KEYS[1], name)
if fence + 0 >= highest then fence_store(KEYS[1], name, fence) end
return {highest}
