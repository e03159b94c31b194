-- Many calls at a time, in one thread: tasks are coroutines in which calls of rukun do not
-- block.
--
--     local loop = require("rukun.async").loop()
--     for _, name in ipairs(names) do
--         loop:spawn(function()
--             local lock <close> = assert(client:lock(name))
--             work(name, lock.fence)
--         end)
--     end
--     loop:run()
--
-- Instead of run, any event loop will do that can wait for a descriptor: when
-- loop:descriptor() is readable, loop:step().

local core = require "rukun._rukun"
local calls = require "rukun.calls"
local hooks = require "rukun.hooks"
local running = require "rukun.running"
local stopping = require "rukun.stopping"
local versions = require "rukun.versions"

local Loop = {}
Loop.__index = Loop
Loop.__name = "rukun.Loop"

local Task = {}
Task.__index = Task
Task.__name = "rukun.Task"

local STEP_EXTRA = 16 -- responses that one step takes beyond one per task

local spawned_count = 0

local function count_task(task, change)
    local loop = task.loop
    loop.count, running.count = loop.count + change, running.count + change
    loop.tasks[task] = change > 0 or nil
end

local function finish(task)
    if task.is_done then return end
    task:cancel() -- an error can leave a call behind
    task.number, task.is_done = nil, true
    count_task(task, -1)
end

-- The body of a task's coroutine. xpcall lets the <close> variables of a failed task yield, and
-- keeps the task's error if they raise another.
local function run_task(task, run, ...)
    if not versions.can_yield_in_pcall then return run(...) end
    local ok, last = xpcall(run, function(problem)
        task.failure = task.failure or type(problem) == "table" and problem or
            debug.traceback(tostring(problem), 2)
        return problem
    end, ...)
    if not ok then task.failure = task.failure or tostring(last) end
end

-- Runs a task until it yields or ends. Its error goes to whoever runs the loop.
local function resume(task, ...)
    local ok, problem = running.resume(task, ...)
    if coroutine.status(task.coroutine) ~= "dead" then return end
    finish(task)
    if task.failure then error(task.failure, 0) end
    if ok then return end
    error(type(problem) == "table" and problem or
          debug.traceback(task.coroutine, tostring(problem)), 0)
end

-- In the child of a fork the loop starts over. Tasks that were waiting belong to the parent and
-- never continue here.
local function completions_of(self)
    if self.process == core.process_id() then return self.completions end
    for _, task in pairs(self.waiting) do
        task.number = nil
        finish(task)
    end
    self.waiting, self.started = {}, {}
    self.completions, self.process = assert(core.completions_new()), core.process_id()
    return self.completions
end

--- Starts a task, which runs until its first call.
function Loop:spawn(run, ...)
    if type(run) ~= "function" then error("spawn: expected function, got " .. type(run), 2) end
    spawned_count = spawned_count + 1
    local task = setmetatable({ loop = self, id = spawned_count }, Task)
    task.coroutine = coroutine.create(run_task)
    running.tasks[task.coroutine] = task
    count_task(task, 1)
    resume(task, task, run, ...)
    return task
end

-- Only the loop passes the task first, so nothing else that resumes it passes for a response.
local function receive(task, sender, ...)
    if sender == task then return ... end
    return receive(task, coroutine.yield())
end

-- For rukun.calls: starts a call of the task, and returns its results.
function Loop:await(task, retry, start, ...)
    local arguments = versions.pack(...)
    arguments[arguments.n + 1] = completions_of(self)
    task:cancel() -- a debug hook may have raised between the start of a call and its yield
    task.number, task.is_cancelled = nil, false
    local number, message, code, details =
        calls.with_retry(retry, start, versions.unpack(arguments, 1, arguments.n + 1))
    if not number then return nil, message, code, details end
    self.waiting[number], task.number = task, number
    if task.is_cancelled then task:cancel() end -- by a callback that ran as the call started
    return receive(task, coroutine.yield())
end

-- For rukun.handlers: starts a call that its task awaits later, with await_started.
function Loop:start(start, ...)
    local arguments = versions.pack(...)
    arguments[arguments.n + 1] = completions_of(self)
    local number = start(versions.unpack(arguments, 1, arguments.n + 1))
    if not number then return nil end
    self.started[number] = { number = number }
    return self.started[number]
end

function Loop:await_started(task, call)
    if call.results then return versions.unpack(call.results, 1, call.results.n) end
    self.waiting[call.number], task.number = task, call.number
    return receive(task, coroutine.yield())
end

-- For on_lost: the loop steps when this lock is lost, even if no call ends.
function Loop:wake_at_loss(handle)
    core.lock_lost_start(handle, completions_of(self))
end

local function take(self, number, ...)
    if not number then return false end
    local task, call = self.waiting[number], self.started[number]
    self.waiting[number], self.started[number] = nil, nil
    if call then call.results = versions.pack(...) end
    local is_awaited = task ~= nil and task.number == number
    if is_awaited then task.number = nil end
    core.losses_report()
    if is_awaited and coroutine.status(task.coroutine) == "suspended" then
        resume(task, task, ...)
    end
    return true
end

-- For rukun.stopping: after SIGTERM, the task's calls are cancelled after that many seconds.
function Task:stop_after(seconds)
    self.grace, self.stops_at = seconds, nil
end

local function cancel_stopped(self)
    local now = core.clock_now()
    for _, task in pairs(self.waiting) do
        task.stops_at = task.grace and (task.stops_at or now + task.grace)
        if task.stops_at and now >= task.stops_at then task:cancel() end
    end
end

--- Goes on with the tasks whose calls have ended. Never waits, and returns even if they keep
--- making calls.
function Loop:step()
    hooks.supply_tokens()
    if core.is_stopping() then cancel_stopped(self) end
    for _ = 1, self.count + STEP_EXTRA do
        if not take(self, core.completions_take(completions_of(self))) then break end
    end
    stopping.limit_other_tasks(running.count)
end

--- Until all tasks have ended.
function Loop:run()
    completions_of(self)
    while self.count > 0 do
        if not next(self.waiting) then
            error("run: a task has yielded outside of a call, and nothing would resume it", 2)
        end
        core.completions_wait(self.completions, 1000)
        self:step()
    end
end

--- Readable while there is something to do for step. Only to be waited for.
function Loop:descriptor()
    return core.completions_fd(completions_of(self))
end

--- Ends the call for which the task rests: there it is nil, message, "cancelled", and what
--- came at that moment is given back.
function Task:cancel()
    self.is_cancelled = true
    if self.number then core.pending_cancel(self.number) end
end

local async = {}

--- A loop for tasks, of any number of clients; or nil, message, code.
function async.loop()
    local completions, message, code = core.completions_new()
    if not completions then return nil, message, code end
    return setmetatable({
        completions = completions,
        process = core.process_id(),
        count = 0, -- tasks that have not ended
        tasks = {}, -- those tasks, as keys
        waiting = {},
        started = {}, -- the calls of Loop:start that have not ended, by number
    }, Loop)
end

return async
