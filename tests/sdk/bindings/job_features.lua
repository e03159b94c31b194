-- The job features, for any Lua client: rukun, a task of rukun.async, or rukun.resty.
-- All names start with `prefix`.

local json = require "rukun.json"

local WAIT = { wait = 30 }

local function same(got, wanted)
    if json.encode(got) ~= json.encode(wanted) then error("got " .. json.encode(got), 2) end
end

local function next_job(queue)
    return assert(assert(queue:take(WAIT))[1], "no message")
end

local tests = {}

function tests.subscriptions(client, name)
    local orders, eu = client:queue(name "orders"), client:queue(name "eu")
    assert(orders:subscribe(name "eu", { region = { "eu", "uk" } }))
    local ok, message = eu:subscribe(name "orders")
    assert(not ok and message:find("cycle"), message)
    assert(eu:configure({ messages_max = 1 }))
    for i, region in ipairs({ "us", "eu", "uk" }) do
        assert(orders:publish(i, { headers = { region = region } }))
    end
    same(assert(orders:outbox())[1].to, name "eu")
    same(assert(orders:subscriptions())[1].filter, { region = { "eu", "uk" } })
    assert(#assert(client:subscriptions()) >= 1)
    assert(eu:configure({ messages_max = math.huge }))
    same(next_job(eu).data, 2)
    same({ orders:unsubscribe(name "eu"), (orders:unsubscribe(name "eu")) }, { true, false })
end

function tests.tenants(client, name)
    local queue = client:queue(name "fair")
    for _, tenant in ipairs({ "big", "big", "small" }) do
        assert(queue:publish(1, { tenant = tenant }))
    end
    local tenants, count = assert(queue:tenants(1))
    same({ #tenants, tenants[1].tenant, count }, { 1, "big", 2 })
    local job = assert(queue:take({ consumer = "me" }))[1]
    same({ job.tenant, job.topic }, { "big", name "fair" })
    -- Nodes report their consumers once per second.
    local pause = client:limiter(name "pause", { rate = 20, burst = 1 })
    for _ = 1, 600 do
        if #assert(queue:consumers()) > 0 then break end
        assert(pause:take(WAIT))
    end
    same(assert(queue:consumers())[1].consumer, "me")
    same(next_job(queue).tenant, "small")
    local ready = assert(queue:peek({ state = "ready" }))
    assert(#ready == 1 and ready[1].published_at > 0)
end

function tests.dead_letters(client, name)
    local work, failed = client:queue(name "work"), client:queue(name "failed")
    assert(work:configure({ dead_topic = name "failed", deliveries_max = math.huge }))
    same(assert(work:info()).deliveries_max, 0)
    for i = 1, 2 do assert(work:publish(i) and next_job(work):reject("no")) end
    local first, second = next_job(failed), next_job(failed)
    assert(first:release() and second:release())
    same(assert(failed:redrive()).count, 2)
    assert(work:configure({ dead_topic = "" }) and next_job(work):reject("no"))
    same(assert(work:redrive({ to = name "other" })).count, 1)
    same(next_job(client:queue(name "other")).data, 1)
end

function tests.several_topics(client, name)
    local topics = { name "a", name "b", name "c", name "d" }
    local queues = client:queues(topics)
    assert(client:queue(name "d"):publish("late") and client:queue(name "b"):publish("early"))
    local job = next_job(queues)
    same({ job.topic, job.data }, { name "b", "early" })
    assert(next_job(client:queues(topics, { order = "round_robin" })):ack())
    assert(not pcall(job.ack, job, nil, { publish = { topic = name "a", data = 1 } }))
    local publish = {
        { topic = name "a", data = { 1 }, headers = { n = "1" }, tenant = "acme" },
        { topic = name "c", data = "\0\255", raw = true, headers = { n = "2" } },
    }
    assert(job:ack(nil, { publish = publish }))
    same(select(3, job:ack(nil, { publish = publish })), "gone")
    local a, c = next_job(client:queue(name "a")), next_job(queues)
    same({ a.data, a.headers.n, a.tenant, c.headers.n }, { { 1 }, "1", "acme", "2" })
    assert(c.data == "\0\255" and #assert(queues:take()) == 0)
    assert(not pcall(client.queues, client, {}))
end

function tests.schedules(client, name)
    local schedule, due = client:schedule(name "leap"), client:queue(name "due")
    local ok, message = schedule:set({ cron = "61 * * * *", topic = name "due" })
    assert(not ok and message:find("61"), message)
    for _, bytes in ipairs({ "\255", "\0\1", "\250\251\252\253" }) do
        local _, next_at = assert(schedule:set({ cron = "0 0 29 2 *", timezone = "Asia/Jakarta",
                                                 topic = name "due", data = bytes, raw = true }))
        same(os.date("!%m-%d %H:%M", math.floor(next_at)), "02-28 17:00")
        local id, job = assert(schedule:run()), next_job(due)
        assert(job.data == bytes and job.message_id == id)
    end
    assert(schedule:pause() and assert(client:schedules(name ""))[1].paused)
    assert(schedule:resume() and schedule:set({ every = 0.1, topic = name "due", tenant = "t" }))
    same(next_job(due).tenant, "t")
    same({ schedule:delete(), (schedule:delete()) }, { true, false })
end

function tests.limiter(client, name)
    local slow = client:limiter(name "slow", { rate = 3, per = 3600 })
    local allowed, details = slow:take({ cost = 2 })
    same({ allowed, details.remaining }, { true, 1 })
    allowed, details = slow:take({ cost = 2, wait = 600 })
    assert(allowed == false and details.retry_after > 600 and details.retry_after <= 1200)
    local fast = client:limiter(name "fast", { rate = 20, burst = 1 })
    for _ = 1, 3 do assert(fast:take({ wait = math.huge })) end
    assert(not pcall(client.limiter, client, "no rate", {}))
end

function tests.search_and_suspects(client, name)
    local queue = client:queue(name "suspects")
    assert(queue:configure({ deliveries_max = 2 }))
    assert(queue:publish("order 41") and queue:publish("Order 42", { delay = 3600 }))
    local found = assert(queue:peek({ search = "order 42" }))
    same({ #found, found[1].message }, { 1, "Order 42" })
    local first = assert(queue:take({ wait = 30, visibility = 0.1 }))[1]
    local second = next_job(queue)
    same({ first.alone, first.is_final, second.alone, second.is_final },
         { false, false, true, true })
    assert(select(2, pcall(function() return second.last_attempt end)):find("use job.is_final"))
    assert(not pcall(second.snooze, second))
    assert(not pcall(second.ack, second, nil,
                     { publish = { { topic = "a", data = 1 }, b = { topic = "b", data = 2 } } }))
end

function tests.quotas(client, name)
    assert(client:set_quota(name "q/", { objects_max = 5, bytes_max = math.huge }))
    same(assert(client:quotas(name ""))[1].objects_max, 5)
    same({ client:delete_quota(name "q/"), #assert(client:quotas(name "")) }, { true, 0 })
end

function tests.holders(client, name)
    local lock = assert(client:lock(name "lock"))
    assert(assert(client:lock_info(name "lock")).holders[1].granted_at > 0)
    assert(lock:release())
end

return function(client, prefix)
    for _, test in pairs(tests) do
        test(client, function(name) return prefix .. name end)
    end
end
