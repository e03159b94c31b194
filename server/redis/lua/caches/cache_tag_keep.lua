-- In a Cluster, prepares one tag for an entry that is about to be put or touched.
--
-- KEYS: the tag. Answer: {generation, when it was last invalidated}, or {'full'}.
--- @include "lib/clock.lua"
--- @include "caches/cache_headroom.lua"
--- @include "caches/cache_tags.lua"
local tag = redis.call('HMGET', KEYS[1], 'generation', 'invalidated')
if not tag[1] and lacks_headroom(ARGV[RK_TAG_KEEP_MUST_CHECK], ENTRIES_SHARE) then
    return {'full'}
end
return {tag_keep(KEYS[1], tonumber(ARGV[RK_TAG_KEEP_MS]), now_us), tonumber(tag[2] or 0)}
