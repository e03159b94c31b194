-- Part of the scripts that add jobs to a set: publish, and ack with follow-ups.
--- @include "topic/queue_enter.lua"
local function joining()
    local JOBS_MAX = 10000000 -- RK_JOBSET_JOBS_MAX
    local sets, join = jobsets(), {}
    local hashes = {} -- of the jobs that have joined

    -- Without an index, the job takes the next one if it has a key.
    local function enroll(jobset, input, index)
        input.join = function(m)
            input.body = sets.tagged(input.body, sets.HEADER, jobset.incarnation, jobset.total,
                jobset.name)
            m.cost = cost_of(input, input.body)
            local row = {ordinal = jobset.total, index = index or jobset.keys, id = m.id}
            if input.first then
                input.first.id, input.first.ordinal, jobset.keys = m.id, row.ordinal, jobset.keys + 1
            end
            sets.row_save(jobset, row, sets.PENDING, '')
            hashes[#hashes + 1] = input.member_hash
        end
    end

    local function finish_joining(jobset)
        if hashes[1] then sets.hashes_append(jobset, hashes) end
        hashes = {}
        if jobset.state == sets.OPEN then
            sets.state_set(jobset, sets.OPEN, 0, now + jobset.ttl_ms)
        end
    end

    local function unknown() return refuse(RK_ENOENT, 'jobset', 'the job set does not exist') end

    local function sealed() return refuse(RK_EINVAL, 'jobset', 'the job set is sealed') end

    local function too_many(jobset, count, offset)
        return math.max(jobset.total, offset or 0) + count > JOBS_MAX and
            refuse(RK_ELIMIT, 'jobset', 'a job set holds at most ' .. JOBS_MAX .. ' jobs')
    end

    -- Gives each input the table `first`, which gets the ID of the job with its key.
    local function publish_by_key(jobset, inputs, checksum)
        local KEY_SIZE, keys, firsts, new_count = 16, {}, {}, 0
        local key = sets.keys_key(jobset.topic, text(jobset.incarnation))
        for i = 1, #inputs do
            keys[i] = ARGV[RK_ENTER_JOBSET_KEYS]:sub((i - 1) * KEY_SIZE + 1, i * KEY_SIZE)
        end
        local ordinals = jobset.keys > 0 and call('HMGET', key, unpack(keys)) or {}
        for i, input in ipairs(inputs) do
            input.first = firsts[keys[i]] or
                {id = ordinals[i] and sets.row_load(jobset, ordinals[i] + 0).id}
            firsts[keys[i]], new_count = input.first, new_count + (ordinals[i] and 0 or 1)
            enroll(jobset, input)
        end
        return too_many(jobset, new_count), function()
            local fields, count = {}, jobset.keys - jobset.added
            for field, first in pairs(firsts) do
                if first.ordinal then
                    fields[#fields + 1], fields[#fields + 2] = field, first.ordinal
                end
            end
            if count > 0 then
                call('HSET', key, unpack(fields))
                if jobset.added == 0 then
                    call('HSET', jobset.topic.base .. ':sets:keyed', text(jobset.incarnation), '')
                end
                jobset.added, jobset.checksum = jobset.keys, checksum
                sets.touch(jobset, count * sets.KEY_BYTES)
            end
            finish_joining(jobset)
            return jobset.added
        end
    end

    -- Returns a rejection, or nil and a function to call once the messages are stored. With keys,
    -- that function returns the set's `added`.
    function join.publish(topic, inputs)
        local offset, checksum, incarnation, name =
            ARGV[RK_ENTER_JOBSET]:match('^(%d*) (%d+) (%d+) (.*)$')
        local jobset, has_keys = sets.load(topic, name), ARGV[RK_ENTER_JOBSET_KEYS] ~= ''
        local packed, size = ARGV[RK_ENTER_JOBSET_HASHES], sets.HASH_SIZE
        for i = 1, #packed / size do
            inputs[i].member_hash = packed:sub((i - 1) * size + 1, i * size)
        end
        offset, incarnation = tonumber(offset), incarnation + 0
        if not jobset or incarnation ~= 0 and incarnation ~= jobset.incarnation then
            return unknown()
        elseif jobset.state >= sets.CANCELLED then
            return refuse(RK_EGONE, 'jobset', 'the job set was cancelled or has expired')
        elseif offset and (offset > jobset.added or offset < jobset.added and not has_keys) then
            return refuse(RK_EVERSION, 'jobset_offset',
                format('the job set is at position %d, not %d', jobset.added, offset))
        elseif jobset.state ~= sets.OPEN then
            return sealed()
        elseif has_keys and not sets.is_keyed(jobset) then
            return refuse(RK_EVERSION, 'jobset_keys', 'the job set has jobs without keys')
        elseif topic.routed then
            return refuse(RK_EINVAL, 'topic', 'a topic with subscriptions cannot have job sets')
        elseif has_keys then
            return publish_by_key(jobset, inputs, checksum + 0)
        end
        for i, input in ipairs(inputs) do enroll(jobset, input, offset and offset + i - 1 or -1) end
        return too_many(jobset, #inputs, offset), function()
            if offset then jobset.added, jobset.checksum = offset + #inputs, checksum + 0 end
            finish_joining(jobset)
        end
    end

    -- Returns a rejection, or nil and a function that stores the follow-ups that name a set.
    -- `own` is the set in which the acked job counts.
    function join.follow_ups(topic, inputs, own)
        for _, input in ipairs(inputs) do
            if input.topic ~= topic.name then
                return refuse(RK_EINVAL, 'publish',
                    'a follow-up with jobset must go to the topic of the acked message')
            end
            local head, crc, bits, bit_count, name =
                input.jobset:match('^(%S+) (%d+) (%d+) (%d+) (.*)$')
            local jobset = sets.load(topic, name)
            if not jobset then return unknown() end
            topic.id_start = {head, crc, bits, bit_count}
            input.set = jobset.state < sets.CANCELLED and jobset
            if input.set and jobset.state ~= sets.OPEN and jobset ~= own then return sealed() end
            local refusal = input.set and too_many(jobset, #inputs)
            if refusal then return refusal end
        end
        return nil, function()
            for _, input in ipairs(inputs) do
                if input.set then
                    enroll(input.set, input, -1)
                    publish_one(topic, input)
                    finish_joining(input.set)
                end
            end
        end
    end

    return join
end
