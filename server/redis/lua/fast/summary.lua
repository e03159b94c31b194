-- Part of the batch script: the summary of a topic, which is all that a fast path needs to know.
--
-- `:summary` holds it as one packed record. Its first eight numbers override those of `:info`, and
-- the rest is derived from other keys. A general script that changes the topic moves those numbers
-- back and deletes the key. SUMMARY in replies.def names the fields.
--- @include "lib/queue_base.lua"
local SUMMARY = '<dddddddddddddddBBBBBBc0Bc0'

-- nil if the topic has no fast path for the request, and then true if its features are the reason.
-- Only publishes have one if it keeps jobs.
local function summary_make(a, base)
    local info = base .. ':info'
    local extended, keep, jobs, deliveries_max =
        unpack(call('HMGET', info, 'extended', 'keep_ms', 'jobs', 'deliveries_max'))
    local has_jobs = (keep or '0') ~= '0' or (jobs or '0') ~= '0'
    if extended or (has_jobs and a[RK_ARG_OP] ~= 'publish') then return nil, true end
    local s = call('HMGET', info, 'last', 'order', 'count', 'bytes', 'poppable', 'published',
        'delivered', 'acked', 'number', 'ttl_ms', 'messages_max', 'bytes_max', 'visibility_ms',
        'dedup_ms', 'paused', 'history', 'levels')
    local paused, history, levels = unpack(s, RK_SUMMARY_DEDUP_MS + 1)
    if not paused or s[RK_SUMMARY_NUMBER] == '0' then return nil end
    for i = 1, RK_SUMMARY_DEDUP_MS do s[i] = s[i] + 0 end
    s[RK_SUMMARY_DUE_AT], s[RK_SUMMARY_IS_PAUSED] = 0, paused + 0
    s[RK_SUMMARY_IS_STORED] = has_jobs and 0 or 1
    s[RK_SUMMARY_IS_PROBED], s[RK_SUMMARY_HAS_STATES] = 0, 1
    s[RK_SUMMARY_TOP] = (levels or '0'):byte() - 48
    s[RK_SUMMARY_HISTORY], s[RK_SUMMARY_LEVELS] = history or '', levels or '0'
    s[RK_SUMMARY_IS_FINAL] = deliveries_max == '1' and '1' or '0'
    return s
end

local function first_timer(base)
    return (call('ZRANGE', base .. ':due', '0', '0', 'WITHSCORES')[2] or math.huge) + 0
end

local function summary_save(base, s)
    if s[RK_SUMMARY_IS_STORED] == 0 then
        call('HSET', base .. ':info', 'last', text(s[1]), 'order', text(s[2]), 'count', text(s[3]),
            'bytes', text(s[4]), 'poppable', text(s[5]), 'published', text(s[6]), 'delivered',
            text(s[7]), 'acked', text(s[8]))
        return
    end
    local history, levels, at = s[RK_SUMMARY_HISTORY], s[RK_SUMMARY_LEVELS], RK_SUMMARY_HISTORY
    local is_final = s[RK_SUMMARY_IS_FINAL]
    s[at], s[at + 1], s[at + 2], s[at + 3] = #history, history, #levels, levels
    call('SET', base .. ':summary', struct.pack(SUMMARY, unpack(s)) .. is_final)
end
