-- Part of all scripts of topics, after queue_ready.lua: what became of messages, for topics that
-- keep it (keep_ms). The rules are those of core/state/queues/jobs/jobs.c.
--
-- A job exists from the first delivery of its message on, while the message does and for keep_ms
-- after it. It stands with the topic that made the message: `jobs` has the ids of those that go
-- on, by when somebody last looked whether the message is still there, and `ended` the others, by
-- when they are over: a number that rises, id, bytes. In the topic `jobs` is 0 while there are none,
-- else one more than have ended, and `jobs_bytes` the sum of those. Nodes of 0.1.0 know no jobs;
-- what they end is found by such a look. While a job is in a dead_topic, its line is in `pinned`
-- instead of `ended`, so that newer jobs do not displace it. Without keep_ms, the first progress
-- creates a record that holds nothing else, and goes when the job ends.
--- @include "topic/queue_ready.lua"
local JOB_BYTES = 384                   -- counted beside its texts
local JOBS_KEPT_MIN = 2 ^ 16            -- bytes that every topic keeps, outside the reserve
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

-- A record is a table of strings, stored in msgpack: in the hash `:running`, and once it has an
-- `expires_at` in the table `job`. One from before format 3 `has_key`, and stays a hash of its own.
-- Without a stored record, the result has no fields.
local function job_load(home, id)
    local value = call('HGET', home.base .. ':running', id) or
        tables().read(tables().bucket(home.base, 'job', id), id)
    if value then return cmsgpack.unpack(value) end
    local fields = call('HGETALL', job_key(home, id))
    local job = {has_key = fields[1] and true or nil}
    for i = 1, #fields, 2 do job[fields[i]] = fields[i + 1] end
    return job
end

