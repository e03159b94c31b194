-- The keys of cached functions. Two calls get the same key only if their arguments are equal, so an
-- argument that a key cannot describe completely is an error.

local json = require "rukun.json"
local versions = require "rukun.versions"

local KEY_BYTES_MAX = 300
local DEPTH_MAX = 128
local EXACT_MAX = 2 ^ 53 -- from here on, a float may be a rounded integer

local function fail(problem)
    error("memoize: " .. problem, 0)
end

local function is_whole(number)
    return number % 1 == 0 and number > -EXACT_MAX and number < EXACT_MAX
end

-- A copy in which whole floats are integers, because Lua considers them equal.
local function plain(value, depth)
    if type(value) == "number" then return is_whole(value) and math.floor(value) or value end
    if type(value) ~= "table" or value == json.null then return value end
    if depth == DEPTH_MAX then fail("an argument is nested too deeply; pass the option key") end
    local meta = debug.getmetatable(value)
    if meta and (rawget(meta, "__index") ~= nil or rawget(meta, "__call") ~= nil) then
        fail("an argument has __index or __call, so its fields do not describe it; pass plain " ..
             "values, or the option key")
    end
    local copy = {}
    for name, item in pairs(value) do copy[name] = plain(item, depth + 1) end
    return next(copy) == nil and value or copy -- an empty table keeps its mark as an array
end

local function text_of_arguments(...)
    local arguments, last = json.array({ ... }), select("#", ...)
    while last > 0 and arguments[last] == nil do last = last - 1 end -- as if not given
    local nulls = "" -- the positions at which null stands for itself, and not for nil
    for i = 1, last do
        if arguments[i] == nil then
            arguments[i] = json.null
        else
            arguments[i] = plain(arguments[i], 1)
            if i < last and json.is_null(arguments[i]) then nulls = nulls .. "/" .. i end
        end
    end
    local text, message = json.encode(arguments)
    if not text then fail(message .. "; pass plain values, or the option key") end
    return text .. nulls
end

local function text_of_key(key, ...)
    for i = 1, select("#", ...) do
        if select(i, ...) ~= nil then
            fail("the key function has returned several values; join them into one string")
        end
    end
    if type(key) == "string" then return key end
    if math.type and versions.type_of(key) == "integer" then return string.format("%d", key) end
    if type(key) == "number" and is_whole(key) then
        return key == 0 and "0" or string.format("%.0f", key) -- not "-0"
    end
    fail("the key function must return a string or an exact integer, got " ..
         ((type(key) == "number" or key == nil) and tostring(key) or "a " .. type(key)))
end

--- The cache key of one call. options: name, and optionally the function key.
return function(options, ...)
    local text = options.key and text_of_key(options.key(...)) or text_of_arguments(...)
    local key = options.name .. "/" .. text
    if #key > KEY_BYTES_MAX then fail("the arguments exceed the 300-byte key limit") end
    return key
end
