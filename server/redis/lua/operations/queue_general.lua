-- The general path of the batch script. The text of a script counts toward maxmemory, so the
-- operations share one copy of the files that they include.
--- @include "lib/failure.lua"
--- @include "topic/overdraft.lua"
--- @include "topic/queue_enter.lua"
--- @include "topic/queue_unreceived.lua"
--- @include "jobsets/join.lua"
--- @choice publish "operations/queue_publish.lua"
--- @choice consume "operations/queue_consume.lua"
--- @choice settle "operations/queue_settle.lua"
local is_settle = ARGV[RK_ARG_OP] ~= 'publish' and ARGV[RK_ARG_OP] ~= 'consume'
local choice = is_settle and 'settle' or ARGV[RK_ARG_OP]
if not ARGV.member_count then return script(choice, KEYS, ARGV, redis) end

-- Merged requests run in turn on the same open topics, which are saved once, as for a bulk request.
local answers, wakes = {}, false
is_continued = true
for n = 1, ARGV.member_count do
    local is_done, result = pcall(script, choice, KEYS, ARGV.member_load(n), redis)
    answers[n] = is_done and result or failure_of(result)
    local topic = opened[KEYS[RK_KEYS_TOPIC]]
    wakes = wakes or topic and topic.wakes -- each consume resets it
end
is_continued = false
if wakes then opened[KEYS[RK_KEYS_TOPIC]].wakes = true end
local notes = finish({RK_OK, now_us, 0})[RK_REPLY_UNLISTED]
for _, answer in ipairs(answers) do
    if not answer.err then answer[RK_REPLY_UNLISTED] = bit.bor(answer[RK_REPLY_UNLISTED], notes) end
end
return answers
