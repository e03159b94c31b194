-- Deletes a tag unless it was used or invalidated after its cache was emptied.
--
-- KEYS: the tag. Answer: {whether it was deleted}.
local tag = redis.call('HMGET', KEYS[1], 'generation', 'invalidated', 'used')
local last_us = math.max(tag[1] or 0, tag[2] or 0, tag[3] or 0)
return {last_us < ARGV[RK_TAG_FREE_EMPTIED_US] + 0 and redis.call('DEL', KEYS[1]) or 0}
