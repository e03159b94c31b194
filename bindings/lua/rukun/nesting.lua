-- A job that waits for a job set: job:wait_for.
--
-- The cluster holds the job until the set has ended. Its handler then runs again from the start.
-- Meanwhile the sets that it needs are retained: those that its handler has submitted or waited
-- for, and the newest ones that the client has submitted elsewhere.

local core = require "rukun.calls"
local notices = require "rukun.notices"
local versions = require "rukun.versions"

local OTHERS_MAX = 1000 -- in one queue.wait_for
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

local tenant_jobs = setmetatable({}, { __mode = "k" })

--- Records a job that has a tenant, for as long as the program refers to it.
function nesting.note_tenant(job) tenant_jobs[job] = true end

--- The tenant of the job whose message ID is in the name of a set, or nil.
function nesting.inherited_tenant(name)
    for job in pairs(tenant_jobs) do
        if name:find(job.message_id, 1, true) then return job.tenant end
    end
    return nil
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

-- Returns the request, and retains the handler's sets that do not fit into it.
local function request_of(job, awaited)
    local topics, names = {}, {}
    for _, set in ipairs(job.sets) do
        local is_other = set.topic ~= awaited.topic or set.name ~= awaited.name
        if is_other and #names < OTHERS_MAX then
            topics[#topics + 1], names[#names + 1] = set.topic, set.name
        elseif is_other then
            local ok, message, code, details = retain(set, job.message_id)
            if not ok then return nil, message, code, details end
        end
    end
    return { id = job.id, to = awaited.topic, jobset = awaited.name,
             other_topics = topics[1] and topics, other_jobsets = names[1] and names }
end

-- The unowned sets may belong to other jobs, so any job can release them.
local function retain_unowned(job)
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

--- See Job:wait_for. settle(job, request) sends queue.wait_for.
function nesting.wait_for(job, set, settle)
    nesting.add(job, set)
    job.has_waited = true
    without(job.client, set)
    local info, message, code, details = set:info()
    if not info then return nil, message, code, details end
    if info.ended_at then return info end
    local request, ok
    request, message, code, details = request_of(job, set)
    if request then ok, message, code, details = retain_unowned(job) end
    if ok then ok, message, code, details = settle(job, request) end
    if not ok then return nil, message, code, details end
    job.is_waiting = true
    return nil, string.format('the job is snoozed until job set "%s" has ended', set.name),
           "cancelled", { outcome = "not_done" }
end

return nesting
