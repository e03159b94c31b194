-- Decodes the JSON that nodes send to rukun.resty, with the results of rukun.json.
--
-- lua-cjson, which OpenResty includes, is much faster. It rounds large integers, and cannot tell
-- an empty array from an empty object, so texts that may have either are left to rukun.json.

local json = require "rukun.json"

local ngx = ngx
local has_cjson, cjson = pcall(require, "cjson.safe")
-- cjson has no integer subtype, and nginx can be built without regular expressions.
if not has_cjson or math.type or type(ngx.re) ~= "table" then return json.decode end
cjson = cjson.new() -- the application may change the settings of the shared instance

local UNSAFE = [=[[0-9]{16}|\[\s*\]]=]

local function adopt(value)
    if value == cjson.null then return json.null end
    if type(value) ~= "table" then return value end
    for key, item in pairs(value) do
        local kind = type(item)
        if kind == "table" or kind == "userdata" then value[key] = adopt(item) end
    end
    return value[1] ~= nil and json.array(value) or value
end

return function(text)
    local at, _, problem = ngx.re.find(text, UNSAFE, "jo")
    if at or problem then return json.decode(text) end
    local value = cjson.decode(text)
    if value == nil then return json.decode(text) end -- for its error message
    return adopt(value)
end
