-- Part of all scripts of topics, the last one: their answers, and those that are remembered for
-- repeats.
--- @include "lib/records.lua"
--- @include "topic/queue_letters.lua"
--- @include "topic/queue_tasks.lua"
--- @include "jobsets/sets.lua"

local function refuse(status, field, line, number)
    return {status, now_us, 0, field, line, number or 0}
end

local function answer_of(...) return {RK_OK, now_us, needs_listing and 1 or 0, ...} end

-- The response if the topic that the arguments name cannot be created yet. at: see is_as_told.
local function not_yet(at)
    if ARGV[RK_MADE_NUMBER] == '' then return {RK_NEEDS_LISTING, now_us, 0} end
    if is_as_told(at) then return false end
    -- With the same history, the name was removed because an earlier topic has just ended.
    local is_unlisted = call('HGET', KEYS[at + 1], 'history') == ARGV[RK_MADE_HISTORY]
    return {is_unlisted and RK_NEEDS_LISTING or RK_NEEDS_HISTORY, now_us, 0}
end

-- As rk_scope_has_topic: a dead-letter topic belongs to its topic.
local function is_in_scope(scope, name)
    local base = name
    while #base > 5 and base:sub(-5) == '/dead' do base = base:sub(1, -6) end
    for prefix in scope:gmatch('%Z+') do
        if base:sub(1, #prefix) == prefix or name == prefix then return true end
    end
    return scope == ''
end

-- --- idempotency records; see records.lua

local records

-- The rejection of a new request whose record does not fit, or nil. A client that confirms its
-- responses reuses its space. Any other consumer keeps its records only for a minute, as on the SQS
-- port. So both can drain Redis however full that is.
local function lacks_record_room()
    if not ARGV[RK_ARG_FEATURES]:find(RK_FEATURE_UNCONFIRMED, 1, true) or not is_overdrawn() then
        return nil
    elseif ({consume = true, ack = true, nack = true, extend = true})[ARGV[RK_ARG_OP]] then
        if not records.kept then ARGV[RK_ARG_KEEP_MS] = '60000' end
        return nil
    end
    return refuse(RK_EFULL, '', 'Redis is full (maxmemory) and cannot store the idempotency ' ..
        'record; retry later, or send new requests without an Idempotency-Key')
end

-- The stored response to this request, or why it is rejected; nil if it is new. Writes nothing, so
-- that a full Redis also serves retries. A second result is the `short` of remember.
local function repeated_answer()
    if ARGV[RK_ARG_CLIENT] == '' then return nil end
    local base, known = KEYS[RK_KEYS_TOPIC]
    local packed = prefetched and prefetched[2]
    if not prefetched then packed = call('MGET', base .. ':client:' .. ARGV[RK_ARG_CLIENT])[1] end
    known, records = record_find(ARGV, base, packed)
    if not known then return lacks_record_room() end
    if known == RK_EINVAL then
        return refuse(known, 'first_unanswered', "first_unanswered is above the request's own seq")
    elseif known == RK_EGONE then
        return refuse(known, '', 'the answer to request ' .. ARGV[RK_ARG_SEQ] ..
            ' was given and acknowledged')
    elseif known == RK_EUNKNOWN then
        -- A long poll can be this old at its first attempt, and a delivery is settled only once.
        local may_repeat = {consume = true, ack = true, nack = true, extend = true}
        if may_repeat[ARGV[RK_ARG_OP]] then return nil end
        return refuse(known, '', 'request ' .. ARGV[RK_ARG_SEQ] .. ' may have been applied; ' ..
            'its idempotency record is no longer kept')
    end
    -- Older nodes store no operation, or no fingerprint.
    local answer, operation, short, fingerprint = cmsgpack.unpack(known)
    local own = tonumber(ARGV[RK_ARG_FINGERPRINT])
    local is_same = not fingerprint or not own or fingerprint == own
    if operation == nil or operation == ARGV[RK_ARG_OP] and is_same then return answer, short end
    return refuse(RK_ERANGE, 'seq', 'the request ID was already used for another request (' ..
        (operation:find('.', 1, true) and '' or 'queue.') .. operation ..
        '), which may have taken effect; use a new Idempotency-Key or seq')
end

-- Ends a request whose response is not stored.
local function forget(answer)
    if records and record_confirms(ARGV, records) then
        begin()
        record_store(ARGV, records)
    end
    return answer
end

local function remember(answer, short)
    if records then record_store(ARGV, records, record_value(ARGV, answer, short)) end
    return answer
end
