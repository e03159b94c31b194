-- What another engine held, before any node serves. Each call may come twice.
--- @include "topic/queue_answers.lua"
--- @include "topic/queue_settings.lua"
--- @include "jobsets/create.lua"
local import = {}

function import.topic(topic)
    if topic.is_absent then topic_create(topic) end
    set(topic, 'dropped', 0) -- the imported deduplication keys name older messages
    set(topic, 'number', tonumber(ARGV[RK_MADE_NUMBER]))
    set(topic, 'history', ARGV[RK_MADE_HISTORY])
    set(topic, 'came_ms', now)
    settings_apply(topic, settings_in({}, RK_MADE_END)) -- and counters
end

function import.control(topic)
    controls().set(topic, ARGV[RK_SAVED_CONTROL_NAME], {
        in_flight_max = ARGV[RK_SAVED_CONTROL_IN_FLIGHT_MAX] + 0,
        max = ARGV[RK_SAVED_CONTROL_RATE_MAX] + 0, period = ARGV[RK_SAVED_CONTROL_PERIOD_MS] + 0,
        paused = ARGV[RK_SAVED_CONTROL_PAUSED] + 0, resume_at = ARGV[RK_SAVED_CONTROL_RESUME_AT] + 0,
    })
end

function import.bucket(topic)
    local bucket = {used = ARGV[RK_SAVED_BUCKET_USED] + 0, at = ARGV[RK_SAVED_BUCKET_AT] + 0,
        period = ARGV[RK_SAVED_BUCKET_PERIOD_MS] + 0, fill = ARGV[RK_SAVED_BUCKET_FILL_MS] + 0,
        count = ARGV[RK_SAVED_BUCKET_COUNT] + 0, age = ARGV[RK_SAVED_BUCKET_AGE_MS] + 0}
    extend(topic)
    if ARGV[RK_SAVED_BUCKET_IS_TENANT] == '0' then return topic_bucket_save(topic, bucket) end
    tenant_bucket_save(topic, ARGV[RK_SAVED_BUCKET_TENANT], bucket, 0)
end

-- A task settles the set once a node runs, which is after its messages have arrived.
function import.jobset(topic)
    local sets = jobsets()
    if sets.load(topic, ARGV[RK_SET_NAME]) then return end
    local jobset = jobset_create(topic, ARGV[RK_SAVED_SET_INCARNATION] + 0, RK_SAVED_SET_END)
    jobset.added, jobset.checksum = ARGV[RK_SAVED_SET_ADDED] + 0, ARGV[RK_SAVED_SET_CHECKSUM] + 0
    jobset.created_at = ARGV[RK_SAVED_SET_CREATED_AT] + 0
    local shrunk_total = tonumber(ARGV[RK_SAVED_SET_SHRUNK_TOTAL])
    if shrunk_total then jobset.shrunk, jobset.total, jobset.done = 1, shrunk_total, shrunk_total end
    jobset.digest = ARGV[RK_SAVED_SET_DIGEST] + 0
    sets.state_set(jobset, ARGV[RK_SAVED_SET_STATE] + 0, ARGV[RK_SAVED_SET_ENDED_AT] + 0,
        ARGV[RK_SAVED_SET_EXPIRES_AT] + 0)
    if jobset.state == sets.RUNNING or jobset.state >= sets.CANCELLED then
        tasks().add(topic, {kind = 'settle', name = jobset.name})
    end
end

function import.row(topic)
    local sets, ending = jobsets(), ARGV[RK_SAVED_ROW_ENDING] + 0
    local jobset = sets.load(topic, ARGV[RK_SET_NAME])
    local row = {ordinal = ARGV[RK_SAVED_ROW_ORDINAL] + 0, id = ARGV[RK_SAVED_ROW_ID],
        index = tonumber(ARGV[RK_SAVED_ROW_INDEX]) or -1}
    if sets.row_load(jobset, row.ordinal) then return end
    sets.row_save(jobset, row, ending == sets.PENDING and sets.REMOVED or ending,
        ARGV[RK_SAVED_ROW_VALUE])
end

-- Gives a member's row its new ID. False: its set was cancelled before it could remove the message.
local function row_claim(topic, id)
    local root = topic_open(strip(topic.base), false)
    local sets = ARGV[RK_SAVED_SOURCE] == '' and root.jobsets
    if not sets then return true end
    local jobset, row = sets.find(root, sets.tag_of(ARGV[RK_SAVED_BODY]))
    if not jobset or row.ending ~= (topic.is_dead and sets.DEAD or sets.REMOVED) then
        return true
    end
    if not topic.is_dead and jobset.state >= sets.COMPLETE then
        return jobset.state == sets.COMPLETE
    end
    row.id = id
    sets.row_save(jobset, row, topic.is_dead and sets.DEAD or sets.PENDING, row.value)
    return true
