-- The general path of the batch script. The text of a script counts toward maxmemory, so the
-- operations share one copy of the files that they include.
--- @include "topic/overdraft.lua"
--- @include "topic/queue_enter.lua"
--- @include "topic/queue_unreceived.lua"
--- @include "jobsets/join.lua"
--- @choice publish "operations/queue_publish.lua"
--- @choice consume "operations/queue_consume.lua"
--- @choice settle "operations/queue_settle.lua"
local is_settle = ARGV[RK_ARG_OP] ~= 'publish' and ARGV[RK_ARG_OP] ~= 'consume'
return script(is_settle and 'settle' or ARGV[RK_ARG_OP], KEYS, ARGV, redis)
