-- Reads msgpack, for values that others have put in so. Maps become tables, arrays are
-- marked as those of rukun.json, nil is json.null, binary data are strings.
--
--     msgpack.decode(bytes) -> value, or nil, message

local json = require "rukun.json"
local versions = require "rukun.versions"

local msgpack = {}

local DEPTH_MAX = 64

-- How many bytes a number has behind its first one.
local reals = { [0xca] = 4, [0xcb] = 8 }
local unsigned = { [0xcc] = 1, [0xcd] = 2, [0xce] = 4 }
local signed = { [0xd0] = { 1, 256 }, [0xd1] = { 2, 65536 }, [0xd2] = { 4, 4294967296 } }
local sized = {
    [0xc4] = { "text", 1 }, [0xc5] = { "text", 2 }, [0xc6] = { "text", 4 },
    [0xd9] = { "text", 1 }, [0xda] = { "text", 2 }, [0xdb] = { "text", 4 },
    [0xdc] = { "array", 2 }, [0xdd] = { "array", 4 },
    [0xde] = { "map", 2 }, [0xdf] = { "map", 4 },
}

local function fail(...)
    error({ msgpack = string.format(...) }, 0)
end

local function number(data, at, size)
    if size > #data - at + 1 then fail("unexpected end of data") end
    return versions.unsigned(data, at, size), at + size
end

-- The decimal digits of high * 2^32 + low.
local function digits(high, low)
    local text = ""
    while high > 0 or low > 0 do
        low = low + high % 10 * 4294967296
        high = math.floor(high / 10)
        text = string.format("%d", low % 10) .. text
        low = math.floor(low / 10)
    end
    return text
end

-- Eight bytes. Where integers end there are floats: those that lose nothing.
local function long(data, at, is_signed)
    local high, low
    high, at = number(data, at, 4)
    low, at = number(data, at, 4)
    local sign = ""
    if is_signed and high >= 0x80000000 then
        sign, high, low = "-", 0xFFFFFFFF - high, 4294967296 - low
        if low == 4294967296 then high, low = high + 1, 0 end
    end
    local unit = high < 0x80000000 and 4294967296 or 2.0 ^ 32
    local value = high * unit + low
    if value - high * unit ~= low then
        fail("the integer %s%s does not fit a Lua number", sign, digits(high, low))
    end
    if sign == "" then return value, at end
    return high == 0x80000000 and math.mininteger or -value, at
end

local function head(first, data, at)
    if first < 0x90 then return "map", first - 0x80, at end
    if first < 0xa0 then return "array", first - 0x90, at end
    if first < 0xc0 then return "text", first - 0xa0, at end
    local kind = sized[first]
    if not kind then fail("invalid type byte 0x%02x", first) end
    local size, after = number(data, at, kind[2])
    return kind[1], size, after
end

local function decode(data, at, depth)
    if depth > DEPTH_MAX then fail("nested deeper than %d", DEPTH_MAX) end
    local first
    first, at = number(data, at, 1)
    if first < 0x80 then return first, at end
    if first >= 0xe0 then return first - 0x100, at end
    if first == 0xc0 then return json.null, at end
    if first == 0xc2 or first == 0xc3 then return first == 0xc3, at end
    if first == 0xcf or first == 0xd3 then return long(data, at, first == 0xd3) end
    if unsigned[first] then return number(data, at, unsigned[first]) end
    if signed[first] then
        local size, span = signed[first][1], signed[first][2]
        local value = number(data, at, size)
        return value * 2 < span and value or value - span, at + size
    end
    if reals[first] then
        if reals[first] > #data - at + 1 then fail("unexpected end of data") end
        return versions.real(data, at, reals[first]), at + reals[first]
    end
    local kind, size
    kind, size, at = head(first, data, at)
    if size > #data - at + 1 then fail("unexpected end of data") end
    if kind == "text" then return data:sub(at, at + size - 1), at + size end
    local result = kind == "array" and json.array({}) or {}
    for i = 1, size do
        local key = i
        if kind == "map" then key, at = decode(data, at, depth + 1) end
        if key ~= key or key == nil then fail("a map key is nil or NaN") end
        result[key], at = decode(data, at, depth + 1)
    end
    return result, at
end

function msgpack.decode(data)
    local ok, value, after = pcall(decode, data, 1, 0)
    if not ok then
        if type(value) == "table" and value.msgpack then
            return nil, "msgpack: " .. value.msgpack
        end
        error(value, 0)
    end
    if after <= #data then
        return nil, string.format("msgpack: %d trailing bytes after the value", #data - after + 1)
    end
    return value
end

return msgpack
