-- Part of the job set script: the jobs that need a retained set, from format 9 on.
-- core/state/jobsets/owners.c has the rules. In a list, a space follows each ID. A space at
-- the start stands for jobs that did not fit.
--- @include "jobsets/sets.lua"

local ANY_RETAINER = 0 -- RK_RETAINER_ANY

-- False if the set has no list.
local function owners_of(jobset)
    return jobset.retained ~= 0 and
        call('HGET', jobset.topic.base .. ':sets:steps', 'o' .. jobset.name)
end

-- Applies the arguments of a jobset.retain, before the set's time and retainer change.
local function owners_note(jobset)
    local RELEASE_MS, OWNERS_MAX = 100, 1024 -- RK_JOBSET_RELEASE_MS, RK_JOBSET_OWNERS_MAX
    local old, job, ids = owners_of(jobset), ARGV[RK_SEAL_JOB], {}
    local is_release = ARGV[RK_SEAL_TTL_MS] + 0 <= RELEASE_MS
    local is_retained = jobset.retained > now and jobset.retainer ~= ANY_RETAINER
    if not old and is_retained and (is_release or ARGV[RK_SEAL_RETAINER] + 0 == ANY_RETAINER) then
        return
    end
    for id in (is_retained and old or ''):gmatch('%S+') do
        if id ~= job then ids[#ids + 1] = id .. ' ' end
    end
    if job ~= '' and not is_release then ids[#ids + 1] = job .. ' ' end
    local has_others = #ids > OWNERS_MAX or is_retained and old and old:sub(1, 1) == ' '
    local list = (has_others and ' ' or '') .. table.concat(ids, '', 1, math.min(#ids, OWNERS_MAX))
    call('HSET', jobset.topic.base .. ':sets:steps', 'o' .. jobset.name, list)
    jobsets().touch(jobset, #list - #(old or ''))
end

-- As in rk_jobset_is_past_keep.
local function is_past_keep(jobset)
    local sets = jobsets()
    if jobset.released ~= 0 or jobset.state < sets.COMPLETE then return false end
    if jobset.state == sets.COMPLETE then return now >= jobset.ended_at + jobset.keep_ms end
    return owners_of(jobset) and now >= sets.deadline_of(jobset) and jobset.pending == 0 and
        call('HEXISTS', jobset.topic.base .. ':sets:steps', '3' .. jobset.name) == 0
end
