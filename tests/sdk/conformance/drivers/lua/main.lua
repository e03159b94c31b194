-- The conformance driver for the Lua SDK. Each command is a task of one rukun.async loop.

local common = require "common"
local protocol = require "protocol"
local read_input = require "read_input"
local rukun = require "rukun"

local check, decode, encode = protocol.check, protocol.decode, protocol.encode
local seconds = protocol.seconds
local operations, clients, locks = common.operations, common.clients, common.locks

local TICK_MS = 10

local loop = assert(require("rukun.async").loop())
local running = {} -- commands by ID
local sleeping = {} -- coroutines that continue at the next tick
local lost = {} -- the locks whose on_lost was called
local step -- one iteration of the main loop; returns false at the end of the input

-- Lets the other tasks run until is_ready returns a value, and returns that value.
local function wait_until(command, is_ready)
    while true do
        local value = is_ready()
        if value then return value end
        if command.is_cancelled then protocol.fail("cancelled", "the command was cancelled") end
        if not command.main_thread then
            sleeping[#sleeping + 1] = coroutine.running()
            coroutine.yield()
        elseif not step() then
            os.exit(0)
        end
    end
end

-- The body of a callback: writes the event, and waits for the `resume` message.
local function call_harness(command, event)
    command.resume = nil
    protocol.send_event(command, event)
    return wait_until(command, function() return command.resume end)
end

function operations.connect(command)
    clients[command.id] = check(rukun.connect({
        endpoints = command.endpoints, token = command.token, name = command.name,
        ca = command.ca, cert = command.cert, key = command.key, token_file = command.token_file,
        cluster = command.cluster, stale_reads = command.stale_reads,
        deadline = seconds(command.deadline_ms), session_ttl = seconds(command.session_ttl_ms),
    }))
end

function operations.close(command) clients[command.client]:close() end

-- locks and elections --------------------------------------------------------------------

local function on_lost(lock) lost[lock] = true end

local function lock_options(command)
    local options = common.lock_options(command)
    options.reentrant, options.on_lost = command.reentrant, on_lost
    return options
end

operations["lock.acquire"] = function(command)
    local client = clients[command.client]
    return common.granted(command, client:lock(command.name, lock_options(command)))
end

operations["lock.semaphore"] = function(command)
    local client, options = clients[command.client], lock_options(command)
    return common.granted(command, client:semaphore(command.name, command.limit, options))
end

operations["lock.many"] = function(command)
    local options = lock_options(command)
    options.shared = command.shared_names
    return common.granted(command, clients[command.client]:locks(command.names, options))
end

operations["lock.upgrade"] = function(command)
    local lock = locks[command.lock]
    check(lock:upgrade(seconds(command.wait_ms)))
    return { fence = lock.fence }
end

operations["lock.wait_lost"] = function(command)
    local lock = locks[command.lock]
    wait_until(command, function()
        lock:check() -- on_lost runs only after a call into the SDK
        return lost[lock]
    end)
end

local election_of = common.election_of

operations["election.campaign"] = function(command)
    local options = { wait = seconds(command.wait_ms), on_lost = on_lost }
    return common.granted(command, election_of(command):campaign(command.value, options))
end

-- A waiting observer would block the other tasks, so this one polls.
operations["election.observe"] = function(command)
    local next_leader = election_of(command):observe(0, { vacancies = command.vacancies })
    wait_until(command, function()
        local value, fence, code, details = next_leader()
        -- Without a wait, observe reports an outage instead of outlasting it.
        local is_outage = code == "connect" or code == "unavailable" or code == "not_leader"
        if code == "wait_timeout" or is_outage then return end
        check(value ~= nil or nil, fence, code, details)
        protocol.send_event(command, { value = value or "", fence = fence })
    end)
end

-- queues and caches ----------------------------------------------------------------------

operations["queue.publish_many"] = function(command)
    local items, raw = {}, nil
    for i, item in ipairs(command.items) do items[i], raw = decode(item) end
    local queue, atomic = common.queue_of(command), command.atomic
    if not command.own then
        return { message_ids = check(queue:publish_many(items, { raw = raw, atomic = atomic })) }
    end
    for i, own in ipairs(command.own) do own.data, own.raw = decode(command.items[i]) end
    return { message_ids = check(queue:publish_messages(command.own, { atomic = atomic })) }
end

operations["queue.consume"] = function(command)
    local jobs = {}
    for job, message, code, details in common.queue_of(command):consume({ max = command.max }) do
        check(job or nil, message, code, details)
        jobs[#jobs + 1] = common.received(job)
        check(job:ack())
        if #jobs == command.count then break end
    end
    return { jobs = jobs }
end

local function wait_for_job(command, job, other)
    local status = job.client:queue(other.topic):wait(other.message_id)
    local state = status and status.state or "interrupted"
    protocol.send_event(command, { waited = job.id, state = state })
end

local function log_error(problem)
    io.stderr:write("on_error: callback ", tostring(problem), "\n")
end

local scopes = {} -- by coroutine

local function middleware_of(command)
    local layers = {}
    for i, behavior in ipairs(command.middleware) do
        local number = i - 1
        local failure = "middleware " .. number .. " failed"
        layers[i] = function(job, proceed)
            protocol.send_event(command, { enters = number })
            if behavior == "fail_before" then error(failure) end
            if behavior == "ack_before" then return job:ack() end
            if behavior == "skip" then return true end
            local outer = scopes[coroutine.running()]
            scopes[coroutine.running()] = (outer or "") .. number
            local ok, problem = proceed()
            scopes[coroutine.running()] = outer
            protocol.send_event(command, { leaves = number, failed = not ok })
            if behavior == "fail_after" then return nil, failure end
            if behavior == "ack_after" then return job:ack() end
            if behavior == "swallow" then return true end
            return ok, problem
        end
    end
    return layers
end

-- Stands for the hook of a debugger or a coverage tool, which a handler's timeout must restore.
local function own_hook() end

-- queue:run stops when its handler returns false, or when its wait for a job or a token is
-- cancelled. The driver wraps `take` so that `stop` cancels only such a wait, and never an ack.
operations["queue.run"] = function(command)
    local queue = common.queue_of(command)
    local limit = command.limit and clients[command.client]:limiter(
        command.limit.name, { rate = command.limit.rate, per = seconds(command.limit.per_ms) })
    local function let_stop_cancel(object)
        local take = object.take
        function object.take(...)
            if command.is_stopped then return nil, "the worker was stopped", "cancelled" end
            command.is_idle = true
            local result, message, code, details = take(...)
            command.is_idle = false
            return result, message, code, details
        end
    end
    command.is_stopped = command.is_stopped or command.stopped
    debug.sethook(own_hook, "", 1 << 30)
    let_stop_cancel(queue)
    if limit then let_stop_cancel(limit) end
    local function run(handle, options)
        if not command.deliveries_max then return queue:run(handle, options) end
        command.is_idle = true -- such a worker is stopped only while it has no job
        local worker = clients[command.client]:worker()
        for _, topic in ipairs(command.topics or { command.topic }) do
            worker:handle(topic, handle, { retries = command.deliveries_max - 1 })
        end
        return worker:run(options)
    end
    local ok, message, code, details = run(function(job)
        if command.quick then return not command.is_stopped end
        if command.echo then
            job:ack(job.data)
            return not command.is_stopped
        end
        local event = common.received(job)
        event.scope = scopes[coroutine.running()]
        local resume = call_harness(command, event)
        local busy_until = os.clock() + seconds(resume.busy_ms, 0)
        repeat until os.clock() >= busy_until
        if resume.wait_for then wait_for_job(command, job, resume.wait_for) end
        for _, own in ipairs(resume.wait_for_set and resume.wait_for_set.submit or {}) do
            local items = {}
            for i = 1, own.count do items[i] = require("rukun.json").null end
            local set = job.client:queue(resume.wait_for_set.topic):jobset(own.name)
            local info, why = set:submit(items)
            if not info then return nil, why end
        end
        if resume.wait_for_set and resume.wait_for_set.name then
            local queue_of_set = job.client:queue(resume.wait_for_set.topic)
            local info, why, code = job:wait_for(queue_of_set:jobset(resume.wait_for_set.name))
            if not (info or code == "deadlock" and resume.wait_for_set.optional) then
                return nil, why
            end
        end
        if resume.fail then return nil, resume.fail end
        if resume.crash then error({}) end
        if resume.snooze_ms then job:snooze(seconds(resume.snooze_ms)) end
        if resume.publish then
            local _, why, ack_code = job:ack(nil, common.follow_ups(resume.publish))
            local reaction = ack_code == "full" and resume.on_full
            if reaction == "ack" then job:ack() end
            if reaction == "raise" then error(why, 0) end
            if reaction == "wrap" then error("wrapped: " .. why) end
            if reaction == "fail" then error("another error") end
        end
        return not command.is_stopped
    end, { visibility = seconds(command.visibility_ms), limit = limit,
           around = command.middleware and middleware_of(command),
           timeout = command.timeout_ms == -1 and math.huge or seconds(command.timeout_ms),
           on_error = command.on_error and log_error })
    if debug.gethook() ~= own_hook then protocol.fail("driver", "the hook was not restored") end
    debug.sethook()
    if not (command.is_stopped and code == "cancelled") then check(ok, message, code, details) end
end

operations["job.progress"] = function(command)
    check(common.jobs[command.job]:progress((decode(command.value))))
end

operations["job.state"] = function(command)
    local ok, _, code = common.jobs[command.job]:check()
    return { lost = not ok, cancelled = code == "gone" }
end

common.add_fill(call_harness)

-- job sets -------------------------------------------------------------------------------

local function set_of(command) return common.queue_of(command):jobset(command.name) end

operations["jobset.submit"] = function(command)
    local items, is_raw, field = {}, {}, command.key_field
    for i, item in ipairs(command.items) do
        local data, raw = decode(item)
        items[i], is_raw[data] = data, raw
    end
    local info = check(set_of(command):submit(items, {
        verify = command.verify, key_by_data = command.key_by_data, unique = command.unique,
        tenant = common.tenant_name(command.tenant),
        key = field and function(item) return item[field] end,
        raw = function(item) return is_raw[item] end,
        on_complete = { topic = command.to, data = (decode(command.data)) },
        on_abort = command.abort_to and { topic = command.abort_to },
    }))
    return { state = info.state, total = info.total, created = info.created }
end

operations["jobset.wait"] = function(command)
    return { state = check(set_of(command):wait(seconds(command.wait_ms))).state }
end

operations["jobset.cancel"] = function(command)
    return { state = check(set_of(command):cancel({ keep = seconds(command.ttl_ms) })).state }
end

operations["jobset.results"] = function(command)
    local rows = {}
    for i, row in ipairs((check(set_of(command):results()))) do
        rows[i] = { index = row.index or -1, state = row.state, reason = row.reason or "",
                    result = encode(row.result) }
    end
    return { rows = rows }
end

operations["jobset.pending"] = function(command)
    local rows = check(set_of(command):results({ state = "pending" }))
    for i, row in ipairs(rows) do rows[i] = row.index end
    return { indexes = rows }
end

operations["jobset.redrive"] = function(command)
    return { moved = check(set_of(command):redrive()) }
end

operations["jobset.repair"] = function(command)
    local fields = require("rukun.values").put_payload({ ids = { command.message_id } },
                                                       decode(command.data))
    return { moved = check(common.queue_of(command):redrive(fields)).count }
end

operations["jobset.list"] = function(command)
    local sets = check(clients[command.client]:jobsets(command.topic, { state = command.state }))
    for i, set in ipairs(sets) do sets[i] = set.name end
    return { names = sets }
end

-- the main loop --------------------------------------------------------------------------

local controls = {}

function controls.cancel(command)
    command.is_cancelled = true
    command.task:cancel()
end

function controls.resume(command, message) command.resume = message end

function controls.stop(command)
    command.is_stopped = true
    if command.is_idle then command.task:cancel() end
end

local feed = protocol.reader(function(line)
    if not line.id then
        if running[line.target] then controls[line.op](running[line.target], line) end
        return
    end
    running[line.id] = line
    local function run()
        protocol.run(operations, line)
        running[line.id] = nil
    end
    if line.main_thread then run() else line.task = loop:spawn(run) end
end)

function step()
    local chunk = read_input(loop:descriptor(), sleeping[1] and TICK_MS or -1)
    if not chunk then return false end
    feed(chunk)
    loop:step()
    local woken = sleeping
    sleeping = {}
    for _, thread in ipairs(woken) do assert(coroutine.resume(thread)) end
    return true
end

repeat until not step()
