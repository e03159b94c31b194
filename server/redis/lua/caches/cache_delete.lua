-- Removes one entry, and with it the right to fill the key.
--
-- KEYS: entry, fill, request, rules.
-- Answer: {'ok', version, deleted, whether it had tags}, {'version', version}, {'full'},
-- {'reused'}, {'gone'} or {'late'}.
--- @include "caches/cache_shared_records.lua"
--- @include "caches/cache_tags.lua"
--- @include "caches/cache_lease.lua"
if is_late(ARGV[RK_DELETE_UNTIL_US]) then return {'late'} end
local before, too_late = recall_anywhere()
if too_late then return {too_late} end
if before then
    if before:find('[ \t\r]') then return {'reused'} end
    return {'ok', tonumber(string.sub(before, 2)), tonumber(string.sub(before, 1, 1))}
end
-- The delete of an entry is never rejected, and its record can be larger than the entry. An
-- overdrawn Redis stores a tombstone instead: a hash of the request ID, and the version.
local tombstone = request and call('GET', KEYS[1] .. ':deleted')
local function request_hash() return tonumber(redis.sha1hex(request_name):sub(1, 10), 16) end
if tombstone then
    local hash, deleted_version = struct.unpack('<I5I7', tombstone)
    if hash == request_hash() then return {'ok', deleted_version, 1} end
end
local unsettled, tags = tags_settle(ARGV[RK_CHANGE_VERDICT])
if unsettled then return unsettled end
local old = redis.call('HGET', KEYS[1], 'version')
local version = tonumber(old or 0)
if ARGV[RK_DELETE_IF_VERSION] ~= '' and tonumber(ARGV[RK_DELETE_IF_VERSION]) ~= version then
    return {'version', version}
end
-- Without a record, the retry of a delete that found nothing could remove a newer entry.
if not old and not place_record() and call('EXISTS', KEYS[2]) == 0 then return {'full'} end

version = math.max(now_us, version + 1)
local text = string.format('%.0f', version)
local deleted = redis.call('DEL', KEYS[1])
redis.call('DEL', KEYS[2])
if not old or tombstone or not lacks_headroom(must_check, OVERDRAWN_SHARE) or
    place_record() then
    remember_in_place(deleted .. text .. '\n')
else
    call('SET', KEYS[1] .. ':deleted', struct.pack('<I5I7', request_hash(), version), 'PX',
        ARGV[RK_CHANGE_KEEP_MS])
end
notify(ARGV[RK_CHANGE_CHANNEL], ARGV[RK_CHANGE_MESSAGE] .. text .. '}')
return {'ok', version, deleted, tags and 1 or 0}
