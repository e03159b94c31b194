-- Pages for test_resty_endings.py: requests that end inside a cached function, and ngx.null.

local cjson = require "cjson"
local resty = require "rukun.resty"

local function cached(client, f)
    return client:cache("endings"):memoize(f, {
        name = ngx.var.arg_name, ttl = 0.05, wait = 60,
        stale_if_error = tonumber(ngx.var.arg_stale) })
end

local pages = {}

function pages.fill(client)
    ngx.say(assert(cached(client, function() return ngx.var.arg_value end)()))
end

function pages.exit_in_fill(client)
    cached(client, function() return ngx.exit(503) end)()
end

function pages.killed_in_fill(client)
    local has_started = false
    local thread = ngx.thread.spawn(cached(client, function()
        has_started = true
        ngx.sleep(600)
    end))
    while not has_started do ngx.sleep(0.01) end
    ngx.thread.kill(thread)
end

-- The function waits, and then blocks the worker process, each for longer than a dead request
-- keeps its token.
function pages.slow_fill(client)
    local runs = 0
    local read = client:cache("endings"):memoize(function()
        runs = runs + 1
        ngx.sleep(1)
        local began = os.clock()
        repeat until os.clock() > began + 0.7
        ngx.sleep(0.3)
        return runs
    end, { name = "slow", ttl = 600, wait = 60 })
    local other = ngx.thread.spawn(read)
    assert(read() == 1 and select(2, ngx.thread.wait(other)) == 1 and runs == 1)
end

-- nginx accepts the first timer, and then drops it.
function pages.dropped_timer(client)
    local at = ngx.timer.at
    ngx.timer.at = function() return true end -- luacheck: ignore 122
    local ok = pcall(pages.fill, client)
    ngx.timer.at = at -- luacheck: ignore 122
    assert(ok)
    ngx.sleep(1.1)
    pages.killed_in_fill(client)
end

function pages.nulls(client)
    local own = resty.new({ endpoints = ngx.var.arg_nodes, null = ngx.null })
    local text = '[null,{"a":null},9007199254740]'
    assert(client:cache("nulls"):put("k", cjson.decode(text)))
    assert(client:cache("nulls"):get("k")[2].a == resty.null)
    assert(cjson.encode((own:cache("nulls"):get("k"))) == text)
    assert(own:queue("nulls"):publish(ngx.null))
    assert(own:queue("nulls"):take({ wait = 10 })[1].data == ngx.null)
    local read = own:cache("nulls"):memoize(function() return { resty.null } end,
                                            { name = "f", ttl = 600 })
    assert(read()[1] == ngx.null and read()[1] == ngx.null)
end

function pages.long_reason(client)
    local queue = client:queue("reasons")
    assert(queue:publish(1))
    assert(queue:take({ wait = 10 })[1]:reject("bad\255 " .. ("é"):rep(2000)))
    assert(queue:peek({ dead = true })[1].headers["rukun-reason"]:find("^bad%? é"))
end

return pages
