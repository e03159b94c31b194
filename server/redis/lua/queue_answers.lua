-- Part of all scripts of topics, the last one: their answers, and those that are remembered for
-- repeats.

local function refuse(status, field, line, number)
    return {status, now_us, 0, field, line, number or 0}
end

local function answer_of(...) return {0, now_us, needs_listing and 1 or 0, ...} end

-- The response if a topic cannot be created yet, else nil. The first arguments of the operation
-- are its name, its number or '', and the history. at: see is_as_told.
local function not_yet(at)
    local name, number, history = unpack(ARGV, ARGS + 1, ARGS + 3)
    if number == '' then return {1, now_us, 0} end
    if not is_as_told(at, name, number, history) then return {2, now_us, 0} end
    return nil
end

local function answers_key() return KEYS[1] .. ':client:' .. ARGV[5] end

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
    if ARGV[5] == '' then return nil end
    local key, seq, first = answers_key(), tonumber(ARGV[6]), tonumber(ARGV[7])
    local known = call('HMGET', key, 'first', ARGV[6])
    local kept = tonumber(known[1])
    first_kept = kept or 0
    if kept == nil then
        if seq < first then
            return refuse(-1, 'first_unanswered',
                "first_unanswered is above the request's own seq")
        end
        return nil
    end
    if seq < math.max(kept, first) then
        return refuse(-12, '', 'the answer to request ' .. ARGV[6] ..
            ' was given and acknowledged')
    end
    if known[2] then
        -- Older nodes store no operation.
        local answer, operation, short = cmsgpack.unpack(known[2])
        if operation == nil or operation == ARGV[1] then return answer, short end
        return refuse(-6, 'seq', 'the request ID was already used for queue.' .. operation ..
            '; use a new Idempotency-Key or seq')
    end
    if first > kept then
        forget_from = kept
    elseif call('HLEN', key) > REPLIES_MAX then
        return refuse(-18, 'first_unanswered', format(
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
        call('HSET', answers_key(), 'first', ARGV[7])
    else
        forget_below(answers_key(), forget_from, tonumber(ARGV[7]))
    end
end

-- short: what to store in place of the answer. An older node cannot expand it, and finds the
-- status unknown_outcome instead.
local function remember(answer, short)
    if ARGV[5] ~= '' then
        local key = answers_key()
        -- Requests may come late: the bound of one of them is no news.
        local first = text(math.max(first_kept, tonumber(ARGV[7])))
        call('HSET', key, 'first', first, ARGV[6],
            short and cmsgpack.pack({-20, 0, 0}, ARGV[1], short) or cmsgpack.pack(answer, ARGV[1]))
        call('PEXPIRE', key, ARGV[8])
    end
    return answer
end
