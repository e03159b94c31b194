-- Job sets. Made by queue:jobset(name).

local core = require "rukun.calls"
local nesting = require "rukun.nesting"
local selection = require "rukun.selection"
local shared = require "rukun.jobs"
local submit = require "rukun.submission"
local values = require "rukun.values"

local JobSet = {}
JobSet.__index = JobSet
JobSet.__name = "rukun.JobSet"

--- An operation on this set, with the fields of the API reference.
function JobSet:call(verb, fields)
    fields = fields or {}
    fields.topic, fields.name = self.topic, self.name
    return self.client:call("jobset." .. verb, fields)
end

local trace_headers = values.set("traceparent", "tracestate", "baggage")

local function next_step(message, tenant)
    if message == nil then return nil end
    values.check(message, shared.follow_up_known)
    local fields = shared.message_fields(message.topic, message, tenant)
    -- The cluster compares a repeated step, and ignores only the headers of a trace.
    for name in pairs(fields.headers ~= message.headers and fields.headers or {}) do
        if not (trace_headers[name] or (message.headers or {})[name]) then
            fields.headers[name] = nil
        end
    end
    if fields.headers and not next(fields.headers) then fields.headers = nil end
    return values.put_payload(fields, message.data, message.raw)
end

local function opening(options, tenant)
    return {
        tenant = tenant,
        on_complete = next_step(options.on_complete, tenant),
        on_success = next_step(options.on_success, tenant),
        on_abort = next_step(options.on_abort, tenant),
        ttl_ms = values.milliseconds(options.ttl, "ttl", 2),
        keep_ms = values.milliseconds(options.keep, "keep", 2),
    }
end

local open_known = values.set("on_complete", "on_success", "on_abort", "ttl", "keep", "tenant")
local submit_known = values.set("on_complete", "on_success", "on_abort", "ttl", "keep", "verify",
                                "key", "key_by_data", "raw", "group", "delay", "priority",
                                "headers", "tenant")

--- Opens the set, adds a job for each item of the list and seals it. Returns the set's state; or
--- nil, message, code. Until the seal, a repeat adds the jobs that are missing. A handler's repeat
--- for a sealed set whose name contains its job's message_id fails only if the list has a new item.
--- options: those of open; key (a function that returns an item's string or integer key) or
--- key_by_data; verify (false: a repeat compares neither the jobs nor the next steps); raw (true,
--- or a function of an item); and for each job group, delay, priority and headers. Each job gets the
--- set's tenant. If the name contains the calling job's message_id, its default is that job's.
function JobSet:submit(list, options)
    options = values.check(options, submit_known)
    values.length(list, "jobs")
    if options.key ~= nil then values.callable(options.key, "key") end
    if options.key and options.key_by_data then
        error("pass either key or key_by_data, not both", 2)
    end
    local job = shared.handler_job()
    local owner = job and self.name:find(job.message_id, 1, true) and job
    local each = shared.message_fields(nil, options, nesting.inherited_tenant(self.name))
    each.ttl_ms = nil -- that option is the set's
    return submit(self, list, opening(options, each.tenant), each, options, owner)
end

--- Creates the set, or returns the existing one. Add jobs with the publish option `jobset`.
--- options: the next steps on_complete, on_success and on_abort, each with topic, data and the
--- options of publish; ttl (of an unsealed set) and keep (after its end), in seconds; tenant (of
--- the set, and the default of its steps).
function JobSet:open(options)
    options = values.check(options, open_known)
    return self:call("open", opening(options, selection.tenant_of(options.tenant)))
end

--- Ends the adding. Only the follow-ups of a member can still join.
function JobSet:seal() return self:call("seal") end

--- The state, and total as the sum of pending, done, dead and removed.
function JobSet:info() return self:call("info") end

--- Like info, once the set has ended, or after `timeout` seconds (nil: never).
function JobSet:wait(timeout)
    return shared.wait_for_end(self.client, "jobset.info", { topic = self.topic, name = self.name },
                               values.wait(timeout, "timeout"), core.clock_now)
end

--- A list of the jobs that have ended, or of those in options.state ("done", "dead", "removed" or
--- "pending"). Each has id, index (from 0), state, and its result or failure reason.
function JobSet:results(options)
    local rows, message, code, details = shared.list(self.client, "jobset.results", "results", {
        topic = self.topic, name = self.name,
        state = values.check(options, values.set("state")).state })
    if not rows then return nil, message, code, details end
    for _, row in ipairs(rows) do
        if row.index < 0 then row.index = nil end
        if row.result_base64 then
            row.result, row.result_base64 = core.decode_base64(row.result_base64), nil
        end
        -- A result that Lua cannot decode stays as its bytes, and keeps `encoding`.
        local decoded = row.encoding and values.decode(row.result, core.MSGPACK)
        if decoded ~= nil then row.result, row.encoding = decoded, nil end
    end
    return rows
end

local IDS_MAX = 1000

--- Requeues the dead jobs. Returns their number; or nil, message, code.
function JobSet:redrive()
    local info, message, code, details = self.client:call("queue.info", { topic = self.topic })
    if not info and code ~= "forbidden" then return nil, message, code, details end
    -- Jobs that died before a dead_topic was set are in the topic's own dead-letter queue.
    local sources = info and info.dead_topic and { info.dead_topic, self.topic } or { self.topic }
    local rows, total, response
    rows, message, code, details = self:results({ state = "dead" })
    if not rows then return nil, message, code, details end
    total = 0
    for first = 1, #rows, IDS_MAX do
        local ids = {}
        for i = first, math.min(first + IDS_MAX - 1, #rows) do ids[#ids + 1] = rows[i].id end
        local wanted = total + #ids
        for _, topic in ipairs(sources) do
            while total < wanted do
                response, message, code, details =
                    self.client:call("queue.redrive", { topic = topic, ids = ids })
                if not response and code ~= "not_found" then
                    if total > 0 and details then details.outcome = "unknown" end
                    return nil, message, code, details
                end
                total = total + (response and response.count or 0)
                if not (response and response.more) then break end
            end
        end
    end
    return total
end

--- Removes the pending jobs. options.keep: deletes the set and its results after that many seconds.
function JobSet:cancel(options)
    local keep = values.check(options, values.set("keep")).keep
    return self:call("cancel", { keep_ms = values.milliseconds(keep, "keep") })
end

function JobSet:__tostring()
    return "rukun.JobSet " .. self.name .. " of " .. self.topic
end

return function(queue, name)
    return setmetatable({ client = queue.client, topic = queue.topic, name = name }, JobSet)
end
