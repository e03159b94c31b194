-- A job that waits for a job set: job:wait_for.
--
-- The job is snoozed, and the thread of librukun wakes it when the set has ended. Its handler then
-- runs again from the start. Meanwhile the sets that it needs are retained: those that its handler
-- has submitted or waited for, and the newest ones that the client has submitted elsewhere.

local core = require "rukun.calls"
local notices = require "rukun.notices"
local versions = require "rukun.versions"

local SNOOZE_SECONDS_MIN, SNOOZE_SECONDS_MAX = 20, 300
local SNOOZE_SHARE = 4 -- of the set's age
local UNOWNED_MAX = 256
local RELEASE_TTL_MS = 100

local nesting = {}

local function index_of(sets, set)
    for i, other in ipairs(sets) do
        if other.topic == set.topic and other.name == set.name then return i end
    end
    return nil
end

local function without(client, set)
    local sets = client.unowned_sets or {}
    client.unowned_sets = sets
    local at = index_of(sets, set)
    if at then table.remove(sets, at) end
    return sets
end

--- Records a set that the job's handler uses.
function nesting.add(job, set)
    job.sets = job.sets or {}
    if not index_of(job.sets, set) then job.sets[#job.sets + 1] = set end
end

--- Records a set that was submitted outside any handler, perhaps by another task on behalf of one.
function nesting.note_unowned(set)
    local sets = without(set.client, set)
    sets[#sets + 1] = set
    if #sets > UNOWNED_MAX then table.remove(sets, 1) end
end

local function retain(set, owner)
    local ok, message, code, details = set:call("retain", { owner = owner })
    if code == "forbidden" then
        notices.once(set.topic .. ": without the permission jobset.retain, a set can be evicted " ..
                     "while a job waits", "retain " .. set.topic)
    end
    if ok or code == "forbidden" or code == "not_found" then return true end
    return nil, message, code, details
end

-- The unowned sets may belong to other jobs, so any job can release them.
local function retain_all(job)
    for _, set in ipairs(job.sets) do
        local ok, message, code, details = retain(set, job.message_id)
        if not ok then return nil, message, code, details end
    end
    local unowned = job.client.unowned_sets
    for _ = 1, #unowned do
        local set = table.remove(unowned)
        if not set then break end -- another task has taken it
        local ok, message, code, details = retain(set, "*")
        if not ok then
            nesting.note_unowned(set)
            return nil, message, code, details
        end
    end
    return true
end

--- Ends the protection of an acked job's sets. After an error, it expires by itself.
function nesting.release(job)
    local retry = core.retry_use(core.RETRY_BRIEFLY)
    versions.finally(function() core.retry_use(retry) end, function()
        for _, set in ipairs(job.sets) do
            local fields = { owner = job.message_id, ttl_ms = RELEASE_TTL_MS }
            local ok, _, code = set:call("retain", fields)
            if not ok and code ~= "not_found" then return end
        end
    end)
end

-- Later jobs are checked after later snoozes, when those before them have ended.
local function first_pending_group(set)
    local page = {}
    local _, code
    repeat
        page, _, code = set:call("results", { state = "pending", limit = 1, after = page.after })
    until not page or page.results[1] or not page.after
    if not page or not page.results[1] then return nil, code end
    page, _, code = set.client:call("queue.peek", { topic = set.topic, id = page.results[1].id })
    return page and page.messages[1] and page.messages[1].group, code
end

-- Why the set cannot end before the job, or nil.
local function deadlock_of(job, set)
    if job.topic ~= set.topic then return nil end
    if job.jobset == set.name then
        return string.format('the job cannot wait for its own job set "%s"', set.name)
    end
    if not job.group then return nil end
    local group, code = first_pending_group(set)
    if code == "forbidden" then
        notices.once(job.topic .. ": without the permissions jobset.results and queue.peek, a " ..
                     "job can wait forever for its own group", "deadlock " .. job.topic)
    end
    if group ~= job.group then return nil end
    return string.format('job set "%s" has a job behind this one in group "%s"; give the ' ..
                         "set's jobs another group or topic", set.name, group)
end

-- The job runs again after its snooze even if its worker has died, and then waits again.
local function snooze(job, set, info)
    local age = math.max(os.time() - info.created_at / 1000, 0)
    local seconds = math.min(math.max((age + 1) / SNOOZE_SHARE, SNOOZE_SECONDS_MIN),
                             SNOOZE_SECONDS_MAX) -- os.time() rounds down
    local ends = core.clock_now() + seconds
    local ok, message, code, details = job:snooze(seconds)
    if not ok then return nil, message, code, details end
    -- A rerun that checked as often as a first wait would never slow down.
    local waited = job.attempt > job.failures + 1 and age or 0
    ok, message, code, details = core.queue_wake_after(
        job.client.handle, job.topic, job.message_id, set.topic, set.name,
        math.floor(math.max(ends - core.clock_now(), 0) * 1000), math.floor(waited * 1000))
    if not ok then return nil, message, code, details end
    job.is_waiting = true
    return nil, string.format('the job is snoozed until job set "%s" has ended', set.name),
           "cancelled", { outcome = "not_done" }
end

--- See Job:wait_for.
function nesting.wait_for(job, set)
    nesting.add(job, set)
    job.has_waited = true
    without(job.client, set)
    local info, message, code, details = set:info()
    if not info then return nil, message, code, details end
    if info.ended_at then return info end
    message = deadlock_of(job, set)
    if message then return nil, message, "deadlock", { outcome = "not_done" } end
    local ok
    ok, message, code, details = retain_all(job)
    if not ok then return nil, message, code, details end
    return snooze(job, set, info)
end

return nesting
