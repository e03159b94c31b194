-- Grants a lease to one attempt of a request, or completes the request: see caches_attempt.c.
--
-- KEYS: the name under which the cache has its records, the leases, request, rules.
-- The response is {'lease', its end}, {'full'}, a refusal of `recall`, or {'done', count, time,
-- wait_ms, is_repeat}. The remaining leases last for another wait_ms.
--- @include "caches/cache_shared_records.lua"
local known, refusal = recall_anywhere()
local leases, id, lease_ms = KEYS[2], ARGV[RK_ATTEMPT_ID], tonumber(ARGV[RK_ATTEMPT_LEASE_MS])
if refusal then return {refusal} end
-- A full Redis checks only the first write. An attempt that renews may have a rule in flight.
call('HDEL', leases, lease_ms == 0 and id or '')

-- Deleted entries make room for the record, and settings change until Redis is overdrawn.
local has_room = known or place_record() or ARGV[RK_ATTEMPT_FREES] == '1' or
    ARGV[RK_ATTEMPT_HAS_SETTINGS] == '1' and not lacks_headroom(must_check, OVERDRAWN_SHARE)
if not has_room then return {'full'} end

if lease_ms > 0 and not known then
    local until_us = now_us + lease_ms * 1000
    call('HSET', leases, id, text(until_us))
    if call('PTTL', leases) <= lease_ms then call('PEXPIRE', leases, text(lease_ms + 1)) end
    return {'lease', until_us}
end

local record = known or format('%s %s %s', ARGV[RK_ATTEMPT_OP], ARGV[RK_ATTEMPT_COUNT],
    text(math.max(now_us, ARGV[RK_ATTEMPT_TIME_US] + 0)))
local operation, count, time_us = record:match('^(%d+) (%d+) (%d+)$')
if operation ~= ARGV[RK_ATTEMPT_OP] then return {'reused'} end
if not known then remember_in_place(record) end

local quiet_us = now_us
for _, until_us in ipairs(call('HVALS', leases)) do quiet_us = math.max(quiet_us, until_us + 1) end
return {'done', count + 0, time_us + 0, math.ceil((quiet_us - now_us) / 1000), known and 1 or 0}
