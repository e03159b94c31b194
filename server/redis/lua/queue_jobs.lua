-- Part of all scripts of topics, after queue_ready.lua: what became of messages, for topics that
-- keep it (keep_ms). The rules are those of core/state/queues/jobs.c.
--
-- A job exists from the first delivery of its message on, while the message does and for keep_ms
-- after it. It stands with the topic that made the message: `jobs` has the ids of those that go
-- on, by when somebody last looked whether the message is still there, and `ended` the others, by
-- when they are over: a number that rises, id, bytes. In the topic `jobs` is 0 while there are none,
-- else one more than have ended, and `jobs_bytes` the sum of those. Nodes of 0.1.0 know no jobs;
-- what they end, and what a purge of very many leaves, is found by such a look.
local JOB_BYTES = 384                   -- counted beside its texts
local JOB_TABLE_BYTES = 768             -- what Redis needs in addition, if a text is not tiny
local JOBS_KEPT_MIN = 2 ^ 16            -- bytes that every topic keeps, outside the reserve
local JOB_TRIES_MAX = 8                 -- the oldest go
local JOBS_ENDED_MAX = 64 * 2 ^ 20      -- bytes of those of a topic that ended; the oldest go
local JOBS_EVICT_MAX = 2000             -- in one call

local function strip(base)
    while base:sub(-5) == ':dead' do base = base:sub(1, -6) end
    return base
end

local function job_home(topic, m)
    local base = m.home ~= '' and m.home or strip(topic.base)
    return topic_open(base, base:sub(-5) == ':dead')
end

local function job_key(home, id) return home.base .. ':job:' .. id end

-- The key of a message's job, and the topic that keeps it; nil: it has none.
local function job_of(topic, m)
    local home = job_home(topic, m)
    if home.jobs == 0 or not call('ZSCORE', home.base .. ':jobs', m.id) then return nil end
    return job_key(home, m.id), home
end

-- When it was published, as its number says: never later than now, though numbers run ahead of the
-- clock where a topic takes more than one a millisecond. Those of another engine are as old as
-- their topic is here.
local function published_ms(home, m)
    home.came_ms = home.came_ms or tonumber(call('HGET', home.base .. ':info', 'came_ms') or 0)
    if m.number < CLOCK_MIN then return home.came_ms end
    return math.max(home.came_ms, math.min(m.number + EPOCH_MS, now))
end

-- The same for a message with first_at. It stays the same from one delivery to the next.
local function published_before(topic, m)
    return math.min(published_ms(job_home(topic, m), m), m.first_at)
end

