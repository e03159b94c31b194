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

local function answers_key() return KEYS[RK_KEYS_TOPIC] .. ':client:' .. ARGV[RK_ARG_CLIENT] end

local function forget_below(key, from, below)
    if below - from <= 64 then
        local old = {}
        for seq = from, below - 1 do old[#old + 1] = text(seq) end
        if #old > 0 then call('HDEL', key, unpack(old)) end
        return
    end
    for _, field in ipairs(call('HKEYS', key)) do
        local seq = tonumber(field)
        if seq and seq < below then call('HDEL', key, field) end
    end
end

local first_kept = 0 -- the highest first_unanswered of the client until now
local forget_from    -- the same, if it rises

-- The answer that this request got already, or why it gets none; nil: carry it out. Writes
-- nothing: a full Redis gives old answers, too. A second result is the `short` of remember.
local function repeated_answer()
    if ARGV[RK_ARG_CLIENT] == '' then return nil end
    local key, seq = answers_key(), tonumber(ARGV[RK_ARG_SEQ])
    local first = tonumber(ARGV[RK_ARG_FIRST_UNANSWERED])
    local known = call('HMGET', key, 'first', ARGV[RK_ARG_SEQ])
    local kept = tonumber(known[1])
    first_kept = kept or 0
    if kept == nil then
        if seq < first then
            return refuse(RK_EINVAL, 'first_unanswered',
                "first_unanswered is above the request's own seq")
        end
        return nil
    end
    if seq < math.max(kept, first) then
        return refuse(RK_EGONE, '', 'the answer to request ' .. ARGV[RK_ARG_SEQ] ..
            ' was given and acknowledged')
    end
    if known[2] then
        -- Older nodes store no operation.
        local answer, operation, short = cmsgpack.unpack(known[2])
        if operation == nil or operation == ARGV[RK_ARG_OP] then return answer, short end
        return refuse(RK_ERANGE, 'seq', 'the request ID was already used for queue.' .. operation ..
            '; use a new Idempotency-Key or seq')
    end
    if first > kept then
        forget_from = kept
    elseif call('HLEN', key) > REPLIES_MAX then
        return refuse(RK_EBUSY, 'first_unanswered', format(
            '%d answers of this client are kept already', REPLIES_MAX))
    end
    return nil
end

-- Answers that the client does not need any more go. The new bound is noted with the answer;
-- is_alone: there will be none.
local function forget(is_alone)
    if not forget_from then return end
    begin()
    if is_alone then
        call('HSET', answers_key(), 'first', ARGV[RK_ARG_FIRST_UNANSWERED])
    else
        forget_below(answers_key(), forget_from, tonumber(ARGV[RK_ARG_FIRST_UNANSWERED]))
    end
end

-- short: what to store in place of the answer. An older node cannot expand it, and finds the
-- status unknown_outcome instead.
local function remember(answer, short)
    if ARGV[RK_ARG_CLIENT] ~= '' then
        local key = answers_key()
        -- Requests may come late: the bound of one of them is no news.
        local first = text(math.max(first_kept, tonumber(ARGV[RK_ARG_FIRST_UNANSWERED])))
        call('HSET', key, 'first', first, ARGV[RK_ARG_SEQ], short and
            cmsgpack.pack({RK_EUNKNOWN, 0, 0}, ARGV[RK_ARG_OP], short) or
            cmsgpack.pack(answer, ARGV[RK_ARG_OP]))
        call('PEXPIRE', key, ARGV[RK_ARG_KEEP_MS])
    end
    return answer
end
