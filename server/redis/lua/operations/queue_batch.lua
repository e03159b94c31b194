-- The end of the batch script, which runs publishes, consumes and settlements in order.
--
-- Each ARGV is one request in msgpack: the arguments of its general script, its keys, and their
-- number. A long request has them in one array, because Lua limits the number of results. KEYS are
-- those of the first request; on Redis Cluster, all requests share its slot. The response has one
-- element per request, which is an error if that request failed. An ARGV can also be several merged
-- requests: see queue_merged.lua.
--
-- The build defines script(choice, KEYS, ARGV, redis). The choice `general` can run any request.
--
-- Each choice in `fast` returns a fast path for simple messages in a simple topic. Its arguments are
-- the decoded request, the index of its last argument, the topic's key, its summary, `waiters`,
-- whether job waits depend on it, and the members of a merged request. It returns the same response
-- as the general script, whether it has changed the summary, and the `short` of record_value. Or it
-- returns nil without any effect. RK_ONLY lists the arguments that it handles.
-- tests/api/redis/test_batch_script.py compares the two paths.
--- @include "lib/records.lua"
--- @include "lib/failure.lua"
--- @include "lib/memory.lua"
--- @include "lib/queue_reserve.lua"
--- @include "lib/waiters.lua"
--- @include "fast/summary.lua"
--- @choice general "operations/queue_general.lua"
--- @choice merged "operations/queue_merged.lua"
--- @choice fast_publish "fast/publish.lua"
--- @choice fast_consume "fast/consume.lua"
--- @choice fast_ack "fast/ack.lua"
local fast = {publish = 'fast_publish', consume = 'fast_consume', ack = 'fast_ack'}

-- nil if it declines, and then true if the topic has no fast path for the operation.
local function run_fast(a, last, operation, members)
    local base, client = a[last + RK_KEYS_TOPIC], a[RK_ARG_CLIENT]
    local found = call('MGET', base .. ':summary', base .. ':client:' .. client, base .. ':awaited',
        base .. ':waited')
    prefetched = found
    local s, is_general = found[1] and {struct.unpack(SUMMARY, found[1])}, nil
    if not s then s, is_general = summary_make(a, base) end
    if not s then return nil, is_general end
    if found[1] then s[RK_SUMMARY_IS_FINAL] = found[1]:sub(s[RK_SUMMARY_IS_FINAL]) end
    if s[RK_SUMMARY_DUE_AT] <= now then s[RK_SUMMARY_DUE_AT] = first_timer(base) end
    if s[RK_SUMMARY_DUE_AT] <= now then return nil end
    local known, records
    if members then
        if operation == 'consume' and s[RK_SUMMARY_POPPABLE] == 0 then return nil end
        local is_read, are_new = pcall(members.are_new, members, base)
        known = not (is_read and are_new)
    elseif client ~= '' then
        known, records = record_find(a, base, found[2])
    end
    if known then return nil end
    if type(fast[operation]) == 'string' then fast[operation] = script(fast[operation]) end
    local order, count, delivered = s[RK_SUMMARY_ORDER], s[RK_SUMMARY_COUNT], s[RK_SUMMARY_DELIVERED]
    local response, has_changed, short =
        fast[operation](a, last, base, s, found[3], found[4], members)
    if has_changed then
        summary_save(base, s)
        reserve_follow(a, base, order, count, delivered, s[RK_SUMMARY_ORDER], s[RK_SUMMARY_COUNT],
            s[RK_SUMMARY_DELIVERED])
        if members then return members:divide(base, response, short) end
        if records then record_store(a, records, record_value(a, response, short)) end
    elseif response and records and record_confirms(a, records) then
        call('UNLINK', a[last + RK_KEYS_NONE]) -- a full Redis checks only the first write
        record_store(a, records)
    end
    return response
end

local function decode(request)
    local a = {cmsgpack.unpack(request)}
    return a[2] and a or a[1]
end

-- Redis checks memory only at a script's first write, so one probe decides for the batch. If it
-- fails, all requests take the general path, where those that add data get its error from `begin` in
-- queue.lua. Without a maxmemory, the first write of a single request decides for itself.
local first = decode(ARGV[1])
local probe = (ARGV[2] or first[#first] == true or is_limited(first)) and
    redis.pcall('RPUSHX', KEYS[RK_KEYS_NONE], '')
local is_writable = type(probe) ~= 'table'
if is_writable then used_share = 0 end
local server = is_writable and redis or {
    sha1hex = redis.sha1hex,
    pcall = function(command, ...)
        return command == 'RPUSHX' and probe or redis.pcall(command, ...)
    end,
    call = function(command, ...)
        if command == 'RPUSHX' then error(probe.err, 0) end
        return call(command, ...)
    end,
}

-- The request ends at a[size]. With `members`, the result is nil or a list of their first responses.
local function run(a, size, members)
    local last, operation = size - 1 - a[size], a[RK_ARG_OP]
    local response, is_general = nil, is_writable
    node_reading, prefetched = a[RK_ARG_FEATURES], nil
    if is_writable and fast[operation] and RK_ONLY(a, 0, 'ARG',
        'OP PREFIX_SIZE CHANNEL CLIENT SEQ FIRST_UNANSWERED KEEP_MS FEATURES ' ..
        'VALID_UNTIL GRACE_MS GRACE_ID') then
        response, is_general = run_fast(a, last, operation, members)
    end
    if response or members and not is_general then return response end
    local keys = {unpack(a, last + 1, size - 1)}
    if members then
        local load = members:loader(last)
        a, prefetched = load(1), nil
        a.member_count, a.member_load = members.count, load
    else
        for i = size, last + 1, -1 do a[i] = nil end
    end
    return script('general', keys, a, server)
end

local responses = {}
for i = 1, #ARGV do
    local a = i == 1 and first or decode(ARGV[i])
    if a[#a] == true then
        script('merged')(a, run, responses)
    else
        local is_done, result = pcall(run, a, #a)
        responses[#responses + 1] = is_done and result or failure_of(result)
    end
end
for i = 1, responses.shared and #responses.shared or 0 do
    responses[#responses + 1] = responses.shared[i]
end
return responses
