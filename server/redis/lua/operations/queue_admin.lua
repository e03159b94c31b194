-- configure, plan, pause, resume, remove, delete by key, purge, drop, and what nodes do by
-- themselves: number (a topic was listed) and tasks (see queue_tasks.lua).
--- @include "topic/queue_answers.lua"
--- @include "topic/queue_end.lua"
--- @include "topic/queue_selection.lua"
--- @include "topic/queue_settings.lua"
--- @include "topic/queue_unique.lua"
local JOBS_DROP_BATCH = 1000 -- keys in one UNLINK

local function unknown() return refuse(RK_ENOENT, 'topic', 'there is no such topic') end

local admin = {}
local dropped = {} -- the topics of a drop, dead letters first

-- The topic is made, or gets its number. Or: what is answered instead.
local function ensure(topic)
    if not topic.is_absent and topic.number ~= 0 then return nil end
    local answer = not_yet(RK_KEYS_END + 1)
    if answer then return answer end
    if topic.is_absent then topic_create(topic) end
    set(topic, 'number', tonumber(ARGV[RK_MADE_NUMBER]))
    needs_listing = false
    return nil
end

function admin.configure(topic)
    local answer = ensure(topic)
    if answer then return answer end
    local wanted = {retry_ms = topic.retry_ms, retry_max_ms = topic.retry_max_ms}
    settings_in(wanted, RK_ADMIN_END)
    if topic.is_dead then wanted.deliveries_max = 0 end
    if wanted.retry_max_ms < wanted.retry_ms then
        return refuse(RK_ERANGE, 'retry_max_ms', 'retry_max_ms ' .. text(wanted.retry_max_ms) ..
            ' is below retry_ms ' .. text(wanted.retry_ms))
    end
    settings_apply(topic, wanted)
    return answer_of(0)
end

function admin.pause(topic)
    local answer = ensure(topic)
    if answer then return answer end
    local name, for_ms = ARGV[RK_ADMIN_SELECTOR], tonumber(ARGV[RK_ADMIN_FOR_MS])
    local old, resume_at = controls().get(topic, name), for_ms and now + for_ms or 0
    if old.paused == 0 or resume_at == 0 or old.resume_at ~= 0 and old.resume_at < resume_at then
        controls().set(topic, name, {paused = 1, resume_at = resume_at})
    end
    return answer_of(0)
end

function admin.plan(topic)
    if topic.is_absent and #ARGV == RK_ADMIN_END then return answer_of(0) end
    local answer = ensure(topic)
    if answer then return answer end
    local plan = settings_in({in_flight_max = 0, rate_max = 0, rate_period_ms = 0}, RK_ADMIN_END)
    controls().set(topic, ARGV[RK_ADMIN_SELECTOR],
        {in_flight_max = plan.in_flight_max, max = plan.rate_max, period = plan.rate_period_ms})
    return answer_of(0)
end

-- queue.remove with `finished`. Its position has the cursor of a scan, and the number of the list.
-- A record can only move from the first list to the second.
local function records_remove(home, tenant)
    local LISTS, SCAN_COUNT, REMOVED_MAX = {':pinned', ':ended'}, 4096, 256
    local cursor, list = ARGV[RK_ADMIN_POSITION]:match('^s(%d+)%.(%d+)%.')
    local count, limit = 0, math.min(ARGV[RK_ADMIN_LIMIT] + 0, REMOVED_MAX)
    local pattern = ('?'):rep(15) .. tenant_tag(tenant) .. ' *'
    cursor, list = cursor or '0', tonumber(list) or 1
    local function position() return format('s%s.%d.0.0', cursor, list) end
    while LISTS[list] do
        local found =
            call('ZSCAN', home.base .. LISTS[list], cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT)
        for i = 1, #found[2], 2 do
            local id = found[2][i]:match(' (%S+) ')
            local job = job_load(home, id)
            if job.tenant == tenant then
                if count == limit then return answer_of(count, position()) end
                if job.pinned then letters().forward(home, job.to, id_number(id)) end
                job_forget(home, found[2][i])
                count = count + 1
            end
        end
        cursor = found[1]
        if cursor ~= '0' then return answer_of(count, position()) end
        list = list + 1
    end
    return answer_of(count, '')
end

