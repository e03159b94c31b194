-- Invalidates one tag.
--
-- KEYS: tag, request, rules. Answer: {'ok', time, whether it may have had entries}, {'full'},
-- {'reused'} or {'gone'}.
--- @include "caches/cache_shared_records.lua"
--- @include "caches/cache_tags.lua"
local before, too_late = recall_anywhere()
if too_late then return {too_late} end
if before then return {'ok', tonumber(before), 1} end
local tag = redis.call('HMGET', KEYS[1], 'generation', 'invalidated')
-- A tag with entries is never rejected, because they make room for the record.
local has_room = place_record() and (tag[2] or not lacks_headroom(must_check, RECORDS_SHARE))
if not tag[1] and not has_room then return {'full'} end

local text = string.format('%.0f',
    math.max(now_us, tag[1] or 0, tag[2] or 0, ARGV[RK_TAG_INVALIDATE_LATEST_US] + 0))
redis.call('HDEL', KEYS[1], 'generation', 'used') -- a full Redis checks only the first write
redis.call('HSET', KEYS[1], 'invalidated', text)
redis.call('PEXPIRE', KEYS[1], INVALIDATION_MS)
remember_in_place(text)
notify(ARGV[RK_CHANGE_CHANNEL], ARGV[RK_CHANGE_MESSAGE] .. text .. '}')
return {'ok', tonumber(text), tag[1] and 1 or 0}
