-- Frees a tag that no entry has. A recent invalidation stays, because it voids fills, unless the
-- cache was emptied afterwards.
--
-- KEYS: the tag. Answer: {whether anything was freed}.
--- @include "lib/clock.lua"
--- @include "caches/cache_tags.lua"
local tag = redis.call('HMGET', KEYS[1], 'generation', 'invalidated', 'used')
local used_us, invalidated_us = math.max(tag[1] or 0, tag[3] or 0), tonumber(tag[2]) or 0
if math.max(used_us, invalidated_us) < ARGV[RK_TAG_FREE_EMPTIED_US] + 0 then
    return {redis.call('DEL', KEYS[1])}
end
if not tag[1] or used_us >= ARGV[RK_TAG_FREE_UNUSED_US] + 0 then return {0} end
local left_ms = math.ceil((invalidated_us - now_us) / 1000) + INVALIDATION_MS
if left_ms <= 0 then return {redis.call('DEL', KEYS[1])} end
redis.call('HDEL', KEYS[1], 'generation', 'used')
redis.call('PEXPIRE', KEYS[1], string.format('%.0f', left_ms))
return {1}
