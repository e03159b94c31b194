-- Starts an entry's life anew.
--
-- KEYS: entry, request, rules.
-- Answer: {touched, version}, {'full'}, {'reused'} or {'gone'}.
--- @include "caches/cache_shared_records.lua"
--- @include "caches/cache_tags.lua"
local before, too_late = recall_anywhere()
if too_late then return {too_late} end
if before then
    if before:find('[ \t\n]') then return {'reused'} end
    return {tonumber(string.sub(before, 1, 1)), tonumber(string.sub(before, 2))}
end
local unsettled, tags = tags_settle(ARGV[RK_CHANGE_VERDICT])
if unsettled then return unsettled end
if not place_record() then return {'full'} end
local version = redis.call('HGET', KEYS[1], 'version')
if tags and ARGV[RK_CHANGE_VERDICT] == '' then -- in a Cluster, the node has kept them
    for _, name in tags:gmatch(TAG_PATTERN) do
        tag_keep(tag_key(name), tonumber(ARGV[RK_TOUCH_TTL_MS]), now_us)
    end
end
if version then
    redis.call('PEXPIRE', KEYS[1], ARGV[RK_TOUCH_TTL_MS])
    -- Copies count the remaining life: they must ask again, also those of this version.
    notify(ARGV[RK_CHANGE_CHANNEL],
        ARGV[RK_CHANGE_MESSAGE] .. version .. ',"touched":true}')
end
local touched = version and 1 or 0
remember_in_place(touched .. (version or '0') .. '\r')
return {touched, tonumber(version or 0)}
