-- Part of the admin and import scripts.

-- Stores settings. The module of queue_tenants is loaded only if a limit changes.
local function settings_apply(topic, settings)
    local limits = {}
    for field, value in pairs(settings) do
        if not field:find('in_flight_max$') and not field:find('rate_max$') then
            set(topic, field, value)
        elseif value ~= (topic[field] or 0) then
            limits[field] = value
        end
    end
    if next(limits) then fairness().configure(topic, limits) end
end
