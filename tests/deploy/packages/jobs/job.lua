-- The main job in Lua: a lock, a message and a cache entry.

local rukun = require "rukun"

local client <close> = assert(rukun.connect({deadline = 20}))
do
    local lock <close> = assert(client:lock("installed", {wait = 5}))
    assert(lock.fence > 0)
end
local queue, cache = client:queue("lua"), client:cache()
assert(queue:publish({to = "you"}))
local job = assert(queue:take({wait = 5}))[1]
assert(job.data.to == "you" and job:ack())
assert(cache:put("lua", 1) and cache:get("lua") == 1)
print("lua done")