function admin.remove(topic)
    local REMOVAL_LOOKS = 32 -- what a removal costs, so that Redis serves others in between
    if ARGV[RK_ADMIN_FINISHED] == '1' then
        return records_remove(topic, ARGV[RK_ADMIN_SELECTOR]:match('^tenant:(.*)'))
    end
    if not topic.is_absent and ARGV[RK_ADMIN_DEAD] == '1' and not topic.is_dead then
        topic = topic_dead(topic)
    end
    assert(ARGV[RK_ADMIN_SELECTOR] ~= '')
    local count, selection = 0, selection_begin(ARGV[RK_ADMIN_SELECTOR], ARGV[RK_ADMIN_STATE],
        ARGV[RK_ADMIN_POSITION], not topic.is_absent and topic)
    selection_walk(selection, 1, topic, function(m)
        if count == ARGV[RK_ADMIN_LIMIT] + 0 then return false end
        message_delete(topic, m)
        count = count + 1
        return REMOVAL_LOOKS
    end)
    return answer_of(count, selection_position(selection))
end

-- A debounced job that the holder of the key waits for goes too.
function admin.delete(topic)
    local id, rejection = requested_find(topic, ARGV[RK_ADMIN_KEY])
    local m = id and message_load(topic, id)
    if not m then
        return rejection or refuse(RK_EGONE, 'unique_key', 'no message holds that key')
    end
    local first = is_debounced(m) and message_load(topic, group_head(topic, m))
    if first and first.id ~= id and is_debounced(first) and (first.tenant or '') == (m.tenant or '')
    then
        message_delete(topic, first)
        m = message_load(topic, id)
    end
    message_delete(topic, m)
    return answer_of(1)
end

-- Only the embedded engine has segment files, in which messages can be lost.
function admin.discard_lost()
    return answer_of(0)
end

function admin.resume(topic)
    if topic.is_absent then return unknown() end
    controls().set(topic, ARGV[RK_ADMIN_SELECTOR], {paused = 0, resume_at = 0})
    return answer_of(0)
end

-- Ends the jobs of all messages. A task does that for a large topic, unless the event of the purge
-- is all that they need. It keeps the bodies only for their hidden headers.
local function jobs_purge(topic)
    local root, base = topic_open(strip(topic.base), false), topic.base
    local has_headers = topic.jobsets or root.has_steps or call('EXISTS', base .. ':letters') == 1
    if call('ZCARD', base .. ':order') <= tasks().JOBS_MAX or not has_headers and root.jobs == 0 or
        call('EXISTS', base .. ':state') == 0 then
        for _, id in ipairs(call('ZRANGE', base .. ':order', 0, tasks().JOBS_MAX - 1)) do
            local m = message_load(topic, id)
            if m then job_end(topic, m, 'removed', now) end
        end
        return
    end
    set(root, 'purges', (root.purges or 0) + 1)
    local aside = root.base .. ':purged:' .. text(root.purges)
    for _, part in ipairs({':order', ':state', has_headers and ':msg' or nil}) do
        call('RENAME', base .. part, aside .. part)
    end
    tasks().start(root, {kind = 'purge', topic = base, base = aside, at = now})
end

-- Also removes the messages in flight, whose consumers then find them gone.
local function empty(topic)
    if topic.is_absent then return 0 end
    local count = topic.count
    jobs_purge(topic)
    if topic.is_waited then
        notify(ARGV[RK_ARG_CHANNEL], '\2' .. topic.name) -- see ended_announce
    end
    call('UNLINK', unpack(message_keys(topic)))
    for _, field in ipairs({'count', 'bytes', 'delayed', 'poppable', 'stale'}) do
        set(topic, field, 0)
    end
    set(topic, 'levels', '0')
    if topic.tenants then topic.tenants.purge(topic) end
    return count
end

function admin.purge(topic)
    if topic.is_absent then return answer_of(0) end
    if ARGV[RK_ADMIN_DEAD] == '1' and not topic.is_dead then topic = topic_dead(topic) end
    return answer_of(empty(topic))
end

