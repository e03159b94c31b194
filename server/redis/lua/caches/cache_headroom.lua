-- Precedes the scripts that add cache data. Redis evicts nothing, so caches leave the last part of
-- maxmemory to queues and locks. Idempotency records and fill tokens may take a little more than
-- entries, so that the entries of a full cache can still change.
--- @include "lib/memory.lua"
local RECORDS_SHARE = 0.92

-- must_check: RK_CHANGE_MUST_CHECK, which client/headroom.c decides.
local function lacks_headroom(must_check, share)
    node_reading = must_check or ''
    return node_reading ~= '' and is_above(share)
end