end

function import.message(topic)
    local id = ARGV[RK_SAVED_ID]
    if call('HEXISTS', topic.base .. ':state', id) == 1 or not row_claim(topic, id) then return end
    add(topic, 'order', 1)
    local m = {
        id = id, order = topic.order, place = '-', ghost = '-', number = ARGV[RK_SAVED_NUMBER] + 0,
        state = ARGV[RK_SAVED_STATE], settled = ARGV[RK_SAVED_SETTLED], lead = 0,
        priority = ARGV[RK_SAVED_PRIORITY] + 0, expires_at = ARGV[RK_SAVED_EXPIRES_AT] + 0,
        attempt = ARGV[RK_SAVED_ATTEMPT] + 0, deliveries = ARGV[RK_SAVED_DELIVERIES] + 0,
        failures = ARGV[RK_SAVED_FAILURES] + 0, cost = ARGV[RK_SAVED_COST] + 0,
        size = ARGV[RK_SAVED_SIZE] + 0, group = ARGV[RK_SAVED_GROUP], scope = ARGV[RK_SAVED_SCOPE],
        unique = ARGV[RK_SAVED_UNIQUE], home = ARGV[RK_SAVED_IS_HOME] == '1' and topic.base or '',
    }
    if ARGV[RK_SAVED_TOPIC_TTL] == '1' then m.stored_expiry = m.expires_at + TOPIC_TTL end
    local tenant, source = ARGV[RK_SAVED_TENANT] or '', ARGV[RK_SAVED_SOURCE] or ''
    if tenant .. source ~= '' then m.tenant, m.source = tenant, source end
    m.first_at = ARGV[RK_SAVED_FIRST_AT] ~= '0' and tonumber(ARGV[RK_SAVED_FIRST_AT]) or nil
    m.timeouts = ARGV[RK_SAVED_TIMEOUTS] ~= '0' and tonumber(ARGV[RK_SAVED_TIMEOUTS]) or nil
    if m.state == 'D' then
        timer_set(topic, m, ARGV[RK_SAVED_DUE_AT] + 0)
        m.requeue_order = header_of(ARGV[RK_SAVED_BODY], WAITING) and WAITS
    elseif m.expires_at ~= 0 then
        timer_set(topic, m, m.expires_at)
    end
    if is_fresh(m) then m.settled = 'd' end -- its number is no time
    if m.scope ~= '0' then unique_hold(topic, m, m.scope, m.unique) end
    call('HSET', topic.base .. ':msg', id, ARGV[RK_SAVED_BODY])
    attach(topic, m, true)
end

function import.window(topic)
    local key, at = topic.base .. ARGV[RK_WINDOW_SUFFIX], ARGV[RK_WINDOW_EXPIRES_AT]
    if at - now <= 0 then return end
    call('SET', key, at .. ' ' .. ARGV[RK_WINDOW_ID], 'PX', keep_ms(at - now))
end

function import.fence(topic)
    local key, ms = topic.base .. ARGV[RK_FLOOR_SUFFIX], ARGV[RK_FLOOR_TTL_MS]
    call('SET', key, format('%s until=%.0f', ARGV[RK_FLOOR_VALUE], now + ms), 'PX', keep_ms(ms))
end

function import.routes(topic)
    outboxes().set_routes(topic)
    set(topic, 'seq', ARGV[RK_ROUTED_SEQ] + 0)
    set(topic, 'unrouted', ARGV[RK_ROUTED_UNROUTED] + 0)
end

function import.entry(topic)
    local outbox, input = outboxes(), message_in(RK_ENTRY_END)
    local to, seq = ARGV[RK_ENTRY_TO], ARGV[RK_ENTRY_SEQ]
    if call('ZSCORE', outbox.key(topic, to), seq) then return end
    extend(topic)
    input.is_dead = ARGV[RK_ENTRY_IS_DEAD] == '1'
    local refs = call('HGET', topic.base .. ':outbox:refs', seq)
    outbox.add(topic, seq + 0, input, ARGV[RK_ENTRY_STREAM], {to}, ARGV[RK_ENTRY_AT],
        refs and refs:match('^%d+'))
    outbox.flush(topic)
end

begin(true)
import[ARGV[RK_ARG_OP]](topic_open(KEYS[RK_KEYS_TOPIC], ARGV[RK_ARG_IS_DEAD] == '1'))
return finish({RK_OK, now_us, 0})
