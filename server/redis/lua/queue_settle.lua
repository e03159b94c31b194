-- What becomes of deliveries: ack, nack, extend, progress, return, and delete. ARGV after the
-- common ones: 1 delay_ms or '' (nack), 2 whether to bury (nack) or if_in_flight (ack, extend),
-- 3 visibility_ms (extend) or the number of follow-up messages (ack), 4 reason or '' (nack),
-- 5 encoding and value or '' (ack: the result; progress). Then come the follow-up messages, each as
-- for message_in and then its topic, and then message id and attempt for each delivery. One more,
-- if the caller is restricted to some topics: their prefixes, each followed by a NUL. The answer
-- goes on with a status for each.
local function arg(i) return ARGV[ARGS + i] end

local follow_ups = ARGV[1] == 'ack' and arg(3) + 0 or 0
local IDS = ARGS + 6 + follow_ups * (MESSAGE_ARGS + 1) -- where the first id is
local id_count = math.floor((#ARGV - IDS + 1) / 2)
local is_full -- whether Redis is at maxmemory

local settle = {}
local displaced = {} -- ids of jobs whose results are not stored; see find_displaced

-- The message is acknowledged. result: encoding and value, or ''.
local function job_done(topic, m, result)
    local key, home = job_of(topic, m)
    if not key then return end
    if result ~= '' then call('HSET', key, 'result', result) end
    job_end(home, m.id, 'done', now)
end

-- The job goes without a trace, as if it had ended and newer ones had displaced it.
local function job_discard(topic, m)
    local key, home = job_of(topic, m)
    if not key then return end
    call('ZREM', home.base .. ':jobs', m.id)
    call('UNLINK', key)
end

function settle.ack(topic, m)
    add(topic, 'acked', 1)
    if displaced[m.id] then job_discard(topic, m) else job_done(topic, m, arg(5)) end
    remove(topic, m)
    if follow_ups == 0 then return end
    for at = ARGS + 5, IDS - 2, MESSAGE_ARGS + 1 do
        outboxes().append(topic, message_in(at), {ARGV[at + MESSAGE_ARGS + 1]})
    end
    outboxes().flush(topic)
end

-- The reason becomes a header, in place of an earlier one.
local function note(topic, m, reason)
    local noted = with_headers(call('HGET', topic.base .. ':msg', m.id), {{REASON, reason}})
    call('HSET', topic.base .. ':msg', m.id, noted)
    local cost = cost_of(m, noted)
    add(topic, 'bytes', cost - m.cost)
    if topic.tenants then topic.tenants.resize(topic, m, cost - m.cost) end
    m.cost = cost
end

function settle.nack(topic, m)
    -- An expiry has counted the failure already when the message is no more in flight.
    if m.state == 'F' then count_failure(topic, m) end
    m.settled = 's'
    local reason = is_full and '' or arg(4)
    job_failed(topic, m, now, 'failed', reason)
    if reason ~= '' then note(topic, m, reason) end
    if (arg(2) == '1' and not topic.is_dead) or is_worn_out(topic, m) then
        return bury(topic, m, now)
    end
    local delay_ms = tonumber(arg(1)) or backoff_ms(topic, m)
    if delay_ms == 0 then return make_ready(topic, m) end
    timer_set(topic, m, now + delay_ms)
    move(topic, m, 'D')
end

function settle.extend(topic, m)
    if arg(3) == '0' then return m.state == 'F' and time_out(topic, m, now) end
    visibility_set(topic, m, arg(3) + 0)
    move(topic, m, 'F')
    flight_renew(topic, m, now + arg(3))
end

function settle.progress(topic, m)
    local key = job_of(topic, m)
    if key then call('HSET', key, 'progress', arg(5)) end
end

-- It never left the node: it counts neither as a delivery nor as a failure.
settle['return'] = function(topic, m)
    if m.state ~= 'F' then return end
    m.settled = 's'
    m.deliveries = m.deliveries - 1
    add(topic, 'delivered', -1)
    make_ready(topic, m)
end

-- 0 if the delivery may still be acted on: the last one, and not given back since. One that
-- timed out counts until the message is handed out again. Of dead letters only the ack is
-- still of use.
local function status_of(topic, m, attempt)
    if not m then return -12 end
    if ARGV[1] == 'delete' then return 0 end
    if attempt < m.attempt or m.settled == 's' then return -11 end
    if attempt > m.attempt then return -12 end
    if ARGV[1] ~= 'nack' and arg(2) == '1' and m.state ~= 'F' then return -11 end
    if ARGV[1] ~= 'ack' and topic.is_dead and m.state ~= 'F' then return -11 end
    if ARGV[1] == 'extend' and m.state ~= 'F' and topic.tenants then
        return topic.tenants.admits(topic, m) and 0 or -11
    end
    return 0
end

-- As rk_scope_has_topic: a dead-letter topic belongs to its topic.
local function is_in_scope(scope, name)
    local base = name
    while #base > 5 and base:sub(-5) == '/dead' do base = base:sub(1, -6) end
    for prefix in scope:gmatch('%Z+') do
        if base:sub(1, #prefix) == prefix or name == prefix then return true end
    end
    return false
end

local function has_foreign(home)
    if (#ARGV - IDS) % 2 == 1 or home.is_absent then return false end
    for i = IDS, #ARGV - 1, 2 do
        local topic = find(home, ARGV[i])
        if topic and not is_in_scope(ARGV[#ARGV], topic.name) then return true end
    end
    return false
end

-- How many bytes of results one ack may store.
local function results_max()
    if is_full then return SMALL_BYTES end
    local used, limit = memory_read()
    if not used or limit == 0 then return JOBS_ENDED_MAX end
    return math.min(math.max(limit - used, SMALL_BYTES), JOBS_ENDED_MAX)
end

-- One ack may give a large result to more jobs than a topic or Redis can keep. The last ones would
-- displace the first ones at once, so those are never written: Redis would buffer every copy for
-- its append-only file and its replicas.
local function find_displaced(home)
    local size, bytes, seen = #arg(5), 0, {}
    if home.is_absent or id_count == 1 or size * id_count <= SMALL_BYTES then return end
    local bytes_max = math.max(results_max(), size)
    if size * id_count <= bytes_max then return end
    for i = IDS + 2 * id_count - 2, IDS, -2 do
        local topic, m = find(home, ARGV[i])
        local is_acked = status_of(topic, m, tonumber(ARGV[i + 1])) == 0
        if is_acked and not seen[m.id] and job_of(topic, m) then
            seen[m.id], bytes = true, bytes + size
            displaced[m.id] = bytes > bytes_max
        end
    end
end

-- Follow-up messages and dead letters go to an outbox. An extend restarts a timer that can.
local function unwatched(home)
    if follow_ups == 0 then
        if ARGV[1] ~= 'nack' and ARGV[1] ~= 'extend' then return nil end
        if not home.is_extended and call('EXISTS', home.base .. ':moved') == 0 then return nil end
    end
    for i = IDS, home.is_absent and 0 or #ARGV - 1, 2 do
        local topic = find(home, ARGV[i])
        local answer = topic and (follow_ups > 0 or (topic.dead_topic or '') ~= '') and
            outboxes().unwatched(topic)
        if answer then return answer end
    end
    return nil
end

-- A worker whose progress report fails may fail its job. A full Redis therefore accepts a report
-- that is no larger than the last one, or than the job's part of SMALL_BYTES.
local function progress_grows()
    local size = #arg(5)
    if size * call('ZCARD', KEYS[1] .. ':jobs') <= SMALL_BYTES or size <= JOB_BYTES then
        return false
    end
    for i = IDS, #ARGV - 1, 2 do
        if call('HSTRLEN', KEYS[1] .. ':job:' .. ARGV[i], 'progress') < size then return true end
    end
    return false
end

-- Whether a full Redis has to reject the request. A pipeline can free memory only if its acks
-- pass, so follow-up messages are accepted while the outboxes that they enter hold little.
local function grows()
    if ARGV[1] == 'progress' then return progress_grows() end
    if follow_ups == 0 then return false end
    local base, bytes = call('HGET', KEYS[1] .. ':moved', ARGV[IDS]) or KEYS[1], 0
    for _, info in ipairs({base .. ':info', base .. ':dead:info'}) do
        bytes = bytes + (call('HGET', info, 'outbox_bytes') or 0)
    end
    return bytes >= SMALL_BYTES
end

local function main()
    local answer = repeated_answer()
    if answer then return answer end
    is_full = lacks_memory()
    begin(is_full and grows())
    forget()
    local home = topic_begin()
    if has_foreign(home) then
        return remember(refuse(-23, 'id', 'the token may not use the topic of a message'))
    end
    answer = unwatched(home)
    if answer then
        forget(true)
        return answer
    end
    local one = ARGV[1] == 'delete' and remove or settle[ARGV[1]]
    local statuses = {}
    if ARGV[1] == 'ack' then find_displaced(home) end
    for i = IDS, #ARGV - 1, 2 do
        local topic, m
        if not home.is_absent then topic, m = find(home, ARGV[i]) end
        local status = status_of(topic, m, tonumber(ARGV[i + 1]))
        if status == 0 then one(topic, m) end
        statuses[#statuses + 1] = status
    end
    if is_full and ARGV[1] == 'ack' then
        -- Twice what the ack can have added, so that draining lowers the used memory.
        jobs_evict(home, 2 * id_count * (JOB_BYTES + #arg(5)), SMALL_BYTES)
    end
    return remember(answer_of(unpack(statuses)))
end

return finish(main())
