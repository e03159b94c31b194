-- Tasks of rukun.async against a real cluster; the arguments are endpoints and a name.
local rukun = require "rukun"
local async = require "rukun.async"

local client <close> = assert(rukun.connect({ endpoints = arg[1], session_ttl = 60 }))
local name = arg[2]
local loop = assert(async.loop())

-- Many wait for one lock, and get it one after the other; some are cancelled.
local held = assert(client:lock(name))
local fences, cancelled, tasks = {}, 0, {}
for i = 1, 500 do
    tasks[i] = loop:spawn(function()
        local lock, message, code = client:lock(name, { wait = 60 })
        if not lock then
            assert(code == "cancelled", message)
            cancelled = cancelled + 1
            return
        end
        local _ <close> = lock
        assert(lock:check())
        fences[#fences + 1] = lock.fence
    end)
end
for i = 1, 500, 10 do tasks[i]:cancel() end
assert(#fences == 0 and loop.count == 500)
assert(held:release())
loop:run()
assert(cancelled == 50 and #fences == 450, cancelled .. " " .. #fences)
for i = 2, #fences do assert(fences[i] > fences[i - 1]) end

-- Everything of the layer can be used in tasks, and there it gives the same.
local queue, cache, order = client:queue(name), client:cache(name), {}
local function all()
    assert(#assert(queue:publish("a")) > 0 and #assert(queue:publish_many({ 1, 2 })) == 2)
    for job, message in queue:consume({ wait = 0.1 }) do
        local _ <close> = assert(job, message)
        order[#order + 1] = job.data
    end
    local version = assert(cache:put("k", { 1 }))
    local value, seen = cache:get("k")
    assert(value[1] == 1 and seen == version)
    assert(cache:get("none") == nil and cache:delete("k") == true and cache:delete("k") == false)
    assert(cache:add("n", 2) == 2 and cache:delete("n"))
    local _, _, code = cache:put("k", 1, { if_version = 5 })
    assert(code == "version_mismatch")
    local near = client:cache(name, { near = true })
    assert(near:put("k", "x") and near:get("k") == "x" and near:get("k") == "x")
    assert(near:get("none") == nil and near:delete("k") and near:get("k") == nil)
    assert(client:call("lock.info", { resource = name }).resource == name)
    local square = cache:memoize(function(n) return n * n end, { ttl = 60, name = "square" })
    assert(square(3) == 9 and square(3) == 9)
end
all()
loop:spawn(all)
loop:run()
assert(table.concat(order, " ") == "a 1 2 a 1 2")

local is_accepted, problem = pcall(queue.consume, queue, { max = 2 })
assert(not is_accepted and problem:find("use take", 1, true), problem)

-- A cancelled resignation keeps the leadership, or leaves it to the candidate.
for steps = 0, 2 do
    local election = client:election(name .. steps)
    local leadership, successor, code = assert(election:campaign("a")), nil, nil
    loop:spawn(function() successor = assert(election:campaign("b")) end)
    repeat until #assert(client:call("lock.info", { resource = "election/" .. name .. steps }))
        .waiters == 1
    local resigning = loop:spawn(function() code = select(3, leadership:resign("b")) end)
    assert(not resigning.is_done, "resign blocks")
    while steps > 0 and leadership:state() ~= "released" do loop:step() end
    if steps < 2 then resigning:cancel() end
    while not resigning.is_done do loop:step() end
    assert(code == (steps == 0 and "cancelled" or nil) or steps == 1 and code == "cancelled", code)
    assert((leadership:check() == true) == (steps == 0))
    leadership:release()
    loop:run()
    assert(election:leader() == "b" and successor:resign())
end

-- What a task raises goes to whoever runs the loop.
local ok, message = pcall(function()
    loop:spawn(function()
        cache:get("k")
        error("as told")
    end)
    loop:run()
end)
assert(not ok and message:find("as told") and message:find("async.lua"))
assert(loop.count == 0)
print(#fences)
