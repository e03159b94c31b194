-- What all topic scripts share: this part has topics and messages.
--
-- Redis runs a script from its first line on each call, so the build defers each function until its
-- first use: see bundler/lazy.py. Code that most topics never need is inside a function that builds
-- its module on first use.
--
-- A message is ready, delayed or in flight; of an ordering group only the oldest can be
-- handed out. What can be handed out ("poppable") stands in a list for each priority, in
-- publish order, or, if it came back between others, in the sorted set `back`. The rules
-- are those of core/state/queues; users' bytes are never looked at.
--
-- KEYS: 1 the topic's ready list, whose name begins all its other keys; 2 its deliveries;
-- 3 one that never exists. While its slot moves to another server of a Cluster, Redis runs a
-- script only where all keys that were named exist, and fails it at the first other key that
-- has moved or is new: in the middle. A key that is nowhere makes it answer TRYAGAIN instead.
-- Of a call that may make a topic two more may follow: see is_as_told.
-- arguments.def and replies.def have the arguments and replies.
--- @lazy
--- @include "lib/queue_base.lua"
--- @include "lib/memory.lua"
--- @include "lib/message_state.lua"
--- @include "topic/queue_expiry.lua"
--- @include "lib/keys.lua"
--- @include "lib/queue_reserve.lua"
--- @include "lib/waiters.lua"
local DUE_MAX = 256    -- timers carried out by one call
local EDGE_MAX = 64    -- how far from a list's ends an entry is looked for
local EPOCH_MS = 1577836800000 -- of the numbers of messages
local IDLE_MS = 600000 -- RK_NAMES_IDLE_MS
local SMALL_BYTES = 2 ^ 20 -- see small_bytes
node_reading = ARGV[RK_ARG_FEATURES]

-- The first write, which changes nothing. For want of memory, disk or replicas Redis refuses
-- the first write of a script alone, so that the call is refused as a whole or not at all. A
-- full Redis looks at whether that one may take memory, as RPUSHX may and UNLINK does not:
-- calls that give on what is there are carried out.
local has_begun = false

local function begin(grows)
    if has_begun then return end
    has_begun = true
    if not grows then return call('UNLINK', KEYS[RK_KEYS_NONE]) end
    redis.call('RPUSHX', KEYS[RK_KEYS_NONE], '') -- the batch script may pass its own `redis`
    used_share = 0
end

-- Whether Redis is at maxmemory; false after the first write. If it is not, this takes the place of
-- begin and costs no more.
local function lacks_memory()
    if has_begun then return false end
    local reply = redis.pcall('RPUSHX', KEYS[RK_KEYS_NONE], '')
    has_begun = type(reply) ~= 'table'
    if has_begun then used_share = 0 end
    return not has_begun and reply.err:find('OOM', 1, true) ~= nil
end

-- Rejects a new topic, control or job set before Redis would reject a publish.
local function check_spare_memory()
    if is_limited(ARGV) and is_above(BOOKKEEPING_SHARE) then
        error({err = 'OOM the rest of maxmemory is for messages'})
    end
end

local function is_overdrawn() return is_limited(ARGV) and is_above(OVERDRAWN_SHARE) end

-- The size to which a topic, its outboxes or its results may grow in a full Redis.
local function small_bytes() return is_overdrawn() and SMALL_BYTES / 128 or SMALL_BYTES end

local now_text = text(now)

local needs_listing = false
local opened = {}
local outboxes, fairness, controls, letters, tasks, jobsets, markers -- these build the modules of later parts
local deferred -- what has to be written once, before the topics are saved
local is_continued -- more members of a merged request follow, so `finish` has to wait

-- --- topics

local function set(topic, field, value)
    topic[field] = value
    topic.changed[field] = true
end

local function add(topic, field, by) set(topic, field, topic[field] + by) end

