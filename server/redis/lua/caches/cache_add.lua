-- Adds to a counter, a whole number in decimal.
--
-- KEYS: entry, fill, request, rules.
-- Answer: {'ok', version, number, whether there was none before} with the number in decimal,
-- the last only at the first time, or a refusal: {'range'},
-- {'full'}, {'number'}, {'reused'}, {'gone'}, {'convert', version, value, encoding}.
--- @include "caches/cache_records.lua"
--- @include "caches/cache_tags.lua"
local before, too_late = recall()
if too_late then return {too_late} end
if before then
    local space = string.find(before, ' ', 1, true)
    if not space then return {'reused'} end
    return {'ok', tonumber(string.sub(before, 1, space - 1)), string.sub(before, space + 1)}
end
local unsettled = tags_settle(ARGV[RK_CHANGE_VERDICT])
if unsettled then return unsettled end
if lacks_record_room() then return {'full'} end
local old = redis.call('HMGET', KEYS[1], 'value', 'version', 'encoding')
local version = old[1] and tonumber(old[2]) or 0
if not old[1] then
    if ARGV[RK_ADD_INITIAL] == '' then return {'range'} end
    if lacks_headroom(must_check, ENTRIES_SHARE) then return {'full'} end
    redis.call('HSET', KEYS[1], 'value', ARGV[RK_ADD_INITIAL], 'encoding', 'json')
    if ARGV[RK_ADD_TTL_MS] ~= '0' then redis.call('PEXPIRE', KEYS[1], ARGV[RK_ADD_TTL_MS]) end
else
    if old[3] ~= 'json' then
        if ARGV[RK_ADD_CONVERTED] == '' or ARGV[RK_ADD_CONVERTED_VERSION] ~= old[2] then
            return {'convert', version, old[1], old[3]}
        end
        redis.call('HSET', KEYS[1], 'value', ARGV[RK_ADD_CONVERTED])
    end
    local done = redis.pcall('HINCRBY', KEYS[1], 'value', ARGV[RK_ADD_DELTA])
    if type(done) == 'table' then
        local refusal = done.err:find('would overflow', 1, true) and 'range' or
            done.err:find('not an integer', 1, true) and 'number'
        if old[3] ~= 'json' then redis.call('HSET', KEYS[1], 'value', old[1]) end
        return refusal and {refusal} or done
    end
end

version = math.max(now_us, version + 1)
local text = string.format('%.0f', version)
redis.call('HSET', KEYS[1], 'encoding', 'json', 'version', text)
redis.call('DEL', KEYS[2])
-- Read back: a number of Lua is exact to 53 bits only.
local number = redis.call('HGET', KEYS[1], 'value')
remember(text .. ' ' .. number)
notify(ARGV[RK_CHANGE_CHANNEL], ARGV[RK_CHANGE_MESSAGE] .. text .. ',"stored":true}')
return {'ok', version, number, old[1] and 0 or 1}
