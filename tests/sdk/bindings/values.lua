-- Puts and gets values for test_values_everywhere.py. Each line of the input is
-- {"key": ..., "value": ...}, or without a value a question; what is found is printed as JSON.

local rukun = require "rukun"

local client <close> = assert(rukun.connect({ endpoints = arg[1] }))
local cache = client:cache()
for line in io.lines() do
    local asked = assert(rukun.json.decode(line))
    if asked.value ~= nil then assert(cache:put(asked.key, asked.value)) end
    local value, message = cache:get(asked.key)
    if asked.many then
        value, message = cache:get_many({ "none", asked.key })
        value = value and value[asked.key]
    end
    if value == nil then
        print("refused: " .. message)
    else
        print(assert(rukun.json.encode(value)))
    end
end