-- Adds the fields that only topics with routes, outboxes, tenants or a later setting have. A topic
-- with the field `extended` gets them when it is opened, and takes no fast path.
local function extension_load(topic)
    setmetatable(topic, {__index = {
        dead_topic = '', subscriptions = 0, routes_version = 0, unrouted = 0, outbox = 0,
        outbox_bytes = 0, seq = 0, watched = 0, watched_at = 0, retired = 0, fair = 0, turn = 0,
        rate_used = 0, rate_at = 0, recheck = 0, outbox_due = 0, plans = 0, pauses = 0,
        paused_groups = 0, controls_due = 0, resume_at = 0, RK_LATER_DEFAULTS
    }})
    topic.is_extended, topic.tenants = true, topic.fair ~= 0 and fairness()
    if (topic.sets or 0) + (topic.sets_markers or 0) ~= 0 then topic.jobsets = jobsets() end
end

local function extend(topic)
    if topic.is_extended then return end
    extension_load(topic)
    set(topic, 'extended', 1)
end

-- The topic without its extension. Only read: it may be absent.
local function topic_read(base, is_dead)
    local prefix = ARGV[RK_ARG_PREFIX_SIZE] + 0
    local topic = {
        base = base, is_dead = is_dead, changed = {}, topic = '', levels = '0', history = '',
        flight = base:sub(1, prefix + 2) .. 'inflight:' .. base:sub(prefix + 3), number = 0,
        last = 0, count = 0, bytes = 0, delayed = 0, poppable = 0, stale = 0, published = 0,
        delivered = 0, acked = 0, failed = 0, expired = 0, paused = 0, jobs = 0, jobs_bytes = 0,
        order = false, name = '', is_absent = true, has_summary = false, RK_BASIC_DEFAULTS
    }
    local IS_TEXT = {topic = true, levels = true, history = true, dead_topic = true, needs = true,
        ended = true}
    -- HMGET would scan a small hash once per field.
    local fields = call('HGETALL', base .. ':info')
    for i = 1, #fields, 2 do
        local name, value = fields[i], fields[i + 1]
        topic[name] = IS_TEXT[name] and value or value == '0' and 0 or value + 0
    end
    topic.name, topic.is_absent, topic.order = topic.topic, not topic.order, topic.order or 0
    local summary, is_waited
    if prefetched and base == KEYS[RK_KEYS_TOPIC] then
        summary, topic.awaited, is_waited = prefetched[1], prefetched[3], prefetched[4]
    else
        summary, is_waited = unpack(call('MGET', base .. ':summary', base .. ':waited'))
    end
    if is_waited then topic.is_waited = is_waited end
    if summary then -- see fast/summary.lua
        topic.last, topic.order, topic.count, topic.bytes, topic.poppable, topic.published,
            topic.delivered, topic.acked = struct.unpack('<dddddddd', summary)
    end
    topic.before = {topic.order, topic.count, topic.delivered, topic.poppable}
    topic.has_summary, opened[base] = summary, topic
    return topic
end

local function topic_open(base, is_dead)
    local topic = opened[base] or topic_read(base, is_dead)
    if topic.extended and not topic.is_extended then extension_load(topic) end
    return topic
end

-- Whether what the node was told before it has a topic made still holds: under which number
-- that is listed, and whose data this is. Where Redis is one server the two keys that say so
-- follow the others, from KEYS[at] on, so that no loss comes in between. In a Cluster they are
-- in slots of their own, and what one master loses is not what others lose.
local function is_as_told(at)
    return not KEYS[at] or (call('HGET', KEYS[at], ARGV[RK_MADE_NAME]) == ARGV[RK_MADE_NUMBER] and
        call('HGET', KEYS[at + 1], 'history') == ARGV[RK_MADE_HISTORY])
end

-- The settings of a topic that nobody configured.
local function set_usual(topic)
    for name, value in pairs({paused = 0, RK_BASIC_DEFAULTS}) do set(topic, name, value) end
    if topic.is_dead then set(topic, 'deliveries_max', 0) end
end

-- Without a name, it is the topic that the arguments describe.
local function topic_create(topic, name)
    if not name then set(topic, 'history', ARGV[RK_MADE_HISTORY]) end
    local number = not name and tonumber(ARGV[RK_MADE_NUMBER]) or 0
    name = name or ARGV[RK_MADE_NAME]
    topic.is_absent, topic.name = false, name
    set(topic, 'topic', name)
    for _, field in ipairs({'order', 'count', 'bytes', 'delayed', 'poppable', 'stale',
        'published', 'delivered', 'acked', 'failed', 'expired', 'jobs', 'jobs_bytes'}) do
        set(topic, field, 0)
    end
    -- An earlier topic of this name may have left IDs and deduplication keys: see queue_end.lua.
    set(topic, 'last', math.max(topic.last, now - EPOCH_MS - 1))
    set(topic, 'dropped', topic.last)
    set(topic, 'number', number)
    set_usual(topic)
