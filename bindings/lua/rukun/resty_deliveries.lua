-- Decodes the response of queue.consume for rukun.resty. A message with an integer that does not
-- fit a Lua number must not fail the other messages of its batch.

local decode = require "rukun.resty_json"
local json = require "rukun.json"

local deliveries = {}

local Inexact = {}

local function mark(digits) return setmetatable({ digits = digits }, Inexact) end

-- The digits of an integer in the value that has been marked, or nil.
local function find_inexact(value)
    if type(value) ~= "table" then return nil end
    if getmetatable(value) == Inexact then return value.digits end
    for _, item in pairs(value) do
        local digits = find_inexact(item)
        if digits then return digits end
    end
    return nil
end

--- The response without such messages; or nil, message. Its field `unreadable` then has the
--- reason for each of them, by delivery ID. The caller must settle those.
function deliveries.decode(text)
    local response, problem = decode(text)
    if response ~= nil then return response end
    response = json.decode_inexact(text, mark)
    if type(response) ~= "table" or not (response.messages or response.id) then
        return nil, problem
    end
    local readable, unreadable = json.array({}), {}
    for _, delivery in ipairs(response.messages or { response }) do
        local digits = find_inexact(delivery)
        if digits then
            unreadable[delivery.id] = "the integer " .. digits .. " does not fit a Lua number"
        else
            readable[#readable + 1] = delivery
        end
    end
    if not response.messages then return { message = json.null, unreadable = unreadable } end
    response.messages, response.unreadable = readable, unreadable
    return response
end

return deliveries
