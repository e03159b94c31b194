-- The commands for the API that `rukun` and `rukun.resty` have in common.

local json = require "rukun.json"
local protocol = require "protocol"
local versions = require "rukun.versions"

local check, decode, encode = protocol.check, protocol.decode, protocol.encode
local seconds, milliseconds = protocol.seconds, protocol.milliseconds

local operations, clients, locks, jobs = {}, {}, {}, {}
local common = { operations = operations, clients = clients, locks = locks, jobs = jobs }

function operations.call(command)
    local fields = assert(json.decode(command.fields))
    return { response = json.encode((check(clients[command.client]:call(command.method, fields)))) }
end

-- locks ----------------------------------------------------------------------------------

function common.lock_options(command)
    return {
        wait = seconds(command.wait_ms), lease = seconds(command.lease_ms), owner = command.owner,
        max_hold = seconds(command.max_hold_ms), priority = command.priority,
        shared = command.shared,
    }
end

--- Takes the results of an acquire. Keeps the lock, and returns the command's result.
function common.granted(command, ...)
    local lock = check(...)
    locks[command.id] = lock
    return { fence = lock.fence, owner = lock.owner }
end

operations["lock.release"] = function(command) check(locks[command.lock]:release()) end

operations["lock.extend"] = function(command)
    check(locks[command.lock]:extend(seconds(command.lease_ms)))
end

operations["lock.state"] = function(command)
    local lock = locks[command.lock]
    return { held = lock:check() == true, left_ms = math.floor(lock:left() * 1000),
             fence = lock.fence }
end

local function election_of(command) return clients[command.client]:election(command.election) end
common.election_of = election_of

operations["election.resign"] = function(command) check(locks[command.lock]:resign(command.to)) end

operations["election.leader"] = function(command)
    local value, fence, code, details = election_of(command):leader()
    if code == "not_found" then return { found = false } end
    check(value, fence, code, details)
    return { found = true, value = value, fence = fence }
end

-- queues ---------------------------------------------------------------------------------

function common.queue_of(command)
    local client = clients[command.client]
    return command.topics and client:queues(command.topics) or client:queue(command.topic)
end
local queue_of = common.queue_of

--- Keeps the job, and returns its description.
function common.received(job)
    jobs[job.id] = job
    return { id = job.id, message_id = job.message_id, attempt = job.attempt, topic = job.topic,
             data = encode(job.data), headers = job.headers, tenant = job.tenant,
             failures = job.failures, group = job.group, priority = job.priority,
             published_at = job.published_at, is_final = job.is_final }
end

operations["queue.publish"] = function(command)
    local data, raw = decode(command.data)
    local queue, options = queue_of(command), {
        raw = raw, id = command.publish_id, delay = seconds(command.delay_ms),
        priority = command.priority, group = command.group, tenant = command.tenant,
        jobset = command.jobset,
        headers = command.headers, unique = command.unique, fence = command.fence,
        replace = command.replace, delay_max = seconds(command.delay_max_ms),
    }
    if not command.detailed then return { message_id = check(queue:publish(data, options)) } end
    local published = check(queue:publish_detailed(data, options))
    return { message_id = published.id, duplicate = published.duplicate,
             replaced = published.replaced }
end

operations["queue.take"] = function(command)
    local taken = check(queue_of(command):take({
        wait = seconds(command.wait_ms, math.huge), max = command.max,
        visibility = seconds(command.visibility_ms), keepalive = command.keepalive or nil,
        failures = rawget(_G, "ngx") and true, -- an option only in rukun.resty
    }))
    for i, job in ipairs(taken) do taken[i] = common.received(job) end
    return { jobs = taken }
end

function common.tenant_name(name)
    local sdk = package.loaded["rukun.resty"] or package.loaded.rukun
    return name == "-" and sdk.NO_TENANT or name
end

function common.follow_ups(items)
    for _, item in ipairs(items or {}) do
        item.data, item.raw = decode(item.data)
        item.tenant = common.tenant_name(item.tenant)
    end
    return { publish = items }
end

operations["job.ack"] = function(command)
    local result = command.value and decode(command.value)
    check(jobs[command.job]:ack(result, common.follow_ups(command.publish)))
end

operations["job.nack"] = function(command)
    check(jobs[command.job]:nack(seconds(command.delay_ms), command.reason))
end

operations["job.reject"] = function(command) check(jobs[command.job]:reject(command.reason)) end

