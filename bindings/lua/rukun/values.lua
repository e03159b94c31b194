-- Values on their way. Wrong types are programming errors and are raised.

local core = require "rukun._rukun"
local json = require "rukun.json"
local msgpack = require "rukun.msgpack"

local values = setmetatable({}, { __index = require "rukun.options" })

local array_mark = getmetatable(json.array())

json.use_writer(core.json_write)

--- {data, encoding} as the core wants it: JSON, or with `raw` a string as it is.
function values.encode(value, raw)
    if raw then
        if type(value) ~= "string" then
            error("raw data: expected string, got " .. type(value), 3)
        end
        return { value, core.RAW }
    end
    local text, message = json.encode(value)
    if not text then error(message, 3) end
    return { text, core.JSON }
end

--- Adds the data of a message to the fields of a request, and returns those.
function values.put_payload(fields, data, raw)
    if raw then
        fields.data_base64 = core.encode_base64(values.encode(data, raw)[1])
    else
        fields.data = data == nil and json.null or data
    end
    return fields
end

--- json.decode, but in C for all but the texts that it rejects, and a few rare ones.
function values.from_json(text)
    local value = core.json_read(text, json.null, array_mark)
    if value ~= nil then return value end
    return json.decode(text)
end

--- The value; or nil, message, code where it cannot be read.
function values.decode(data, encoding)
    local decode = encoding == core.JSON and values.from_json
        or encoding == core.MSGPACK and msgpack.decode
    if not decode then return data end
    local value, message = decode(data)
    if value == nil then return nil, message, "not_acceptable" end
    return value
end

return values
