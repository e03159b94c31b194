-- Part of the batch script: requests that the node has merged.
--
-- Small requests merge if they differ only in their messages or receipts, their request IDs, and a
-- consume's `max` and name. The merged request has the messages or receipts of all, and a MEMBER
-- for each follows it. They share one run of a fast path, or on the general path one read and write
-- of the topic. Each has the response and the idempotency record that it would have had by itself,
-- except that consumes on a fast path all report how many messages the last one has left.
-- If a fast path declines, as for a retry, the members run one by one.
--
-- tests/api/redis/test_merged_script.py compares merged requests with single ones.
--- @include "lib/records.lua"
--- @include "lib/failure.lua"

-- Gives the arguments `a` the request ID of the member that follows whole[at].
local function id_adopt(a, whole, at)
    a[RK_ARG_CLIENT], a[RK_ARG_SEQ] = whole[at + RK_MEMBER_CLIENT], whole[at + RK_MEMBER_SEQ]
    a[RK_ARG_FIRST_UNANSWERED] = whole[at + RK_MEMBER_FIRST_UNANSWERED]
    a[RK_ARG_KEEP_MS] = whole[at + RK_MEMBER_KEEP_MS]
end

-- Returns a function that gives the request of the n-th member, always in the same table. It ends
-- as the merged request does up to the index `last`.
local function loader(members, last)
    local whole = members.whole
    local head_size = whole[members.from + RK_MEMBER_HEAD_SIZE]
    local a, ends = {unpack(whole, 1, head_size)}, {head_size}
    for at = members.from, members.to, RK_MEMBER_END do
        ends[#ends + 1] = ends[#ends] + whole[at + RK_MEMBER_ITEMS_SIZE]
    end
    return function(n)
        local size, at = head_size, members.from + (n - 1) * RK_MEMBER_END
        for i = ends[n] + 1, ends[n + 1] do a[size + 1], size = whole[i], size + 1 end
        for i = ends[#ends] + 1, last do a[size + 1], size = whole[i], size + 1 end
        for i = #a, size + 1, -1 do a[i] = nil end
        id_adopt(a, whole, at)
        a[RK_ARG_FINGERPRINT] = whole[at + RK_MEMBER_FINGERPRINT]
        if a[RK_ARG_OP] == 'consume' then
            a[RK_CONSUME_MAX] = whole[at + RK_MEMBER_MAX]
            a[RK_CONSUME_CONSUMER] = whole[at + RK_MEMBER_CONSUMER]
        end
        return a
    end
end

-- Whether no member is a retry. members.records then has the second result of record_find for each,
-- or false if an earlier member is going to change it.
local function are_new(members, base)
    local a, from, prefix = members.whole, members.from, base .. ':client:'
    local records, seqs = {unpack(a, 1, members.count)}, {}
    for n = 1, members.count do
        records[n] = prefix .. a[from + (n - 1) * RK_MEMBER_END + RK_MEMBER_CLIENT]
    end
    local stored = call('MGET', unpack(records))
    for n = 1, members.count do
        id_adopt(a, a, from + (n - 1) * RK_MEMBER_END)
        local earlier, known, found = seqs[records[n]], record_find(a, base, stored[n])
        if known or earlier and earlier + 0 >= a[RK_ARG_SEQ] + 0 then return false end
        seqs[records[n]], records[n] = a[RK_ARG_SEQ], not earlier and found
    end
    members.records = records
    return true
end

-- Stores each member's part of a fast path's response, and returns the number of its items: the
-- node divides the response, as rk_redis_merging describes. ids: those of a consume's deliveries.
-- The last members get nothing if there are too few.
local function divide(members, base, whole, ids)
    local a, head, size = members.whole, ids and RK_TAKEN_END or RK_REPLY_END, #whole
    local step = a[RK_ARG_OP] == 'ack' and RK_RECEIPT_END or RK_MSG_END
    local counts, n, done = {}, 0, head
    -- The records of members with a single item differ only in its ID.
    local before, id_size, after
    for at = members.from, members.to, RK_MEMBER_END do
        local to = done + (ids and a[at + RK_MEMBER_MAX] or a[at + RK_MEMBER_ITEMS_SIZE] / step)
        if to > size then to = size end
        n = n + 1
        if to > done then
            local id = to == done + 1 and
                (ids and ids[to - head] or step == RK_MSG_END and whole[to] or '')
            local value = id and #id == id_size and before .. id .. after
            if not value then
                value = ids and record_value(a, nil, {unpack(ids, done - head + 1, to - head)}) or
                    record_value(a, {RK_OK, now_us, 0, unpack(whole, done + 1, to)})
                local start = id and value:find(id, 1, true)
                if start then
                    before, id_size, after = value:sub(1, start - 1), #id, value:sub(start + #id)
                end
            end
            id_adopt(a, a, at)
            record_store(a, members.records[n] or select(2, record_find(a, base,
                call('MGET', base .. ':client:' .. a[RK_ARG_CLIENT])[1])), value)
        end
        counts[n], done = to > done and to - done, to
    end
    members.head, members.response = head, whole
    return counts
end

-- Appends the response of each member, and to responses.shared what has to follow the last response
-- of the batch. queue_batch.lua has `run`.
return function(a, run, responses)
    local size = #a
    while a[size] == true do size = size - RK_MEMBER_END end
    -- The arguments of a member follow whole[at], for `at` between `from` and `to`.
    local members = {whole = a, from = size, to = #a - RK_MEMBER_END, records = false,
        count = (#a - size) / RK_MEMBER_END, are_new = are_new, divide = divide, loader = loader}
    local is_done, together = pcall(run, a, size, members)
    local shared, load = responses.shared or {}, nil
    if members.response then
        table.insert(shared, members.head)
        table.insert(shared, members.response)
        responses.shared = shared
    end
    for n = 1, members.count do
        local response = not is_done and failure_of(together) or together and together[n]
        if not response then
            load = load or loader(members, size)
            local own = load(n)
            local is_served, result = pcall(run, own, #own)
            response = is_served and result or failure_of(result)
        end
        responses[#responses + 1] = response
    end
end