local function job_save(home, id, job)
    if job.has_key then
        local fields = {}
        for name, value in pairs(job) do
            if name ~= 'has_key' then fields[#fields + 1], fields[#fields + 2] = name, value end
        end
        call('HSET', job_key(home, id), unpack(fields))
    elseif job.expires_at then
        tables().write(tables().bucket(home.base, 'job', id), id, cmsgpack.pack(job), job.expires_at)
    else
        call('HSET', home.base .. ':running', id, cmsgpack.pack(job))
    end
end

local function job_delete(home, id)
    if call('HDEL', tables().bucket(home.base, 'job', id), id) == 1 then return end
    if call('HDEL', home.base .. ':running', id) == 0 then call('UNLINK', job_key(home, id)) end
end

-- The record of a message's job, and the topic that keeps it; nil: it has none.
local function job_of(topic, m)
    local home = job_home(topic, m)
    if home.jobs == 0 or not call('ZSCORE', home.base .. ':jobs', m.id) then return nil end
    return job_load(home, m.id), home
end

-- The job goes without a trace.
local function job_discard(topic, m)
    local job, home = job_of(topic, m)
    if not job then return end
    call('ZREM', home.base .. ':jobs', m.id)
    job_delete(home, m.id)
end

-- Lists a message that has no record yet, and returns the topic that keeps that.
local function job_begin(topic, m)
    local home = job_home(topic, m)
    if home.jobs == 0 then set(home, 'jobs', 1) end
    call('ZADD', home.base .. ':jobs', now_text, m.id)
    return home
end

-- When it was published. A message from before format 3 has no lead, so its number can be too late.
-- Those of another engine are as old as their topic is here.
local function published_ms(home, m)
    home.came_ms = home.came_ms or tonumber(call('HGET', home.base .. ':info', 'came_ms') or 0)
    if m.number < CLOCK_MIN then return home.came_ms end
    return math.max(home.came_ms, math.min(m.number - m.lead + EPOCH_MS, now))
end

-- The same for a message with first_at. It stays the same from one delivery to the next.
local function published_before(topic, m)
    return math.min(published_ms(job_home(topic, m), m), m.first_at)
end

-- It ended without an ack: how is failed or timed_out.
local function job_failed(topic, m, at, how, reason)
    local JOB_TRIES_MAX = 8 -- the oldest go
    local job, home = job_of(topic, m)
    if not job or not job.keep_ms then return end
    local tries = job.tries and cmsgpack.unpack(job.tries) or {}
    if #tries == JOB_TRIES_MAX or #tries > 0 and is_overdrawn() then table.remove(tries, 1) end
    tries[#tries + 1] = {tonumber(job.taken or 0), at, how, job.consumer or '', reason}
    job.tries, job.failures, job.reason = cmsgpack.pack(tries), text(m.failures), reason
    job_save(home, m.id, job)
end

local function job_forget(home, line)
    local id, bytes = line:match('^%d+ (%S+) (%d+)$')
    job_delete(home, id)
    if call('ZREM', home.base .. ':ended', line) == 0 then
        return call('ZREM', home.base .. ':pinned', line)
    end
    set(home, 'jobs_bytes', math.max(home.jobs_bytes - bytes, 0))
end

-- Deletes up to `limit` expired jobs. True: more may follow.
local function jobs_expire(home, limit)
    local ended = home.base .. ':ended'
    if call('EXISTS', ended) == 0 then
        begin()
        set(home, 'jobs_bytes', 0)
    end
    local lines = call('ZRANGEBYSCORE', ended, '-inf', now_text, 'LIMIT', 0, limit)
    for _, line in ipairs(lines) do
        begin()
        job_forget(home, line)
    end
    return #lines == limit
end

-- The memory that the topic's finished jobs take from the reserve.
local function jobs_footprint(home)
    local JOB_TABLE_BYTES = 768 -- what Redis needs in addition, if a text is not tiny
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

-- The lines of the `count` jobs that ended first. `:ended` is sorted by expiry, so the long-lived
-- records of dead letters are a second sequence in it.
local function jobs_oldest(home, count)
    local ended = home.base .. ':ended'
    if not home.is_extended then return call('ZRANGE', ended, 0, count - 1) end
    local edge = text(now + home.keep_ms)
    local lines = call('ZRANGEBYSCORE', ended, '-inf', edge, 'LIMIT', 0, count)
    for _, line in ipairs(call('ZRANGEBYSCORE', ended, '(' .. edge, '+inf', 'LIMIT', 0, count)) do
        lines[#lines + 1] = line
    end
    table.sort(lines)
    for i = #lines, count + 1, -1 do lines[i] = nil end
    return lines
end

-- Evicts `bytes` of the oldest finished jobs, while the topic has more than `kept` bytes of them.
-- The newest one stays, or with `ended_by` those that ended after that time. True: it stopped early.
local function jobs_evict(home, bytes, kept, ended_by)
    bytes = math.min(bytes, home.jobs_bytes - kept)
    if bytes <= 0 then return false end
    local ended, count, freed = home.base .. ':ended', 0, 0
    local lines = jobs_oldest(home, math.min(math.ceil(bytes / JOB_BYTES), JOBS_EVICT_MAX) + 1)
    local is_recent = false
    while freed < bytes and count < #lines - (ended_by and 0 or 1) do
        local id, size = lines[count + 1]:match('^%d+ (%S+) (%d+)$')
        is_recent = ended_by and tonumber(job_load(home, id).ended or 0) > ended_by
        if is_recent then break end
        begin()
        job_delete(home, id)
        count, freed = count + 1, freed + size
    end
    if count == 0 then return is_recent end
    call('ZREM', ended, unpack(lines, 1, count))
    set(home, 'jobs_bytes', math.max(home.jobs_bytes - freed, 0))
    return is_recent or count >= JOBS_EVICT_MAX
end

-- Six digits that follow the number in the line of a tenant's job. A scan finds those lines without
-- reading the records.
local function tenant_tag(tenant)
    return format('%06d', tonumber(redis.sha1hex(tenant):sub(1, 7), 16) % 1000000)
end

local function job_note_tenant(job, m)
    if (m.tenant or '') ~= '' then job.tenant = m.tenant end
end

-- how is done, dead or removed. What is over goes by itself, as do the lines of all when the last
-- is. The record stays for at least least_ms, if given, and can then end again.
local function job_close(home, id, job, how, at, least_ms)
    local ended = home.base .. (job.pinned and ':pinned' or ':ended')
    call('ZREM', home.base .. ':jobs', id)
    local left = at + math.max(tonumber(job.keep_ms or 0), least_ms or 0) - now
    if left <= 0 then
        job_delete(home, id)
        return
    end
    local bytes = JOB_BYTES
    for _, field in ipairs({'topic', 'consumer', 'tries', 'reason', 'progress', 'result', 'tenant'})
    do
        bytes = bytes + math.ceil(#(job[field] or '') / 16) * 16
    end
    jobs_expire(home, 64)
    add(home, 'jobs', 1)
    if not job.pinned then add(home, 'jobs_bytes', bytes) end
    local own_line = format('%015.0f%s %s %.0f', home.jobs,
        job.tenant and tenant_tag(job.tenant) or '', id, bytes)
    job.state, job.ended, job.line = how, text(at), least_ms and own_line
    if not job.has_key then
        call('HDEL', home.base .. ':running', id)
        job.expires_at = now + left
    end
    job_save(home, id, job)
    if job.has_key then call('PEXPIRE', job_key(home, id), keep_ms(left)) end
    call('ZADD', ended, text(now + left), own_line)
    call('PEXPIRE', ended, text(math.max(call('PTTL', ended), keep_ms(left) + 0)))
    while home.jobs_bytes > JOBS_ENDED_MAX do
        local oldest = jobs_oldest(home, 1)[1]
        if not oldest then break end
        job_forget(home, oldest)
    end
end

-- See core/api/contracts/debounce.h.
local function is_debounced(m) return is_hidden(m.group) and (m.source or '') == '' end

-- Whether the topic that made the message has its unique key, rather than the one it stands in.
local function has_key_at_home(m) return m.home ~= '' and not is_debounced(m) end

local function unique_hold(topic, m, scope, key)
    m.scope, m.unique = scope, key_stored(ARGV, key, m.tenant)
    call('HSET', topic.base .. ':unique', m.unique, m.id)
end

local function unique_release(topic, m)
    if m.scope == '0' then return end
    call('HDEL', (has_key_at_home(m) and m.home or topic.base) .. ':unique', m.unique)
    m.scope, m.unique = '0', ''
end

local announced -- how the last job ended or changed, and the IDs of those that did so in a row

local function job_announce(how, id)
    if not announced or announced.how ~= how then
        local ids = {how = how}
        defer(function() ended_announce(ARGV, how, ids) end)
        announced = ids
    end
    announced[#announced + 1] = id
end

-- The state, the attempts or the progress of a job may have changed.
local function job_changed(topic, m)
    if topic.is_waited == '2' then job_announce('pending', m.id) end
end

-- Every job ends here, as in rk_job_end: this updates its record, frees its unique key, counts it
-- in its set, notifies the source of a dead letter and reports the event. The caller then discards
-- or moves the message. `job` is the record if the caller has loaded it, or false. The other
-- arguments are those of job_close.
local function job_end(topic, m, how, at, job, least_ms)
    if job == nil then job = job_of(topic, m) end
    if job then
        job_note_tenant(job, m)
        job_close(job_home(topic, m), m.id, job, how, at, least_ms)
    end
    unique_release(topic, m)
    local root = topic.is_dead and topic_open(strip(topic.base), false) or topic
    if root.jobsets then root.jobsets.count(root, topic, m, how, at) end
    if (root.has_steps or topic.has_steps) and how ~= 'dead' and not m.fate and not m.is_absent then
        letters().step_ended(topic, body_load(topic, m))
    end
    if m.source and m.source ~= '' then letters().ended(topic, m, m.fate or how) end
    -- A worker may start to watch its job only after the removal.
    if how == 'removed' and (m.attempt or 0) > 0 then
        job_announce('revoked', m.id)
    elseif topic.is_waited then
        job_announce(how, m.id)
    end
end

-- For job_end, in place of a message that is no longer there. `tag` names its row in a set.
local function message_absent(home, id, tag)
    return {id = id, home = home.base, scope = '0', is_absent = true, tag = tag}
end
