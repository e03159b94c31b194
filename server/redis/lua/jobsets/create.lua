-- Part of the job set and import scripts.
--- @include "jobsets/sets.lua"

-- Creates the set of the arguments OPEN in arguments.def, without a state. Its steps follow `from`.
local function jobset_create(topic, incarnation, from)
    local sets, name = jobsets(), ARGV[RK_SET_NAME]
    local jobset = {name = name, topic = topic, event_id = ARGV[RK_OPEN_EVENT_ID], retained = 0}
    for i = 2, #sets.FIELDS do jobset[sets.FIELDS[i]] = 0 end
    for _, field in ipairs(sets.MORE) do jobset[field] = 0 end
    jobset.incarnation, jobset.created_at = incarnation, now
    jobset.ttl_ms, jobset.keep_ms = ARGV[RK_OPEN_TTL_MS] + 0, ARGV[RK_OPEN_KEEP_MS] + 0
    jobset.fingerprint = ARGV[RK_OPEN_FINGERPRINT] + 0
    extend(topic)
    for _, field in ipairs({'sets', 'sets_open', 'sets_running', 'sets_bytes', 'sets_due'}) do
        set(topic, field, topic[field] or 0)
    end
    add(topic, 'sets', 1)
    set(topic, 'sets_last', math.max(topic.sets_last or 0, incarnation))
    -- An older script would end members uncounted. It fails on a field that is not a number.
    set(topic, 'needs', 'format 4')
    topic.jobsets, topic.loaded_sets[name] = sets, jobset
    call('ZADD', topic.base .. ':sets:names', 0, name)
    sets.touch(jobset, sets.SET_BYTES + 3 * #name)
    if ARGV[RK_OPEN_TENANT] ~= '' then
        call('HSET', topic.base .. ':sets:steps', 't' .. name, ARGV[RK_OPEN_TENANT])
        sets.touch(jobset, #ARGV[RK_OPEN_TENANT])
    end
    for number = 1, 3 do
        local at = from + (number - 1) * RK_FOLLOW_UP_END
        if ARGV[at + RK_FOLLOW_UP_TOPIC] ~= '' then
            local step = message_in(at)
            step.topic = ARGV[at + RK_FOLLOW_UP_TOPIC]
            local stored = cmsgpack.pack(step)
            call('HSET', topic.base .. ':sets:steps', number .. name, stored)
            sets.touch(jobset, #stored)
        end
    end
    return jobset
end
