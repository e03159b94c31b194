-- Removes the key with which Python's typed jobs list the fields that a model's creator has not set.

local KEY = "$unset"

-- Only a list of other keys of the same object counts. Any other one belongs to the application.
local function has_list(fields)
    local listed = fields[KEY]
    if type(listed) ~= "table" or listed[1] == nil then return false end
    for _, key in ipairs(listed) do
        if type(key) ~= "string" or key == KEY or fields[key] == nil then return false end
    end
    return true
end

--- Changes a decoded value in place, and returns it.
local function strip(value)
    if type(value) ~= "table" then return value end
    if has_list(value) then value[KEY] = nil end
    for _, item in next, value do
        if type(item) == "table" then strip(item) end
    end
    return value
end

return strip
