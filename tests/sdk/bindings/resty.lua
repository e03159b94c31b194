-- What test_resty.py asks of nginx: rukun.resty against a real cluster.

local resty = require "rukun.resty"

local client -- of this worker

local function same(got, wanted, ...)
    if resty.json.encode(got) ~= resty.json.encode(wanted) then
        error("got " .. tostring(resty.json.encode(got)) .. " " .. tostring((...)), 2)
    end
end

local function refused(code, result, message, got, details)
    same(result, nil)
    same(got, code, message)
    same(type(message) == "string" and details.outcome, "not_done")
end

local pages = setmetatable({}, { __index = function(_, name)
    return require("resty_features")[name] or require("resty_endings")[name]
end })

function pages.locks()
    local lock = assert(client:lock("r", { wait = 5, lease = 10 }))
    refused("held", client:lock("r", { wait = 0 }))
    refused("wait_timeout", client:lock("r", { wait = 0.1 }))
    assert(lock:check() and lock:left() > 9 and lock:extend(20) and lock:left() > 19)
    local waiting = ngx.thread.spawn(function() return client:lock("r", { wait = 5, lease = 1 }) end)
    ngx.sleep(0.4) -- so that more than a quarter of the lease is over at the grant
    assert(lock:release())
    refused("not_owner", lock:release())
    refused("lost", nil, select(2, lock:check()), "lost", { outcome = "not_done" })
    local _, next_one = ngx.thread.wait(waiting)
    assert(next_one.fence > lock.fence and next_one:left() > 0.8)
    assert(next_one:release())
    assert(not pcall(client.lock, client, "r", { wiat = 5 }))
end

function pages.jobs()
    require("job_features")(client, "resty-jobs/")
end

function pages.limits()
    local limiter = client:limiter("resty-route", { rate = 1000 })
    for _ = 1, 40 do assert(limiter:take()) end
end

