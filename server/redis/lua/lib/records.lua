-- Part of the scripts that have request IDs: the idempotency records of one client in one topic or
-- cache entry. `a` holds the arguments of the request.
--
-- A few records are packed into one value: the highest first_unanswered, and then the seq and value
-- of each record after their sizes. That is an item of the table `client`, with up to 16 records.
-- Or it is a string of up to 512 bytes, which is faster: for all clients in format 2, and for
-- up to 64 busy ones in format 3. More records are a hash of seq -> value, with first_unanswered in
-- the field `first`. The field `evicted` is the highest seq that may have been removed unconfirmed,
-- by records_expire or by a node of release 0.4.0.
--
-- Buckets and clients:
--
-- A bucket expires with its last item. Before that, writes and the checks of a topic sweep it,
-- from the cursor under the empty name. The clients whose request IDs one node assigns start with
-- `~node-`, and share a bucket.
--
-- Up to 64 busy clients per topic have their own string, which saves a command per request. A
-- client whose unconfirmed records outgrow that string, or 16 in the table, has a hash. Above
-- 1,024 records, its field `aging` notes a time and a seq. Eleven minutes later, records up to
-- that seq are deleted, `evicted` is set to it, and their retries fail with `unknown_outcome`.
--- @include "lib/queue_base.lua"
--- @include "lib/memory.lua"
--- @include "lib/tables.lua"

-- packed: the value of the client's own key, if that is a string. The first result is the stored
-- value, an error status, or nil if the request is new. RK_EUNKNOWN means that its record may have
-- been evicted. The second result is for record_store: `kept` is
-- the stored first_unanswered, and `live` has the packed records that are still needed, or is false
-- for a hash. `item` is the client's place in the table, unless it has a string. Writes nothing.
local function record_find(a, base, packed)
    local client, seq, first = a[RK_ARG_CLIENT], a[RK_ARG_SEQ], a[RK_ARG_FIRST_UNANSWERED] + 0
    local live, count, kept, known, item, evicted, aging = '', 0, nil, nil, nil, nil, nil
    if not packed then
        -- The lanes of a node (store_calls.c) share a bucket, so a quiet topic has one key for them.
        local bucket, sweeps = tables().bucket(base, 'client', client:match('^~node%-%x+') or client)
        item = {bucket = bucket, sweeps = sweeps, expires_at = false, has_room = true}
        packed, item.expires_at = tables().read(bucket, client)
    end
    local key = base .. ':client:' .. client
    if packed then
        local at
        kept, at = struct.unpack('<d', packed)
        while at <= #packed do
            local its_seq, size, from = struct.unpack('<Bc0I4', packed, at)
            if its_seq == seq then
                known = packed:sub(from, from + size - 1)
            elseif its_seq + 0 >= first then
                live, count = live .. packed:sub(at, from + size - 1), count + 1
            end
            at = from + size
        end
    else
        local fields = call('HMGET', key, 'first', seq, 'evicted', 'aging')
        evicted, aging = tonumber(fields[3]), fields[4]
        if fields[1] then kept, known, live = fields[1] + 0, fields[2], false end
    end
    seq = seq + 0
    if seq < first or (kept and seq < kept) then return kept and RK_EGONE or RK_EINVAL end
    if known then return known end
    if count >= 16 and item then item.has_room = false end
    return evicted and seq <= evicted and RK_EUNKNOWN or nil,
        {key = key, kept = kept, live = live, item = item, evicted = evicted, aging = aging,
            packed = packed}
end

-- Whether a request without a stored response has to store its first_unanswered. A long poll does
-- so only if that deletes a record, so that idle consumers write nothing.
local function record_confirms(a, found)
    if not found.kept or a[RK_ARG_FIRST_UNANSWERED] + 0 <= found.kept then return false end
    if a[RK_ARG_OP] ~= 'consume' or a[RK_CONSUME_AWAIT_MS] == '' then return true end
    if found.live then return #found.packed > 8 + #found.live end
    if call('HLEN', found.key) > 64 then return true end -- this client is not idle
    for _, field in ipairs(call('HKEYS', found.key)) do
        if (tonumber(field) or math.huge) < a[RK_ARG_FIRST_UNANSWERED] + 0 then return true end
    end
    return false
end