end

-- The topic's `waiters` if some node has consumers that wait for it, or else false.
local function is_awaited(topic)
    if topic.awaited == nil then topic.awaited = call('GET', topic.base .. ':awaited') end
    return topic.awaited
end

local function topic_save(topic)
    if topic.unsaved then topic.tenants.save(topic) end
    if topic.has_summary then
        for _, field in ipairs({'last', 'order', 'count', 'bytes', 'poppable', 'published',
            'delivered', 'acked'}) do
            topic.changed[field] = true
        end
        call('DEL', topic.base .. ':summary')
        topic.has_summary = false
    end
    local values, size = {}, 0
    for field in pairs(topic.changed) do
        local value = topic[field]
        values[size + 1] = field
        values[size + 2] = value == 0 and '0' or type(value) == 'number' and text(value) or value
        size = size + 2
    end
    if size > 0 then call('HSET', topic.base .. ':info', unpack(values)) end
    -- The `:info` of an absent topic expires. Older scripts fail on `ended`, which is no number.
    if topic.ended and not topic.is_absent then
        call('HDEL', topic.base .. ':info', 'ended')
        call('PERSIST', topic.base .. ':info')
    elseif topic.changed.ended and call('PTTL', topic.base .. ':info') < IDLE_MS then
        call('PEXPIRE', topic.base .. ':info', keep_ms(IDLE_MS))
    end
    topic.changed = {}
    local order, count, delivered, poppable = unpack(topic.before)
    reserve_follow(ARGV, topic.base, order, count, delivered, topic.order, topic.count,
        topic.delivered)
    local empty_ms = topic.empty_ms -- set by a consume that has taken the last message
    local is_stopped = topic.paused ~= 0 and not topic.has_new_timer
    if not (topic.wakes or empty_ms) or is_stopped or not is_awaited(topic) then return end
    -- Every node has to learn of a timer, or of a change in the limits on delivery.
    if topic.is_passed then poppable = 0 end
    local added = math.max(topic.poppable - poppable, 0)
    local is_announced = not topic.tenants and not topic.has_new_timer and
        (empty_ms or added > 0) and turns_announce(ARGV, topic.base, topic.awaited,
            empty_ms and 0 or topic.delivered + poppable, added, empty_ms or -1)
    if topic.wakes and not is_announced then notify(ARGV[RK_ARG_CHANNEL], topic.base) end
end

