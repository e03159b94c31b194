-- Part of all topic scripts: work on more jobs than one script should handle.
--
-- A task starts at once. If it does not finish, it waits in the list `:tasks`, whose length is the
-- topic's field `tasks`. Every response then says so, and the node runs further steps.
--- @include "topic/queue_moves.lua"

function tasks()
    local task, steps = {JOBS_MAX = 1000}, {}
    tasks = function() return task end
    local budget = task.JOBS_MAX

    -- Each step uses up the budget, or returns true because its task is finished.
    local function each_run(topic, state, visit)
        while budget > 0 and state.next < state.stop do
            local key, fields = jobsets().row_run(topic, state.incarnation, state.next, state.stop)
            visit(key, fields)
            state.next, budget = state.next + #fields, budget - #fields
        end
        return state.next == state.stop
    end

    -- Removes the pending members of a set.
    function steps.cancel(topic, state)
        return each_run(topic, state, function(key, fields)
            for _, field in ipairs(fields) do
                local row = call('HGET', key, field)
                local m = row and row:byte() == jobsets().PENDING and
                    message_load(topic, (select(3, struct.unpack('<Bi4Bc0', row))))
                if m then remove(topic, m, state.at) end
            end
        end)
    end

    -- Deletes the rows and hashes of a deleted set. An earlier task may still need them.
    function steps.free(topic, state, is_first)
        return is_first and each_run(topic, state, function(key, fields)
            call('HDEL', key, fields[1] .. 'h', unpack(fields))
        end)
    end

    -- Ends the jobs of purged messages, whose keys were renamed to start with state.base.
    function steps.purge(_, state)
        local topic = topic_open(state.topic, state.topic:sub(-5) == ':dead')
        local order = state.base .. ':order'
        local ids = budget > 0 and call('ZRANGE', order, 0, budget - 1) or {}
        for _, id in ipairs(ids) do
            local m = call('HEXISTS', state.base .. ':state', id) == 1 and message_load(state, id)
            if m then
                -- Its unique key may belong to a newer message by now.
                m.body, m.scope = call('HGET', state.base .. ':msg', id) or '\3\0', '0'
                job_end(topic, m, 'removed', state.at)
            end
        end
        if ids[1] then
            call('ZREMRANGEBYRANK', order, 0, #ids - 1)
            call('HDEL', state.base .. ':msg', unpack(ids))
        end
        budget = budget - #ids
        if call('EXISTS', order) == 1 then return false end
        call('UNLINK', state.base .. ':state', state.base .. ':msg')
        return true
    end

    -- After an import, the pending members of a set may all be missing.
    function steps.settle(topic, state)
        local jobset = jobsets().load(topic, state.name)
        if jobset then jobsets().settle(jobset, now) end
        return true
    end

    function task.add(topic, state)
        set(topic, 'tasks', call('RPUSH', topic.base .. ':tasks', cmsgpack.pack(state)))
    end

    function task.start(topic, state)
        if not steps[state.kind](topic, state, (topic.tasks or 0) == 0) then
            task.add(topic, state)
        end
    end

    function task.resume(topic)
        local key = topic.base .. ':tasks'
        while budget > 0 and (topic.tasks or 0) > 0 do
            local state = cmsgpack.unpack(call('LINDEX', key, 0))
            budget = budget - 1
            if steps[state.kind](topic, state, true) then
                call('LPOP', key)
                add(topic, 'tasks', -1)
            else
                call('LSET', key, 0, cmsgpack.pack(state))
            end
        end
    end

    return task
end