-- It ended without an ack: how is failed or timed_out.
local function job_failed(topic, m, at, how, reason)
    local key = job_of(topic, m)
    if not key then return end
    local taken, consumer, tries = unpack(call('HMGET', key, 'taken', 'consumer', 'tries'))
    tries = tries and cmsgpack.unpack(tries) or {}
    if #tries == JOB_TRIES_MAX then table.remove(tries, 1) end
    tries[#tries + 1] = {tonumber(taken or 0), at, how, consumer or '', reason}
    call('HSET', key, 'tries', cmsgpack.pack(tries), 'failures', text(m.failures),
        'reason', reason)
end

local function job_forget(home, line)
    local id, bytes = line:match('^%d+ (%S+) (%d+)$')
    call('ZREM', home.base .. ':ended', line)
    call('UNLINK', job_key(home, id))
    set(home, 'jobs_bytes', math.max(home.jobs_bytes - bytes, 0))
end

-- Redis expires the records by itself. This takes the next ones out of `jobs_bytes`.
local function jobs_expire(home)
    local ended = home.base .. ':ended'
    if call('EXISTS', ended) == 0 then
        begin()
        set(home, 'jobs_bytes', 0)
    end
    for _, line in ipairs(call('ZRANGEBYSCORE', ended, '-inf', now_text, 'LIMIT', 0, 64)) do
        begin()
        job_forget(home, line)
    end
end

-- The bytes that count toward maxmemory, and that limit or 0. nil without the INFO permission.
local function memory_read()
    local info = redis.pcall('INFO', 'memory')
    if type(info) ~= 'string' then return nil end
    local function field(name) return tonumber(info:match('\n' .. name .. ':(%d+)')) or 0 end
    return field('used_memory') - field('mem_not_counted_for_evict'), field('maxmemory')
end

-- The memory that the topic's finished jobs take from the reserve.
local function jobs_footprint(home)
    if home.jobs_bytes <= JOBS_KEPT_MIN then return 0 end
    return home.jobs_bytes + JOB_TABLE_BYTES * call('ZCARD', home.base .. ':ended')
end

-- The `jobs_bytes` that a topic keeps however full Redis is. Their footprint is what the node has
-- given the topic (queues_allowance.c), or else the whole reserve.
local function jobs_allowance(home, given, limit)
    local reserve, footprint = (limit or 0) / RK_JOBS_DIVISOR, jobs_footprint(home)
    if footprint == 0 then return JOBS_KEPT_MIN end
    local part = math.min(tonumber(given) or reserve, reserve) / footprint
    return math.max(part * home.jobs_bytes, JOBS_KEPT_MIN)
end

-- Evicts `bytes` of the oldest finished jobs, while the topic has more than `kept` bytes of them.
-- The newest one stays, or with `ended_by` those that ended after that time. True: it stopped early.
local function jobs_evict(home, bytes, kept, ended_by)
    bytes = math.min(bytes, home.jobs_bytes - kept)
    if bytes <= 0 then return false end
    local ended, keys, freed = home.base .. ':ended', {}, 0
    local lines = call('ZRANGE', ended, 0, math.min(math.ceil(bytes / JOB_BYTES), JOBS_EVICT_MAX))
    local is_recent = false
    while freed < bytes and #keys < #lines - (ended_by and 0 or 1) do
        local id, size = lines[#keys + 1]:match('^%d+ (%S+) (%d+)$')
        is_recent = ended_by and tonumber(call('HGET', job_key(home, id), 'ended') or 0) > ended_by
        if is_recent then break end
        keys[#keys + 1], freed = job_key(home, id), freed + size
    end
    if #keys == 0 then return is_recent end
    begin()
    call('UNLINK', unpack(keys))
    call('ZREMRANGEBYRANK', ended, 0, #keys - 1)
    set(home, 'jobs_bytes', math.max(home.jobs_bytes - freed, 0))
    return is_recent or #keys >= JOBS_EVICT_MAX
end

-- how is done, dead or removed. What is over goes by itself, as do the lines of all when the last
-- is. The record stays for at least least_ms, if given, and can then end again.
local function job_end(home, id, how, at, least_ms)
    local key, ended = job_key(home, id), home.base .. ':ended'
    call('ZREM', home.base .. ':jobs', id)
    local left = at + math.max(tonumber(call('HGET', key, 'keep_ms') or 0), least_ms or 0) - now
    if left <= 0 then
        call('UNLINK', key)
        return
    end
    local bytes = JOB_BYTES
    for _, field in ipairs({'topic', 'consumer', 'tries', 'reason', 'progress', 'result'}) do
        bytes = bytes + math.ceil(call('HSTRLEN', key, field) / 16) * 16
    end
    call('HSET', key, 'state', how, 'ended', text(at))
    call('PEXPIRE', key, keep_ms(left))
    jobs_expire(home)
    add(home, 'jobs', 1)
    add(home, 'jobs_bytes', bytes)
    local own_line = format('%015.0f %s %.0f', home.jobs, id, bytes)
    call('ZADD', ended, text(now + left), own_line)
    if least_ms then call('HSET', key, 'line', own_line) end
    call('PEXPIRE', ended, text(math.max(call('PTTL', ended), keep_ms(left) + 0)))
    while home.jobs_bytes > JOBS_ENDED_MAX do
        local oldest = call('ZRANGE', ended, 0, 0)[1]
        if not oldest then break end
        job_forget(home, oldest)
    end
end

-- The message goes; without an ack before, it was removed.
local function job_gone(topic, m, at)
    local key, home = job_of(topic, m)
    if key then job_end(home, m.id, 'removed', at) end
end
