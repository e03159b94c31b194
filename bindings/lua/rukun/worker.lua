-- A worker with a handler for each topic. Made by client:worker(options).

local notices = require "rukun.notices"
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

local function declare(client, topic, handler)
    if next(handler.settings) then
        local ok, message, code, details = client:queue(topic):configure(handler.settings)
        if not ok then return nil, message, code, details end
    end
    if not handler.schedule then return true end
    return client:schedule(topic):set(handler.schedule)
end

-- Returns a function that applies what the cluster still lacks. A restored one may lack all of it.
local function declarer(self)
    local declared, switches = {}, nil
    return function()
        local current = self.client:connection().switches
        if current ~= switches then declared, switches = {}, current end
        for _, topic in ipairs(self.topics) do
            if not declared[topic] then
                local ok, message, code, details = declare(self.client, topic, self.handlers[topic])
                declared[topic] = ok
                if code == "full" or code == "busy" then -- only running workers can free space
                    notices.once(topic .. ": cannot apply the handler's settings yet: " .. message,
                                 "declare " .. topic)
                elseif not ok then
                    return nil, "cannot set up the handler of " .. topic .. ": " .. message, code,
                           details
                end
            end
        end
        return true
    end
end

--- Applies the settings and schedules, and then works as queue:run does, with its options.
function Worker:run(options)
    if not self.topics[1] then error("the worker has no handlers; call worker:handle", 2) end
    local source = self.client:queues(self.topics, { order = self.order })
    local take, declare_all = source.take, declarer(self)
    function source.take(...)
        local ok, message, code, details = declare_all()
        if not ok then return nil, message, code, details end
        return take(...)
    end
    return source:run(function(job) return self.handlers[job.topic].handle(job) end, options)
end

return function(client, options)
    local order = values.check(options, values.set("order")).order or "round_robin"
    return setmetatable({ client = client, order = order, topics = {}, handlers = {} }, Worker)
end
