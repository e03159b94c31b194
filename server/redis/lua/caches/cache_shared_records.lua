-- The idempotency records of a delete, touch or invalidation in a nearly full Redis.
--
-- A record beside the entry stays until its client writes the same key again, so requests for many
-- keys would fill Redis. A client that confirms its responses gets its records in the slot instead,
-- where its next request deletes them. These operations then need not be rejected.
--
-- One request can have several keys in a slot, so a hash of the key is the fraction of its seq.
--- @include "caches/cache_records.lua"
local shared_request, shared_records, is_shared

-- Like `recall`, for both places.
local function recall_anywhere()
    local known, refusal = recall()
    if known or refusal or not records then return known, refusal end
    shared_request = setmetatable({has_fractions = true, [RK_ARG_SEQ] = format('%s.0%.0f',
        request[RK_ARG_SEQ], tonumber(redis.sha1hex(KEYS[1]):sub(1, 12), 16))}, {__index = request})
    local base = KEYS[#KEYS]:sub(1, -#'cleared' - 1) .. 'cache'
    known, shared_records = record_find(shared_request, base)
    return type(known) == 'string' and cmsgpack.unpack(known), known == RK_EGONE and 'gone'
end

-- Chooses the place of the record. False: there is none, and the request must be rejected.
local function place_record()
    if not lacks_record_room() then return true end
    is_shared = shared_records ~= nil
    return is_shared
end

local function remember_in_place(record)
    if not is_shared then return remember(record) end
    call('DEL', KEYS[#KEYS - 1]) -- a full Redis checks only the first write
    record_store(shared_request, shared_records, record_value(shared_request, record))
end
