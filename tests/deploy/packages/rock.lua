-- What test_rock.py runs under each Lua: the main job, and what 5.1 has no functions for.

local rukun = require "rukun"
local json, msgpack = require "rukun.json", require "rukun.msgpack"

local client = assert(rukun.connect({ deadline = 20 }))
local lock = assert(client:lock("rock", { wait = 5 }))
local _, _, code = client:lock("rock", { wait = 0 })
assert(lock:check() and code == "held" and string.format("%d", lock.fence):find("^%d+$"))
assert(lock:release())

local data = { to = "ada", list = { 1, 2.5, rukun.null }, text = "äß€😀" }
local queue = client:queue("rock")
assert(queue:publish(data, { headers = { a = "b" } }))
local job = assert(queue:take({ wait = 5 }))[1]
assert(json.encode(job.data) == json.encode(data) and job.headers.a == "b" and job:ack())

local cache = client:cache("rock" .. arg[1])
local runs = 0
local double = cache:memoize(function(n) runs = runs + 1 return 2 * n end, { name = "d", ttl = 60 })
assert(double(21) == 42 and double(21) == 42 and runs == 1)
local fails = cache:memoize(function() error({ why = "mine" }) end, { name = "f", ttl = 60 })
local ok, problem = pcall(fails)
assert(not ok and problem.why == "mine")

local loop = assert(require("rukun.async").loop())
for i = 1, 5 do loop:spawn(function() assert(cache:put("k" .. i, i)) end) end
loop:run()
assert(json.encode(cache:get_many({ "k1", "k5", "k9" })) == '{"k1":1,"k5":5}')

assert(not pcall(client.lock, client, 5))
assert(not pcall(queue.publish, queue, "x", { priority = 1.5 }))
assert(json.decode('"\\ud83d\\ude00"') == "😀" and not json.decode('"\237\160\128"'))
for _, wrong in ipairs({ "\255", "\192\128", "\244\144\128\128" }) do
    assert(not json.encode(wrong))
end

for bytes, number in pairs({
    ["\211\255\255\255\255\255\255\255\255"] = -1, ["\209\255\56"] = -200, ["\208\128"] = -128,
    ["\207\0\0\0\1\0\0\0\0"] = 4294967296, ["\203\63\248\0\0\0\0\0\0"] = 1.5,
    ["\202\191\192\0\0"] = -1.5, ["\203\0\0\0\0\0\0\0\1"] = 4.9406564584124654e-324,
    ["\207\128\0\0\0\0\0\0\0"] = 2 ^ 63, ["\211\255\255\255\254\255\255\255\255"] = -4294967297,
}) do
    assert(msgpack.decode(bytes) == number, number)
end
local _, refusal = msgpack.decode("\207\222\11\107\58\118\63\255\102")
assert(refusal:find("15999999999999999846", 1, true), refusal)
client:close()
print("done")