operations["job.release"] = function(command) check(jobs[command.job]:release()) end

operations["job.extend"] = function(command)
    check(jobs[command.job]:extend(seconds(command.visibility_ms)))
end

operations["job.snooze"] = function(command)
    check(jobs[command.job]:snooze(seconds(command.delay_ms)))
end

operations["queue.cancel"] = function(command)
    return { existed = check(queue_of(command):cancel(command.message_id)) }
end

local function described(...)
    local job = check(...)
    return { state = job.state, attempts = job.attempts, failures = job.failures,
             successor = job.id, replaced_by = job.replaced_by, waiting_for = job.waiting_for,
             reason = job.reason, result = job.result ~= nil and encode(job.result) or nil }
end

operations["queue.status"] = function(command)
    return described(queue_of(command):status(command.message_id))
end

operations["queue.wait"] = function(command)
    return described(queue_of(command):wait(command.message_id, seconds(command.wait_ms)))
end

operations["queue.updates"] = function(command)
    for job, message, code, details in queue_of(command):updates(command.message_id) do
        check(job or nil, message, code, details)
        protocol.send_event(command, { state = job.state, attempts = job.attempts,
                                       progress = encode(job.progress or json.null) })
    end
end

operations["queue.redrive"] = function(command)
    return { moved = check(queue_of(command):redrive()).count }
end

operations["queue.subscribe"] = function(command)
    check(queue_of(command):subscribe(command.to, command.filter, { force = command.force }))
end

operations["queue.unsubscribe"] = function(command)
    return { deleted = check(queue_of(command):unsubscribe(command.to)) }
end

operations["queue.subscriptions"] = function(command)
    local topics = {}
    for i, item in ipairs((check(queue_of(command):subscriptions()))) do topics[i] = item.to end
    return { to = topics }
end

local function keys_of(command)
    local queue = queue_of(command)
    return command.tenant and queue:tenant(common.tenant_name(command.tenant)) or queue
end

operations["queue.status_by_key"] = function(command)
    local job = check(keys_of(command):status_by_key(command.unique))
    return { message_id = job.id, state = job.state }
end

operations["queue.cancel_by_key"] = function(command)
    return { existed = check(keys_of(command):cancel_by_key(command.unique)) }
end

-- plans, pauses and selections -----------------------------------------------------------

local function selection_of(command)
    local queue = queue_of(command)
    return command.by and queue[command.by](queue, command.name) or queue
end

local function tenant_of(command) return queue_of(command):tenant(command.name) end

operations["queue.set_rates"] = function(command)
    check(queue_of(command):configure({
        rate_max = command.rate_max, rate_period_ms = command.rate_period_ms,
        tenant_rate_max = command.rate_max, tenant_rate_period_ms = command.rate_period_ms,
    }))
end

operations["queue.pause"] = function(command)
    check(selection_of(command):pause(seconds(command.for_ms)))
end

operations["queue.resume"] = function(command) check(selection_of(command):resume()) end

operations["selection.peek"] = function(command)
    local lines = check(selection_of(command):peek({ dead = command.dead, limit = command.count }))
    for i, line in ipairs(lines) do lines[i] = line.message_id end
    return { message_ids = lines }
end

operations["selection.redrive"] = function(command)
    return { count = check(selection_of(command):redrive({ to = command.to })) }
end

operations["selection.remove"] = function(command)
    local options = { state = command.state, dead = command.dead, finished = command.finished }
    return { count = check(selection_of(command):remove(options)) }
end

operations["tenant.set_plan"] = function(command)
    check(tenant_of(command):set_plan({
        in_flight_max = command.in_flight_max, rate_max = command.rate_max,
        rate_period = seconds(command.rate_period_ms),
    }))
end

operations["tenant.remove_plan"] = function(command) check(tenant_of(command):remove_plan()) end

operations["tenant.counts"] = function(command)
    local counts = check(tenant_of(command):counts())
    return { ready = counts.ready, in_flight = counts.in_flight }
end

operations["queue.controls"] = function(command)
    return { items = check(queue_of(command):controls()) }
end

operations["queue.blocked_groups"] = function(command)
    return { items = check(queue_of(command):blocked_groups()) }
end

-- schedules and rate limiters ------------------------------------------------------------

local function schedule_of(command) return clients[command.client]:schedule(command.name) end

