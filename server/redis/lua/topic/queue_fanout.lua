-- Part of the publish and deliver scripts: copies messages to the outboxes of the matching
-- subscriptions.
--- @include "topic/queue_outbox.lua"

-- Whether the message's last header is RK_HEADER_DESTINATIONS (core/api/contracts/outbox.h).
local function lists_destinations(input)
    local NAME = '\0destinations'
    if not input.body:find(NAME, 1, true) then return false end
    local _, headers = body_parts(input.body)
    return #headers > 0 and headers[#headers].name == NAME
end

local function fanout(topic)
    local ONE_OF, PREFIX, EXISTS, ABSENT = 0, 1, 2, 3
    local COPIES_MAX, SIZE_MAX = 20000, 64 * 2 ^ 20
    local outbox, routed = outboxes(), {}

    -- The subscriptions in the format of rk_routes_encode.
    local bytes, at = call('GET', topic.base .. ':routes'), 1
    local function number()
        local value
        value, at = number_read(bytes, at)
        return value
    end
    local function blob()
        local size = number()
        at = at + size
        return bytes:sub(at - size, at - 1)
    end
    local routes, has_filter = {}, false
    blob() -- the dead_topic
    for i = 1, number() do
        routes[i] = {to = blob()}
        for j = 1, number() do
            local condition = {header = blob(), is_value = {}}
            condition.kind = number()
            for k = 1, number() do
                condition[k] = blob()
                condition.is_value[condition[k]] = true
            end
            routes[i][j], has_filter = condition, true
        end
    end

    local function meets(condition, value)
        if not value then return condition.kind == ABSENT end
        if condition.kind == ONE_OF then return condition.is_value[value] end
        if condition.kind ~= PREFIX then return condition.kind == EXISTS end
        for _, prefix in ipairs(condition) do
            if value:sub(1, #prefix) == prefix then return true end
        end
        return false
    end

    local function lower(name) return (name:gsub('[A-Z]+', string.lower)) end

    -- As find_header in core/api/contracts/outbox.c. Comparing strings would depend on the locale.
    local function value_of(condition, values)
        local name, found = condition.header, nil
        if values[name] or condition.kind == ABSENT then return values[name] end
        for other in pairs(values) do
            if #other == #name and lower(other) == lower(name) then
                local at = 1
                while found and other:byte(at) == found:byte(at) do at = at + 1 end
                if not found or other:byte(at) < found:byte(at) then found = other end
            end
        end
        return found and values[found]
    end

    local function matching(values, listed)
        local destinations = {}
        for _, route in ipairs(routes) do
            local is_match = not listed or listed[route.to]
            for _, condition in ipairs(route) do
                is_match = is_match and meets(condition, value_of(condition, values))
            end
            if is_match then destinations[#destinations + 1] = route.to end
        end
        return destinations
    end

    local all = not has_filter and matching({})

    -- Removes RK_HEADER_DESTINATIONS from the message, and returns the set of its names.
    local function take_destinations(input, head, headers)
        local list, listed, kept = table.remove(headers).value, {}, {}
        local size, from = list:match('^(%d%d?%d?):()')
        while size and from + size <= #list + 1 do
            listed[list:sub(from, from + size - 1)] = true
            size, from = list:match('^(%d%d?%d?):()', from + size)
        end
        for i, header in ipairs(headers) do kept[i] = header.bytes end
        input.body = head .. (#kept > 0 and number_write(#kept) or '') .. table.concat(kept)
        return listed
    end

    function routed.destinations(input)
        if input.destinations then return input.destinations end
        local has_list = lists_destinations(input)
        if all and not has_list then return all end
        local values, head, headers = {}, body_parts(input.body)
        local listed = has_list and take_destinations(input, head, headers)
        for i = #headers, 1, -1 do values[headers[i].name] = headers[i].value end
        input.destinations = matching(values, listed)
        return input.destinations
    end

    local count, size = 0, 0

    -- Adds a message to the batch. False: that exceeds a limit of core/api/contracts/outbox.h.
    function routed.admits(input)
        local _, data_at = number_read(input.body, 2)
        count, size = count + 1, size + #input.body - data_at + 1
        return count == 1 or (count * #routes <= COPIES_MAX and size * #routes <= SIZE_MAX)
    end

    function routed.enter(input)
        local destinations = routed.destinations(input)
        local copy = setmetatable({publish_id = '', is_dead = false}, {__index = input})
        -- The body may have lost a header.
        if input.destinations then copy.cost = cost_of(input, input.body) end
        if input.ttl_ms == 0 and topic.ttl_ms ~= 0 then
            copy.ttl_ms = due_time(input) - now + topic.ttl_ms
        end
        add(topic, 'published', 1)
        if #destinations == 0 then
            add(topic, 'unrouted', 1)
        else
            outbox.append(topic, copy, destinations)
        end
    end

    return routed
end