-- The topic is dropped, and all its jobs with it.
local function jobs_drop(home)
    call('UNLINK', home.base .. ':forwardings')
    if home.jobs == 0 then return end
    for _, list in ipairs({home.base .. ':jobs', home.base .. ':ended', home.base .. ':pinned'}) do
        for first = 0, call('ZCARD', list) - 1, JOBS_DROP_BATCH do
            local keys = call('ZRANGE', list, first, first + JOBS_DROP_BATCH - 1)
            for i, line in ipairs(keys) do
                keys[i] = job_key(home, line:match(' (%S+) ') or line)
            end
            call('UNLINK', unpack(keys))
        end
        call('UNLINK', list)
    end
    call('UNLINK', home.base .. ':running', unpack(buckets_of(home, 'job')))
    set(home, 'jobs', 0)
    set(home, 'jobs_bytes', 0)
end

local function sets_drop(topic)
    local key = topic.base .. ':sets'
    for _, incarnation in ipairs(call('HKEYS', key .. ':keyed')) do
        call('UNLINK', jobsets().keys_key(topic, incarnation))
    end
    local keys = {key}
    for _, part in ipairs({'names', 'due', 'steps', 'keyed', 'unfinished', 'spare', 'shrunk',
        'markers'}) do
        keys[#keys + 1] = key .. ':' .. part
    end
    for _, field in ipairs({'sets_shelved', 'sets_shrunk_names', 'sets_markers'}) do
        if topic[field] then set(topic, field, 0) end
    end
    for i = 1, jobsets().BUCKETS do keys[#keys + 1] = key .. format(':rows:%d', i - 1) end
    call('UNLINK', unpack(keys))
    for _, field in ipairs({'sets', 'sets_open', 'sets_running', 'sets_bytes', 'sets_due'}) do
        set(topic, field, 0)
    end
    topic.jobsets, topic.loaded_sets, topic.is_waited = nil, {}, true -- waits for sets must hear
end

local function limits_drop(topic)
    controls().drop(topic)
    topic_bucket_save(topic, {used = 0, at = 0, period = 0, fill = 0, count = 0, age = 0})
    call('UNLINK', topic.base .. ':tenants:used', topic.base .. ':rate:',
        unpack(buckets_of(topic, 'rate')))
end

-- Empties and resets the topic, which then ends unless something still needs it.
function admin.drop(topic)
    if topic.is_absent then return answer_of(0) end
    local count = 0
    if topic.jobsets then sets_drop(topic) end
    for _, one in ipairs({topic, not topic.is_dead and topic_dead(topic) or nil}) do
        count = count + empty(one)
        if not one.is_absent then
            set_usual(one)
            if one.is_extended then limits_drop(one) end
            settings_apply(one, {RK_LATER_DEFAULTS})
            set(one, 'dropped', one.last) -- see window_find
            drop_reclaim_begin(one)
            table.insert(dropped, 1, one)
        end
    end
    jobs_drop(topic)
    return answer_of(count)
end

-- The topic stands in the list of topics under that number now.
function admin.number(topic)
    local number = tonumber(ARGV[RK_MADE_NUMBER])
    if not topic.is_absent and topic.number == 0 then set(topic, 'number', number) end
    return {RK_OK, now_us, 0, 0}
end

function admin.tasks(topic)
    tasks().resume(topic)
    return answer_of(0)
end

-- Whether a full Redis rejects the request. What has a control or messages can always be limited.
local function grows()
    local operation, name = ARGV[RK_ARG_OP], ARGV[RK_ADMIN_SELECTOR]
    local adds_control = operation == 'pause' and name ~= '' or
        operation == 'plan' and #ARGV > RK_ADMIN_END
    if operation ~= 'configure' and not adds_control then return false end
    local topic = topic_open(KEYS[RK_KEYS_TOPIC], ARGV[RK_ARG_IS_DEAD] == '1')
    if not adds_control then return topic.is_absent end
    local tenant = name:match('^tenant:(.*)')
    return call('HEXISTS', topic.base .. ':controls', name) == 0 and
        not (tenant and topic.tenants and topic.tenants.find(topic, tenant)) and
        not (not tenant and group_head(topic, {group = name:match('^group:(.*)')}))
end

local function main()
    local answer = repeated_answer()
    if answer then return answer end
    local adds = grows()
    if adds then check_spare_memory() end
    begin(adds)
    answer = admin[ARGV[RK_ARG_OP]](topic_begin())
    if answer[RK_REPLY_STATUS] > RK_OK then return forget(answer) end
    return remember(answer)
end

local answer = finish(main())
if dropped[1] then endings().dropped(dropped, answer) end
return answer
