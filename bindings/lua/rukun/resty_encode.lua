-- Encodes the requests of rukun.resty as rukun.json does. Scanning a long string in Lua would block
-- the worker, so PCRE and lua-cjson do that where nginx has them.

local json = require "rukun.json"

local ngx = ngx
if type(ngx.re) ~= "table" then return json.encode end
local has_cjson, cjson = pcall(require, "cjson.safe")

local LONG_BYTES = 256
local NOT_PLAIN = [=[[^\x20\x21\x23-\x5b\x5d-\x7e]]=]

local function quote(text)
    if #text < LONG_BYTES then return nil end
    local at, _, problem = ngx.re.find(text, NOT_PLAIN, "jo")
    if not at and not problem then return '"' .. text .. '"' end
    -- With the option u, PCRE fails for invalid UTF-8.
    return has_cjson and ngx.re.find(text, "^", "uo") and cjson.encode(text) or nil
end

return function(value) return json.encode(value, quote) end
