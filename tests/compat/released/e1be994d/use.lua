-- What the Lua module gained in e1be994d. It uses the nodes in RUKUN_ENDPOINTS.

local at = string.format("lua-%d-%s", os.time(), tostring({}):match("%x+$"))
local count, broken = 0, 0

local function check(what, is_true)
    count = count + 1
    if not is_true then
        broken = broken + 1
        print("BROKEN " .. what)
    end
end

local rukun = require "rukun"
local client = assert(rukun.connect())
local queue, steps = client:queue(at), client:queue(at .. "-steps")

-- The cluster stores these, and all SDKs must compute the same: see ../39b9cda1/workflows.py.
local info = assert(client:queue(at .. "-keys"):jobset("data"):submit(
    { { b = 1.5, a = "ü" }, 7, 7, rukun.null }, { key_by_data = true }))
check("key_by_data", info.total == 4 and info.digest == 225175528795330)
info = assert(client:queue(at .. "-keys"):jobset("key"):submit(
    { 7, "ü", 7 }, { key = function(item) return item end }))
check("key", info.total == 2 and info.digest == 90680852615091)

assert(queue:configure({ deliveries_max = 1 }))
local set = queue:jobset("s")
local options = { on_complete = { topic = steps.topic, data = "complete" },
                  keep = 3600, priority = 2 }
check("submit", assert(set:submit({ 1, 2 }, options)).created
    and not set:submit({ 1, 2 }, options).created)
check("other jobs", select(3, set:submit({ 1, 3 }, options)) == "version_mismatch")
local reported
check("run", queue:run(function(job)
    check("is_stopping", job:is_stopping() == false)
    if job.data == 1 then return nil, "invalid row" end
    assert(job:ack(20))
    return false
end, { on_error = function(message) reported = message end }) == true)
check("nil and a message", reported == "invalid row")
info = assert(set:wait(30))
check("wait", info.state == "complete" and info.done == 1 and info.dead == 1)
local dead, done = set:results({ state = "dead" })[1], set:results({ state = "done" })[1]
check("results", dead.index == 0 and dead.reason == "invalid row" and done.result == 20)
check("the next step", steps:take({ wait = 30 })[1].data == "complete")
check("redrive", set:redrive() == 1 and set:info().pending == 1)

set = queue:jobset("by hand")
check("open", set:open({ ttl = 3600 }).state == "open" and queue:publish(1, { jobset = "by hand" }))
check("seal", set:seal().state == "running")
check("cancel", set:cancel({ keep = 3600 }).state == "cancelled")
check("jobsets", client:jobsets(at, { state = "cancelled" })[1].name == "by hand")

local cache, keys, runs = client:cache(at), {}, 0
for i = 1, 2500 do keys[i] = tostring(i) end
assert(cache:put("2500", 1))
check("get_many", cache:get_many(keys)["2500"] == 1)
local image = cache:memoize(function()
    runs = runs + 1
    return "\0\255"
end, { name = "image", ttl = 3600 })
check("a binary string", image() == "\0\255" and image() == "\0\255" and runs == 1)
local packed = require("rukun.msgpack").decode("\146\214\255\0\0\0\60\213\7ab")
check("msgpack extensions", packed[1] == 60 and packed[2].type == 7 and packed[2].data == "ab")
client:close()

print(string.format("%d checks, %d broken", count, broken))
os.exit(broken == 0 and 0 or 1)
