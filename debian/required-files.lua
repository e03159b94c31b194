-- Prints the given files of the Lua SDK, and those that they require, directly or indirectly.
-- Run it in the root of the source tree.

local seen = {}

local function visit(path)
    if seen[path] then return end
    seen[path] = true
    local file <close> = assert(io.open(path))
    print(path)
    for name in file:read("a"):gmatch("require[ (,]*[\"']rukun%.([%w_]+)[\"']") do
        visit("bindings/lua/rukun/" .. name .. ".lua")
    end
end

for _, path in ipairs(arg) do visit(path) end
