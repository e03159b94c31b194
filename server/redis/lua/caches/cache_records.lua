-- Precedes the scripts of cache writes: the idempotency record of the request. KEYS start with the
-- entry, and end with `<entry>:request:<client>/<seq>` and the rules of cache_cleared.lua.
--
-- A client that confirms its responses has its records trimmed, as in a topic. Any other record is
-- an item of the table `request`.
--
-- The whitespace in a record identifies its operation: a tab for put, a space for add, LF for delete
-- and CR for touch. tonumber ignores it. A request's fingerprint is another item of that table.
--- @include "lib/records.lua"
--- @include "caches/cache_headroom.lua"
--- @include "caches/cache_cleared.lua"
now_us = math.max(now_us, cleared_us + 1) -- a new version must not count as cleared
local request, request_name, records
local must_check, fingerprint = ARGV[RK_CHANGE_MUST_CHECK], ARGV[RK_CHANGE_FINGERPRINT]

-- Returns the record of an earlier attempt, or else a refusal: `gone` if that attempt is confirmed,
-- `evicted` if its record may have been evicted, and `reused` if it was another request.
local function recall()
    local keep, first = ARGV[RK_CHANGE_KEEP_MS], tonumber(ARGV[RK_CHANGE_FIRST_UNANSWERED])
    if keep == '0' then return nil end
    request_name = KEYS[#KEYS - 1]:sub(#KEYS[1] + #':request:' + 1)
    local client, seq = request_name:match('^(.*)/(%d+)$')
    request = {
        [RK_ARG_OP] = '', [RK_ARG_CLIENT] = client, [RK_ARG_SEQ] = seq,
        [RK_ARG_FIRST_UNANSWERED] = first or 0, [RK_ARG_KEEP_MS] = keep, is_cache = true,
    }
    local stored = fingerprint ~= '' and tables().get(KEYS[1], 'request', request_name .. '#')
    if stored and stored ~= fingerprint then return nil, 'reused' end
    local known = tables().get(KEYS[1], 'request', request_name)
    if known then return known end
    known, records = record_find(request, KEYS[1])
    if request[RK_ARG_FIRST_UNANSWERED] == 0 then records = nil end
    return type(known) == 'string' and cmsgpack.unpack(known),
        known == RK_EGONE and 'gone' or known == RK_EUNKNOWN and 'evicted'
end

-- Whether there is no memory for the record. One that replaces all of its client's needs none.
local function lacks_record_room()
    local replaces = records and records.kept and request[RK_ARG_SEQ] + 0 ==
        request[RK_ARG_FIRST_UNANSWERED]
    if not request or replaces or not lacks_headroom(must_check, RECORDS_SHARE) then return false end
    -- Otherwise confirmed records could keep Redis full.
    if records and records.kept then
        call('DEL', KEYS[#KEYS - 1]) -- a full Redis checks only the first write
        record_store(request, records)
    end
    return true
end

local function remember(record)
    if records then
        record_store(request, records, record_value(request, record))
    elseif request then
        tables().set(KEYS[1], 'request', request_name, record, request[RK_ARG_KEEP_MS])
    end
    if request and fingerprint ~= '' then
        tables().set(KEYS[1], 'request', request_name .. '#', fingerprint, request[RK_ARG_KEEP_MS])
    end
end
