-- forget, failures and stale_if_error of memoize. The arguments are endpoints and a cache name.

local rukun = require "rukun"

local function same(left, right, what)
    if left ~= right then
        error(string.format("%s: %s, not %s", what, tostring(left), tostring(right)), 2)
    end
end

local client = assert(rukun.connect({ endpoints = arg[1] }))
local memo = client:cache(arg[2])
local computed = 0
local square = memo:memoize(function(x)
    computed = computed + 1
    return x * x
end, { ttl = 600, name = "square" })
same(square(3) + square(4), 25, "memoize")
same(memo:forget(square, 3), true, "forget")
same(memo:forget(square, 3), false, "forget again")
same(square(3) + square(4), 25, "after forget")
same(computed, 3, "only the forgotten result is computed again")
same(pcall(memo.forget, memo, print, 3), false, "forget of another function")

local function one() return { n = 1 } end
same(memo:fill("own/key", one, { ttl = 600 }).n, 1, "fill")
same(memo:fill("own/key", error, { ttl = 600 }).n, 1, "a hit does not call the function")
same(memo:get("own/key").n, 1, "get takes the key of fill")
same(pcall(memo.fill, memo, "own/key", one), false, "fill needs a TTL")
same(pcall(memo.fill, memo, "own/key", one, { ttl = 1, name = "a" }), false, "fill has no name")
same(pcall(memo.fill, memo, 7, one, { ttl = 1 }), false, "the key is a string")
same(pcall(memo.fill, memo, ("k"):rep(500), one, { ttl = 1, stale_if_error = 1 }), false,
     "the retry key would be too long")

for _, on_error in ipairs({ false, error }) do
    local runs = 0
    local failing = memo:memoize(function()
        runs = runs + 1
        return nil, "no database", 7
    end, { ttl = 60, name = "failing", on_error = on_error or nil })
    for _ = 1, 2 do
        local value, message, code = failing()
        same(value == nil and message .. code, "no database7", "nil and a message are passed on")
    end
    same(runs, 2, "a failure is not cached")
end

do
    local reported
    local results = { "old" }
    local covered = memo:memoize(function()
        if results[1] then return table.remove(results) end
        return nil, "no database"
    end, {
        ttl = 0.001, stale_if_error = 600, name = "covered",
        on_error = function(message) reported = message end })
    repeat same(covered(), "old", "stale_if_error") until reported
    same(reported, "no database", "the failure is reported")
    memo:forget(covered)
    same(select(2, covered()), "no database", "a forgotten value covers for nothing")
end
print("done")
