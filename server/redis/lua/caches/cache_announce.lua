-- Makes the nodes and the near caches drop their copies of cleared entries.
--- @include "lib/clock.lua"
--- @include "lib/json_text.lua"

-- The entries are on all masters, so the message takes both ways. A shard channel needs no link of
-- the Cluster's bus, and the plain one reaches a node that is not subscribed at this master.
local function announce(cache, prefix)
    local channel = ARGV[RK_CLEAR_CHANNEL]
    local message = string.format('{"op":"clear","cache":"%s","prefix":"%s","version":%.0f}',
        escaped(cache), escaped(prefix), now_us)
    if channel:sub(-1) == '}' then
        redis.pcall('SPUBLISH', channel, message)
        channel = channel:match('^(.*):')
    end
    redis.call('PUBLISH', channel, message)
end
