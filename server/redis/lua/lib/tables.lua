-- Part of the topic scripts and of cache writes: items that expire, such as publish IDs.
--
-- Redis Cluster moves a slot key by key, so items cannot each have a key. The items of one kind form
-- a table of at most BUCKETS hashes, `<base>:table:<kind>:<n>`, from name to expiry time and value.
-- A bucket expires with its last item. Before that, sweeps delete the items that have expired.
--
-- Before format 3, an item is the key `<base>:<kind>:<name>`. It is never in both places.
--- @include "lib/queue_base.lua"
local tables_module

local function tables()
    if tables_module then return tables_module end
    local items = {BUCKETS = 32}
    tables_module = items

    -- The second result says whether a new item of this name starts a sweep. One in eight does, and
    -- examines 32 items, which limits the share of expired ones.
    function items.bucket(base, kind, name)
        local hash = tonumber(redis.sha1hex(name):sub(1, 2), 16)
        return base .. format(':table:%s:%d', kind, hash % items.BUCKETS), hash < items.BUCKETS
    end

    -- The value and expiry time of an item, or nil.
    function items.read(bucket, name)
        local stored = call('HGET', bucket, name)
        local expires_at = stored and struct.unpack('<d', stored)
        if not stored or expires_at <= now then return nil end
        return stored:sub(9), expires_at
    end

    -- is_covered: the bucket is known to last that long. Returns whether the name is new.
    function items.write(bucket, name, value, expires_at, is_covered)
        local is_new = call('HSET', bucket, name, struct.pack('<d', expires_at) .. value) == 1
        local ttl_ms = not is_covered and keep_ms(expires_at - now)
        if ttl_ms and call('PTTL', bucket) < ttl_ms + 0 then call('PEXPIRE', bucket, ttl_ms) end
        return is_new
    end

    -- Deletes the expired ones among the next items, and returns their share. The empty name holds
    -- the cursor. The check of a topic passes a `count`, and writes only if an item has expired.
    function items.sweep(bucket, count, from)
        from = from or call('HGET', bucket, '') or '0'
        local cursor, found = unpack(call('HSCAN', bucket, from, 'COUNT', count or 32))
        local names = {''}
        for i = 1, #found, 2 do
            if found[i] ~= '' and struct.unpack('<d', found[i + 1]) <= now then
                names[#names + 1] = found[i]
            end
        end
        if count and cursor == '0' and from ~= '0' then
            local share = items.sweep(bucket, count, '0')
            if #names == 1 then return share end
        end
        if #names == 1 and count then return 0 end
        for i = 1, #names, 1000 do
            call('HDEL', bucket, unpack(names, i, math.min(i + 999, #names)))
        end
        if cursor ~= '0' and call('EXISTS', bucket) == 1 then call('HSET', bucket, '', cursor) end
        return 2 * (#names - 1) / math.max(#found, 1)
    end

    function items.get(base, kind, name)
        return name ~= '' and items.read(items.bucket(base, kind, name), name) or
            call('GET', base .. ':' .. kind .. ':' .. name)
    end

    local covered = {} -- bucket -> the expiry time of the last item that this script has set

    -- An item without a name always has its own key. `neighbor` is the name whose bucket it shares,
    -- if it has none of its own.
    function items.set(base, kind, name, value, ttl_ms, neighbor)
        local key = base .. ':' .. kind .. ':' .. name
        if name == '' then return call('SET', key, value, 'PX', keep_ms(ttl_ms)) end
        local bucket, sweeps = items.bucket(base, kind, neighbor or name)
        if items.write(bucket, name, value, now + ttl_ms, covered[bucket] == now + ttl_ms) then
            call('DEL', key)
            if sweeps then items.sweep(bucket) end
        end
        covered[bucket] = now + ttl_ms
    end

    return items
end
