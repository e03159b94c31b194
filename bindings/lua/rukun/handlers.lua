-- Calls the handler of queue:run within its rate limit, its timeout and its middleware.

local core = require "rukun.calls"
local failures = require "rukun.failures"
local hooks = require "rukun.hooks"
local middleware = require "rukun.middleware"
local notices = require "rukun.notices"
local shared = require "rukun.jobs"
local running = require "rukun.running"
local stopping = require "rukun.stopping"
local values = require "rukun.values"
local versions = require "rukun.versions"

local HOOK_INSTRUCTIONS = 10000 -- between two checks of the clock
local ERROR_SECONDS = 1 -- the delay of a job whose limiter cannot be asked
local TASK_PAUSE_SECONDS = 0.01
local FULL_PAUSE_SECONDS = 0.25
local ACK_CHECK_MS = 200 -- between two checks for SIGTERM or a request for a token
local UNLIMITED_MS = 365 * 86400000
local STALL_SECONDS_MIN = 2 -- as in the other SDKs

local handlers = {}

--- The failure reason if the job's handler has run out of time, otherwise nil.
function handlers.timeout_of(job)
    if not job.times_out_at or job.is_settled or core.clock_now() < job.times_out_at then
        return nil
    end
    return string.format("the handler exceeded its timeout of %g s", job.timeout)
end

-- LuaJIT has one hook for all coroutines, so it must find the check of the running one.
local checks, MAIN = setmetatable({}, { __mode = "k" }), {}
local is_hook_shared = rawget(_G, "jit") ~= nil
local foreign_hook = {} -- the last one that on_hook has replaced

local function on_hook()
    local check = checks[coroutine.running() or MAIN]
    if check then check() end
end

-- A hook raises an error in Lua code that runs too long. It cannot interrupt a C function, so the
-- keepalive ends too, and another worker gets the job.
local function call_with_timeout(handle, job, timeout)
    job.timeout, job.times_out_at = timeout, core.clock_now() + timeout
    if job.keepalive then
        core.keepalive_stop_after(job.keepalive, values.milliseconds(timeout, "timeout"))
    end
    if debug.gethook() ~= on_hook then foreign_hook = { debug.gethook() } end
    local hook, mask, count = versions.unpack(foreign_hook, 1, 3)
    local thread = coroutine.running() or MAIN
    local outer_check = checks[thread]
    if not running.own_task() then core.timed_job = job end
    local function restore()
        core.timed_job = nil
        core.interrupt_at(0)
        checks[thread] = outer_check
        if outer_check or is_hook_shared and next(checks) then return end
        if type(hook) == "function" then debug.sethook(hook, mask, count) else debug.sethook() end
    end
    local ok, result, reason, ends_run = failures.call(function()
        checks[thread] = function()
            local expired = handlers.timeout_of(job)
            if not expired then return end
            restore()
            error(expired, 0)
        end
        debug.sethook(on_hook, "", HOOK_INSTRUCTIONS)
        local returned, failure = handle(job)
        restore()
        return returned, failure
    end, job, restore)
    local expired = ok and handlers.timeout_of(job)
    if expired then return false, expired, expired end
    return ok, result, reason, ends_run
end

-- Lua has no timers, so this blocks. In a task it is short, because it delays the other tasks.
local function pause_after_error(seconds)
    seconds = running.own_task() and TASK_PAUSE_SECONDS or seconds or ERROR_SECONDS
    local idle = core.completions_new()
    if idle then core.completions_wait(idle, values.milliseconds(seconds, "pause")) end
end

handlers.pause_after_error = pause_after_error

-- Records a rejection. Returns whether they have continued for a deadline without any progress.
local function is_stalled(job)
    local stall, now = job.stall, core.clock_now()
    local span = math.max(job.client.deadline, STALL_SECONDS_MIN)
    if not stall.rejected_at or now - stall.rejected_at > span then stall.since = now end
    stall.rejected_at = now
    return now - stall.since >= span
end

--- Repeats send(), a handler's ack with follow-ups, for as long as waiting for space can help.
--- The ack then becomes job.pending_ack. The handler's timeout restarts after each rejection.
function handlers.wait_for_space(job, send)
    local times_out_at, is_unknown = job.times_out_at, false
    job.times_out_at = nil
    while true do
        local before = core.retry_use(core.RETRY_UNTIL_FULL)
        local ok, message, code, details =
            versions.finally(function() core.retry_use(before) end, send)
        if code == "full" then times_out_at = job.timeout and core.clock_now() + job.timeout end
        is_unknown = is_unknown or details and details.outcome == "unknown"
        if details and is_unknown then details.outcome = "unknown" end
        local never_fits = details and (details.field == "publish" or details.field == "value")
        if code ~= "full" or never_fits or is_stalled(job) or stopping.is_stopping() then
            job.pending_ack = code == "full" and
                { send = send, rejection = message, field = details and details.field } or nil
            job.times_out_at = not ok and times_out_at or nil
            return ok, message, code, details
        end
        pause_after_error(FULL_PAUSE_SECONDS)
    end
end

local function send_progress(job, fields, retry)
    local before = core.retry_use(retry)
    local ok, message, code, details = versions.finally(
        function() core.retry_use(before) end,
        function() return job.client:call("queue.progress", fields) end)
    job.late_progress = not ok and shared.outages[code] and fields or nil
    if code == "full" then
        notices.once(job.topic .. ": dropping the progress reports that do not fit: " .. message,
                     "progress " .. job.topic)
    end
    if ok or job.late_progress or code == "full" then return true end
    return nil, message, code, details
