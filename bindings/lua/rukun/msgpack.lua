-- Reads msgpack. Maps become tables, arrays are marked as those of rukun.json, nil is json.null,
-- binary data are strings.
--
--     msgpack.decode(bytes) -> value, or nil, message

local core = require "rukun._rukun"
local json = require "rukun.json"

local msgpack = {}

local array_mark = getmetatable(json.array())

function msgpack.decode(data)
    return core.unpack(data, json.null, array_mark)
end

return msgpack
