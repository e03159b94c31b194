-- Publishes messages that have their own options, or that take several requests.

local json = require "rukun.json"
local shared = require "rukun.jobs"
local values = require "rukun.values"

local BATCH_MAX, BATCH_BYTES = 1000, 512 * 1024
local SHARED = { "fence", "fence_name", "jobset" } -- these apply to a whole request

local batches = {}

local message_known = values.set("fence", "fence_name")
for name in pairs(shared.follow_up_known) do message_known[name] = true end

-- Encodes every message before the first request. Returns the requests.
local function requests_of(queue, messages, is_atomic)
    local requests, request, size = {}, nil, 0
    for i, message in ipairs(messages) do
        if message.topic and message.topic ~= queue.topic then
            error(string.format("messages[%d] is for topic %s; publish it separately", i,
                                tostring(message.topic)), 3)
        end
        local line = values.put_payload(shared.message_fields(nil, message), message.data,
                                        message.raw)
        for _, name in ipairs(SHARED) do
            if message[name] ~= messages[1][name] then
                error(string.format("messages[%d]: all messages of a call need the same %s", i,
                                    name), 3)
            end
            line[name] = nil
        end
        local line_size = #assert(json.encode(line))
        if not request or not is_atomic and
            (#request.messages == BATCH_MAX or size + line_size > BATCH_BYTES) then
            request, size = { topic = queue.topic, messages = {} }, 0
            for _, name in ipairs(SHARED) do request[name] = message[name] end
            requests[#requests + 1] = request
        end
        request.messages[#request.messages + 1], size = line, size + line_size
    end
    return requests
end

local function send(queue, requests)
    local ids = json.array()
    for _, request in ipairs(requests) do
        local response, message, code, details = queue.client:call("queue.publish", request)
        if not response then
            if ids[1] and details then details.outcome = "unknown" end
            return nil, message, code, details
        end
        for _, id in ipairs(response.ids) do ids[#ids + 1] = id end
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