end

--- A handler's progress report. In an outage, it is kept until the next one or the job's end.
--- It is dropped if the cluster is full.
function handlers.report_progress(job, fields)
    return send_progress(job, fields, core.RETRY_WHILE_AVAILABLE)
end

--- Call this before settling the job, which then accepts no report. The wait is no timeout.
function handlers.flush_progress(job)
    while job.late_progress and job:check() and not stopping.is_stopping() do
        job.times_out_at = nil
        if job.keepalive then core.keepalive_stop_after(job.keepalive, UNLIMITED_MS) end
        send_progress(job, job.late_progress, core.RETRY_UNTIL_DEADLINE)
    end
end

--- Whether a handler that ends with this error, or with nil, leaves its ack to the worker.
function handlers.keeps_ack(job, problem)
    return job.pending_ack ~= nil and not job.is_settled and
        (problem == nil or failures.reason(problem):find(job.pending_ack.rejection, 1, true) ~= nil)
end

local function await_ack(completions, number, grace)
    local gives_up_at
    while true do
        local has_ended, ok, message, code = core.completions_take(completions)
        if has_ended then return ok, message, code end
        hooks.supply_tokens()
        if stopping.is_stopping() then gives_up_at = gives_up_at or core.clock_now() + grace end
        if gives_up_at and core.clock_now() >= gives_up_at then core.pending_cancel(number) end
        core.completions_wait(completions, ACK_CHECK_MS)
    end
end

--- Starts a plain ack that leaves with the next consume. Returns nil if that fails, or else a
--- function that returns the ack's results. `worker` lasts as long as the run.
function handlers.start_ack(job, worker)
    local task, client = running.yielding_task(), job.client
    if task then
        local call = task.loop:start(core.queue_ack_batched_start, client.handle, job.id)
        return call and function()
            return stopping.within(client.deadline, task.loop.await_started, task.loop, task, call)
        end
    end
    worker.completions = worker.completions or core.completions_new()
    local number = worker.completions and
        core.queue_ack_batched_start(client.handle, job.id, worker.completions)
    return number and function() return await_ack(worker.completions, number, client.deadline) end
end

local ends_the_run = { cancelled = true, closed = true }

--- Applies a rate limit, which never fails a job. A denied job is returned, and keeps its place.
--- The worker then waits for a token, and spends it on the job that is first at that time.
local Admission = {}
Admission.__index = Admission

function Admission:report(what, message, job)
    self.on_error(what .. ": " .. message, job)
end

function Admission:wait()
    return stopping.within(0, self.limiter.take, self.limiter, { wait = math.huge })
end

--- Call this before each poll. Returns whether there is a token for the next job; or nil,
--- message, code if the run must end.
function Admission:prepare()
    if not self.must_wait then return false end
    self.must_wait = false
    local allowed, message, code = self:wait()
    if ends_the_run[code] then return nil, message, code end
    return allowed == true
end

-- The job waits in the worker, because the cluster has rejected its snooze.
function Admission:keep(job)
    while job:check() do
        local allowed, message, code = self:wait()
        if allowed then return job:check() == true end
        if ends_the_run[code] then
            job:release()
            job:stop_keepalive()
            return nil, message, code
        end
        if allowed == nil then self:report("cannot check the rate limit", message, job) end
        pause_after_error()
    end
    return false
end

--- Returns whether the job can start; or nil, message, code if the run must end.
function Admission:admit(job)
    local allowed, message, code = self.limiter:take()
    if allowed then return true end
    local before = core.retry_use(core.RETRY_UNTIL_SETTLED)
    local is_returned, rejection, rejection_code =
        core.queue_postpone(job.client.handle, job.id, allowed == nil and ERROR_SECONDS * 1000 or 0)
    core.retry_use(before)
    if ends_the_run[code] then
        job:stop_keepalive()
        return nil, message, code
    end
    if allowed == nil then self:report("cannot check the rate limit", message, job) end
    if is_returned or rejection_code == "stale_delivery" or rejection_code == "gone" then
        job:stop_keepalive()
        self.must_wait = allowed == false
        if allowed == nil then pause_after_error() end
        return false
    end
    self:report("cannot snooze, so the job waits for the rate limit", rejection, job)
    return self:keep(job)
end

--- Returns a function of a job, with the results of failures.call, and an Admission if there is a
--- limit. options: timeout, limit, around.
function handlers.new(handle, options, on_error)
    local timeout, limiter = options.timeout, options.limit
    if values.milliseconds(timeout, "timeout", 2) == 0 then error("timeout: must be above 0", 3) end
    if limiter ~= nil and (getmetatable(limiter) or {}).__name ~= "rukun.Limiter" then
        error("limit: expected client:limiter(...), got " .. type(limiter), 3)
    end
    local chain = middleware.chain(options.around, handle)
    local function call(work, job)
        if timeout then return call_with_timeout(work, job, timeout) end
        return failures.call(work, job)
    end
    local function call_chain(job)
        local outcome
        local ok, problem, reason = call(function() outcome = chain(job) end, job)
        if not ok then return ok, problem, reason end
        return versions.unpack(outcome, 1, 4)
    end
    return function(job)
        local outer = shared.mark_handler(job)
        return versions.finally(function() shared.mark_handler(outer) end, function()
            if chain then return call_chain(job) end
            return call(handle, job)
        end)
    end, limiter and setmetatable({ limiter = limiter, on_error = on_error }, Admission)
end

return handlers
