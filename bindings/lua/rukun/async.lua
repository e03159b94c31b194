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
local stopping = require "rukun.stopping"
local versions = require "rukun.versions"

local Loop = {}
Loop.__index = Loop
Loop.__name = "rukun.Loop"

local Task = {}
Task.__index = Task
Task.__name = "rukun.Task"

local task_count = 0 -- of all loops

local function count_task(loop, change)
    loop.count, task_count = loop.count + change, task_count + change
end

-- What a task does until it rests or ends. What it raises goes to whoever runs the loop.
local function resume(task, ...)
    local ok, problem = coroutine.resume(task.coroutine, ...)
    if coroutine.status(task.coroutine) ~= "dead" then return end
    task.is_done = true
    count_task(task.loop, -1)
    if not ok then
        local closing = versions.close(task.coroutine)
        error(debug.traceback(task.coroutine, tostring(closing or problem)), 0)
    end
end

-- In the child of a fork the loop starts over. Tasks that were waiting belong to the parent and
-- never continue here.
local function completions_of(self)
    if self.process == core.process_id() then return self.completions end
    for _, task in pairs(self.waiting) do
        task.number, task.is_done = nil, true
        count_task(self, -1)
    end
    self.waiting = {}
    self.completions, self.process = assert(core.completions_new()), core.process_id()
    return self.completions
end

--- Starts a task, which runs until its first call.
function Loop:spawn(run, ...)
    local task = setmetatable({ loop = self, coroutine = coroutine.create(run) }, Task)
    calls.loops[task.coroutine] = self
    self.tasks[task.coroutine] = task
    count_task(self, 1)
    resume(task, ...)
    return task
end

-- For rukun.calls: starts a call; what it gave.
function Loop:await(retry, start, ...)
    local arguments = versions.pack(...)
    arguments[arguments.n + 1] = completions_of(self)
    local number, message, code, details =
        calls.with_retry(retry, start, versions.unpack(arguments, 1, arguments.n + 1))
    if not number then return nil, message, code, details end
    local task = self.tasks[coroutine.running()]
    self.waiting[number], task.number = task, number
    return coroutine.yield()
end

local function take(self, number, ...)
    if not number then return false end
    local task = self.waiting[number]
    self.waiting[number], task.number = nil, nil
    hooks.report_calls()
    resume(task, ...)
    return true
end

-- For rukun.stopping: after SIGTERM, the task's calls are cancelled after that many seconds.
function Loop:stop_after(thread, seconds)
    local task = self.tasks[thread]
    task.grace, task.stops_at = seconds, nil
end

local function cancel_stopped(self)
    local now = core.clock_now()
    for _, task in pairs(self.waiting) do
        task.stops_at = task.grace and (task.stops_at or now + task.grace)
        if task.stops_at and now >= task.stops_at then task:cancel() end
    end
end

--- Goes on with all tasks whose calls have ended. Never waits.
function Loop:step()
    hooks.supply_tokens()
    if core.is_stopping() then cancel_stopped(self) end
    while take(self, core.completions_take(completions_of(self))) do end
    stopping.limit_other_tasks(task_count)
end

--- Until all tasks have ended.
function Loop:run()
    completions_of(self)
    while self.count > 0 do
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
        tasks = setmetatable({}, { __mode = "k" }),
        waiting = {},
    }, Loop)
end

return async