function pages.queues()
    local queue = client:queue("resty/mail")
    assert(queue:publish({ to = "ada", list = { 1, 2.5, resty.null } }, { headers = { a = "b" } }))
    local job = assert(queue:take({ wait = 5 }))[1]
    same({ job.data, job.headers, job.attempt },
         { { to = "ada", list = { 1, 2.5, resty.null } }, { a = "b" }, 1 })
    assert(job:extend(60) and job:nack(0))
    job = assert(queue:take({ wait = 5 }))[1]
    same(job.attempt, 2)
    assert(job:ack())
    refused("gone", job:ack())
    assert(queue:publish("\0\255", { raw = true }))
    job = assert(queue:take({ wait = 5 }))[1]
    assert(job.data == "\0\255" and job:reject("no picture"))
    same(client:call("queue.peek", { topic = "resty/mail", dead = true }).messages[1].headers,
         { ["rukun-reason"] = "no picture" })
    same(#assert(queue:take()), 0)
end

function pages.caches()
    local cache = client:cache("resty")
    same({ cache:get("a") }, {})
    local version = assert(cache:put("a", { n = 1 }, { ttl = 60 }))
    local value, seen, is_stale = cache:get("a")
    same({ value, seen == version, is_stale }, { { n = 1 }, true, false })
    refused("version_mismatch", cache:put("a", 2, { if_version = version + 1 }))
    assert(cache:put("bytes", "\0\255", { raw = true }) and cache:get("bytes") == "\0\255")
    same({ cache:add("n", 5), cache:add("n", -7) }, { 5, -2 })
    same({ cache:delete("a"), cache:delete("a") }, { true, false })
end

function pages.count() ngx.say(assert(client:cache():add(ngx.var.arg_name, 1))) end

function pages.through()
    local other = resty.new({ endpoints = ngx.var.arg_nodes, server_name = ngx.var.arg_called,
                              deadline = 5 })
    ngx.say(assert(other:cache():add("through", 1)))
end

-- The client that nginx created before it forked.
function pages.preloaded()
    local preloaded = require "preloaded"
    local lock = assert(preloaded:lock("preloaded", { shared = true, lease = 600 }))
    ngx.say(ngx.worker.pid(), " ", lock.owner, " ", assert(preloaded:cache():add("preloaded")))
    ngx.exit(200)
end

-- These talk to a node that does not respond to a lease of 20 s or to a release.
local function scripted() return resty.new({ endpoints = ngx.var.arg_nodes, deadline = 1 }) end

function pages.shorter()
    local lock = assert(scripted():lock("shorter", { lease = 600 }))
    local extending = ngx.thread.spawn(lock.extend, lock, 20)
    assert(lock:left() <= 20)
    assert(lock:extend(600) and lock:left() <= 20) -- the other request may still be applied
    same(select(5, ngx.thread.wait(extending)).outcome, "unknown")
    assert(lock:left() <= 20)
    assert(lock:extend(600) and lock:left() > 400)
end

function pages.shorter_by_name()
    local own = scripted()
    local lock = assert(own:lock("by name", { lease = 600 }))
    assert(own:call("lock.renew", { resource = lock.name, owner = lock.owner, ttl_ms = 30000 }))
    assert(lock:left() <= 30)
end

function pages.clock_set_back()
    local lock, now = assert(scripted():lock("clock", { lease = 600 })), ngx.now
    rawset(ngx, "now", function() return now() - 3600 end)
    local left = lock:left()
    rawset(ngx, "now", now)
    assert(left <= 600)
end

-- The node that the client knows as the leader is removed from its cluster.
function pages.removed()
    local own = resty.new({ endpoints = ngx.var.arg_nodes, deadline = 20 })
    local function use()
        assert(assert(own:lock("removed")):release() and own:queue("removed"):publish(1))
    end
    for group = 0, 1 do assert(own:call("cluster.transfer", { group = group, to = "n3" })) end
    use()
    local operator = resty.new({ endpoints = ngx.var.arg_removed, deadline = 0.5 })
    assert(resty.new({ endpoints = ngx.var.arg_nodes }):call("cluster.remove", { name = "n3" }))
    while not (select(2, operator:cache():get("k")) or ""):find("removed") do ngx.sleep(0.05) end
    use()
end

function pages.shared_owner()
    local own = scripted()
    local first = assert(own:lock("shared", { owner = "me", lease = 600 }))
    local second = assert(own:lock("shared", { owner = "me", lease = 600 }))
    same(select(3, own:lock("shared", { owner = "me", lease = 20, wait = 0 })), "unknown_outcome")
    ngx.sleep(0.05) -- the timer that undoes an acquire runs, and must leave this grant alone
    assert(first:check() and first:left() <= 20)
    local releasing = ngx.thread.spawn(second.release, second)
    assert(not first:check() and not second:check())
    ngx.thread.kill(releasing)
end

-- The first attempt gets no response, and the second is rejected with the key as its code.
function pages.retried()
    local cache = resty.new({ endpoints = ngx.var.arg_nodes }):cache()
    same(select(4, cache:put("full", 1)).outcome, "unknown")
    refused("version_mismatch", cache:put("version_mismatch", 1))
end

-- The test replaces the cluster at the only endpoint, and the token in the file, between calls.
function pages.connection()
    local seen = {}
    local own = resty.new({
        endpoints = ngx.var.arg_nodes, token_file = ngx.var.arg_file, deadline = 30,
        on_state = function(connection) seen[#seen + 1] = connection.switches end,
        on_call = function(call) seen[#seen + 1] = call.operation .. " " .. call.outcome end,
    })
    local lock = assert(own:lock("a", { lease = 600 }))
    same(seen, { 0, "lock.acquire done" })
    while own:connection().switches == 0 do
        assert(own:queue("beat"):publish(1))
        ngx.sleep(0.05)
    end
    same({ seen[#seen - 1], own:connection().state, lock:left() }, { 1, "connected", 0 })
end

function pages.options()
    package.loaded["rukun.resty"], package.loaded["rukun.jobs"] = nil, nil -- they keep options.check
    package.loaded["rukun.resty_election"], package.loaded["rukun.selection"] = nil, nil
    require("lua_options")("rukun.resty", ngx.var.arg_nodes)
end

function pages.keys() require("lua_keys")(client) end

return function(endpoints)
    client = client or resty.new({ endpoints = endpoints, deadline = 20 })
    pages[ngx.var.uri:sub(2)](client)
    ngx.say("done")
end
