-- Part of all topic scripts: plans and pauses. core/state/queues/tenants/controls.h has the rules.
--   :controls        name -> "<in_flight_max> <rate_max> <period> <paused> <resume_at>"
--   :controls:names  those names, for queue.controls
--   :controls:due    the pauses with an end, by that time. That of the topic has an empty name.
-- The topic counts them in `plans`, `pauses`, `paused_groups` and `controls_bytes`. Its field
-- `controls_due` is the first of those times, or 0.
--- @include "topic/queue_tenants.lua"

function controls()
    local control = {}
    controls = function() return control end

    function control.get(topic, name)
        local value = name ~= '' and call('HGET', topic.base .. ':controls', name) or '0 0 0 0 0'
        local in_flight_max, max, period, paused, resume_at =
            value:match('^(%d+) (%d+) (%d+) (%d) (%d+)$')
        if name == '' then paused, resume_at = topic.paused, topic.resume_at or 0 end
        return {in_flight_max = in_flight_max + 0, max = max + 0, period = period + 0,
            paused = paused + 0, resume_at = resume_at + 0}
    end

    function control.show(topic, name)
        local state = control.get(topic, name)
        return {
            [RK_CONTROL_OUT_NAME] = name, [RK_CONTROL_OUT_IN_FLIGHT_MAX] = state.in_flight_max,
            [RK_CONTROL_OUT_RATE_MAX] = state.max, [RK_CONTROL_OUT_PERIOD_MS] = state.period,
            [RK_CONTROL_OUT_PAUSED] = state.paused, [RK_CONTROL_OUT_RESUME_AT] = state.resume_at,
        }
    end

    local function plans_in(state) return state.in_flight_max + state.max ~= 0 and 1 or 0 end

    local function store(topic, name, old, state)
        local CONTROL_BYTES, key = 448, topic.base .. ':controls' -- RK_CONTROL_BYTES
        local before = math.min(plans_in(old) + old.paused, 1)
        local after = math.min(plans_in(state) + state.paused, 1)
        if before + after == 0 then return end
        extend(topic)
        if after == 1 then
            call('HSET', key, name, format('%d %d %d %d %.0f', state.in_flight_max, state.max,
                state.period, state.paused, state.resume_at))
            call('ZADD', key .. ':names', 0, name)
        else
            call('HDEL', key, name)
            call('ZREM', key .. ':names', name)
        end
        add(topic, 'plans', plans_in(state) - plans_in(old))
        add(topic, 'pauses', state.paused - old.paused)
        set(topic, 'controls_bytes',
            (topic.controls_bytes or 0) + (after - before) * (CONTROL_BYTES + #name))
    end

    local function timer_move(topic, name, at)
        local key = topic.base .. ':controls:due'
        extend(topic)
        if at ~= 0 then call('ZADD', key, text(at), name) else call('ZREM', key, name) end
        set(topic, 'controls_due', tonumber(call('ZRANGE', key, 0, 0, 'WITHSCORES')[2]) or 0)
        if name == '' then set(topic, 'resume_at', at) end
        if at ~= 0 then topic.wakes, topic.has_new_timer = true, true end
    end

    -- Offers the first message of a group for delivery, or withdraws it.
    local function group_follow(topic, group, by)
        add(topic, 'paused_groups', by)
        local id = group_head(topic, {group = group})
        local m = id and message_load(topic, id)
        if not m or m.state ~= 'R' then return end
        if by > 0 then ready_remove(topic, m) else ready_insert(topic, m) end
        if topic.tenants then topic.tenants.reconsider(topic, m.tenant or '') end
        message_save(topic, m)
    end

    -- `changes` has the fields of control.get that change.
    function control.set(topic, name, changes)
        local old = control.get(topic, name)
        local state = setmetatable(changes, {__index = old})
        local tenant, group = name:match('^tenant:(.*)'), name:match('^group:(.*)')
        if name == '' then set(topic, 'paused', state.paused) else store(topic, name, old, state) end
        if state.resume_at ~= old.resume_at then timer_move(topic, name, state.resume_at) end
        if tenant and topic.tenants then topic.tenants.reconsider(topic, tenant) end
        if group and state.paused ~= old.paused then
            group_follow(topic, group, state.paused - old.paused)
        end
        if state.paused == 0 and not group then topic.wakes = true end
    end

    -- Ends a bounded number of the pauses whose time is over.
    function control.expire(topic)
        begin()
        for _, name in ipairs(call('ZRANGEBYSCORE', topic.base .. ':controls:due', '-inf', now_text,
            'LIMIT', 0, DUE_MAX)) do
            control.set(topic, name, {paused = 0, resume_at = 0})
        end
    end

    function control.drop(topic)
        local key = topic.base .. ':controls'
        call('UNLINK', key, key .. ':names', key .. ':due')
        for _, field in ipairs({'plans', 'pauses', 'paused_groups', 'controls_bytes', 'controls_due',
            'resume_at'}) do
            if (topic[field] or 0) ~= 0 then set(topic, field, 0) end
        end
    end

    return control
end
