-- Locks and sessions: the records that the leader writes through, and a view of each lock.
-- Whoever has a lower term than the store knows, or another history, changes nothing. Neither
-- does a second process with the same term, which leads a copy of the cluster.
-- KEYS: 1 meta, 2 records, 3 staging, 4 names, 5 one that never exists: while the slot moves to
-- another server of a Cluster, Redis answers TRYAGAIN for want of it instead of running half
-- a script, up to the first key not named here that is not there. ARGV: operation, format,
-- cluster, term, history, process, the node's reading for lib/memory.lua, then what the operation
-- takes. The first of the answer is 'ok' or why not: 'format', 'foreign', 'fenced', 'regress',
-- 'again', each with a word to it.
--
-- Locks in a full Redis:
--
-- The leader's batches are written even at `maxmemory`. The script then adds up their net growth
-- in `overdraft`. Once that reaches its limit (docs/operations/redis-engine.md), `lock.acquire`
-- and `session.open` fail with 507.
--
-- When Redis loses data:
--
-- Failure | Detection | Result:
-- - Redis loses data through a restart, `FLUSHALL` or failover, and the leader survives | By the
--   next batch, within 1 s | The leader rewrites its whole state. Holders keep their locks, and
--   grants continue.
-- - Redis and the leader fail together | The next leader finds Redis empty, at an older term, or
--   with a different process or replication ID than the log records. | The lost locks are gone.
--   Holders find out at their next renewal.
--
-- Both cases are logged as errors and counted in `rukun_store_regresses_total`. In the second, no
-- lock is granted (docs/internals/decisions/redis.md) for `--redis-lock-grace-ms`. That also
-- happens without a loss if Redis restarts, or the lock slot moves, just before leadership
-- changes.
--
-- Single writer:
--
-- Each script rejects a term below the highest one that Redis has seen, and a second process with
-- that term. Each batch names its predecessor. A batch that is resent after a lost response is
-- applied once, even if it has several parts.
--- @include "lib/long_arguments.lua"
--- @include "lib/memory.lua"
local meta, records, staging, names, never = unpack(KEYS, 1, 5)
local operation, format, cluster, term, history, process = unpack(ARGV, 1, 6)
local ARGV, redis, unpack = ARGV, redis, unpack -- locals are faster than globals
local SLICE = 1000 -- arguments of one command
local BUSY = 100 -- arguments of a batch from which make_table pays off
local RECORD_BYTES = 256 -- counted beside a record, for its field and its part of a view
local at = 8 -- of the next argument
local view = string.sub(meta, 1, #meta - #'rukun:{lock}:meta') .. '{lock}:'

local function take()
    at = at + 1
    return ARGV[at - 1]
end

local held = redis.call('HMGET', meta, 'format', 'cluster', 'term', 'history', 'seq', 'batch',
                        'index', 'restoring', 'kept', 'overdraft', 'holder', 'beat')
local is_there = held[1] ~= false
local held_term, held_history, seq, batch = held[3], held[4], held[5], held[6]

-- It includes the term, because older nodes raise the term without changing the holder.
local holder = term .. ':' .. process

-- Reports the term, and a text that changes for as long as its leader lives. That leader cannot
-- change it while Redis rejects writes, so the script fails then.
local function fenced(text)
    redis.call('HDEL', meta, '')
    return {'fenced', text, held_term, table.concat({seq or '', batch or '', held[12] or ''}, ' ')}
end

local function why_not()
    if not is_there then return nil end
    if held[1] ~= format then return {'format', held[1]} end
    if held[2] ~= cluster then return {'foreign', held[2]} end
    if held_history ~= history then return nil end
    if tonumber(held_term) > tonumber(term) then
        return fenced('claimed by the leader of term ' .. held_term)
    end
    if held_term == term and held[11] ~= holder then
        return fenced('claimed by another leader of term ' .. held_term)
    end
    return nil
end

-- Whether Redis is at maxmemory. It then refuses the first write of a script, if that takes
-- memory, and no later one: so one comes first that takes none. What is written here is
-- decided, releases among it, and is never refused; who decides is told.
local function is_full()
    local reply = redis.pcall('LPUSHX', never, '')
    local lacks_memory = type(reply) == 'table' and string.find(reply.err or '', 'OOM', 1, true)
    redis.call('HDEL', meta, lacks_memory and '' or 'overdraft')
    return lacks_memory
end

-- The net growth of the records since Redis became full, or nil if it is not. Redis keeps it, so
-- that a new leader does not get a new reserve.
local overdraft

-- The bytes by which the records may grow in a full Redis. The user may lack INFO.
local function reserve()
    local least, most = 2 ^ 18, 2 ^ 23
    if overdraft < least then return least end
    node_reading = ARGV[7]
    local _, maxmemory = memory_read()
    return math.min(maxmemory and maxmemory / 32 or most, most)
end

-- The last element is 1 if Redis is full, and 2 if the reserve is used up as well.
local function done(word)
    return {'ok', word or '', not overdraft and 0 or overdraft < reserve() and 1 or 2}
end

-- Counts a change of a record before it is made. An empty record is deleted.
local function charge(field, record)
    local function cost(size) return size > 0 and size + RECORD_BYTES or 0 end
    local growth = cost(#record) - cost(redis.call('HSTRLEN', records, field))
    if growth ~= 0 then overdraft = redis.call('HINCRBY', meta, 'overdraft', growth) end
end

local function regress(text) return {'regress', text} end

-- Runs a command on list[first] to list[last], in slices that fit Lua's stack. A slice has an
-- even size, so pairs stay together.
local function call_on(command, key, list, first, last)
    for from = first, last, SLICE do
        redis.call(command, key, unpack(list, from, math.min(from + SLICE - 1, last)))
    end
end

-- Skips a count and that many arguments. Returns their range for call_on.
local function section()
    local first = at + 1
    at = first + ARGV[at]
    return ARGV, first, at - 1
end

-- Deletes the views of every step-th name in a range. A name may be false.
local function views_delete(list, first, last, step)
    local keys, count = {}, 0
    for i = first, last, step do
        if list[i] then
            local key = view .. list[i]
            keys[count + 1], keys[count + 2] = key, key .. ':owners'
            keys[count + 3] = key .. ':waiters'
            count = count + 3
        end
    end
    for from = 1, count, SLICE do
        redis.call('DEL', unpack(keys, from, math.min(from + SLICE - 1, count)))
    end
end

local function views_drop()
    local all = redis.call('HVALS', names)
    views_delete(all, 1, #all, 1)
    redis.call('DEL', names)
end

-- Deletes the views and names of the locks with a range of IDs.
local function locks_forget(ids, first, last)
    for from = first, last, SLICE do
        local to = math.min(from + SLICE - 1, last)
        local found = redis.call('HMGET', names, unpack(ids, from, to))
        views_delete(found, 1, #found, 1)
    end
    call_on('HDEL', names, ids, first, last)
end

-- Arguments: a section of owners and a section of waiters. If there is an owner, then mode,
-- session (empty: none), fence, lease_ms, granted_ms, holders, waiters and limit follow.
local function view_put(key)
    local _, owner, last_owner = section()
    local _, waiter, last_waiter = section()
    if waiter <= last_waiter then
        redis.call('RPUSH', key .. ':waiters', unpack(ARGV, waiter, last_waiter))
    end
    if owner > last_owner then return end
    local mode, session, fence, lease, granted, holders, waiters, limit = unpack(ARGV, at, at + 7)
    at = at + 8
    redis.call('RPUSH', key .. ':owners', unpack(ARGV, owner, last_owner))
    if session == '' then
        redis.call('HSET', key, 'mode', mode, 'owner', ARGV[owner], 'fence', fence,
                   'lease_ms', lease, 'granted_ms', granted, 'holders', holders,
                   'waiters', waiters, 'limit', limit)
    else
        redis.call('HSET', key, 'mode', mode, 'owner', ARGV[owner], 'session', session,
                   'fence', fence, 'lease_ms', lease, 'granted_ms', granted, 'holders', holders,
                   'waiters', waiters, 'limit', limit)
    end
end

-- Arguments: a section with the ID and name of each lock, then the view of each.
local function views_put()
    local _, first, last = section()
    call_on('HSET', names, ARGV, first, last)
    views_delete(ARGV, first + 1, last, 2)
    for name = first + 1, last, 2 do view_put(view .. ARGV[name]) end
end

-- Redis stores a small hash as a list, which it searches for every field of a command. One
-- long field converts the hash to a table, and it stays one after the field is deleted.
local function make_table(key)
    local field = string.rep('-', 65) -- above the default of hash-max-listpack-value
    redis.call('HSET', key, field, '')
    redis.call('HDEL', key, field)
end

-- Arguments: a section with the field ('kind:id') and value of each record to write, one with
-- the fields to delete, one with the IDs of deleted locks, then those of views_put. A new lock
-- may have the name of a deleted one, so the views come last.
local function changes_put()
    if #ARGV > BUSY then make_table(records) end
    local _, written, last_written = section()
    local _, deleted, last_deleted = section()
    if overdraft then
        for i = written, last_written, 2 do charge(ARGV[i], ARGV[i + 1]) end
        for i = deleted, last_deleted do charge(ARGV[i], '') end
    end
    call_on('HSET', records, ARGV, written, last_written)
    call_on('HDEL', records, ARGV, deleted, last_deleted)
    locks_forget(section())
    views_put()
end

-- Moves the staged changes to the records. An empty value deletes its record.
local function staged_put()
    local staged, written, deleted, ids = redis.call('HGETALL', staging), {}, {}, {}
    for i = 1, #staged, 2 do
        local field, record = staged[i], staged[i + 1]
        if overdraft then charge(field, record) end
        if record == '' then
            deleted[#deleted + 1] = field
            ids[#ids + 1] = string.match(field, ':(%d+)$')
        else
            written[#written + 1] = field
            written[#written + 1] = record
        end
    end
    call_on('HSET', records, written, 1, #written)
    call_on('HDEL', records, deleted, 1, #deleted)
    locks_forget(ids, 1, #ids)
end

local function staging_drop()
    redis.call('DEL', staging)
    redis.call('HDEL', meta, 'restoring')
end

-- `kept` is the term up to which nothing is missing here. A claim raises it only where that
-- holds up to `marked`, the last term that served anyone; otherwise only a batch does, and
-- its leader left a mark before. So each claim in between tells of the loss, however often
-- it comes and whoever made the one before.
local function claim()
    local marked = tonumber(take())
    local kept, count, loss = tonumber(held[9] or held_term), redis.call('HLEN', records), ''
    if not is_there then
        views_drop()
        redis.call('DEL', records, staging)
        redis.call('HSET', meta, 'seq', 0, 'batch', 0, 'index', 0)
        seq, batch, held[7], kept, count = '0', '0', '0', 0, 0
    elseif held_history ~= history then
        kept, loss = -1, 'its data belongs to another cluster history'
    end
    if loss ~= '' then -- said
    elseif kept < 0 then
        loss = 'an earlier loss was not repaired'
    elseif marked > 0 and count == 0 then
        loss = 'it is unexpectedly empty'
    elseif kept < marked then
        loss = "its data predates the previous leader's claim"
    elseif count > 0 then
        kept = term
    end
    if held_term ~= term then staging_drop() end -- what nobody will go on with
    redis.call('HSET', meta, 'format', format, 'cluster', cluster, 'term', term,
               'history', history, 'holder', holder, 'kept', kept)
    return {'ok', seq, batch, held[7], count, loss}
end

-- The store is this leader's: nil, or what to answer.
local function not_mine()
    if not is_there then return regress('it is empty') end
    if held_history ~= history then return {'fenced', 'claimed by another cluster history'} end
    if held_term ~= term then return regress('it has the older term ' .. held_term) end
    return nil
end

local function write()
    local other = not_mine()
    if other then return other end
    local after_seq, after_batch, new_seq, new_batch = take(), take(), take(), take()
    local index = take()
    if seq == new_seq and batch == new_batch then return done() end
    if seq ~= after_seq or batch ~= after_batch then
        return regress('it is at seq ' .. seq .. ', expected ' .. after_seq)
    end
    changes_put()
    redis.call('HSET', meta, 'seq', new_seq, 'batch', new_batch, 'index', index,
               'kept', term)
    return done(), true
end

-- A batch too large for one step: prepare, stage ..., apply, then the views. Until apply
-- nothing is seen of it.
local function prepare()
    local other = not_mine()
    if other then return other end
    local after_seq, after_batch, new_seq, new_batch = take(), take(), take(), take()
    if seq == new_seq and batch == new_batch then return done('done') end
    if seq ~= after_seq or batch ~= after_batch then
        return regress('it is at seq ' .. seq .. ', expected ' .. after_seq)
    end
    redis.call('DEL', staging)
    redis.call('HSET', meta, 'restoring', new_batch)
    return done('go on')
end

local function apply()
    local other = not_mine()
    if other then return other end
    local new_batch, new_seq, index, count = take(), take(), take(), take()
    local after_seq, after_batch = take(), take()
    if seq ~= after_seq or batch ~= after_batch then
        return regress('it is at seq ' .. seq .. ', expected ' .. after_seq)
    end
    if held[8] ~= new_batch or redis.call('HLEN', staging) ~= tonumber(count) then
        return {'again', 'parts of a batch are missing'}
    end
    staged_put()
    staging_drop()
    redis.call('HSET', meta, 'seq', new_seq, 'batch', new_batch, 'index', index,
               'kept', term)
    return done()
end

-- All records anew, in steps: begin, stage ..., commit, then the views. Wherever it is now.
local function begin()
    local _, _, new_seq, new_batch = take(), take(), take(), take()
    if is_there and held_history ~= history then
        return {'fenced', 'claimed by another cluster history'}
    end
    if is_there and held_term == term and seq == new_seq and batch == new_batch then
        return done('done')
    end
    redis.call('DEL', staging)
    redis.call('HSET', meta, 'format', format, 'cluster', cluster, 'term', term,
               'history', history, 'holder', holder, 'restoring', new_batch, 'kept', -1)
    if not is_there then redis.call('HSET', meta, 'seq', 0, 'batch', 0, 'index', 0) end
    return done('go on')
end

local function stage()
    local other = not_mine()
    if other then return other end
    if held[8] ~= take() then return {'again', 'parts of another write were interleaved'} end
    call_on('HSET', staging, ARGV, at, #ARGV)
    return done()
end

local function commit()
    local other = not_mine()
    if other then return other end
    local new_batch, new_seq, index, count = take(), take(), take(), take()
    if held[8] ~= new_batch or redis.call('HLEN', staging) ~= tonumber(count) then
        return {'again', 'parts of the lock state are missing'}
    end
    views_drop()
    redis.call('RENAME', staging, records)
    staging_drop()
    redis.call('HSET', meta, 'seq', new_seq, 'batch', new_batch, 'index', index,
               'kept', term)
    return done()
end

local function views()
    local other = not_mine()
    if other then return other end
    if batch ~= take() then return regress('it lost the rewritten state') end
    views_put()
    return done()
end

local operations = {claim = claim, write = write, begin = begin, stage = stage,
                    commit = commit, prepare = prepare, apply = apply, views = views}
local refusal = why_not()
if refusal then return refusal end
overdraft = is_full() and tonumber(held[10] or 0) or nil
-- A new batch is a sign of life by itself.
local reply, has_new_batch = operations[operation]()
if reply[1] == 'ok' and not has_new_batch then redis.call('HINCRBY', meta, 'beat', 1) end
return reply
