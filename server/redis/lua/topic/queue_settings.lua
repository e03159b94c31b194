-- Part of the admin and import scripts.
--- @include "topic/queue.lua"

-- Records that the TTL is about to change, as rk_ttl_change does. See queue_expiry.lua.
local function ttl_change(topic, ttl_ms)
    local STEPS_MAX, count = 8, topic.ttl_steps or 0
    if ttl_ms == topic.ttl_ms then return end
    local function step_set(n, order, taken, granted)
        set(topic, 'ttl_order' .. n, order)
        set(topic, 'ttl_taken' .. n, taken)
        set(topic, 'ttl_granted' .. n, granted)
    end
    if topic.count == 0 then
        count = 0
    elseif topic.ttl_ms ~= 0 and (count == 0 or topic['ttl_order' .. count] < topic.order) then
        if count == STEPS_MAX then
            step_set(1, topic.ttl_order2, math.min(topic.ttl_taken1, topic.ttl_taken2),
                topic.ttl_granted1)
            for n = 3, count do
                step_set(n - 1, topic['ttl_order' .. n], topic['ttl_taken' .. n],
                    topic['ttl_granted' .. n])
            end
        end
        count = math.min(count + 1, STEPS_MAX)
        step_set(count, topic.order, topic.ttl_ms, topic.ttl_ms)
    end
    for n = 1, count do
        local granted = topic['ttl_granted' .. n]
        if granted ~= 0 and (ttl_ms == 0 or ttl_ms > granted) then
            set(topic, 'ttl_granted' .. n, ttl_ms)
        end
    end
    if count ~= (topic.ttl_steps or 0) then set(topic, 'ttl_steps', count) end
end

-- Stores settings. A later setting extends the topic only if it changes.
local function settings_apply(topic, settings)
    local later, limits = {RK_LATER_DEFAULTS}, {}
    local is_limit = -- of queue_tenants
        {in_flight_max = 1, rate_max = 1, rate_period_ms = 1, tenant_in_flight_max = 1,
            tenant_rate_max = 1, tenant_rate_period_ms = 1}
    if settings.ttl_ms then ttl_change(topic, settings.ttl_ms) end
    for field, value in pairs(settings) do
        if not later[field] then
            set(topic, field, value)
        elseif value ~= (topic[field] or later[field]) then
            extend(topic)
            if is_limit[field] then limits[field] = value else set(topic, field, value) end
        end
    end
    if next(limits) then fairness().configure(topic, limits) end
end

-- Adds the settings after ARGV[from] to a table.
local function settings_in(settings, from)
    for at = from, #ARGV - 1, RK_SETTING_END do
        settings[ARGV[at + RK_SETTING_NAME]] = tonumber(ARGV[at + RK_SETTING_VALUE])
    end
    return settings
end
