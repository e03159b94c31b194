-- Topic settings, subscriptions, schedules, rate limiters and quotas: the methods that `rukun`
-- and `rukun.resty` share. They use only client:call.

local json = require "rukun.json"
local options_of = require "rukun.options"
local selection = require "rukun.selection"

local milliseconds, check, set = options_of.milliseconds, options_of.check, options_of.set

local PAGE = 1000
local WAIT_SECONDS_MAX = 60 -- of one HTTP request

local Client, Queue = {}, {}

local function with(fields, more)
    for name, value in pairs(more or {}) do fields[name] = value end
    return fields
end

-- Like `with`, but a limit of math.huge becomes 0, which means no limit.
local function with_limits(fields, more)
    for name, value in pairs(with(fields, more)) do
        if value == math.huge and tostring(name):find("_max$") then fields[name] = 0 end
    end
    return fields
end

-- One field of a response; or nil, message, code, details.
local function field(name, response, ...)
    if not response then return nil, ... end
    return response[name]
end

-- The items of all pages of a listing; or nil, message, code, details.
local function list(client, operation, name, fields)
    local items = json.array()
    fields.limit = PAGE
    repeat
        local page, message, code, details = client:call(operation, fields)
        if not page then return nil, message, code, details end
        for _, item in ipairs(page[name]) do items[#items + 1] = item end
        fields.after = page.after
    until not page.after
    return items
end

local function prefixed(prefix)
    return { prefix = prefix ~= "" and prefix or nil }
end

-- topics ---------------------------------------------------------------------------------

-- The fields of a request about the whole topic. A selector is rejected, because the same code
-- would reach the whole topic on the day that its value is nil.
local function whole_topic(queue, fields)
    local request = with({ topic = queue.topic }, fields)
    if request.tenant ~= nil or request.group ~= nil then
        error("use queue:tenant(name) or queue:group(name) to select messages", 3)
    end
    return request
end

for _, verb in ipairs({ "info", "stats", "resume", "purge" }) do
    Queue[verb] = function(self, fields)
        return self.client:call("queue." .. verb, whole_topic(self, fields))
    end
end

--- Stops delivery for `duration` seconds (nil: until resume). Publishing still works.
function Queue:pause(duration)
    local fields = type(duration) == "table" and duration or
        { for_ms = selection.pause_ms(duration) }
    return self.client:call("queue.pause", whole_topic(self, fields))
end

Queue.tenant, Queue.group = selection.tenant, selection.group

--- The paused groups, and then the tenants with a plan or a pause, as queue.controls returns them.
function Queue:controls()
    return list(self.client, "queue.controls", "controls", { topic = self.topic })
end

--- The groups whose first message is in flight, paused or delayed, as queue.groups returns them.
function Queue:blocked_groups()
    return list(self.client, "queue.groups", "groups", { topic = self.topic })
end

--- Changes the settings that are given, with the names and units of queue.configure. For a limit,
--- 0 or math.huge means none. dead_topic = "" restores the topic's own dead-letter queue.
function Queue:configure(settings)
    self.visibility_expires = nil
    return self.client:call("queue.configure", with_limits({ topic = self.topic }, settings))
end

--- Requeues all dead letters that exist now: { ok = true, count = N }, or nil, message, code.
--- fields: to (any topic), limit, ids. It stops early if the destination is full.
function Queue:redrive(fields)
    local request = whole_topic(self, fields)
    local limit = request.limit or math.huge
    local wanted, total = limit, 0
    if request.ids or type(limit) ~= "number" or limit <= PAGE then
        local page, message, code, details = self.client:call("queue.redrive", request)
        if not page then return nil, message, code, details end
        if request.ids or not page.more then return page end
        total = page.count
    else
        -- Counted first, because messages that fail again would keep the loop going forever. The
        -- dead letters in a dead_topic count as ordinary messages.
        local info, message, code, details = self:info({ topic = (self.topic:gsub("/dead$", "")) })
        if not info and code ~= "forbidden" then return nil, message, code, details end
        local dead = info and info.dead + (info.ready or 0) + (info.delayed or 0) or math.huge
        wanted = math.min(dead, limit)
    end
    repeat
        request.limit = math.max(math.min(wanted - total, PAGE), 1)
        local page, message, code, details = self.client:call("queue.redrive", request)
        if not page then
            if total > 0 and details then details.outcome = "unknown" end
            return nil, message, code, details
        end
        total = total + page.count
    until (page.count < request.limit and not page.more) or total >= wanted
    return { ok = true, count = total }
end

local subscribe_known = set("force")

--- From now on, copies each matching message of this topic to the topic `to`. filter: conditions
--- on headers, such as { region = { "eu", "us" }, type = { prefix = "order." } }.
--- options: force, for a first subscription to a topic that is paused, has limits on delivery or
--- has a consumer. Returns true, or nil, message, code.
function Queue:subscribe(to, filter, options)
    local fields = { topic = self.topic, to = to, filter = filter }
    return field("ok", self.client:call("queue.subscribe",
                                        with(fields, check(options, subscribe_known))))
end

--- Whether the subscription existed; or nil, message, code.
function Queue:unsubscribe(to)
    return field("deleted", self.client:call("queue.unsubscribe", { topic = self.topic, to = to }))
end

--- The subscriptions of this topic, each with topic, to, filter and created_at.
function Queue:subscriptions()
    return list(self.client, "queue.subscriptions", "subscriptions", { topic = self.topic })
end

--- The subscriptions of all topics.
function Client:subscriptions()
    return list(self, "queue.subscriptions", "subscriptions", {})
end

--- The `limit` (100) largest tenants, each with tenant, ready, delayed, in_flight and bytes, and
--- the number of all tenants; or nil, message, code.
function Queue:tenants(limit)
    local response, message, code, details =
        self.client:call("queue.tenants", { topic = self.topic, limit = limit })
    if not response then return nil, message, code, details end
    return response.tenants, response.count
end

--- The destinations that messages wait to be moved to, each with to, count, bytes and oldest_ms.
function Queue:outbox()
    return list(self.client, "queue.outbox", "outboxes", { topic = self.topic })
end

--- The recent consumers, each with consumer, address, waiting and last_seen_at.
function Queue:consumers()
    return field("consumers", self.client:call("queue.consumers", { topic = self.topic }))
end

local peek_known = set("state", "dead", "limit", "after", "search")

--- One page of messages as queue.peek returns them, and the next page's `after` if there is one;
--- or nil, message, code. options: state ("ready", "delayed" or "in_flight"), dead, limit, after,
--- search (a text in the payload or failure reason; a page can then be empty and have an `after`).
function Queue:peek(options)
    local response, message, code, details =
        self.client:call("queue.peek", with({ topic = self.topic }, check(options, peek_known)))
    if not response then return nil, message, code, details end
    return response.messages, response.after
end

--- The job with that message ID, as queue.job returns it; or nil, message, code.
function Queue:status(id)
    return self.client:call("queue.job", { topic = self.topic, id = id })
end

--- Like status, for the job that holds a unique key. It also has the job's `id`. In a topic
--- with jobs of tenants, a miss is invalid; use queue:tenant(name):status_by_key there.
function Queue:status_by_key(key)
    return self.client:call("queue.job", { topic = self.topic,
                                           unique_key = selection.required_name(key, "key") })
end

--- Deletes the job in any state. Returns whether it existed; or nil, message, code.
function Queue:cancel(id)
    return selection.cancel(self.client, { topic = self.topic, id = id })
end

--- Like cancel, for the job that holds a unique key, and a debounced job that it waits for.
function Queue:cancel_by_key(key)
    return selection.cancel(self.client, { topic = self.topic,
                                           unique_key = selection.required_name(key, "key") })
end

local ended_states = set("done", "dead", "removed", "complete", "cancelled", "expired")
local outages = set("unavailable", "connect", "unknown_outcome", "not_leader", "dropped")

-- Repeats a long poll until is_final(response), or until the time `ends`. A node can respond before
-- the time is up, and an outage can outlast one request. A client with `long_poll` decides how a
-- request is sent.
local function wait_until(is_final, client, operation, fields, ends, now)
    local function request() return client:call(operation, fields) end
    local send = client.long_poll or function() return request() end
    while true do
        local began = now()
        local seconds = math.min(math.max(ends - began, 0), WAIT_SECONDS_MAX)
        fields.wait_ms = seconds > 0 and math.ceil(seconds * 1000) or fields.after_revision and 1
        local status, message, code, details = send(ends, request)
        if status and (is_final(status) or now() >= ends) then return status end
        if not status and not (outages[code] and began + seconds <= now() and now() < ends) then
            return nil, message, code, details
        end
    end
end

local function has_ended(status) return ended_states[status.state] end

local function end_of(timeout_ms, now)
    return timeout_ms and now() + timeout_ms / 1000 or math.huge
end

local function wait_for_end(client, operation, fields, timeout_ms, now)
    return wait_until(has_ended, client, operation, fields, end_of(timeout_ms, now), now)
end

-- Returns read(id), unless that job was replaced. The status of its last successor has an `id`.
local function read_successor(read, id)
    local status, message, code, details = read(id)
    while status and status.replaced_by do
        id = status.replaced_by
        status, message, code, details = read(id)
        if status then status.id = id end
    end
    if status then return status end
    return nil, message, code, details
end

-- The status after `last`, nothing if the job is gone, or nil, message, code, details.
local function next_update(queue, id, last, ends, now)
    local function has_changed(status) return status.revision ~= last.revision end
    local fields = { topic = queue.topic, id = id, after_revision = last.revision }
    local status, message, code, details =
        wait_until(has_changed, queue.client, "queue.job", fields, ends, now)
    if code == "not_found" then return nil end
    if status and not has_changed(status) then
        return nil, "job " .. id .. " is still " .. status.state, "wait_timeout"
    end
    return status, message, code, details
end

--- The holders and waiters of a lock. A holder has owner, fence, session_name and granted_at.
function Client:lock_info(name)
    return self:call("lock.info", { resource = name })
end

-- schedules ------------------------------------------------------------------------------

local Schedule = {}
Schedule.__index = Schedule
Schedule.__name = "rukun.Schedule"

local BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

local function base64(bytes)
    return (bytes:gsub("..?.?", function(group)
        local a, b, c = group:byte(1, 3)
        local number, text = a * 65536 + (b or 0) * 256 + (c or 0), ""
        for place = 0, #group do
            local digit = math.floor(number / 64 ^ (3 - place)) % 64 + 1
            text = text .. BASE64:sub(digit, digit)
        end
        return text .. ("="):rep(3 - #group)
    end))
end

local schedule_known = set("cron", "every", "timezone", "topic", "data", "raw", "headers",
                           "priority", "group", "tenant", "ttl", "missed", "overlap")

--- Creates or replaces the schedule. Returns true and the next firing time in seconds since 1970;
--- or nil, message, code. options: cron or every (seconds), timezone, topic, missed ("once", "skip"
--- or "all"), overlap ("allow" or "skip"); and for the message data, raw, headers, priority,
--- group, tenant and ttl.
function Schedule:set(options)
    options = check(options, schedule_known)
    local fields = with({ name = self.name }, options)
    fields.every, fields.ttl, fields.raw = nil, nil, nil
    fields.tenant = selection.tenant_of(options.tenant)
    fields.every_ms = milliseconds(options.every, "every")
    fields.ttl_ms = milliseconds(options.ttl, "ttl")
    if options.raw then
        if type(options.data) ~= "string" then
            error("raw data: expected string, got " .. type(options.data), 2)
        end
        fields.data, fields.data_base64 = nil, base64(options.data)
    end
    local response, message, code, details = self.client:call("schedule.set", fields)
    if not response then return nil, message, code, details end
    return true, response.next_at and response.next_at / 1000
end

-- pause and resume return true, run the message ID, and delete whether the schedule existed.
for verb, result in pairs({ pause = "ok", resume = "ok", run = "id", delete = "deleted" }) do
    Schedule[verb] = function(self)
        local response, message, code, details =
            self.client:call("schedule." .. verb, { name = self.name })
        if not response then return nil, message, code, details end
        if response[result] == nil then return true end
        return response[result]
    end
end

--- The schedule of that name. No I/O.
function Client:schedule(name)
    return setmetatable({ client = self, name = name }, Schedule)
end

--- The schedules whose names start with `prefix`, as schedule.list returns them.
function Client:schedules(prefix)
    return list(self, "schedule.list", "schedules", prefixed(prefix))
end

-- rate limiters and quotas ---------------------------------------------------------------

local Limiter = {}
Limiter.__index = Limiter
Limiter.__name = "rukun.Limiter"

local limiter_known, take_known = set("rate", "per", "burst"), set("cost", "wait")

--- Takes options.cost (1) tokens. Returns whether that was allowed, and a table with remaining
--- and retry_after (seconds); or nil, message, code. options.wait: seconds to wait for the tokens
--- (default 0; math.huge: forever). It returns false as soon as the wait cannot succeed.
function Limiter:take(options)
    options = check(options, take_known)
    local fields = with({ cost = options.cost }, self.fields)
    local response, message, code, details =
        self.send(self.client, self.name, fields, options_of.wait(options.wait or 0, "wait"))
    if not response then return nil, message, code, details end
    return response.allowed,
           { remaining = response.remaining, retry_after = response.retry_after_ms / 1000 }
end

local quota_known = set("bytes_max", "objects_max")

--- Limits what all topics, caches and locks under the prefix may hold: true, or nil, message,
--- code. limits: bytes_max, objects_max. 0 or math.huge means none.
function Client:set_quota(prefix, limits)
    local fields = with_limits({ prefix = prefix }, check(limits, quota_known))
    return field("ok", self:call("quota.set", fields))
end

--- Whether the quota existed; or nil, message, code.
function Client:delete_quota(prefix)
    return field("deleted", self:call("quota.delete", { prefix = prefix }))
end

--- The quotas under a prefix, each with prefix, bytes, bytes_max, objects and objects_max.
function Client:quotas(prefix)
    return list(self, "quota.list", "quotas", prefixed(prefix))
end

local jobs = { outages = outages, list = list, wait_for_end = wait_for_end }

local handler_jobs = setmetatable({}, { __mode = "k" }) -- by coroutine

--- The job whose handler this coroutine is running, or nil.
function jobs.handler_job() return handler_jobs[coroutine.running() or jobs] end

--- Sets that job, and returns the previous one.
function jobs.mark_handler(job)
    local before = jobs.handler_job()
    handler_jobs[coroutine.running() or jobs] = job
    return before
end

--- Adds the methods to a queue class, whose objects have `client` and `topic`. now() returns the
--- seconds of a monotonic clock.
function jobs.extend_queue(class, now)
    with(class, Queue)

    --- Like status, once the job is done, dead or removed, or after `timeout` seconds (nil: never).
    --- If the job is replaced, the wait continues with its successor, whose status has an `id`.
    function class:wait(id, timeout)
        local ends = end_of(options_of.wait(timeout, "timeout"), now)
        return read_successor(function(current)
            return wait_until(has_ended, self.client, "queue.job",
                              { topic = self.topic, id = current }, ends, now)
        end, id)
    end

    --- An iterator over the job's status, now and whenever its state, attempts or progress change,
    --- until it has ended. Without keep_ms, an ack or a removal ends the loop without a status.
    --- After an error or `timeout` seconds, it yields false, message, code, and then ends.
    --- If the job is replaced, the statuses of its successor follow instead of its removal.
    function class:updates(id, timeout)
        local ends, last = end_of(options_of.wait(timeout, "timeout"), now), nil
        return function()
            if last == false or last and has_ended(last) then return nil end
            local followed = last and last.id
            local status, message, code, details = read_successor(function(current)
                if last and current == (followed or id) then
                    return next_update(self, current, last, ends, now)
                end
                return self:status(current)
            end, followed or id)
            if status then status.id = status.id or followed end
            last = status or false
            if status or not message then return status end
            return false, message, code, details
        end
    end
end

--- Adds the methods to a client class. take(client, name, fields, wait_ms) returns the response of
--- limit.take, and waits forever if wait_ms is false.
function jobs.extend_client(class, take)
    with(class, Client)

    --- The rate limiter of that name. No I/O. options: rate (tokens), per (1 second), burst (rate).
    function class:limiter(name, options)
        options = check(options, limiter_known)
        options_of.number(options.rate or 0, "rate")
        local fields = { rate = options.rate, per_ms = milliseconds(options.per, "per"),
                         burst = options_of.number(options.burst, "burst") }
        return setmetatable({ client = self, name = name, fields = fields, send = take }, Limiter)
    end
end

local follow_up_known = set("topic", "data", "id", "group", "tenant", "delay", "priority", "ttl",
                            "raw", "headers", "unique", "unique_until", "deliver_at", "jobset",
                            "replace", "delay_max")

jobs.follow_up_known = follow_up_known

local carriers = {}

--- From now on, inject(headers) is called for each message that this Lua state publishes, and what
--- it adds travels with the message, such as a trace context. A message's own headers take
--- precedence.
function jobs.carry(inject)
    options_of.callable(inject, "carry")
    carriers[#carriers + 1] = inject
end

--- The headers of a message, with those that `carry` adds.
function jobs.carried(own)
    if not carriers[1] or own ~= nil and type(own) ~= "table" then return own end
    local headers = {}
    for _, inject in ipairs(carriers) do inject(headers) end
    return next(with(headers, own)) and headers or nil
end

--- The options of publish as the fields of a request. tenant: the default of that option.
function jobs.message_fields(topic, options, tenant)
    if options.replace and not options.unique then error("replace: requires a unique key", 3) end
    if options.delay_max and not options.replace then error("delay_max: requires replace", 3) end
    return {
        topic = topic, publish_id = options.id, group = options.group,
        tenant = selection.tenant_of(options.tenant, tenant),
        delay_ms = milliseconds(options.delay, "delay", 3), priority = options.priority,
        ttl_ms = milliseconds(options.ttl, "ttl", 3), headers = jobs.carried(options.headers),
        deliver_at = milliseconds(options.deliver_at, "deliver_at", 3),
        fence = options.fence, fence_name = options.fence_name, jobset = options.jobset,
        unique = options.unique and {
            key = options.unique, scope = options.unique_until, replace = options.replace or nil,
            delay_max_ms = milliseconds(options.delay_max, "delay_max", 3),
        },
    }
end

--- The `publish` option of job:ack, with convert(item, job.tenant) for each. nil: there is none.
function jobs.follow_ups(job, options, convert)
    local items, given = {}, check(options, set("publish")).publish or {}
    local count = options_of.length(given, "publish")
    local keys = 0
    for _ in pairs(given) do keys = keys + 1 end
    if keys ~= count then
        error("publish: expected a list of messages, such as { { topic = ..., data = ... } }", 3)
    end
    for i = 1, count do items[i] = convert(check(given[i], follow_up_known), job.tenant) end
    return items[1] and items
end

--- An empty class for jobs. A removed field raises an error, because nil would read as false.
function jobs.new_job_class()
    return setmetatable({}, { __index = function(_, key)
        if key == "last_attempt" then error("job.last_attempt was removed; use job.is_final", 2) end
    end })
end

return jobs
