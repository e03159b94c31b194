-- Part of the fast paths that store several messages with one command.

-- The arguments of an HSET or ZADD, which may be nil so far, with one more pair.
local function with_pair(list, first, second)
    if not list then return {first, second} end
    local size = #list
    list[size + 1], list[size + 2] = first, second
    return list
end
