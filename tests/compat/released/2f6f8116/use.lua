-- What the Lua modules gained in 2f6f8116. It uses the nodes in RUKUN_ENDPOINTS.
-- For rukun.resty, nginx is replaced by a stand-in, and only names are checked.

local at = string.format("lua-%d-%s", os.time(), tostring({}):match("%x+$"))
local count, broken = 0, 0

local function check(what, is_so)
    count = count + 1
    if not is_so then
        broken = broken + 1
        print("BROKEN " .. what)
    end
end

local function has(title, object, names)
    for name in names:gmatch("%S+") do
        check(title .. ":" .. name, type(object[name]) == "function")
    end
end

local function shared_names(module, client)
    has(module .. " client", client, "queues schedule schedules limiter set_quota quotas " ..
        "delete_quota subscriptions lock_info")
    has(module .. " queue", client:queue(at), "configure redrive subscribe unsubscribe " ..
        "subscriptions tenants outbox consumers peek")
    has(module .. " queues", client:queues({ at }), "take")
    has(module .. " schedule", client:schedule(at), "set pause resume run delete")
    has(module .. " limiter", client:limiter(at, { rate = 1 }), "take")
end

local client = assert(require("rukun").connect())
shared_names("rukun", client)

local source, copy = client:queue(at), client:queue(at .. "/eu")
assert(source:subscribe(at .. "/eu", { region = { "eu", "uk" } }))
assert(copy:configure({ tenant_in_flight_max = 2, rate_max = math.huge, dead_topic = "" }))
for _, region in ipairs({ "us", "eu" }) do
    assert(source:publish(region, { tenant = "acme", headers = { region = region } }))
end
local topics = client:queues({ at .. "/none", at .. "/eu" }, { order = "round_robin" })
has("queues", topics, "consume run")
local job = assert(topics:take({ wait = 30, keepalive = true }))[1]
check("a copy", job.data == "eu" and job.topic == at .. "/eu" and job.tenant == "acme")
check("job:check", job:check())
has("job", job, "stop_keepalive")
check("tenants", copy:tenants(1)[1].tenant == "acme")
check("peek", #copy:peek({ state = "in_flight" }) == 1)
assert(job:ack(nil, { publish = { { topic = at .. "/next", data = 7 } } }))
job = assert(client:queue(at .. "/next"):take({ wait = 30 }))[1]
check("a follow-up", job.data == 7 and job:nack(0, "why"))
check("unsubscribe", source:unsubscribe(at .. "/eu") == true and #source:subscriptions() == 0)

local _, next_at = assert(client:schedule(at):set({
    cron = "0 3 * * *", timezone = "UTC", topic = at, data = 1, missed = "skip", overlap = "skip",
    headers = { a = "b" }, priority = 1, group = "g", tenant = "t", ttl = 60 }))
check("a schedule", next_at % 86400 == 3 * 3600 and #client:schedules(at) == 1)
local limiter = client:limiter(at, { rate = 1, per = 3600, burst = 2 })
check("a limiter allows", limiter:take({ cost = 2, wait = 1 }) == true)
local allowed, details = limiter:take()
check("and denies", allowed == false and details.remaining == 0 and details.retry_after <= 3600)
assert(client:set_quota(at, { bytes_max = 1000000, objects_max = 9 }))
check("a quota", client:quotas(at)[1].objects_max == 9 and client:delete_quota(at))
client:close()

rawset(_G, "ngx", setmetatable({ now = os.time }, { __index = function() return os.time end }))
shared_names("rukun.resty", require("rukun.resty").new({ endpoints = { "127.0.0.1:1" } }))

print(string.format("%d checks, %d broken", count, broken))
os.exit(broken == 0 and 0 or 1)
