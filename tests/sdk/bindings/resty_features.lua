-- Pages for test_resty_features.py: with_lock, elections, /raw reads and frozen nodes.

local json = require "rukun.json"
local resty = require "rukun.resty"

local function same(got, wanted)
    assert(json.encode(got) == json.encode(wanted), "got " .. tostring(json.encode(got)))
end

local pages = {}

function pages.with_lock(client)
    local function is_free() return #assert(client:lock_info("scoped")).holders == 0 end
    same({ client:with_lock("scoped", function(lock) return is_free(), lock:check(), 3 end) },
         { false, true, 3 })
    assert(is_free())
    local problem = {}
    local ok, raised = pcall(client.with_lock, client, "scoped", { lease = 600 }, function()
        ngx.sleep(0.001)
        error(problem)
    end)
    assert(not ok and raised == problem and is_free())
    same(client:with_lock("scoped", function()
        return select(3, client:with_lock("scoped", { wait = 0 }, error))
    end), "held")
    local result, _, code, details = client:with_lock("scoped", function()
        return assert(client:call("lock.break", { resource = "scoped" }))
    end)
    same({ result == nil, code, details.outcome }, { true, "lost", "unknown" })
    same(client:with_lock("scoped", function(lock) return lock:release() end), true)
    assert(not pcall(client.with_lock, client, "scoped", {}) and is_free())
end

function pages.unreadable(client)
    local values = {}
    for i, job in ipairs(assert(client:queue("unreadable"):take({ max = 10 }))) do
        values[i] = job.data
    end
    same(values, { 1, 2, 3 })
end

function pages.election(client)
    local election = client:election("resty")
    local leadership = assert(election:campaign("a", { lease = 600 }))
    same(select(3, election:campaign("b", { wait = 0.05 })), "wait_timeout")
    same(select(3, election:campaign(("b"):rep(401))), "out_of_bounds")
    assert(leadership:extend() and leadership:left() > 400)
    local seen = {}
    for value in election:observe(0, { vacancies = true }) do
        seen[#seen + 1] = value
        if value then assert(leadership:resign()) end
    end
    same(seen, { "a", false })
    assert(not pcall(client.election, client, ""))
end

function pages.hits(client)
    for _, name in ipairs({ "", "-", "a/b c%" }) do
        local cache = client:cache(name ~= "" and name or nil)
        for _, key in ipairs({ "..", "a/b?c#d %41+é", "-", ("é"):rep(256) }) do
            same({ cache:get(key) }, {})
            local version = assert(cache:put(key, name .. key))
            same({ cache:get(key) }, { name .. key, version, false })
        end
    end
    local cache = client:cache("hits")
    for _, bytes in ipairs({ "", '{"a":1}', "12", "null", ("<p>\0\255"):rep(60000) }) do
        assert(cache:put("bytes", bytes, { raw = true }) and cache:get("bytes") == bytes)
    end
    for _, text in ipairs({ "false", "null", '""', "[]", "{}", '{"a":[],"b":{},"c":[null,{}]}',
                            '[[1,0.1],{"k":null},"\\u0000é"]', "9007199254740992" }) do
        assert(cache:put("document", (json.decode(text))))
        same(json.encode((cache:get("document"))), text)
    end
    assert(json.is_array(assert(cache:put("list", { 1 })) and cache:get("list")))
    assert(cache:put("stale", 1, { soft_ttl = 0.001, ttl = 600 }))
    while not select(3, assert(cache:get("stale"))) do ngx.sleep(0.01) end
    same(select(3, cache:get("no JSON form")), "not_acceptable")
    same(select(3, cache:get("large integer")), "not_acceptable")
    same(cache:get("from Python"), { n = { 1, 2.5 } })
    for _, key in ipairs({ "", ("k"):rep(513), "\0" }) do
        local _, _, code = client:call("cache.get", { cache = "hits", key = key })
        same(select(3, cache:get(key)), assert(code))
    end
end

-- Each worker keeps these clients, so the test asks one worker only, over one connection.
local clients = {}

function pages.add()
    local nodes = ngx.var.arg_nodes
    clients[nodes] = clients[nodes] or resty.new({ endpoints = nodes, deadline = 30 })
    for _ = 1, tonumber(ngx.var.arg_count) do
        ngx.say(assert(clients[nodes]:cache():add("frozen", 1)))
    end
end

function pages.large_values()
    local cache, runs = resty.new({ endpoints = ngx.var.arg_nodes }):cache("large"), 0
    local bytes = ("\31\139\0"):rep(1000)
    for _, text in ipairs({ ("plain"):rep(100), ('é"\\/\n\0'):rep(100) }) do
        assert(cache:put("text", { text }))
        same(cache:get("text")[1], text)
    end
    assert(not pcall(cache.put, cache, "text", bytes))
    local page = cache:memoize(function()
        runs = runs + 1
        return bytes
    end, { name = "page", ttl = 600 })
    assert(page() == bytes and page() == bytes and runs == 1)
    assert(cache:forget(page) and page() == bytes and runs == 2)
end

-- Starts endless waits in timers, and logs how each one ends.
function pages.endless_waits()
    local waiter = resty.new({ endpoints = ngx.var.arg_nodes })
    local election, queue = waiter:election("reloaded"), waiter:queue("reloaded")
    local id, observe = assert(queue:publish(1)), election:observe()
    assert(observe())
    for name, wait in pairs({
        observe = observe,
        campaign = function() return election:campaign("second") end,
        wait = function() return queue:wait(id) end,
    }) do
        ngx.timer.at(0, function() ngx.log(ngx.ERR, name, " ended: ", (select(3, wait()))) end)
    end
end

function pages.waiting_request()
    local waiter = resty.new({ endpoints = ngx.var.arg_nodes })
    local election, queue = waiter:election("visited"), waiter:queue("visited")
    local id = assert(queue:publish(1))
    ngx.timer.at(0, function()
        assert(select(3, election:campaign("second")) == "cancelled")
        local has_yielded = false
        local other = ngx.thread.spawn(function() ngx.sleep(0.001) has_yielded = true end)
        assert(select(3, election:campaign("second")) == "cancelled")
        ngx.log(ngx.ERR, "the repeated campaign has yielded: ", has_yielded)
        ngx.thread.kill(other)
    end)
    local wait = ngx.thread.spawn(function() return queue:wait(id, 600) end)
    assert(select(3, election:campaign("third")) == "cancelled")
    assert(assert(select(2, ngx.thread.wait(wait))).state == "done")
end

return pages
