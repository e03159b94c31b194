-- Part of all topic scripts: fairness between tenants, and limits on delivery. The rules are
-- those of core/state/queues/tenants/flow.c. A topic uses this module, as topic.tenants, only
-- while it has limits or named tenants.
--   :tenants         name -> messages, delayed, in flight, bytes, the turn at which it was created,
--                    then priority:turn for each priority at which it was served
--   :tenants:size    names by their negated message count
--   :tenants:order   the messages of named tenants, except those from before format 13
--   :tenants:ready   deliverable messages of named tenants. The others stay in the topic's lists.
--   :tenants:next    tenants with deliverable messages, by priority and turn
--   :tenants:held    the same for those at a limit
--   :tenants:due     held tenants by the time at which their rate allows a delivery
-- A paused tenant is in none of the last three.
--- @include "topic/queue_rates.lua"
--- @include "topic/queue_ready.lua"

function fairness()
    local tenants = {}
    fairness = function() return tenants end

    local STEPS_MAX = 2048 -- tenants that one call releases, or finds to be at a limit

    local function key(topic, part) return topic.base .. ':tenants' .. part end

    -- Collects the arguments of HSET or ZADD, so that many tenants cost few commands.
    local function batch_flush(batch)
        if #batch > 2 then call(unpack(batch)) end
    end

    local function batch_add(batch, first, second)
        local size = #batch
        batch[size + 1], batch[size + 2] = first, second
        if size < 1000 then return batch end
        batch_flush(batch)
        return {batch[1], batch[2]}
    end

    -- --- tenants

    local function load(topic, name)
        topic.loaded = topic.loaded or {}
        local tenant = topic.loaded[name]
        if tenant then return tenant end
        local value = call('HGET', key(topic, ''), name) or '0 0 0 0 0'
        local count, delayed, in_flight, bytes, created, turns =
            value:match('^(%d+) (%d+) (%d+) (%d+) (%d+)(.*)$')
        tenant = {
            name = name, count = count + 0, delayed = delayed + 0, in_flight = in_flight + 0,
            bytes = bytes + 0, created = created, turns = turns, saved_count = count + 0,
        }
        topic.loaded[name] = tenant
        return tenant
    end

    -- The tenant of a message, which the caller is about to change.
    local function touch(topic, name)
        local tenant = load(topic, name or '')
        topic.unsaved, topic.unplaced = topic.unsaved or {}, topic.unplaced or {}
        topic.unsaved[tenant], topic.unplaced[tenant] = true, true
        return tenant
    end

    local function next_turn(topic)
        add(topic, 'turn', 1)
        return text(topic.turn)
    end

    local function ready_member(m)
        return m.tenant .. '\0' .. format('%d%016.0f', 9 - m.priority, rank_of(m)) .. m.id
    end

    -- The priority and id of its first deliverable message, or nil.
    local function first_of(topic, tenant)
        local name = tenant.name
        if tenant.count == tenant.delayed + tenant.in_flight then return nil end
        if name == '' then
            local m = ready_first(topic)
            return m and m.priority, m and m.id
        end
        local member = call('ZRANGEBYLEX', key(topic, ':ready'), '[' .. name .. '\0',
            '(' .. name .. '\1', 'LIMIT', '0', '1')[1]
        if not member then return nil end
        return 9 - member:sub(#name + 2, #name + 2), member:sub(#name + 19)
    end

    -- Its plan with the topic's defaults, as a rate, and whether it is paused.
    local function limits_of(topic, tenant)
        if tenant.limits then return tenant.limits end
        local limits = topic.plans + topic.pauses ~= 0 and tenant.name ~= '' and
            controls().get(topic, 'tenant:' .. tenant.name) or
            {in_flight_max = 0, max = 0, paused = 0}
        if limits.in_flight_max == 0 then
            limits.in_flight_max, limits.in_flight_name = topic.tenant_in_flight_max,
                'tenant_in_flight_max'
        end
        if limits.max == 0 then
            limits.rate_name = 'tenant_rate_max'
            limits.max, limits.period = topic.tenant_rate_max, topic.tenant_rate_period_ms
        end
        tenant.limits = limits
        return limits
    end

    local function has_tenant_limits(topic)
        return topic.tenant_in_flight_max + topic.tenant_rate_max + topic.plans ~= 0
    end

    local function is_at_in_flight_max(topic, tenant)
        local max = limits_of(topic, tenant).in_flight_max
        return max ~= 0 and tenant.in_flight >= max
    end

    -- When its rate allows the next delivery; nil: now.
    local function free_at(topic, tenant)
        local rate = limits_of(topic, tenant)
        if rate.max == 0 then return nil end
        tenant.bucket = tenant.bucket or tenant_bucket(topic, tenant.name)
        local at = bucket_wake_at(tenant.bucket, rate, tenant.bucket.at)
        return at > now and at or nil
    end

    -- Updates the places of the tenants that have changed.
    local function place_all(topic)
        if not topic.unplaced then return end
        local may_be_held = has_tenant_limits(topic) or topic.recheck ~= 0
        local servable = {'ZADD', key(topic, ':next')}
        for tenant in pairs(topic.unplaced) do
            local priority, name = first_of(topic, tenant), tenant.name
            if priority and limits_of(topic, tenant).paused == 1 then priority = nil end
            local due = priority and free_at(topic, tenant)
            local is_held = priority and (due or is_at_in_flight_max(topic, tenant))
            if may_be_held and not is_held then call('ZREM', key(topic, ':held'), name) end
            if is_held or not priority then call('ZREM', key(topic, ':next'), name) end
            if due then call('ZADD', key(topic, ':due'), text(due), name) end
            if priority then
                local turn = tenant.turns:match(format(' %d:(%%d+)', priority)) or tenant.created
                local score = text((9 - priority) * 2 ^ 49 + turn)
                if is_held then
                    call('ZADD', key(topic, ':held'), score, name)
                else
                    servable = batch_add(servable, score, name)
                end
            end
        end
        batch_flush(servable)
        topic.unplaced = nil
    end

    -- The messages that the topic already has become the tenant without a name, in O(1).
    function tenants.enable(topic)
        extend(topic)
        if topic.tenants then return end
        set(topic, 'fair', 1)
        topic.tenants = tenants
        if topic.count == 0 then return end
        local tenant = touch(topic, '')
        tenant.count, tenant.delayed, tenant.bytes = topic.count, topic.delayed, topic.bytes
        tenant.in_flight, tenant.created = call('HLEN', topic.flight), next_turn(topic)
    end

    -- Forgets all tenants, but not their token buckets.
    function tenants.purge(topic)
        local all = key(topic, '')
        call('UNLINK', all, all .. ':size', all .. ':ready', all .. ':next', all .. ':held',
            all .. ':due', all .. ':order')
        topic.loaded, topic.unplaced, topic.unsaved, topic.may_end = nil, nil, {}, true
    end

    function tenants.has_limits(topic)
        return topic.in_flight_max + topic.rate_max + topic.tenant_in_flight_max +
            topic.tenant_rate_max ~= 0
    end

    function tenants.named_count(topic)
        tenants.save(topic)
        return call('HLEN', key(topic, '')) - call('HEXISTS', key(topic, ''), '')
    end

    function tenants.save(topic)
        local unsaved, has_left = topic.unsaved, false
        if not unsaved then return end
        place_all(topic)
        topic.unsaved = nil
        local records, sizes = {'HSET', key(topic, '')}, {'ZADD', key(topic, ':size')}
        for tenant in pairs(unsaved) do
            local name = tenant.name
            if tenant.count == 0 then
                call('HDEL', key(topic, ''), name)
                call('ZREM', key(topic, ':size'), name)
                has_left = true
            else
                records = batch_add(records, name, format('%d %d %d %s %s%s', tenant.count,
                    tenant.delayed, tenant.in_flight, text(tenant.bytes), tenant.created,
                    tenant.turns))
                if tenant.count ~= tenant.saved_count then
                    sizes = batch_add(sizes, text(-tenant.count), name)
                end
            end
            tenant.saved_count = tenant.count
            if tenant.is_charged then
                tenant_bucket_save(topic, name, tenant.bucket, free_at(topic, tenant) or 0)
            end
        end
        batch_flush(records)
        batch_flush(sizes)
        if not tenants.has_limits(topic) and (has_left or topic.may_end) and
            tenants.named_count(topic) == 0 then
            tenants.purge(topic)
            set(topic, 'fair', 0)
            topic.tenants, topic.unsaved = false, nil
        end
    end

    -- --- what happens to messages

    -- A message joins (1) or leaves (-1) the topic.
    function tenants.count(topic, m, by)
        local tenant = touch(topic, m.tenant)
        if tenant.count == 0 then tenant.created, tenant.turns = next_turn(topic), '' end
        tenant.count, tenant.bytes = tenant.count + by, tenant.bytes + by * m.cost
        if tenant.name == '' then return end
        local member = member_of(tenant.name .. '\0', m)
        if by < 0 then
            call('ZREM', key(topic, ':order'), member)
        elseif not has_old_nodes(ARGV) then
            call('ZADD', key(topic, ':order'), '0', member)
        end
    end

    function tenants.resize(topic, m, by)
        local tenant = touch(topic, m.tenant)
        tenant.bytes = tenant.bytes + by
    end

    -- A message enters (1) or leaves (-1) its state.
    function tenants.count_state(topic, m, by)
        local tenant = touch(topic, m.tenant)
        if m.state == 'D' then tenant.delayed = tenant.delayed + by end
        if m.state ~= 'F' then return end
        tenant.in_flight = tenant.in_flight + by
        local has_limits = topic.in_flight_max + topic.tenant_in_flight_max + topic.plans ~= 0
        if by < 0 and has_limits and topic.poppable > 0 then topic.wakes = true end
    end

    -- A message becomes deliverable. False: it has no tenant, and belongs in the topic's lists.
    function tenants.insert(topic, m)
        if touch(topic, m.tenant).name == '' then return false end
        call('ZADD', key(topic, ':ready'), '0', ready_member(m))
        return true
    end

    function tenants.remove(topic, m) call('ZREM', key(topic, ':ready'), ready_member(m)) end

    -- Ends the turn of the message's tenant, and takes the tokens for one delivery.
    function tenants.charge(topic, m)
        local tenant = touch(topic, m.tenant)
        local label = format(' %d:', m.priority)
        tenant.turns = tenant.turns:gsub(label .. '%d+', '') .. label .. next_turn(topic)
        tenant.in_flight = tenant.in_flight + 1
        if topic.rate_max ~= 0 then
            topic_bucket_save(topic, bucket_take(topic_bucket(topic), topic_rate(topic)))
        end
        local rate = limits_of(topic, tenant)
        if rate.max == 0 then return end
        tenant.bucket = bucket_take(tenant.bucket or tenant_bucket(topic, tenant.name), rate)
        tenant.is_charged = true
    end

    -- Gives the message's tenant one delivery of its rate back.
    function tenants.refund(topic, m)
        local tenant = touch(topic, m.tenant)
        if limits_of(topic, tenant).max == 0 then return end
        tenant.bucket = tenant.bucket or tenant_bucket(topic, tenant.name)
        bucket_refund(tenant.bucket)
        tenant.is_charged = true
        call('ZREM', key(topic, ':due'), tenant.name)
    end

    -- The plan or the pause of a tenant has changed, or the pause of one of its groups.
    function tenants.reconsider(topic, name)
        touch(topic, name).limits = nil
        call('ZREM', key(topic, ':held'), name)
        call('ZREM', key(topic, ':due'), name)
    end

    -- --- delivery

    -- How many messages the topic's own limits allow now.
    function tenants.allowance(topic)
        local count = topic.poppable
        if topic.in_flight_max ~= 0 then
            count = math.min(count, topic.in_flight_max - call('HLEN', topic.flight))
        end
        if topic.rate_max ~= 0 then
            count = math.min(count, bucket_tokens(topic_bucket(topic), topic_rate(topic)))
        end
        return math.max(count, 0)
    end

    -- Whether the limits on messages in flight allow this one in addition.
    function tenants.admits(topic, m)
        return (topic.in_flight_max == 0 or call('HLEN', topic.flight) < topic.in_flight_max) and
            not is_at_in_flight_max(topic, load(topic, m.tenant or ''))
    end

    -- After a limit has changed, held tenants are released in steps, in the order of their turns.
    -- topic.recheck is one more than the score at which the next step starts, or 0.
    local function recheck_step(topic)
        local held, servable = key(topic, ':held'), {'ZADD', key(topic, ':next')}
        local from = text(topic.recheck - 1)
        local found = call('ZRANGEBYSCORE', held, from, '+inf', 'WITHSCORES', 'LIMIT', 0, STEPS_MAX)
        for i = 1, #found, 2 do servable = batch_add(servable, found[i + 1], found[i]) end
        batch_flush(servable)
        if #found > 0 then call('ZREMRANGEBYSCORE', held, from, found[#found]) end
        set(topic, 'recheck', #found == 2 * STEPS_MAX and found[#found] + 2 or 0)
        topic.wakes = topic.wakes or topic.recheck ~= 0
    end

    function tenants.release_due(topic)
        if topic.recheck ~= 0 then recheck_step(topic) end
        if topic.tenant_rate_max + topic.plans == 0 then return end
        local due = key(topic, ':due')
        local names = call('ZRANGEBYSCORE', due, '-inf', now_text, 'LIMIT', 0, STEPS_MAX)
        if #names > 0 then call('ZREM', due, unpack(names)) end
        for _, name in ipairs(names) do touch(topic, name) end
    end

    -- The first message of the tenant that is next. A lowered limit is noticed here.
    function tenants.first(topic)
        for _ = 1, STEPS_MAX do
            place_all(topic)
            local name = call('ZRANGE', key(topic, ':next'), '0', '0')[1]
            if not name then return nil end
            local tenant = load(topic, name)
            local _, id = first_of(topic, tenant)
            if id and not is_at_in_flight_max(topic, tenant) and not free_at(topic, tenant) then
                return message_load(topic, id)
            end
            touch(topic, name)
        end
        topic.wakes = true
        return nil
    end

    -- How many consumers can get a message now, and else in how many ms a rate allows one.
    function tenants.outlook(topic)
        local count = tenants.allowance(topic)
        local holds = has_tenant_limits(topic) or topic.pauses > topic.paused_groups
        if count > 0 and (holds or topic.recheck ~= 0) and not tenants.first(topic) then
            count = 0
        end
        if count > 0 then
            return holds and math.min(count, call('ZCARD', key(topic, ':next'))) or count
        end
        place_all(topic)
        local wake_at = bucket_wake_at(topic_bucket(topic), topic_rate(topic), now)
        if wake_at ~= 0 then return 0, wake_at - now end
        local due = call('ZRANGE', key(topic, ':due'), 0, 0, 'WITHSCORES')[2]
        return 0, due and math.max(due - now, 0)
    end

    -- `limits` has the settings that change. Held tenants are checked again when they are next.
    function tenants.configure(topic, limits)
        tenants.enable(topic)
        place_all(topic)
        for field, value in pairs(limits) do set(topic, field, value) end
        if limits.tenant_in_flight_max or limits.tenant_rate_max or limits.tenant_rate_period_ms then
            for _, tenant in pairs(topic.loaded or {}) do tenant.limits = nil end
            call('UNLINK', key(topic, ':due'))
            topic.recheck = 1
            recheck_step(topic)
        end
        topic.unsaved, topic.may_end = topic.unsaved or {}, true
        topic.wakes = topic.wakes or topic.poppable > 0
    end

    -- As rk_tenant_limit_reached, or nil.
    function tenants.limit_reached(topic, name)
        if not has_tenant_limits(topic) then return nil end
        local tenant = load(topic, name or '')
        local limits = limits_of(topic, tenant)
        if is_at_in_flight_max(topic, tenant) then
            return limits.in_flight_name or 'in_flight_max'
        end
        return free_at(topic, tenant) and (limits.rate_name or 'rate_max') or nil
    end

    -- The IDs of the first messages of the next tenant, and of the one whose rate frees it first.
    function tenants.upcoming(topic)
        local ids = {}
        place_all(topic)
        for _, part in ipairs({':next', ':due'}) do
            local name = call('ZRANGE', key(topic, part), '0', '0')[1]
            ids[#ids + 1] = name and (select(2, first_of(topic, load(topic, name))))
        end
        return ids
    end

    function tenants.find(topic, name)
        local tenant = load(topic, name)
        return tenant.count ~= 0 and tenant or nil
    end

    -- The number of tenants, and the largest.
    function tenants.largest(topic, limit)
        local found = call('ZRANGE', key(topic, ':size'), 0, limit - 1)
        for i, name in ipairs(found) do found[i] = load(topic, name) end
        return call('HLEN', key(topic, '')), found
    end

    return tenants
end
