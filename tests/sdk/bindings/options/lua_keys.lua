-- The oracle for the keys of cached functions in `rukun` and `rukun.resty`: two calls get each
-- other's result only if their arguments are equal. Otherwise, at least one of them fails.

local json = require "rukun.json"
local memoize = require "rukun.memoize"
local versions = require "rukun.versions"

local SEEDS, CALLS = 20, 300

-- What stands behind a table with __index or __call.
local hidden = setmetatable({}, { __mode = "k" })

local function opaque(secret, event)
    local object = setmetatable({}, { [event] = function() return secret end })
    hidden[object] = secret
    return object
end

local SCALARS = { 0, 1, 1.0, -1, 0.5, 1e15, 1e15 + 1, 2 ^ 53, 2 ^ 53 + 2, 0.1 + 0.2, 0.3, "", "1",
                  "nil", "null", "a", 'a","b', "[1]", true, false, json.null, print, os.time }

local function generate(random, depth)
    local kind = random(depth < 2 and 8 or 4)
    if kind <= 4 then return SCALARS[random(#SCALARS + 1)] end -- or nil
    if kind == 5 then return opaque(random(3), random(2) == 1 and "__index" or "__call") end
    if kind == 6 then return { [({ "a", "1", 2 })[random(3)]] = generate(random, depth + 1) } end
    return { generate(random, depth + 1), kind == 7 and generate(random, depth + 1) or nil }
end

local function is_equal(left, right)
    if left == json.null or right == json.null then return left == right end
    if type(left) ~= "table" or type(right) ~= "table" then return left == right end
    for name, item in pairs(left) do
        if not is_equal(item, right[name]) then return false end
    end
    for name in pairs(right) do
        if rawget(left, name) == nil then return false end
    end
    return hidden[left] == hidden[right]
end

-- A cache in a table, with the class of the SDK under test.
local function new_cache(class)
    local entries, cache = {}, {}
    memoize.extend(cache, setmetatable({ finally = versions.finally }, { __index = class.backend }))
    cache.client = { calls = {} }
    function cache.get(_, key) return entries[key] end
    function cache.call(_, operation, fields)
        if operation == "cache.put" then entries[fields.key] = fields.value end
        return { fill_token = "token" }
    end
    return cache
end

-- Each call returns the number of the call that has computed its result.
local function check_calls(class, seed, key)
    local state, calls, shared = seed, {}, 0
    local function random(count)
        state = state * 16807 % 2147483647
        return state % count + 1
    end
    local read = new_cache(class):memoize(function() return #calls end,
                                          { name = "f", ttl = 60, key = key })
    for number = 1, CALLS do
        calls[number] = { generate(random, 0), random(3) == 1 and generate(random, 0) or nil }
        local ok, source = pcall(read, calls[number][1], calls[number][2])
        assert(ok or source:find("^memoize: "), source)
        if ok and source ~= number then
            local left, right = calls[number][1], calls[source][1]
            -- A key function's integer and its digits are the same key.
            assert(is_equal(calls[number], calls[source]) or key and tonumber(left) ~= nil and
                   tonumber(left) == tonumber(right) and type(left) ~= type(right),
                   string.format("seed %d: call %d got the result of %d", seed, number, source))
            shared = shared + 1
        end
    end
    assert(shared > 0, "no call was a hit")
end

local function check_rules(class)
    local cache, runs = new_cache(class), 0
    local function count() runs = runs + 1 return runs end
    for _, key in ipairs({ false, function(number) return number end }) do
        local read = cache:memoize(count, { name = "whole", ttl = 60, key = key or nil })
        assert(read(7) == read(7.0) and read(1e15) ~= read(1e15 + 1))
    end
    -- The name identifies what a function captures, even if the options are reused.
    local options, reads = { ttl = 60 }, {}
    for _, tenant in ipairs({ "north", "south" }) do
        options.name = "page/" .. tenant
        reads[tenant] = cache:memoize(function() return tenant end, options)
    end
    assert(reads.north() == "north" and reads.south() == "south")
    local read = cache:memoize(function(first, second) return first, second end,
                               { name = "pair", ttl = 60 })
    assert(read(1) == 1 and select(2, read(nil, "message")) == "message")
    for _, first in ipairs({ 1, false }) do
        assert(select(2, pcall(read, first, true)):find("several values"))
    end
end

return function(client)
    local class = getmetatable(client:cache())
    check_rules(class)
    for seed = 1, SEEDS do
        check_calls(class, seed, nil)
        check_calls(class, seed, function(...) return ... end)
    end
    return "done"
end
