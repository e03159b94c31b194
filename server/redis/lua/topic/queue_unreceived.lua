-- Part of the consume script: a retry shows that its deliveries have not reached the consumer.
-- core/state/queues/operations/unreceived.c has the same rules.
--- @include "topic/queue_moves.lua"
--- @include "topic/queue_unique.lua"

-- For the last delivery of a message from `topic`, which is now in `place`.
local function collect(topic, place, m, visibility_ms)
    if m.settled == 's' or (place ~= topic and place.base ~= topic.base .. ':dead') then return end
    begin()
    if m.state == 'F' then
        -- A delayed copy of the request must not shorten an extension.
        if call('ZSCORE', place.base .. ':due', m.id) + 0 > now + visibility_ms then return end
        visibility_set(place, m, visibility_ms)
        return flight_renew(place, m, now + visibility_ms)
    end
    m.deliveries, m.failures = math.max(m.deliveries - 1, 0), math.max(m.failures - 1, 0)
    m.timeouts, m.settled = m.timeouts == 2 and 1 or nil, 's'
    local job, home = job_of(place, m)
    if job then
        job.failures = text(m.failures)
        job_save(home, m.id, job)
    end
    if place == topic then return make_ready(topic, m) end
    letters().revive(m, place, topic, true, unique_find)
end

-- For a delivery whose message is gone, because its timeout may have sent it to a dead_topic.
local function recall(topic, home, id, attempt)
    local late = (topic.watched or 0) ~= 0 and letters().find_late(home, id)
    if late and late.topic == topic and late.is_dead and late.is_open and
        late.attempt == attempt then
        begin()
        letters().recall(late)
    end
end