operations["schedule.set"] = function(command)
    local data, raw = decode(command.data)
    local _, next_at = check(schedule_of(command):set({
        topic = command.topic, data = data, raw = raw, every = seconds(command.every_ms),
        cron = command.cron, timezone = command.timezone,
    }))
    return { next_at_ms = milliseconds(next_at or 0) }
end

operations["schedule.pause"] = function(command) check(schedule_of(command):pause()) end

operations["schedule.resume"] = function(command) check(schedule_of(command):resume()) end

operations["schedule.run"] = function(command) check(schedule_of(command):run()) end

operations["schedule.delete"] = function(command)
    return { deleted = check(schedule_of(command):delete()) }
end

operations["schedule.list"] = function(command)
    local schedules = {}
    for i, item in ipairs((check(clients[command.client]:schedules(command.prefix)))) do
        schedules[i] = { name = item.name, paused = item.paused == true }
    end
    return { schedules = schedules }
end

local function take_tokens(command, wait)
    local limiter = clients[command.client]:limiter(command.name, {
        rate = command.rate, per = seconds(command.per_ms), burst = command.burst })
    local allowed, details = check(limiter:take({ cost = command.cost, wait = wait }))
    return { allowed = allowed, remaining = details.remaining,
             retry_after_ms = milliseconds(details.retry_after) }
end

operations["limit.take"] = function(command) return take_tokens(command, nil) end

operations["limit.wait"] = function(command)
    return take_tokens(command, seconds(command.wait_ms, math.huge))
end

-- caches ---------------------------------------------------------------------------------

local function cache_of(command)
    return clients[command.client]:cache(command.cache, { near = command.near })
end

operations["cache.put"] = function(command)
    local value, raw = decode(command.value)
    return { version = check(cache_of(command):put(command.key, value, {
        raw = raw, ttl = seconds(command.ttl_ms), if_version = command.if_version,
        if_absent = command.if_absent, fence = command.fence, tags = command.tags,
    })) }
end

operations["cache.put_many"] = function(command)
    local entries, raw = {}, nil
    for i, key in ipairs(command.keys) do entries[key], raw = decode(command.items[i]) end
    return { versions = check(cache_of(command):put_many(entries, {
        raw = raw, ttl = seconds(command.ttl_ms), tags = command.tags })) }
end

operations["cache.invalidate_tags"] = function(command)
    check(cache_of(command):invalidate_tags(command.tags))
    return {}
end

operations["cache.get"] = function(command)
    local value, version = check(cache_of(command):get(command.key))
    if value == nil then return { found = false } end
    return { found = true, value = encode(value), version = version }
end

operations["cache.delete"] = function(command)
    return { deleted = check(cache_of(command):delete(command.key)) }
end

operations["cache.add"] = function(command)
    local delta = decode(command.delta)
    return { value = encode(check(cache_of(command):add(command.key, delta))) }
end

--- call_harness(command, event) writes the event, and returns the `resume` message.
function common.add_fill(call_harness)
    local function log_error(message) io.stderr:write("on_error: ", tostring(message), "\n") end

    operations["cache.fill"] = function(command)
        local cache = clients[command.client]:cache(command.cache)
        local function compute()
            local resume = call_harness(command, {})
            if resume.fail and resume.returned then return nil, resume.fail, "callback" end
            if resume.fail then protocol.fail("callback", resume.fail) end
            return resume.value and (decode(resume.value))
        end
        local options = { ttl = seconds(command.ttl_ms), wait = seconds(command.wait_ms),
                          stale = seconds(command.stale_ms),
                          stale_if_error = seconds(command.stale_if_error_ms),
                          on_error = command.on_error and log_error, tags = command.tags }
        local function read() return cache:fill(command.key, compute, options) end
        if command.arguments then
            options.name = "fill"
            read = cache:memoize(compute, options)
        end
        local arguments = assert(json.decode(command.arguments or "[]"))
        local count = #arguments
        for i = 1, count do
            if arguments[i] == json.null then arguments[i] = nil end
        end
        local results = versions.pack(read(versions.unpack(arguments, 1, count)))
        local value, message = check(versions.unpack(results, 1, 4))
        -- They would become further arguments in a call such as table.insert(list, read()).
        if message == nil and results.n > 1 then protocol.fail("driver", "too many results") end
        return { value = value ~= nil and encode(value) or nil }
    end
end

return common
