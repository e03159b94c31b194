-- A worker with a handler for each topic. Made by client:worker(options).

local declarations = require "rukun.declarations"
local stopping = require "rukun.stopping"
local values = require "rukun.values"

local BACKOFF_MAX_MS = 300000 -- that of a new topic

local Worker = {}
Worker.__index = Worker
Worker.__name = "rukun.Worker"

local handle_known = values.set("retries", "backoff", "backoff_max", "jitter", "dead_topic", "keep",
                                "schedule")

local function settings_of(options)
    local retries, retry_ms = options.retries, values.milliseconds(options.backoff, "backoff", 2)
    if retries ~= nil and (type(retries) ~= "number" or retries < 0 or retries % 1 ~= 0) then
        error("retries: expected a whole number of at least 0, got " .. tostring(retries), 3)
    end
    return {
        deliveries_max = retries and math.floor(retries) + 1, retry_ms = retry_ms,
        retry_max_ms = values.milliseconds(options.backoff_max, "backoff_max", 2) or
            retry_ms and math.max(retry_ms, BACKOFF_MAX_MS),
        retry_jitter_ms = values.milliseconds(options.jitter, "jitter", 2),
        keep_ms = values.milliseconds(options.keep, "keep", 2), dead_topic = options.dead_topic,
    }
end

--- Registers the handler of a topic, which works as in queue:run. These options become settings of
--- the topic when the worker starts: retries, backoff, backoff_max, jitter, keep (seconds) and
--- dead_topic. options.schedule has the options of schedule:set for a schedule of the topic's name.
function Worker:handle(topic, handle, options)
    if type(topic) ~= "string" then error("topic: expected string, got " .. type(topic), 2) end
    if self.handlers[topic] then error("topic " .. topic .. " already has a handler", 2) end
    values.callable(handle, "handle")
    options = values.check(options, handle_known)
    local schedule = options.schedule ~= nil and { topic = topic } or nil
    for name, value in pairs(options.schedule or {}) do
        if name == "topic" then error("schedule: it publishes to the handler's topic", 2) end
        schedule[name] = value
    end
    self.handlers[topic] = { handle = handle, settings = settings_of(options), schedule = schedule }
    self.topics[#self.topics + 1] = topic
    return self
end

--- Applies the settings and schedules, and then works as queue:run does, with its options.
function Worker:run(options)
    if not self.topics[1] then error("the worker has no handlers; call worker:handle", 2) end
    local source = self.client:queues(self.topics, { order = self.order })
    local take, pending = source.take, declarations.new(self.client, self.topics, self.handlers)
    function source.take(...)
        local ok, message, code, details = pending:apply()
        if not ok then return nil, message, code, details end
        return take(...)
    end
    local function handle(job) return self.handlers[job.topic].handle(job) end
    return stopping.finally(function() pending:close() end, source.run, source, handle, options)
end

return function(client, options)
    local order = values.order(values.check(options, values.set("order")).order) or "round_robin"
    return setmetatable({ client = client, order = order, topics = {}, handlers = {} }, Worker)
end