local function defer(write)
    deferred = deferred or {}
    deferred[#deferred + 1] = write
end

local function finish(answer)
    if is_continued then return answer end
    for i = 1, deferred and #deferred or 0 do deferred[i]() end
    for _, topic in pairs(opened) do
        if next(topic.changed) or topic.wakes or topic.unsaved or topic.is_summary_stale then
            topic_save(topic)
        end
        if topic.is_unwatched then
            answer[RK_REPLY_UNLISTED] = bit.bor(answer[RK_REPLY_UNLISTED], RK_JOBS_UNWATCHED)
        end
        if (topic.tasks or 0) > 0 then
            answer[RK_REPLY_UNLISTED] = bit.bor(answer[RK_REPLY_UNLISTED], RK_JOBS_UNFINISHED)
        end
    end
    return answer
end

-- --- messages

local CLOCK_MIN = 2 ^ 34        -- numbers are times from here on: others had another engine
local SNOOZED = 2 ^ 42 - 1      -- a requeue_order that is assigned when the message becomes ready
local WAITS = 2 ^ 42 - 2        -- that of a message that queue.wait_for has delayed
local WAITING = '\0waiting'     -- see core/api/contracts/waiting.h
local PUBLISH_TIME = '\0at'     -- see core/api/contracts/debounce.h
local REASON = 'rukun-reason'   -- the header with that of the last failure

-- A packed message is ready in its list, or in flight for the first time.
local function message_unpack(topic, id)
    local at, number, order, cost, size, priority, expires_at, lead =
        header_read(call('HGET', topic.base .. ':msg', id) or '')
    if not at then return nil end
    local taken = call('HEXISTS', topic.flight, id)
    return {
        id = id, state = taken == 1 and 'F' or 'R', place = taken == 1 and '-' or 'l',
        settled = '-', ghost = '-', number = number, order = order, priority = priority,
        stored_expiry = expires_at, expires_at = expiry_of(topic, order, expires_at),
        attempt = taken, deliveries = taken, failures = 0, cost = cost,
        size = size, scope = '0', group = '', unique = '', home = '', is_unindexed = taken == 0,
        lead = lead,
    }
end

local function message_load(topic, id)
    local value = call('HGET', topic.base .. ':state', id)
    if not value then return message_unpack(topic, id) end
    local state, place, settled, ghost, number, lead, order, priority, expires_at, attempt,
        deliveries, failures, cost, size, scope, group_size, unique_size, at = value:match(STATE)
    local unique_at = at + group_size
    local home_at = unique_at + unique_size
    local m = {
        id = id, state = state, place = place, settled = settled, ghost = ghost, scope = scope,
        number = number + 0, lead = tonumber(lead) or 0, order = order + 0, priority = priority + 0,
        stored_expiry = expiry_read(expires_at), attempt = attempt + 0, deliveries = deliveries + 0,
        failures = failures + 0, cost = cost + 0, size = size + 0, home = value:sub(home_at),
        group = value:sub(at, unique_at - 1), unique = value:sub(unique_at, home_at - 1),
    }
    m.expires_at = expiry_of(topic, m.order, m.stored_expiry)
    if not m.home:find('\0', 1, true) then return m end
    local home, tenant, source, requeue_order, first_at, timeouts =
        m.home:match('^(%Z*)%z(%Z*)%z(%Z*)%z?(%d*) ?(%d*) ?(%d*)$')
    m.home, m.timeouts = home, tonumber(timeouts)
    if tenant ~= '' or source ~= '' then m.tenant, m.source = tenant, source end
    m.requeue_order = requeue_order ~= '0' and tonumber(requeue_order) or nil
    m.first_at = first_at ~= '0' and tonumber(first_at) or nil
    return m
end

-- What follows the home, each part after a NUL: the tenant, the source of a dead letter, and
-- "<requeue_order> <first_at>[ <timeouts>]", which core/state has too. Only nodes that know
-- RK_WORKERS_VERSION can read the timeouts.
local function message_tail(m)
    local has_delivery = m.requeue_order or m.first_at or m.timeouts
    if not m.tenant and not has_delivery then return '' end
    return '\0' .. (m.tenant or '') .. '\0' .. (m.source or '') .. (has_delivery and
        '\0' .. text(m.requeue_order or 0) .. ' ' .. text(m.first_at or 0) or '') ..
        (m.timeouts and ' ' .. m.timeouts or '')
end

local function message_state(m)
    return state_write(m.state .. m.place .. m.settled .. m.ghost, m.number, m.lead, m.order,
        m.priority, m.stored_expiry or m.expires_at, m.attempt, m.deliveries, m.failures, m.cost,
        m.size, m.scope, m.group, m.unique) .. m.home .. message_tail(m)
end

-- The state overrides the header of a packed message.
local function message_save(topic, m)
    if m.is_unindexed then call('ZADD', topic.base .. ':order', text(m.order), m.id) end
    call('HSET', topic.base .. ':state', m.id, message_state(m))
    topic.is_summary_stale = topic.has_summary
end

local function body_load(topic, m)
    local value = m.body or call('HGET', topic.base .. ':msg', m.id)
    local at = header_read(value)
    return at and value:sub(at) or value
end

-- A message to publish, from the arguments after ARGV[at].
local function message_in(at)
    return {
        body = ARGV[at + RK_MSG_BODY], cost = ARGV[at + RK_MSG_COST] + 0,
        size = ARGV[at + RK_MSG_SIZE] + 0, priority = ARGV[at + RK_MSG_PRIORITY] + 0,
        group = ARGV[at + RK_MSG_GROUP], delay_ms = ARGV[at + RK_MSG_DELAY_MS] + 0,
        deliver_at = ARGV[at + RK_MSG_DELIVER_AT] + 0, ttl_ms = ARGV[at + RK_MSG_TTL_MS] + 0,
        publish_id = ARGV[at + RK_MSG_PUBLISH_ID], scope = ARGV[at + RK_MSG_SCOPE],
        unique = ARGV[at + RK_MSG_UNIQUE], tenant = ARGV[at + RK_MSG_TENANT],
        debounce = tonumber(ARGV[at + RK_MSG_DEBOUNCE]),
    }
end

-- Numbers of seven bits a byte, the lowest first, and texts behind their sizes.
local function number_read(bytes, at)
    local number, scale = 0, 1
    while true do
        local byte = bytes:byte(at)
        at = at + 1
        number = number + byte % 128 * scale
        if byte < 128 then return number, at end
        scale = scale * 128
    end
end

-- The number of a message within its topic. core/api/delivery_id.h has the format of the ID.
local function id_number(id)
    local bytes, bits, count = '', 0, 0
    for i = 2, #id do
        local digit = id:byte(i)
        bits, count = bits * 32 + (digit >= 97 and digit - 97 or digit - 24), count + 5
        if count >= 8 then
            count = count - 8
            bytes, bits = bytes .. string.char(math.floor(bits / 2 ^ count)), bits % 2 ^ count
        end
    end
    -- The version, the slot and the history come first. The number has the lowest 40 bits.
    local low = bytes:match('^.[\128-\255]*.[\128-\255]*.(......)')
    return low and number_read(low .. '\0', 1) % 2 ^ 40 or 0
end

local function number_write(number)
    local bytes = ''
    while number >= 128 do
        bytes = bytes .. string.char(number % 128 + 128)
        number = math.floor(number / 128)
    end
    return bytes .. string.char(number)
end

-- A body is encoding and value, then the number of headers and their names and values, if it has
-- any: gives what is before the headers, and them.
local function body_parts(body)
    local size, at = number_read(body, 2)
    local head, count, headers = body:sub(1, at + size - 1), 0, {}
    at = at + size
    if at <= #body then count, at = number_read(body, at) end
    for i = 1, count do
        local name_size, name_at = number_read(body, at)
        local value_size, value_at = number_read(body, name_at + name_size)
        headers[i] = {
            name = body:sub(name_at, name_at + name_size - 1),
            value = body:sub(value_at, value_at + value_size - 1),
            bytes = body:sub(at, value_at + value_size - 1),
        }
        at = value_at + value_size
    end
    return head, headers
end

-- Each {name, value} of `added` becomes a last header, in place of an earlier one of that name.
-- A name without a value only removes that one.
local function with_headers(body, added)
    local head, headers = body_parts(body)
    local kept, is_added = {}, {}
    for _, header in ipairs(added) do is_added[header[1]] = true end
    for _, header in ipairs(headers) do
        if not is_added[header.name] then kept[#kept + 1] = header.bytes end
    end
    for _, header in ipairs(added) do
        local name, value = header[1], header[2]
        kept[#kept + 1] = value and number_write(#name) .. name .. number_write(#value) .. value
    end
    return #kept == 0 and head or head .. number_write(#kept) .. table.concat(kept)
end

-- The value of a header, or nil.
local function header_of(body, name)
    for _, header in ipairs((select(2, body_parts(body)))) do
        if header.name == name then return header.value end
    end
end

-- What the message counts with that body, as in core/state.
local function cost_of(m, body)
    local _, at = number_read(body, 2)
    local size = #body - at + 1 + #m.group + #(m.tenant or '') + #(m.source or '')
    return 320 + math.ceil(size / 16) * 16
end

-- Those who wait look again when the first timer runs out: they have to know of a sooner one.
local function timer_set(topic, m, at)
    local due = topic.base .. ':due'
    if not topic.wakes and is_soon(at) and is_awaited(topic) then
        local first = call('ZRANGE', due, 0, 0, 'WITHSCORES')[2]
        if not first or at < first + 0 then topic.wakes = true end
    end
    call('ZADD', due, text(at), m.id)
    topic.is_summary_stale = topic.has_summary
end

local function timer_stop(topic, m) call('ZREM', topic.base .. ':due', m.id) end
