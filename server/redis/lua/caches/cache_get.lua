-- Reads one entry, and deals out the right to fill a miss.
--
-- KEYS: entry, fill, rules.
-- Answer: {now_us, found, value, encoding, version, ttl_ms, soft_ms, token, busy_ms, tags, unchecked}.
-- The last two are only for an entry with tags. unchecked: 1 if the node must check them.
-- ttl_ms and soft_ms are what is left, -1 for no bound. token: the time of the grant in
-- microseconds, 0 if none was given; busy_ms: how long another caller may still fill.
-- If the value is larger than asked for, the answer is its size alone: {size}.
--- @include "caches/cache_headroom.lua"
--- @include "caches/cache_cleared.lua"
--- @include "caches/cache_reader.lua"
--- @include "caches/cache_tags.lua"
--- @include "lib/json_text.lua"
--- @include "lib/notify.lua"
if ARGV[RK_GET_SIZE_MAX] ~= '0' then
    local size = redis.call('HSTRLEN', KEYS[1], 'value')
    if size > tonumber(ARGV[RK_GET_SIZE_MAX]) then return {size} end
end
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local fill_ms = tonumber(ARGV[RK_GET_FILL_MS])
local STREAK_US = 1000000 -- RK_FILL_STREAK_MS of fill_wait.h, which explains the fan-out
local function digits(number) return string.format('%.0f', number) end
-- An earlier attempt of this read has returned that token, and may have taken the next one.
if ARGV[RK_UNFILL_TOKEN] and not token_of(ARGV[RK_GET_READER]) then
    local token = ARGV[RK_UNFILL_TOKEN]
    local fill = redis.call('HMGET', KEYS[2], 'base', 'last', 'failures')
    if fill[1] and tonumber(token) >= tonumber(fill[1]) then
        local failures = (fill[3] or 0) + 1
        redis.call('HDEL', KEYS[2], 'offers') -- a full Redis checks only the first write
        redis.call('HSET', KEYS[2], 'failures', failures)
        -- A slow holder has a successor already, which is all that one failure justifies.
        if failures > 1 or token == fill[2] then
            redis.call('HDEL', KEYS[2], 'until')
            redis.call('HSET', KEYS[2], 'failed', digits(now),
                'offers', digits(2 ^ math.min(failures - 1, 32)))
            notify(ARGV[RK_GET_CHANNEL], ARGV[RK_UNFILL_MESSAGE] .. digits(now) .. '}')
        end
    end
end
local entry = redis.call('HMGET', KEYS[1], 'value', 'encoding', 'version', 'soft', 'tags')
local is_valid = not entry[5] or tags_check(entry[5], ARGV[RK_GET_VERDICT])
if is_valid == false then entry = {false} end
local is_found = entry[1] ~= false
local ttl, soft = -1, -1
if is_found then
    ttl = redis.call('PTTL', KEYS[1])
    if entry[4] then soft = math.max(0, math.ceil((tonumber(entry[4]) - now) / 1000)) end
end
local token, busy = 0, 0
if fill_ms > 0 and (not is_found or soft == 0 and is_valid) then
    -- `base` is the first grant since the key was last changed: every token from then on
    -- is good until the next change, which deletes the record.
    local fill = redis.call('HMGET', KEYS[2], 'base', 'until', 'last', 'failed', 'offers')
    local own_token = fill[1] and token_of(ARGV[RK_GET_READER])
    local left = fill[2] and tonumber(fill[2]) - now or 0
    local takeover_ms = not is_found and fill[3] and tonumber(ARGV[RK_GET_TAKEOVER_MS])
    local has_offer = fill[5] and tonumber(fill[5]) > 0 and now - fill[4] < STREAK_US
    local has_turn = left <= 0 or takeover_ms and now - fill[3] >= takeover_ms * 1000 or
        has_offer and not is_found and ARGV[RK_GET_HAS_WAITED] == '1'
    if own_token then -- the response to an earlier attempt was lost, so its time starts again
        token = tonumber(own_token)
        redis.call('HDEL', KEYS[2], 'until') -- a full Redis checks only the first write
        redis.call('HSET', KEYS[2], 'until', digits(now + fill_ms * 1000))
        redis.call('PEXPIRE', KEYS[2], 660000)
    elseif not has_turn then
        busy = math.ceil(left / 1000)
    elseif fill[1] or not lacks_headroom(ARGV[RK_GET_MUST_CHECK], RECORDS_SHARE) then
        -- A full Redis refuses this write, and would refuse the filler's: then nobody gets the
        -- right, and what is there is read all the same.
        local made = redis.pcall('HSET', KEYS[2], 'base', fill[1] or digits(now),
                                 'until', digits(now + fill_ms * 1000), 'last', digits(now),
                                 'reader', ARGV[RK_GET_READER] .. ' ' .. digits(now))
        if type(made) ~= 'table' then
            token = now
            if has_offer then
                redis.call('HINCRBY', KEYS[2], 'offers', -1)
            elseif fill[1] and now - (fill[2] or fill[4] or 0) >= STREAK_US then
                redis.call('HDEL', KEYS[2], 'failures', 'failed', 'offers')
            end
            redis.call('PEXPIRE', KEYS[2], 660000)
            if not fill[1] then -- for the nodes' index of keys
                notify(ARGV[RK_GET_CHANNEL], '{"op":"fill","entry":"' .. escaped(KEYS[1]) .. '"}')
            end
        elseif not made.err:find('OOM', 1, true) then
            return made
        end
    end
end
return {now, is_found and 1 or 0, entry[1] or '', entry[2] or '', tonumber(entry[3] or 0), ttl,
        soft, token, busy, entry[5] or nil, entry[5] and (is_valid and 0 or 1) or nil}
