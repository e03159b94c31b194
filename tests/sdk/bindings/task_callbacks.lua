-- Tasks of rukun.async with callbacks, timeouts and errors.
--
-- usage: lua task_callbacks.lua ENDPOINTS NAME SCENARIO
local rukun = require "rukun"
local now = require("rukun._rukun").clock_now

local client, name = assert(rukun.connect({ endpoints = arg[1] })), arg[2]
local loop = assert(require("rukun.async").loop())
local queue, cache = client:queue(name), client:cache(name)
local scenarios = {}

local function spin(seconds)
    local began = now()
    repeat until now() - began >= seconds
end

local function cancel_at_loss(busy_seconds)
    local task, code
    task = loop:spawn(function()
        local _ = assert(client:lock(name, { lease = 0.5, on_lost = function() task:cancel() end }))
        spin(busy_seconds)
        code = select(3, queue:take({ wait = 30 }))
    end)
    loop:run()
    assert(code == "cancelled", code)
end

function scenarios.loss_while_idle() cancel_at_loss(0) end
function scenarios.loss_as_a_call_starts() cancel_at_loss(0.7) end

function scenarios.memoize_in_a_callback()
    local text
    local user = cache:memoize(function(_, is_slow)
        if is_slow then queue:take({ wait = 600 }) end
        return "Ada"
    end, { ttl = 60, name = "user", wait = 600, key = function(id) return id end })
    local filler = loop:spawn(user, "7", true)
    loop:spawn(function()
        queue:take({ wait = 0.3 })
        text = ("Hi $7"):gsub("%$(%d)", function(id) return (user(id)) end)
        filler:cancel()
    end)
    loop:run()
    assert(text == "Hi Ada")
end

function scenarios.step_returns()
    local is_over = false
    for _ = 1, 16 do
        loop:spawn(function()
            while not is_over do
                cache:get("k")
                spin(0.002)
            end
        end)
    end
    spin(0.2)
    loop:step()
    is_over = true
    loop:run()
end

function scenarios.timeout_beside_another_task()
    local problem
    assert(queue:publish(1))
    loop:spawn(function()
        queue:run(function() client:queue(name .. "/idle"):take({ wait = 1 }) end, {
            timeout = 0.2,
            on_error = function(message)
                problem = message
                client:close()
            end,
        })
    end)
    loop:spawn(function()
        while not problem and cache:put("k", { 1, { a = 2 } }) do end
    end)
    loop:run()
    assert(tostring(problem):find("timeout"), problem)
end

function scenarios.errors()
    local problem = { code = 7 }
    loop:spawn(function()
        cache:get("k")
        error(problem)
    end)
    assert(select(2, pcall(loop.run, loop)) == problem)
    loop:spawn(function() coroutine.yield() end)
    assert(select(2, pcall(loop.run, loop)):find("yielded outside of a call"))
end

-- The state frees the lock before the loop.
function scenarios.exit_during_a_resignation()
    local election = client:election(name)
    local leadership = assert(election:campaign("a"))
    loop:spawn(function() election:campaign("b") end)
    repeat until #client:call("lock.info", { resource = "election/" .. name }).waiters == 1
    loop:spawn(function() leadership:resign("b") end)
    repeat loop:step() until leadership:state() == "released"
end

scenarios[arg[3]]()
print("ok")
