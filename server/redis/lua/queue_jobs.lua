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
local JOB_TEXTS = {'topic', 'consumer', 'tries', 'reason', 'progress', 'result'}
local JOB_TRIES_MAX = 8                 -- the oldest go
local JOBS_ENDED_MAX = 64 * 2 ^ 20      -- bytes of those of a topic that ended; the oldest go
local JOBS_DROP_BATCH = 1000            -- keys in one UNLINK
local JOBS_LOOK_MS = 3600000            -- between two looks at one,
local JOBS_LOOKS_MAX = 256              -- of which a call does so many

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
    if m.number >= CLOCK_MIN then return math.min(m.number + EPOCH_MS, now) end
    return tonumber(call('HGET', home.base .. ':info', 'came_ms') or 0)
end

-- A delivery begins; the message's own counters are up to date.
local function job_taken(topic, m, consumer)
    local key, home = job_of(topic, m), job_home(topic, m)
    if not key and (topic.keep_ms == 0 or topic.is_dead) then return end
    local fields = {'attempts', text(m.attempt), 'taken', now_text, 'consumer', consumer}
    if not key then
        key = job_key(home, m.id)
        if home.jobs == 0 then set(home, 'jobs', 1) end
        call('ZADD', home.base .. ':jobs', now_text, m.id)
        for _, value in ipairs({'topic', topic.name, 'published', text(published_ms(home, m))}) do
            fields[#fields + 1] = value
        end
    end
    if topic.keep_ms ~= 0 then
        fields[#fields + 1] = 'keep_ms'
        fields[#fields + 1] = text(topic.keep_ms)
    end
    call('HSET', key, unpack(fields))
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

-- how is done or removed. What is over goes by itself, as do the lines of all when the last is.
local function job_end(home, id, how, at)
    local key, ended = job_key(home, id), home.base .. ':ended'
    call('ZREM', home.base .. ':jobs', id)
    local left = at + tonumber(call('HGET', key, 'keep_ms') or 0) - now
    if left <= 0 then
        call('UNLINK', key)
        return
    end
    local bytes = JOB_BYTES
    for _, field in ipairs(JOB_TEXTS) do
        bytes = bytes + math.ceil(call('HSTRLEN', key, field) / 16) * 16
    end
    call('HSET', key, 'state', how, 'ended', text(at))
    call('PEXPIRE', key, keep_ms(left))
    if call('EXISTS', ended) == 0 then set(home, 'jobs_bytes', 0) end
    for _, line in ipairs(call('ZRANGEBYSCORE', ended, '-inf', now_text, 'LIMIT', 0, 64)) do
        job_forget(home, line)
    end
    add(home, 'jobs', 1)
    add(home, 'jobs_bytes', bytes)
    call('ZADD', ended, text(now + left), format('%015.0f %s %.0f', home.jobs, id, bytes))
    call('PEXPIRE', ended, text(math.max(call('PTTL', ended), keep_ms(left) + 0)))
    while home.jobs_bytes > JOBS_ENDED_MAX do
        local oldest = call('ZRANGE', ended, 0, 0)[1]
        if not oldest then break end
        job_forget(home, oldest)
    end
end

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

-- The topic is dropped, and all its jobs with it.
local function jobs_drop(home)
    if home.jobs == 0 then return end
    for _, list in ipairs({home.base .. ':jobs', home.base .. ':ended'}) do
        for first = 0, call('ZCARD', list) - 1, JOBS_DROP_BATCH do
            local keys = call('ZRANGE', list, first, first + JOBS_DROP_BATCH - 1)
            for i, line in ipairs(keys) do
                keys[i] = job_key(home, line:match(' (%S+) ') or line)
            end
            call('UNLINK', unpack(keys))
        end
        call('UNLINK', list)
    end
    set(home, 'jobs', 0)
    set(home, 'jobs_bytes', 0)
end

-- The message goes; without an ack before, it was removed.
local function job_gone(topic, m, at)
    local key, home = job_of(topic, m)
    if key then job_end(home, m.id, 'removed', at) end
end

-- Where a message of that topic may stand: there, in the topic to which it was redriven, or among
-- the dead letters of either.
local function is_somewhere(home, id)
    for _, base in ipairs({home.base, call('HGET', home.base .. ':moved', id) or nil}) do
        if call('HEXISTS', base .. ':state', id) == 1 then return true end
        if call('HEXISTS', base .. ':dead:state', id) == 1 then return true end
    end
    return false
end

-- Ends jobs whose messages went without a word: those at which nobody looked for long, or, if
-- there are more jobs than `count` messages, the next ones.
local function jobs_look(home, count)
    if home.jobs == 0 then return end
    local jobs, before = home.base .. ':jobs', now - JOBS_LOOK_MS
    local live = call('ZCARD', jobs)
    if live > count + call('HLEN', home.base .. ':moved') then before = now end
    local ids = call('ZRANGEBYSCORE', jobs, '-inf', text(before), 'LIMIT', 0, JOBS_LOOKS_MAX)
    if #ids > 0 then begin() end
    for _, id in ipairs(ids) do
        if is_somewhere(home, id) then
            call('ZADD', jobs, now_text, id)
        else
            job_end(home, id, 'removed', now)
        end
    end
    if live == 0 and home.keep_ms == 0 and call('EXISTS', home.base .. ':ended') == 0 then
        begin()
        set(home, 'jobs', 0)
    end
end
