-- Publishes messages that have their own options, or that take several requests.

local core = require "rukun.calls"
local json = require "rukun.json"
local selection = require "rukun.selection"
local shared = require "rukun.jobs"
local values = require "rukun.values"

local BATCH_MAX, BATCH_BYTES = 1000, 512 * 1024
local SHARED = { "fence", "fence_name", "jobset" } -- these apply to a whole request

local batches = {}

local message_known = values.set("fence", "fence_name")
for name in pairs(shared.follow_up_known) do message_known[name] = true end

--- The options of a message as librukun takes them. tenant: the default of that option.
function batches.publish_options(given, tenant)
    return {
        publish_id = given.id,
        group = given.group,
        tenant = selection.tenant_of(given.tenant, tenant),
        jobset = given.jobset,
        delay_ms = values.milliseconds(given.delay, "delay", 2),
        priority = given.priority,
        ttl_ms = values.milliseconds(given.ttl, "ttl", 2),
        headers = shared.carried(given.headers),
        unique = given.unique,
        unique_scope = given.unique_until,
        replace = given.replace,
        delay_max_ms = values.milliseconds(given.delay_max, "delay_max", 2),
        deliver_at_ms = values.moment(given.deliver_at, "deliver_at", 2),
        fence = given.fence,
        fence_name = given.fence_name,
    }
end

-- Roughly the size of a message in a request.
local function size_of(line)
    local size = #line[2][1]
    for _, option in pairs(line[3]) do
        if type(option) == "string" then size = size + #option end
    end
    for name, value in pairs(type(line[3].headers) == "table" and line[3].headers or {}) do
        size = size + #tostring(name) + #tostring(value)
    end
    return size
end

-- Encodes every message before the first request. Returns the messages of each request.
local function requests_of(queue, messages, is_atomic)
    local requests, request, size = {}, nil, 0
    for i, message in ipairs(messages) do
        if message.topic and message.topic ~= queue.topic then
            error(string.format("messages[%d] is for topic %s; publish it separately", i,
                                tostring(message.topic)), 3)
        end
        for _, name in ipairs(SHARED) do
            if message[name] ~= messages[1][name] then
                error(string.format("messages[%d]: all messages of a call need the same %s", i,
                                    name), 3)
            end
        end
        local line = { queue.topic, values.encode(message.data, message.raw),
                       batches.publish_options(message) }
        local line_size = is_atomic and 0 or size_of(line)
        if not request or not is_atomic and
            (#request == BATCH_MAX or size + line_size > BATCH_BYTES) then
            request, size = {}, 0
            requests[#requests + 1] = request
        end
        request[#request + 1], size = line, size + line_size
    end
    return requests
end

local function send(queue, requests)
    local ids = json.array()
    for _, request in ipairs(requests) do
        local stored, message, code, details =
            core.queue_publish_messages(queue.client.handle, queue.topic, request)
        if not stored then
            if ids[1] and details then details.outcome = "unknown" end
            return nil, message, code, details
        end
        for _, id in ipairs(stored) do ids[#ids + 1] = id end
    end
    return ids
end

function batches.publish_messages(queue, list, options)
    local is_atomic = values.check(options, values.set("atomic")).atomic ~= false
    local count = values.length(list, "messages")
    if is_atomic and (count == 0 or count > BATCH_MAX) then
        return nil, string.format("messages: got %d, and an atomic batch has 1 to %d; pass " ..
                                  "atomic = false", count, BATCH_MAX),
               "out_of_bounds", { outcome = "not_done" }
    end
    for i = 1, count do values.check(list[i], message_known) end
    return send(queue, requests_of(queue, list, is_atomic))
end

--- publish_many with atomic = false.
function batches.publish_many(queue, list, options)
    if options.unique then
        error("unique: one key would drop all messages but the first; use publish_messages", 3)
    end
    local messages = {}
    for i = 1, values.length(list, "messages") do
        -- Every SDK derives these IDs in the same way, so any of them can repeat the batch.
        local id = options.id and i > 1 and options.id .. "\31" .. (i - 1) or options.id
        messages[i] = setmetatable({ data = list[i], id = id }, { __index = options })
    end
    return send(queue, requests_of(queue, messages, false))
end

return batches
