-- Generates tasks of rukun.async that call, fail and are cancelled in every context, including
-- those that cannot yield. Each call must get its own response, and no task may be left.
--
-- usage: lua generated_tasks.lua ENDPOINTS SEED

local globals = {}
for name in pairs(_G) do globals[name] = true end

local rukun = require "rukun"
local loop = assert(require("rukun.async").loop())
local client = assert(rukun.connect { endpoints = arg[1] })
local prefix = "tasks/" .. _VERSION:gsub("%W", "") .. (rawget(_G, "jit") and "jit/" or "/") .. arg[2]
local cache = client:cache(prefix)

for name in pairs(_G) do assert(globals[name], "require has set the global " .. name) end

local TASKS, STEPS = 12, 8
-- Lua 5.1 raises wherever it cannot yield, which includes pcall.
local is_strict = _VERSION == "Lua 5.1" and not rawget(_G, "jit")

local state = tonumber(arg[2]) + 1
local function random(count)
    state = state * 16807 % 2147483647
    return math.floor(state / 7) % count + 1
end

local problems = {}
local function expect(got, wanted, what)
    if got == wanted then return end
    problems[#problems + 1] = ("%s: got %s, not %s"):format(what, tostring(got), tostring(wanted))
end

-- Each action checks its own results. It is "waiting" if it must raise where it cannot yield.
local actions = {
    function(name)
        assert(cache:put(name, "value of " .. name))
        expect(cache:get(name), "value of " .. name, name)
    end,
    function(name)
        local number = #name * 1000 + name:byte(-1)
        expect(cache:add(name, number), number, name)
    end,
    function(name)
        local lock = assert(client:lock(name, { wait = 0 }))
        expect(client:call("lock.info", { resource = name }).holders[1].fence, lock.fence, name)
        expect(lock:release(), true, name)
    end,
    function(name)
        local queue = client:queue(name)
        assert(queue:publish(name))
        local job = assert(queue:take())[1]
        expect(job.data, name, name)
        expect(job:reject("no"), true, name)
    end,
    function(name)
        expect(select(3, client:election(name):leader()), "not_found", name)
    end,
}

local waiting_actions = {
    function(name)
        local lock = assert(client:lock(prefix .. "/shared", { wait = 20 }))
        assert(cache:put("holder", name))
        expect(cache:get("holder"), name, name)
        expect(lock:release(), true, name)
    end,
    function(name, own)
        loop:spawn(function()
            cache:get("nothing")
            if own.waiting == name then own.task:cancel() end
        end)
        own.waiting = name
        expect(select(3, client:queue(prefix .. "/empty"):take({ wait = 20 })), "cancelled", name)
    end,
}

local function once(run)
    local is_done = false
    return function()
        if is_done then return false end
        is_done = true
        run()
        return false
    end
end

local yielding_contexts = { function(run) run() end }
if not is_strict then yielding_contexts[2] = function(run) assert(pcall(run)) end end

local blocking_contexts = {
    function(run) ("x"):gsub(".", once(run)) end,
    function(run) table.sort({ 2, 1 }, once(run)) end,
    function(run) coroutine.wrap(run)() end,
    function(run) tostring(setmetatable({}, { __tostring = function() run() return "" end })) end,
}
if rawget(_G, "jit") then table.remove(blocking_contexts) end -- LuaJIT can yield in __tostring

-- on_lost runs at the end of some call of any task.
local function lose_lock(name)
    local has_run = false
    local lock = assert(client:lock(name .. "/lost", { on_lost = function()
        has_run = true
        expect(pcall(actions[1], name) or is_strict, true, name .. " in on_lost")
    end }))
    assert(client:call("lock.break", { resource = lock.name }))
    for _ = 1, 100000 do
        if has_run then break end
        expect(cache:get("nothing"), nil, name)
    end
    expect(has_run, true, name .. " is lost")
    lock:release()
end

local function new_step(name)
    local kind, action = random(10), actions[random(#actions)]
    local waiting = waiting_actions[random(#waiting_actions)]
    local yielding = yielding_contexts[random(#yielding_contexts)]
    local blocking = blocking_contexts[random(#blocking_contexts)]
    return function(own)
        if kind <= 2 then return yielding(function() action(name) end) end
        if kind <= 4 then return yielding(function() waiting(name, own) end) end
        if kind == 5 then return lose_lock(name) end
        if kind <= 8 then
            local ok, problem = pcall(blocking, function() action(name) end)
            return expect(ok or is_strict and problem:find("yield") ~= nil or problem, true, name)
        end
        loop:spawn(function() cache:get("nothing") end) -- so that another task exists
        local ok, problem = pcall(blocking, function() waiting(name, own) end)
        own.waiting = nil
        expect(not ok and tostring(problem):find("yield") ~= nil or problem, true, name .. " raises")
    end
end

local fail_in_block = coroutine.close and assert(load([[
    local client, name = ...
    local lock <close> = assert(client:lock(name))
    local broken <close> = setmetatable({}, { __close = function() error("second error") end })
    error("failure of " .. name, 0)
]])) or function(_, name) error("failure of " .. name, 0) end

local tasks, failures = {}, {}
for number = 1, TASKS do
    local own, steps = { name = prefix .. "/" .. number, fails = random(3) == 1 }, {}
    for i = 1, STEPS do steps[i] = new_step(own.name .. "/" .. i) end
    tasks[number] = own
    own.task = loop:spawn(function()
        cache:get("nothing") -- so that own.task is set
        for _, step in ipairs(steps) do step(own) end
        own.has_ended = true
        if own.fails then fail_in_block(client, own.name) end
    end)
end

for _ = 0, 2 * TASKS do
    local ok, problem = pcall(loop.run, loop)
    if ok then break end
    local name = tostring(problem):match("^failure of (%S+)")
    expect(name and not failures[name] or problem, true, "an error of run")
    failures[name or ""] = true
end

for _, own in ipairs(tasks) do
    expect(own.has_ended, true, own.name .. " has ended")
    expect(failures[own.name] or false, own.fails, own.name .. " has reported its error")
    expect(#client:call("lock.info", { resource = own.name }).holders, 0, own.name .. " holders")
end
expect(loop.count, 0, "tasks left")
client:close()
assert(#problems == 0, table.concat(problems, "\n"))
print("ok")
