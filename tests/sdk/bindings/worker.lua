-- Keepalives and failure reasons of the Lua client, against a cluster.

local rukun = require "rukun"

local client = assert(rukun.connect({ endpoints = arg[1] }))
local other = assert(rukun.connect({ endpoints = arg[1] }))

-- Blocks the interpreter until a condition holds.
local function wait_until(check)
    local deadline = os.time() + 30
    while not check() do
        assert(os.time() < deadline, "timed out")
        os.execute("sleep 0.05")
    end
end

local queue = client:queue("lua-reasons")
assert(queue:configure({ deliveries_max = 1 }))
local ids = assert(queue:publish_many({ "text", "bytes", "table", "stop" }))
local raised = {}
local problems = {
    text = "cannot identify image",
    bytes = "a\0b\255" .. ("é"):rep(2000),
    table = setmetatable({}, { __tostring = function() error("no text") end }),
}
assert(queue:run(function(job)
    if job.data == "stop" then return false end
    error(problems[job.data], 0)
end, { on_error = function(problem, job) raised[job.data] = problem end }))
assert(raised.table == problems.table)
local function reason(id) return assert(queue:status(id)).reason end
assert(reason(ids[1]):find("^cannot identify image\nstack traceback:.*worker%.lua"), reason(ids[1]))
assert(reason(ids[2]):find("^a\\0b%?éé.*stack traceback"), reason(ids[2]))
assert(reason(ids[3]):find("^error value of type table"), reason(ids[3]))

local closed = assert(queue:publish(1))
pcall(function()
    local job <close> = assert(queue:take())[1]
    error("in a block: " .. job.data)
end)
assert(reason(closed):find("in a block: 1"))

queue = client:queue("lua-keepalive")
assert(queue:configure({ visibility_ms = 300 }))
assert(queue:publish_many({ 1, 2 }))
assert(queue:run(function(job)
    assert(other:call("queue.delete", { id = job.id }))
    wait_until(function() return select(3, job:check()) == "gone" end)
    return false
end, { on_error = error }))

local job = assert(queue:take({ keepalive = true }))[1]
job:stop_keepalive()
assert(assert(queue:take({ wait = 30 }))[1].message_id == job.message_id)

-- A timeout ends the waits of its handler.
queue = client:queue("lua-waits")
assert(queue:configure({ deliveries_max = 1 }))
ids = assert(queue:publish_many({ "lock", "job", "stop" }))
local _ <close> = assert(other:lock("lua-waits"))
local take = queue.take
function queue.take(...)
    if assert(queue:info()).dead == 2 then return nil, "finished", "cancelled" end
    return take(...)
end
queue:run(function(waiting)
    if waiting.data == "lock" then client:lock("lua-waits") else queue:wait(ids[3]) end
end, { timeout = 0.1 })
assert(reason(ids[1]):find("timeout") and reason(ids[2]):find("timeout"))
