-- The steps around a put whose entry and hash tag can be in different slots: see caches_fence.c.
--
-- KEYS: the fences of the tag, and its puts in flight, scored by their tokens. For `raise`, the
-- fences are those of an entry. The response has the highest token before this one. For `begin`, a
-- put in flight with a lower token and its key follow, if there is one.
--- @include "lib/cache_fences.lua"
local operation, name, fence = ARGV[RK_RAISE_OP], ARGV[RK_RAISE_NAME], ARGV[RK_RAISE_FENCE]
local put = cmsgpack.pack(name, ARGV[RK_RAISE_KEY], ARGV[RK_RAISE_ID])
if operation == 'end' then return {redis.call('ZREM', KEYS[2], put)} end

local highest = fence_read(KEYS[1], name)
if fence + 0 < highest then return {highest} end
fence_store(KEYS[1], name, fence)
if operation == 'raise' then return {highest} end

if ARGV[RK_RAISE_FENCED_PUT] ~= '' then redis.call('ZREM', KEYS[2], ARGV[RK_RAISE_FENCED_PUT]) end
for _, older in ipairs(redis.call('ZRANGEBYSCORE', KEYS[2], '-inf', '(' .. fence)) do
    local older_name, key = cmsgpack.unpack(older)
    if older_name == name then return {highest, older, key} end
end
redis.call('ZADD', KEYS[2], fence, put)
redis.call('PEXPIRE', KEYS[2], FENCE_TTL_MS)
return {highest}
