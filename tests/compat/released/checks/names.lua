-- Prints the functions and fields of the Lua modules and their objects, one per line.
--
-- It uses the node in RUKUN_ENDPOINTS. rukun.resty gets a stub of nginx with one fixed response.

--- The fields that are public. An object's other fields are its private state.
local FIELDS = { "name", "owner", "fence", "id", "message_id", "attempt", "failures", "headers",
                 "data", "raw", "topic" }

local function list(title, object)
    local methods = getmetatable(object)
    for _, key in ipairs(methods and FIELDS or {}) do
        if object[key] ~= nil then print(title .. " " .. key .. " " .. type(object[key])) end
    end
    for key, value in pairs(methods or object) do
        if not key:match("^_") then print(title .. " " .. key .. " " .. type(value)) end
    end
end

local function list_client(prefix, client)
    local queue = client:queue("jobs")
    assert(queue:publish("text", { headers = { a = "b" } }))
    list(prefix .. "Client", client)
    list(prefix .. "Lock", assert(client:lock("lock")))
    list(prefix .. "Election", client:election("leader"))
    list(prefix .. "Queue", queue)
    list(prefix .. "Queues", client:queues({ "a", "b" }))
    list(prefix .. "Job", assert(queue:take({ wait = 30 }))[1])
    list(prefix .. "Cache", client:cache("cache"))
end

local function nginx_stub()
    local body = '{"ok":true,"granted":true,"fence":5,"lease_ms":30000,"id":"i","messages":' ..
        '[{"id":"d","message_id":"m","attempt":1,"message":"text","headers":{}}]}'
    local function yes() return true end
    local function tcp()
        local lines = { "HTTP/1.1 200 OK", "Content-Length: " .. #body, "", body }
        return setmetatable({
            receive = function() return table.remove(lines, 1) end,
            getreusedtimes = function() return 0 end,
        }, { __index = function() return yes end })
    end
    return setmetatable({ now = os.time, socket = { tcp = tcp }, timer = { at = yes },
                          encode_base64 = tostring }, { __index = function() return yes end })
end

local rukun, async = require "rukun", require "rukun.async"
local client, loop = assert(rukun.connect()), assert(async.loop())
list("rukun", rukun)
list("rukun.json", rukun.json)
list_client("", client)
list("JobSet", client:queue("jobs"):jobset("set"))
list("Schedule", client:schedule("daily"))
list("Limiter", client:limiter("calls", { rate = 1 }))
list("rukun.async", async)
list("Loop", loop)
list("Task", loop:spawn(os.time))
client:close()

rawset(_G, "ngx", nginx_stub())
local resty = require "rukun.resty"
list("rukun.resty", resty)
list_client("resty.", resty.new({ endpoints = { "127.0.0.1:1" } }))
