-- Lets a request with use_reserve add data to a Redis that is above its maxmemory.
--- @include "topic/queue.lua"

-- Without the INFO permission the used share is 0, and nothing could limit the overdraft.
local function begin_overdraft(share)
    if not ARGV[RK_ARG_FEATURES]:find(RK_FEATURE_OVERDRAFT, 1, true) then return end
    begin(not (is_limited(ARGV) and is_above(0) and not is_above(share)))
end