-- has_fractions: the seqs are not whole numbers, so they cannot be enumerated.
local function records_delete(key, from, below, has_fractions)
    local gap, old = below - from, {}
    if not has_fractions and (gap <= 8 or call('HLEN', key) > gap) then
        for i = 1, gap do old[i] = text(from + i - 1) end
    else
        for _, field in ipairs(call('HKEYS', key)) do
            if (tonumber(field) or below) < below then old[#old + 1] = field end
        end
    end
    for i = 1, #old, 1000 do call('HDEL', key, unpack(old, i, math.min(i + 999, #old))) end
end

-- A hash lasts as long as its client writes, and some clients never confirm. Records of a large hash
-- therefore expire in rounds. The field `aging` has the time and the seq at which a round began, and
-- a cursor. Once all records up to that seq have outlived their TTL, each write deletes a few.
local function records_expire(a, found)
    local LARGE_COUNT, key = 1024, found.key
    local began_at, last, cursor = (found.aging or ''):match('^(%d+) (%d+) (%d+)$')
    if not began_at then
        if call('HLEN', key) <= LARGE_COUNT then return end
        return call('HSET', key, 'aging', format('%s %s 0', text(now), a[RK_ARG_SEQ]))
    end
    if now < began_at + a[RK_ARG_KEEP_MS] then return end
    local after, fields = unpack(call('HSCAN', key, cursor, 'COUNT', 64))
    for i = 1, #fields, 2 do
        if (tonumber(fields[i]) or math.huge) <= last + 0 then call('HDEL', key, fields[i]) end
    end
    call('HSET', key, 'evicted', text(math.max(last + 0, found.evicted or 0)))
    if after == '0' then return call('HDEL', key, 'aging') end
    call('HSET', key, 'aging', format('%s %s %s', began_at, last, after))
end

-- Stores packed records in the table. False: the client has got a string instead. `:clients` lists
-- those that may have one. Now and then, a returning client takes the place of one that has left.
local function record_put(a, found, packed, is_renewed)
    local OWNERS_MAX, OWNERS_MS = 64, 3600000
    local item, client = found.item, a[RK_ARG_CLIENT]
    local is_busy = found.kept and a[RK_ARG_FIRST_UNANSWERED] + 0 > found.kept and now % 4 == 1
    if is_busy and is_renewed and #packed <= 256 and not a.is_cache then
        local owners = found.key:sub(1, -#client - 2) .. 's'
        if call('ZADD', owners, now, found.key) == 1 and call('ZCARD', owners) > OWNERS_MAX then
            local oldest = call('ZRANGE', owners, 0, 0)[1]
            local loser = call('EXISTS', oldest) == 1 and found.key or oldest
            call('ZADD', owners, now, oldest)
            call('ZREM', owners, loser)
            is_busy = loser ~= found.key
        end
        call('PEXPIRE', owners, OWNERS_MS)
        if is_busy then
            call('HDEL', item.bucket, client)
            return false
        end
    end
    if not found.live then call('DEL', found.key) end
    -- The TTL has a margin, so a busy client extends it only once per second.
    local wanted = now + a[RK_ARG_KEEP_MS]
    local stays = item.expires_at and (not is_renewed or item.expires_at > wanted - 1000)
    local is_new = tables().write(item.bucket, client, packed, stays and item.expires_at or wanted,
        stays)
    if is_new and item.sweeps then tables().sweep(item.bucket) end
    return true
end

-- short: what to store in place of the response.
local function record_value(a, response, short)
    local value = short and cmsgpack.pack({RK_EUNKNOWN, 0, 0}, a[RK_ARG_OP], short) or
        cmsgpack.pack(response, a[RK_ARG_OP])
    local fingerprint = tonumber(a[RK_ARG_FINGERPRINT] or '')
    if not fingerprint then return value end
    return value .. (short and cmsgpack.pack(fingerprint) or cmsgpack.pack(nil, fingerprint))
end

-- Deletes the records that the client no longer needs, and stores the result of record_value if
-- there is one. The script must have made its first write.
local function record_store(a, found, value)
    local key, kept, live, item = found.key, found.kept, found.live, found.item
    local seq, first = a[RK_ARG_SEQ], a[RK_ARG_FIRST_UNANSWERED] + 0
    if kept and kept > first then first = kept end -- a request may arrive late
    if not live and first > kept then records_delete(key, kept, first, a.has_fractions) end
    if found.evicted and first > found.evicted then call('HDEL', key, 'evicted') end
    if found.aging and first > found.aging:match(' (%d+)') + 0 then
        call('HDEL', key, 'aging')
        found.aging = nil
    end
    local fits = not value or item and item.has_room or
        not item and (live and #live or 0) + #value <= 512
    if fits and (live or seq + 0 == first and call('HLEN', key) == 1) then
        local packed = struct.pack(value and '<dc0Bc0I4c0' or '<dc0', first, live or '', #seq, seq,
            value and #value, value)
        if item and record_put(a, found, packed, value ~= nil) then return end
        return call('SET', key, packed, 'PX',
            value and a[RK_ARG_KEEP_MS] or text(math.max(call('PTTL', key), 1)))
    end
    local fields, at = {'first', text(first), value and seq, value}, 1
    if item and item.expires_at then
        call('HDEL', item.bucket, a[RK_ARG_CLIENT])
    elseif live and kept then
        call('DEL', key)
    end
    while live and at <= #live do
        local count = #fields
        fields[count + 1], fields[count + 2], at = struct.unpack('<Bc0I4c0', live, at)
    end
    call('HSET', key, unpack(fields, 1, value and #fields or 2))
    if value then call('PEXPIRE', key, a[RK_ARG_KEEP_MS]) end
    if value and not live and not a.has_fractions then records_expire(a, found) end
end
