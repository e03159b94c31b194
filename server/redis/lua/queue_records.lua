-- Part of the scripts that have request IDs, after queue_base.lua: the idempotency records of one
-- client in one topic. `a` holds the arguments of the request.
--
-- Up to 512 bytes of records are packed into a string, which one command reads and one writes:
-- the highest first_unanswered, and then the seq and value of each record after their sizes. Other
-- records are a hash of seq -> value, with first_unanswered in the field `first`.

-- packed: the key's value if it is a string. The first result is the stored value, an error status,
-- or nil if the request is new. The others are for record_store: the stored first_unanswered, and
-- the packed records that are still needed, or false for a hash. Writes nothing.
local function record_find(a, key, packed)
    local seq, first = a[RK_ARG_SEQ], a[RK_ARG_FIRST_UNANSWERED] + 0
    local kept, known, live = nil, nil, ''
    if packed then
        local at
        kept, at = struct.unpack('<d', packed)
        while at <= #packed do
            local its_seq, size, from = struct.unpack('<Bc0I4', packed, at)
            if its_seq == seq then
                known = packed:sub(from, from + size - 1)
            elseif its_seq + 0 >= first then
                live = live .. packed:sub(at, from + size - 1)
            end
            at = from + size
        end
    else
        local fields = call('HMGET', key, 'first', seq)
        if fields[1] then kept, known, live = fields[1] + 0, fields[2], false end
    end
    seq = seq + 0
    if seq < first or (kept and seq < kept) then return kept and RK_EGONE or RK_EINVAL end
    if known then return known end
    if not live and first <= kept and call('HLEN', key) > 4096 then return RK_EBUSY end
    return nil, kept, live
end

local function records_delete(key, from, below)
    local gap, old = below - from, {}
    if gap <= 8 or (gap <= 64 and call('HLEN', key) > gap) then
        for i = 1, gap do old[i] = text(from + i - 1) end
    else
        for _, field in ipairs(call('HKEYS', key)) do
            if field ~= 'first' and field + 0 < below then old[#old + 1] = field end
        end
    end
    for i = 1, #old, 1000 do call('HDEL', key, unpack(old, i, math.min(i + 999, #old))) end
end

-- Deletes the records that the client no longer needs, and stores the response if there is one.
-- short: what to store in its place. An older node cannot expand that, and finds the status
-- unknown_outcome instead. The script must have made its first write.
local function record_store(a, key, kept, live, response, short)
    local seq, first = a[RK_ARG_SEQ], a[RK_ARG_FIRST_UNANSWERED] + 0
    local value = short and cmsgpack.pack({RK_EUNKNOWN, 0, 0}, a[RK_ARG_OP], short) or
        response and cmsgpack.pack(response, a[RK_ARG_OP])
    if kept and kept > first then first = kept end -- a request may arrive late
    if not live and first > kept then records_delete(key, kept, first) end
    local fits = not value or (live and #live or 0) + #value <= 512
    if fits and (live and kept or may_pack(a)) and
        (live or seq + 0 == first and call('HLEN', key) == 1) then
        call('SET', key, struct.pack(value and '<dc0Bc0I4c0' or '<dc0', first, live or '', #seq,
            seq, value and #value, value), 'PX',
            value and a[RK_ARG_KEEP_MS] or text(math.max(call('PTTL', key), 1)))
        return
    end
    local fields, at = {'first', text(first), value and seq, value}, 1
    if live and kept then call('DEL', key) end
    while live and at <= #live do
        local count = #fields
        fields[count + 1], fields[count + 2], at = struct.unpack('<Bc0I4c0', live, at)
    end
    call('HSET', key, unpack(fields, 1, value and #fields or 2))
    if value then call('PEXPIRE', key, a[RK_ARG_KEEP_MS]) end
end
