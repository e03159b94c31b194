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

-- --- idempotency records; see queue_records.lua

local record_key = ARGV[RK_ARG_CLIENT] ~= '' and
    KEYS[RK_KEYS_TOPIC] .. ':client:' .. ARGV[RK_ARG_CLIENT]
local record_kept, record_live

-- The stored response to this request, or why it is rejected; nil if it is new. Writes nothing, so
-- that a full Redis also serves retries. A second result is the `short` of remember.
local function repeated_answer()
    if not record_key then return nil end
    local known
    known, record_kept, record_live = record_find(ARGV, record_key, call('MGET', record_key)[1])
    if not known then return nil end
    if known == RK_EINVAL then
        return refuse(known, 'first_unanswered', "first_unanswered is above the request's own seq")
    elseif known == RK_EGONE then
        return refuse(known, '', 'the answer to request ' .. ARGV[RK_ARG_SEQ] ..
            ' was given and acknowledged')
    elseif known == RK_EBUSY then
        return refuse(known, 'first_unanswered', '4096 answers of this client are kept already')
    end
    -- Older nodes store no operation.
    local answer, operation, short = cmsgpack.unpack(known)
    if operation == nil or operation == ARGV[RK_ARG_OP] then return answer, short end
    return refuse(RK_ERANGE, 'seq', 'the request ID was already used for queue.' .. operation ..
        '; use a new Idempotency-Key or seq')
end

-- Ends a request whose response is not stored.
local function forget(answer)
    if record_kept and ARGV[RK_ARG_FIRST_UNANSWERED] + 0 > record_kept then
        begin()
        record_store(ARGV, record_key, record_kept, record_live)
    end
    return answer
end

local function remember(answer, short)
    if record_key then record_store(ARGV, record_key, record_kept, record_live, answer, short) end
    return answer
end
