-- Part of all scripts of topics, the last one: their answers, and those that are remembered for
-- repeats.

local function refuse(status, field, line, number)
    return {status, now_us, 0, field, line, number or 0}
end

local function answer_of(...) return {RK_OK, now_us, needs_listing and 1 or 0, ...} end

-- The response if the topic that the arguments name cannot be created yet. at: see is_as_told.
local function not_yet(at)
    if ARGV[RK_MADE_NUMBER] == '' then return {RK_NEEDS_LISTING, now_us, 0} end
    return not is_as_told(at) and {RK_NEEDS_HISTORY, now_us, 0}
end

-- --- idempotency records; see records.lua

local records

-- The stored response to this request, or why it is rejected; nil if it is new. Writes nothing, so
-- that a full Redis also serves retries. A second result is the `short` of remember.
local function repeated_answer()
    if ARGV[RK_ARG_CLIENT] == '' then return nil end
    local base, known = KEYS[RK_KEYS_TOPIC]
    known, records =
        record_find(ARGV, base, call('MGET', base .. ':client:' .. ARGV[RK_ARG_CLIENT])[1])
    if not known then return nil end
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
            'later requests of this client have evicted its idempotency record')
    end
    -- Older nodes store no operation.
    local answer, operation, short = cmsgpack.unpack(known)
    if operation == nil or operation == ARGV[RK_ARG_OP] then return answer, short end
    return refuse(RK_ERANGE, 'seq', 'the request ID was already used for queue.' .. operation ..
        '; use a new Idempotency-Key or seq')
end

-- Ends a request whose response is not stored.
local function forget(answer)
    if records and records.kept and ARGV[RK_ARG_FIRST_UNANSWERED] + 0 > records.kept then
        begin()
        record_store(ARGV, records)
    end
    return answer
end

-- An overdrawn Redis keeps a few records for a few clients of each topic.
local function may_record()
    local CLIENTS_MAX, RECORDS_MAX = 4, 32 -- of a bucket, and of a client
    local item = records.item
    if not item or item.expires_at or not is_overdrawn() then return true end
    if records.kept then return call('HLEN', records.key) <= RECORDS_MAX end
    return not opened[KEYS[RK_KEYS_TOPIC]].is_absent and call('HLEN', item.bucket) < CLIENTS_MAX
end

-- is_needed: a repeat of the request could destroy data. A publish never finds Redis overdrawn.
local function remember(answer, short, is_needed)
    if not records or not (is_needed or may_record()) then return forget(answer) end
    record_store(ARGV, records, answer, short)
    return answer
end
