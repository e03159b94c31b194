-- Tries each option of `rukun` or `rukun.resty` for test_sdk_options.py.

local options = require "rukun.options"

-- The set of known options that the SDK has checked `subject` against.
local check, subject, known = options.check, nil, nil
function options.check(given, set)
    if given == subject then known = known or set end
    return check(given, set)
end

local VALUES = { zero = 0, empty = "", ["empty-table"] = {}, ["wrong-type"] = io.stdout }
-- What an option needs in order to have a meaning.
local COMPANIONS = { unique_until = { unique = "u" }, fence_name = { fence = 7 },
                     replace = { unique = "u" }, delay_max = { unique = "u", replace = true } }
-- The first would reach the default addresses, and the second needs `unique`, which is rejected.
local SKIPPED = options.set("connect(endpoints)", "publish_many(unique_until)",
                            "publish_many(replace)", "publish_many(delay_max)")

local function merged(...)
    local all = {}
    for _, part in ipairs({ ... }) do
        for name, value in pairs(part) do all[name] = value end
    end
    return all
end

local function release(lock, ...)
    if not lock then return nil, ... end
    return lock:release()
end

-- Each call by its name, with the options that it requires.
local function calls_of(client, connect, endpoints)
    local cache, queue = client:cache("c"), client:queue("t")
    local function job() return queue:take()[1] end
    local calls = {
        connect = { function(o)
            local own, message = connect(o)
            if not own then return nil, message end
            local ok, why = release(own:lock("l", { owner = "o" }))
            own:cache():get("k")
            if own.close then own:close() end
            return ok, why
        end, { endpoints = endpoints } },
        put = { function(o) return cache:put("k", "v", o) end },
        put_many = { function(o) return cache:put_many({ k = "v" }, o) end },
        delete = { function(o) return cache:delete("k", o) end },
        add = { function(o) return cache:add("k", 1, o) end },
        memoize = { function(o) return cache:memoize(os.date, o)("!%%") end,
                    { name = "f", ttl = 60 } },
        publish = { function(o) return queue:publish("v", o) end },
        take = { function(o) return client:queue("closed"):take(o) end },
        queues = { function(o) return client:queues({ "closed", "u" }, o):take() end },
        peek = { function(o) return queue:peek(o) end },
        remove = { function(o) return queue:tenant("a"):remove(o) end },
        redrive = { function(o) return queue:tenant("a"):redrive(o) end },
        set_plan = { function(o) return queue:tenant("a"):set_plan(o) end, { rate_max = 5 } },
        subscribe = { function(o) return queue:subscribe("u", nil, o) end },
        ack = { function(o) return job():ack(nil, o) end },
        follow_up = { function(o) return job():ack(nil, { publish = { o } }) end,
                      { topic = "u", data = "v" } },
        schedule = { function(o) return client:schedule("s"):set(o) end,
                     { topic = "t", cron = "@daily", data = "v" } },
        limiter = { function(o) return client:limiter("r", o):take() end, { rate = 5 } },
        limiter_take = { function(o) return client:limiter("r", { rate = 5 }):take(o) end },
        set_quota = { function(o) return client:set_quota("p", o) end },
        lock = { function(o) return release(client:lock("l", o)) end, { owner = "o" } },
        campaign = { function(o) return release(client:election("e"):campaign("v", o)) end },
    }
    if not queue.run then return calls end
    return merged(calls, {
        publish_many = { function(o) return queue:publish_many({ "v", "w" }, o) end },
        consume = { function(o) return client:queue("closed"):consume(o)() end },
        run = { function(o) return client:queue("closed"):run(print, o) end },
        handle = { function(o) return client:worker():handle("closed", print, o):run() end },
        open = { function(o) return queue:jobset("s"):open(o) end },
        submit = { function(o) return queue:jobset("s"):submit({ "v" }, o) end },
        cancel = { function(o) return queue:jobset("s"):cancel(o) end },
        jobsets = { function(o) return client:jobsets("", o) end },
    })
end

local function error_of(call, given)
    local ok, result, message, code = pcall(call, given)
    if not ok then return tostring(result) end
    return not result and code ~= "forbidden" and type(message) == "string" and message or ""
end

local function try_all(module, endpoints)
    local connect = require(module).connect or require(module).new
    local client = assert(connect({ endpoints = endpoints, deadline = 60 }))
    local function mark(...) assert(client:cache():put("mark", table.concat({ ... }, "\t"))) end
    for title, entry in pairs(calls_of(client, connect, endpoints)) do
        local call, required = entry[1], entry[2] or {}
        subject, known = merged(required), nil
        assert(error_of(call, subject) == "", title .. ": " .. error_of(call, subject))
        mark("", "", "")
        for name in pairs((assert(known, title))) do
            local id = title .. "(" .. name .. ")"
            if not SKIPPED[id] then
                local base = merged(required, COMPANIONS[name] or {})
                mark(id, "unset", error_of(call, merged(base)))
                mark(id, "unset", error_of(call, merged(base)))
                for label, value in pairs(VALUES) do
                    mark(id, label, error_of(call, merged(base, { [name] = value })))
                end
            end
        end
    end
    return "done"
end

return try_all
