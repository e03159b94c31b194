-- The operations on job sets, and internal.sets_reclaim. A response has one value, and then its sets
-- or rows.
--- @include "topic/overdraft.lua"
--- @include "topic/queue_answers.lua"
--- @include "jobsets/create.lua"
--- @include "jobsets/owners.lua"
--- @include "jobsets/retention.lua"
--- @include "jobsets/show.lua"
local sets, operations = jobsets(), {}

local function unknown() return refuse(RK_ENOENT, 'name', 'the job set does not exist') end

local function bad_cursor()
    local cursor = ARGV[RK_ROWS_FIRST]
    return (#cursor > 9 or cursor:find('%D')) and
        refuse(RK_EINVAL, 'after', 'the cursor of subscriptions is invalid') -- BAD_CURSOR
end

-- As in rk_markers_are_full, but a script sees only the markers of its own topic.
local function markers_are_full(topic)
    if (topic.sets_markers or 0) == 0 then return false end
    local _, limit = memory_read()
    return (limit or 0) ~= 0 and topic.sets_markers > sets_capacity(limit) / 4
end

-- The number says whether the set is new.
function operations.open(topic, jobset)
    local fingerprint, replaced = ARGV[RK_OPEN_FINGERPRINT] + 0, nil
    -- As in rk_jobset_find_reopened.
    if jobset and is_past_keep(jobset) and
        (not sets.outlasts_keep(jobset, now) or owners_of(jobset) == '') then
        replaced, jobset = jobset, nil
    end
    local tenant = jobset and ARGV[RK_OPEN_TENANT] ~= '' and
        sets.tenant_of(topic, jobset.name) or ''
    if tenant ~= '' and tenant ~= ARGV[RK_OPEN_TENANT] then
        return refuse(RK_EEXIST, 'name', 'the job set belongs to another tenant')
    elseif jobset and fingerprint ~= 0 and
        not ARGV[RK_OPEN_MATCHES]:find(' ' .. text(jobset.fingerprint) .. ' ', 1, true) then
        return refuse(RK_EEXIST, 'name', 'the job set has other next steps')
    elseif jobset then
        return answer_of(0, jobset_show(jobset))
    elseif (topic.subscriptions or 0) ~= 0 then
        return refuse(RK_EINVAL, 'topic', 'a topic with subscriptions cannot have job sets')
    elseif markers().has(topic, ARGV[RK_SET_NAME]) then
        return refuse(RK_EGONE, 'name', 'the job set has finished, and was evicted')
    elseif markers_are_full(topic) then
        return refuse(RK_EFULL, 'keep_ms', 'the names of evicted job sets hold too much of ' ..
            "Redis's memory; shorten the keep of new sets, or raise maxmemory")
    end
    if topic.is_absent then
        local answer = not_yet(RK_KEYS_END + 1)
        if answer then return answer end
        topic_create(topic)
    end
    -- A topic stays on the watch list while it has sets. That runs their timers, and lists them.
    local unwatched = outboxes().unwatched(topic)
    if unwatched then return unwatched end
    if replaced then sets.delete(replaced) end
    -- A burst of sets can outrun the topic's checks.
    if topic.jobsets then
        sets_relieve(topic, SETS_KEPT, ARGV[RK_OPEN_SPARE_ALLOWANCE],
            ARGV[RK_OPEN_SHRUNK_ALLOWANCE])
    end
    -- The clock prevents a repeated incarnation after Redis has lost writes.
    jobset = jobset_create(topic, math.max((topic.sets_last or 0) + 1, now_us), RK_OPEN_END)
    jobset.origin = tonumber(ARGV[RK_OPEN_ORIGIN])
    sets.state_set(jobset, sets.OPEN, 0, now + jobset.ttl_ms)
    return answer_of(1, jobset_show(jobset))
end

function operations.seal(_, jobset)
    local added, incarnation = tonumber(ARGV[RK_SEAL_ADDED]), tonumber(ARGV[RK_SEAL_INCARNATION])
    if not jobset or incarnation and incarnation ~= jobset.incarnation then
        return unknown()
    elseif jobset.state >= sets.CANCELLED then
        return refuse(RK_EGONE, 'name', 'the job set was cancelled or has expired')
    elseif added and added ~= jobset.added then
        return refuse(RK_EVERSION, 'added',
            format('the job set is at position %d, not %d', jobset.added, added))
    elseif jobset.state == sets.OPEN then
        jobset.digest = tonumber(ARGV[RK_SEAL_DIGEST]) or 0
        sets.state_set(jobset, sets.RUNNING, 0, 0)
        sets.settle(jobset, now)
    end
    return answer_of(0, jobset_show(jobset))
end

function operations.retain(_, jobset)
    if not jobset then return unknown() end
    local ANY, SEVERAL = ANY_RETAINER, 1 -- RK_RETAINERS_SEVERAL
    owners_note(jobset)
    local until_ms, retainer = now + ARGV[RK_SEAL_TTL_MS], ARGV[RK_SEAL_RETAINER] + 0
    if jobset.retained <= now or jobset.retainer == ANY then jobset.retainer = retainer end
    if jobset.retainer ~= retainer then
        until_ms = math.max(until_ms, jobset.retained)
        if retainer ~= ANY then jobset.retainer = SEVERAL end
    end
    sets.retain(jobset, until_ms)
    return answer_of(0, jobset_show(jobset))
end

function operations.set_owners(_, jobset)
    local is_held = jobset and sets.outlasts_keep(jobset, now) and is_past_keep(jobset)
    return answer_of(is_held and owners_of(jobset) or '')
end

function operations.cancel(_, jobset)
    if not jobset then return unknown() end
    if jobset.state < sets.COMPLETE or jobset.state == sets.COMPLETE and jobset.dead > 0 then
        sets.abort(jobset, sets.CANCELLED, now)
    end
    local keep_ms = tonumber(ARGV[RK_SEAL_KEEP_MS])
    if keep_ms then
        jobset.released = 1
        sets.state_set(jobset, jobset.state, jobset.ended_at, now + keep_ms)
    end
    return answer_of(0, jobset_show(jobset))
end

function operations.info(topic, jobset)
    local WAITING = 4 -- enum rk_step_state
    if not jobset then return unknown() end
    local line = jobset_show(jobset, true)
    for number = 1, 3 do
        local at = RK_SET_MORE_END + (number - 1) * RK_STEP_OUT_END
        local stored = call('HGET', topic.base .. ':sets:steps', number .. jobset.name)
        line[at + RK_STEP_OUT_STATE] = stored and WAITING or jobset['step' .. number]
        line[at + RK_STEP_OUT_TOPIC] = stored and cmsgpack.unpack(stored).topic or ''
    end
    return answer_of(0, line)
end

-- The number is the cursor.
function operations.results(_, jobset)
    if not jobset then return unknown() end
    if jobset.shrunk == 1 then
        return refuse(RK_EGONE, 'name', 'the results of the job set were evicted')
    end
    local cursor, refusal = ARGV[RK_ROWS_FIRST], bad_cursor()
    if refusal then return refusal end
    local answer, is_any = answer_of(0), ARGV[RK_ROWS_ENDING] == '0'
    local ending = ARGV[RK_ROWS_ENDING] % 4 -- RK_ENDING_PENDING is PENDING
    local count = is_any and jobset.total - jobset.pending or jobset[sets.COUNTERS[ending]]
    if count > 0 then
        answer[RK_RESULT_VALUE] = rows_show(answer, jobset, tonumber(cursor) or 0,
            ARGV[RK_ROWS_LIMIT] + 0, is_any and {true, true, true} or {[ending] = true})
    end
    return answer
end

-- The number is the cursor.
function operations.hashes(_, jobset)
    local refusal = not jobset and unknown() or bad_cursor()
    if refusal then return refusal end
    local first, total = tonumber(ARGV[RK_ROWS_FIRST]) or 0, jobset.shrunk == 0 and jobset.total or 0
    local stop = math.min(first + ARGV[RK_ROWS_LIMIT], total)
    return answer_of(stop < total and stop or 0, sets.hashes_load(jobset, first, stop))
end

-- The value is the last name that was examined, if the limit on those ended the page.
function operations.list(topic)
    local EXAMINED_MAX, ANY, FAILED = 2048, 0, 6 -- enum rk_jobset_filter
    local answer, limit, filter = answer_of(''), ARGV[RK_SETS_LIMIT] + 0, ARGV[RK_SETS_FILTER] + 0
    local prefix, from, search = ARGV[RK_SETS_PREFIX], ARGV[RK_SETS_AFTER], ARGV[RK_SETS_SEARCH]
    if ARGV[RK_MADE_NAME]:find(search, 1, true) then search = '' end
    local is_unfinished = filter ~= ANY and filter ~= 1 + sets.COMPLETE and
        topic.sets_shelved == topic.sets
    local names = call('ZRANGEBYLEX',
        topic.base .. (is_unfinished and ':sets:unfinished' or ':sets:names'),
        from ~= '' and '(' .. from or '[' .. prefix, '(' .. prefix .. '\255', 'LIMIT', 0,
        filter == ANY and search == '' and limit or EXAMINED_MAX)
    for _, name in ipairs(names) do
        local jobset = (name:find(search, 1, true) or sets.tenant_of(topic, name) == search) and
            sets.load(topic, name)
        if jobset and (filter == ANY or filter == 1 + jobset.state or
            filter == FAILED and jobset.state == sets.COMPLETE and jobset.dead > 0) then
            answer[#answer + 1] = jobset_show(jobset, true)
            if #answer == RK_RESULT_END + limit then return answer end
        end
    end
    if #names == EXAMINED_MAX then answer[RK_RESULT_VALUE] = names[#names] end
    return answer
end

function operations.sets_reclaim(topic)
    local SETS_MAX = 500
    begin()
    return answer_of(sets_reclaim(topic, ARGV[RK_RECLAIM_RETAIN] == '1', ARGV[RK_RECLAIM_BYTES] + 0,
        SETS_MAX))
end

local function main()
    local answer = repeated_answer()
    if answer then return answer end
    local verb, name = ARGV[RK_ARG_OP]:match('%.(.*)'), ARGV[RK_SET_NAME]
    if verb == 'open' or verb == 'seal' or verb == 'retain' or verb == 'cancel' then
        local is_new = verb == 'open' and call('HEXISTS', KEYS[RK_KEYS_TOPIC] .. ':sets', name) == 0
        if is_new then begin_overdraft(OVERDRAWN_SHARE - 0.01) end -- the rest is for its jobs
        if is_new and not has_begun then check_spare_memory() end
        begin(is_new)
    end
    local topic = topic_begin()
    answer = operations[verb](topic, sets.load(topic, name))
    if answer[RK_REPLY_STATUS] > RK_OK then return forget(answer) end
    return remember(answer)
end

return finish(main())
