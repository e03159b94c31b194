-- Durations and names of options, as all layers take them. Wrong ones are programming errors
-- and are raised.

local options = {}

--- Whole milliseconds, rounded up, so that nothing above zero becomes zero.
function options.milliseconds(seconds, name, level)
    if seconds == nil then return nil end
    if type(seconds) ~= "number" or seconds ~= seconds or seconds < 0 then
        error(string.format("%s: %s is not a valid duration in seconds", name, tostring(seconds)),
              (level or 1) + 2)
    end
    if seconds > 3e9 then seconds = 3e9 end
    return math.ceil(seconds * 1000 - 1e-6)
end

--- Seconds since 1970, as milliseconds. Whoever has milliseconds already would wait for ages.
function options.moment(seconds, name, level)
    local ms = options.milliseconds(seconds, name, (level or 1) + 1)
    if ms and seconds > 1e10 and seconds < math.huge then
        error(string.format("%s: %s is not a valid Unix time in seconds; is it in milliseconds?",
                            name, tostring(seconds)), (level or 1) + 2)
    end
    return ms
end

--- nil is for ever, which the core knows as false.
function options.wait(seconds, name)
    if seconds == nil or seconds == math.huge then return false end
    return options.milliseconds(seconds, name, 2)
end

--- Rejects a number below 1, because the core takes 0 for "not set".
function options.number(value, name, level)
    if value ~= nil and (tonumber(value) or 0) < 1 then
        error(string.format("%s: must be at least 1, got %s", name, tostring(value)),
              (level or 1) + 2)
    end
    return value
end

--- How long a list is. One with a hole would lose what is behind it.
function options.length(list, name)
    if type(list) ~= "table" then
        error(name .. ": expected table, got " .. type(list), 3)
    end
    local count = 0
    for i in ipairs(list) do count = i end
    for key in pairs(list) do
        if type(key) == "number" and key > count then
            error(string.format("%s: index %d is nil, but index %s is set", name, count + 1,
                                tostring(key)), 3)
        elseif count == 0 and key ~= "n" then -- table.pack() sets that field
            error(string.format("%s: expected a list, got a table with the key %s", name,
                                tostring(key)), 3)
        end
    end
    return count
end

--- A copy of a list of topics, which must not be empty.
function options.topics(list)
    local topics = {}
    for i = 1, options.length(list, "topics") do topics[i] = list[i] end
    if #topics == 0 then error("topics: the list is empty", 3) end
    return topics
end

--- The order of several topics, or nil.
function options.order(order)
    if order ~= nil and order ~= "strict" and order ~= "round_robin" and order ~= "rotate" then
        error("order: expected strict, round_robin or rotate, got " .. tostring(order), 3)
    end
    return order
end

--- A copy of the tags of a cache entry, or nil if it has none.
function options.tags(list, level)
    if list == nil then return nil end
    level = (level or 1) + 2
    if type(list) ~= "table" then error("tags: expected table, got " .. type(list), level) end
    local tags, count = {}, 0
    for _ in pairs(list) do count = count + 1 end
    for i = 1, count do
        if type(list[i]) ~= "string" then
            error(string.format("tags[%d]: expected string, got %s", i, type(list[i])), level)
        end
        tags[i] = list[i]
    end
    return tags[1] and tags or nil
end

--- Refuses what can not be called.
function options.callable(value, name, level)
    local meta = getmetatable(value)
    if type(value) ~= "function" and not (type(meta) == "table" and meta.__call) then
        error(string.format("%s: expected function, got %s", name, type(value)),
              (level or 1) + 2)
    end
end

function options.set(...)
    local set = {}
    for _, name in ipairs({ ... }) do set[name] = true end
    return set
end

-- For these options, the core and the cluster would take 0 for "not set".
local positive = options.set("ttl", "soft_ttl", "fence", "lease", "max_hold", "visibility", "max",
                             "session_ttl", "deadline", "every", "per", "keep", "delay_max")

-- A setting such as "false" would count as true.
local flags = options.set("shared", "reentrant", "stale_reads", "if_absent", "keepalive", "near",
                          "atomic", "replace")

--- Rejects unknown options, and numbers that would turn a safeguard off.
function options.check(given, known)
    if given == nil then return {} end
    if type(given) ~= "table" then error("options: expected table, got " .. type(given), 3) end
    for name, value in pairs(given) do
        if not known[name] then error("unknown option " .. tostring(name), 3) end
        if positive[name] and (tonumber(value) or 0) <= 0 then
            error(string.format("%s: expected a number above 0, got %s; omit it for the default",
                                name, tostring(value)), 3)
        end
        if flags[name] and type(value) == "string" then
            error(name .. ": expected boolean, got string", 3)
        end
        if name == "if_version" and (tonumber(value) or -1) < 0 then
            error("if_version: expected a version, or 0 for no entry, got " .. tostring(value), 3)
        end
    end
    return given
end

return options
