-- Stores one entry.
--
-- KEYS: entry, fill, fences, request, rules. Outside a Cluster, the fences of the key's hash tag
-- follow its own if the put has a fence_name.
-- Answer: {'ok', version, whether there was none before} or a refusal: {'fence', highest},
-- {'untagged'}, {'exists', version}, {'version', version}, {'void'}, {'void_tag'}, {'full'},
-- {'reused'}, {'gone'}.
--- @include "caches/cache_records.lua"
--- @include "lib/cache_fences.lua"
--- @include "caches/cache_tags.lua"
local fence_name, tag_fences = ARGV[RK_PUT_FENCE_NAME], #KEYS == 6 and KEYS[4]
local before, too_late = recall()
if too_late then return {too_late} end
if before and before:find('[ \n\r]') then return {'reused'} end
if before then return {'ok', tonumber(before)} end
local tags, verdict = ARGV[RK_PUT_TAGS], ARGV[RK_CHANGE_VERDICT]
local old = redis.call('HMGET', KEYS[1], 'value', 'version', 'tags')
if old[3] and ARGV[RK_PUT_IF_ABSENT] .. ARGV[RK_PUT_IF_VERSION] .. ARGV[RK_PUT_TOKEN] ~= '' then
    local is_valid = tags_check(old[3], verdict)
    if is_valid == nil then return {'tags', old[3]} end
    if not is_valid then old = {} end
end
local invalidated_us, adds_tag = tonumber(ARGV[RK_PUT_INVALIDATED_US]) or 0, false
if tags ~= '' and verdict == '' then
    for _, name in tags:gmatch(TAG_PATTERN) do
        local tag = redis.call('HMGET', tag_key(name), 'generation', 'invalidated')
        invalidated_us, adds_tag = math.max(invalidated_us, tag[2] or 0), adds_tag or not tag[1]
    end
end
local version = old[1] and tonumber(old[2]) or 0
if ARGV[RK_PUT_FENCE] ~= '' then
    local highest = math.max(fence_read(KEYS[3], fence_name),
        tag_fences and fence_read(tag_fences, fence_name) or tonumber(ARGV[RK_PUT_TAG_FENCE]) or 0)
    if tonumber(ARGV[RK_PUT_FENCE]) < highest then return {'fence', highest} end
end
if fence_name ~= '' and ARGV[RK_PUT_HAS_TAG] == '' then return {'untagged'} end
if ARGV[RK_PUT_IF_ABSENT] == '1' and old[1] then return {'exists', version} end
if ARGV[RK_PUT_IF_VERSION] ~= '' and tonumber(ARGV[RK_PUT_IF_VERSION]) ~= version then
    return {'version', version}
end
if ARGV[RK_PUT_TOKEN] ~= '' then
    local base = redis.call('HGET', KEYS[2], 'base')
    if not base or tonumber(ARGV[RK_PUT_TOKEN]) < tonumber(base) then return {'void'} end
    if tags ~= '' and
        ARGV[RK_PUT_TOKEN] + 0 <= math.max(invalidated_us, now_us - INVALIDATION_MS * 1000) then
        if redis.call('HGET', KEYS[2], 'last') == ARGV[RK_PUT_TOKEN] then -- the next waiter's turn
            redis.call('HDEL', KEYS[2], 'until', 'reader')
            notify(ARGV[RK_CHANGE_CHANNEL],
                ARGV[RK_CHANGE_MESSAGE] .. string.format('%.0f}', now_us))
        end
        return {'void_tag'}
    end
end
local grows = not old[1] or #ARGV[RK_PUT_VALUE] > #old[1] or adds_tag
local adds_fence = ARGV[RK_PUT_FENCE] ~= '' and redis.call('HEXISTS', KEYS[3], fence_name) == 0
if grows and lacks_headroom(must_check, ENTRIES_SHARE) or
    adds_fence and lacks_headroom(must_check, RECORDS_SHARE) or lacks_record_room() then
    return {'full'}
end

version = math.max(now_us, version + 1)
local text = string.format('%.0f', version)
redis.call('HSET', KEYS[1], 'value', ARGV[RK_PUT_VALUE], 'encoding', ARGV[RK_PUT_ENCODING],
    'version', text)
if tags ~= '' then
    if verdict == '' then
        tags = tags:gsub(TAG_PATTERN, function(_, name)
            return tag_keep(tag_key(name), ARGV[RK_PUT_TTL_MS] + 0, now_us) .. '{' .. name .. '}'
        end)
    end
    redis.call('HSET', KEYS[1], 'tags', tags)
elseif old[3] then
    redis.call('HDEL', KEYS[1], 'tags')
end
if ARGV[RK_PUT_SOFT_TTL_MS] ~= '0' then
    redis.call('HSET', KEYS[1], 'soft',
        string.format('%.0f', now_us + tonumber(ARGV[RK_PUT_SOFT_TTL_MS]) * 1000))
else
    redis.call('HDEL', KEYS[1], 'soft')
end
if ARGV[RK_PUT_TTL_MS] ~= '0' then
    redis.call('PEXPIRE', KEYS[1], ARGV[RK_PUT_TTL_MS])
else
    redis.call('PERSIST', KEYS[1])
end
redis.call('DEL', KEYS[2])
if ARGV[RK_PUT_FENCE] ~= '' then
    fence_store(KEYS[3], fence_name, ARGV[RK_PUT_FENCE])
    if tag_fences then fence_store(tag_fences, fence_name, ARGV[RK_PUT_FENCE]) end
end
remember(text .. '\t')
notify(ARGV[RK_CHANGE_CHANNEL], ARGV[RK_CHANGE_MESSAGE] .. text .. ',"stored":true}')
return {'ok', version, old[1] and 0 or 1}
