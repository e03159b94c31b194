-- Part of all topic scripts: job sets, and how their members count. state/jobsets/jobsets.h has
-- the rules. A topic uses this module, as topic.jobsets, only while it has sets or markers.
--   :sets             name -> the numbers of FIELDS, the ID under which its end is announced, and
--                     from format 7 on a NUL and the numbers of MORE
--   :sets:names       the sorted names
--   :sets:due         names by their deadline; the topic's sets_due is at most the first, or 0
--   :sets:steps       the number of a step and the name -> the message, until it is sent;
--                     `w` and the incarnation -> the name, while a step is unacked;
--                     `o` and the name -> the list of owners.lua, while the set is retained;
--                     `t` and the name -> the set's tenant, if it has one
--   :sets:rows:<n>    incarnation and ordinal -> ending, index, message ID, last attempt, and the
--                     result or reason; the same field of a run's first row and `h` -> the run's
--                     hashes, from format 11 on
--   :sets:keys:<n>    of the open set with that incarnation: a member's key -> its ordinal
--   :sets:keyed       the incarnations that have such keys
--   :sets:unfinished  the sorted names of the sets that are not complete, or have dead jobs
--   :sets:spare       names of successful sets whose steps are finished, by ended_at
--   :sets:shrunk      the same for those without rows
--   :sets:markers     see markers.lua
--- @include "topic/queue.lua"
--- @include "jobsets/markers.lua"

function jobsets()
    local OPEN, RUNNING, COMPLETE, CANCELLED, EXPIRED = 0, 1, 2, 3, 4 -- enum rk_jobset_state
    local PENDING, DONE, DEAD, REMOVED = 0, 1, 2, 3                   -- enum rk_ending
    local COUNTERS = {[PENDING] = 'pending', 'done', 'dead', 'removed'}
    local FIELDS = {'state', 'incarnation', 'total', 'pending', 'done', 'dead', 'removed', 'added',
        'checksum', 'created_at', 'ended_at', 'expires_at', 'ttl_ms', 'keep_ms', 'fingerprint',
        'bytes'} -- as in SET_OUT of replies.def
    local MORE = {'digest', 'keys', 'letters_from', 'step1', 'step2', 'step3', 'released', 'shrunk',
        'shelf'} -- as in struct rk_jobset. A shelf of 0 means that the record has none of them.
    local RECORD, MORE_RECORD = '<Bddddddddddddddd', '<dI4I4BBBBBB'
    local HEADER, STEP_HEADER = '\4\0set', '\5\0step'
    local PUBLISHED, FINISHED, SKIPPED = 1, 2, 3 -- enum rk_step_state
    local STEP_WAIT_MS = 30 * 86400000           -- RK_JOBSET_STEP_WAIT_MS
    local SHELVES = {false, ':sets:unfinished', ':sets:spare', ':sets:shrunk'}
    local BUCKETS, RUN = 32, 256 -- that many consecutive rows share a bucket
    local HASH_SIZE = 8
    local sets = {OPEN = OPEN, RUNNING = RUNNING, COMPLETE = COMPLETE, CANCELLED = CANCELLED,
        PENDING = PENDING, DEAD = DEAD, REMOVED = REMOVED, COUNTERS = COUNTERS, FIELDS = FIELDS,
        MORE = MORE, HEADER = HEADER, BUCKETS = BUCKETS, SET_BYTES = 640, ROW_BYTES = 112,
        KEY_BYTES = 72, HASH_SIZE = HASH_SIZE}
    jobsets = function() return sets end

    -- --- records

    function sets.load(topic, name)
        topic.loaded_sets = topic.loaded_sets or {}
        local jobset = topic.loaded_sets[name]
        if jobset ~= nil then return jobset end
        local record = call('HGET', topic.base .. ':sets', name)
        if not record then return false end
        local values = {struct.unpack(RECORD, record)}
        local event_id, at = record:match('^(%Z*)%z?()', values[#FIELDS + 1])
        local more = at <= #record and {struct.unpack(MORE_RECORD, record, at)} or {}
        jobset = {name = name, topic = topic, event_id = event_id}
        for i = 1, #FIELDS do jobset[FIELDS[i]] = values[i] end
        for i = 1, #MORE do jobset[MORE[i]] = more[i] or 0 end
        at = more[#MORE + 1] or #record + 1 -- an origin and a retention may follow
        if (#record + 1 - at) % 16 == 4 then jobset.origin, at = struct.unpack('<I4', record, at) end
        jobset.retained = 0
        if at <= #record then
            jobset.retained, jobset.retainer = struct.unpack('<dd', record, at)
        end
        topic.loaded_sets[name] = jobset
        return jobset
    end

    function sets.tenant_of(topic, name)
        return call('HGET', topic.base .. ':sets:steps', 't' .. name) or ''
    end

    -- `bytes` of a stored record, without loading it.
    function sets.bytes_of(record) return (struct.unpack('<d', record, 2 + 8 * (#FIELDS - 2))) end

    local function awaits_steps(jobset)
        return jobset.released == 0 and
            (jobset.step1 == PUBLISHED or jobset.step2 == PUBLISHED or jobset.step3 == PUBLISHED)
    end

    local SHRUNK = 4
    local function shelf_of(jobset)
        if jobset.state ~= COMPLETE or jobset.dead > 0 then return 2 end
        if jobset.done ~= jobset.total or awaits_steps(jobset) or jobset.retained ~= 0 then
            return 1
        end
        return 3 + jobset.shrunk
    end

    -- Moves a set to another index. The topic's sets_shelved counts those whose shelf is not 0,
    -- and its sets_shrunk_names the bytes of the shrunk ones' names.
    function sets.shelve(jobset, shelf)
        local topic, old = jobset.topic, jobset.shelf
        jobset.shelf = shelf or shelf_of(jobset)
        if jobset.shelf == old then return end
        if old == 0 or shelf == 0 then
            set(topic, 'sets_shelved', (topic.sets_shelved or 0) + (old == 0 and 1 or -1))
        end
        if old == SHRUNK or jobset.shelf == SHRUNK then
            local size = old == SHRUNK and -#jobset.name or #jobset.name
            set(topic, 'sets_shrunk_names', math.max((topic.sets_shrunk_names or 0) + size, 0))
        end
        if SHELVES[old] then call('ZREM', topic.base .. SHELVES[old], jobset.name) end
        if not SHELVES[jobset.shelf] then return end
        call('ZADD', topic.base .. SHELVES[jobset.shelf],
            jobset.shelf == 2 and 0 or text(jobset.ended_at), jobset.name)
    end

    local function packed(jobset, format_of, fields)
        local values = {}
        for i = 1, #fields do values[i] = jobset[fields[i]] end
        return struct.pack(format_of, unpack(values))
    end

    -- The set is written when the script ends. `bytes` is its growth, for quotas.
    function sets.touch(jobset, bytes)
        local topic = jobset.topic
        if bytes ~= 0 then
            jobset.bytes = jobset.bytes + bytes
            add(topic, 'sets_bytes', bytes)
        end
        if jobset.is_touched then return end
        jobset.is_touched = true
        defer(function()
            if topic.loaded_sets[jobset.name] ~= jobset then return end
            assert(jobset.total == jobset.pending + jobset.done + jobset.dead + jobset.removed)
            sets.shelve(jobset)
            local retained = jobset.retained ~= 0 and
                struct.pack('<dd', jobset.retained, jobset.retainer) or ''
            call('HSET', topic.base .. ':sets', jobset.name, packed(jobset, RECORD, FIELDS) ..
                jobset.event_id .. '\0' .. packed(jobset, MORE_RECORD, MORE) ..
                (jobset.origin and struct.pack('<I4', jobset.origin) or '') .. retained)
        end)
    end

    -- A set outlives its unacked steps.
    local function deadline_of(jobset)
        if not awaits_steps(jobset) then return jobset.expires_at end
        return math.max(jobset.expires_at, jobset.ended_at + STEP_WAIT_MS)
    end

    sets.deadline_of = deadline_of

    -- As in rk_jobset_outlasts_keep. The retainer 0 is RK_RETAINER_ANY.
    function sets.outlasts_keep(jobset, at)
        return jobset.retained > at and jobset.retainer ~= 0 and jobset.ended_at ~= 0 and
            jobset.released == 0
    end

    -- Sets the timer.
    local function schedule(jobset)
        local topic, at = jobset.topic, deadline_of(jobset)
        if jobset.expires_at == 0 then
            return call('ZREM', topic.base .. ':sets:due', jobset.name)
        end
        if jobset.retained ~= 0 then
            at = sets.outlasts_keep(jobset, 0) and jobset.retained or math.min(at, jobset.retained)
        end
        call('ZADD', topic.base .. ':sets:due', text(at), jobset.name)
        if topic.sets_due == 0 or at < topic.sets_due then set(topic, 'sets_due', at) end
    end

    -- Until that time, or no longer for 0, the set is not evicted.
    function sets.retain(jobset, until_ms)
        jobset.retained = until_ms
        sets.touch(jobset, 0)
        schedule(jobset)
    end

    function sets.keys_key(topic, incarnation) return topic.base .. ':sets:keys:' .. incarnation end

    local function keys_forget(jobset)
        local topic, incarnation = jobset.topic, text(jobset.incarnation)
        call('UNLINK', sets.keys_key(topic, incarnation))
        call('HDEL', topic.base .. ':sets:keyed', incarnation)
        sets.touch(jobset, -jobset.keys * sets.KEY_BYTES)
        jobset.keys = 0
    end

    function sets.is_keyed(jobset)
        return jobset.state == OPEN and jobset.keys == jobset.added
    end

    function sets.state_set(jobset, state, ended_at, expires_at)
        local topic, gauges = jobset.topic, {[OPEN] = 'sets_open', [RUNNING] = 'sets_running'}
        if gauges[jobset.state] then add(topic, gauges[jobset.state], -1) end
        if gauges[state] then add(topic, gauges[state], 1) end
        jobset.state, jobset.ended_at, jobset.expires_at = state, ended_at, expires_at
        sets.touch(jobset, 0)
        if state == RUNNING then jobset.letters_from = 0 end
        if state ~= OPEN and jobset.keys > 0 then keys_forget(jobset) end
        schedule(jobset)
    end

    -- --- rows

    local function row_place(topic, incarnation, ordinal)
        local bucket = (incarnation + math.floor(ordinal / RUN)) % BUCKETS
        return topic.base .. format(':sets:rows:%d', bucket),
            struct.pack('<dI4', incarnation, ordinal)
    end

    -- The key and fields of the rows from `first` on that share a bucket and are before `stop`.
    function sets.row_run(topic, incarnation, first, stop)
        local fields = {}
        for ordinal = first, math.min(stop, first - first % RUN + RUN) - 1 do
            fields[#fields + 1] = struct.pack('<dI4', incarnation, ordinal)
        end
        return row_place(topic, incarnation, first), fields
    end

    -- The key and field for the hashes of a row's run.
    local function hashes_place(jobset, ordinal)
        local key, field = row_place(jobset.topic, jobset.incarnation, ordinal - ordinal % RUN)
        return key, field .. 'h'
    end

    -- Stores the hashes of the newest rows. Earlier rows without one get zeros.
    function sets.hashes_append(jobset, hashes)
        local first, at = jobset.total - #hashes, 1
        while at <= #hashes do
            local key, field = hashes_place(jobset, first)
            local count = math.min(RUN - first % RUN, #hashes - at + 1)
            local stored = first % RUN > 0 and call('HGET', key, field) or ''
            call('HSET', key, field, stored .. ('\0'):rep(first % RUN * HASH_SIZE - #stored) ..
                table.concat(hashes, '', at, at + count - 1))
            first, at = first + count, at + count
        end
        sets.touch(jobset, #hashes * HASH_SIZE)
    end

    -- The hashes of the rows from `first` on that are before `stop`, as one string.
    function sets.hashes_load(jobset, first, stop)
        local runs = {}
        while first < stop do
            local start = first - first % RUN
            runs[#runs + 1] = (call('HGET', hashes_place(jobset, first)) or '')
                :sub((first - start) * HASH_SIZE + 1, (stop - start) * HASH_SIZE)
            first = start + RUN
        end
        return table.concat(runs)
    end

    function sets.row_load(jobset, ordinal)
        local stored = call('HGET', row_place(jobset.topic, jobset.incarnation, ordinal))
        if not stored then return nil end
        local ending, index, id, attempt, at = struct.unpack('<Bi4Bc0I4', stored)
        return {ordinal = ordinal, ending = ending, index = index, id = id, attempt = attempt,
            value = stored:sub(at)}
    end

    -- Only this function changes the counts of a set. A row without an ending is new.
    function sets.row_save(jobset, row, ending, value)
        local key, field = row_place(jobset.topic, jobset.incarnation, row.ordinal)
        local from, to = COUNTERS[row.ending], COUNTERS[ending]
        if from then jobset[from] = jobset[from] - 1 else jobset.total = jobset.total + 1 end
        jobset[to] = jobset[to] + 1
        call('HSET', key, field,
            struct.pack('<Bi4Bc0I4', ending, row.index, #row.id, row.id, row.attempt or 0) .. value)
        sets.touch(jobset, #value + (from and -#row.value or sets.ROW_BYTES))
    end

    -- --- the end of a set

    -- Removes a step from its set, and returns it or nil.
    local function step_take(jobset, number, state)
        local topic, field = jobset.topic, number .. jobset.name
        local stored = call('HGET', topic.base .. ':sets:steps', field)
        if not stored then return nil end
        call('HDEL', topic.base .. ':sets:steps', field)
        jobset['step' .. number] = state
        sets.touch(jobset, -#stored)
        return cmsgpack.unpack(stored)
    end

    -- The body with a tag as its first header.
    function sets.tagged(body, header, incarnation, ordinal, name)
        local size, at = number_read(body, 2)
        local count, rest = 0, at + size
        if rest <= #body then count, rest = number_read(body, rest) end
        local tag = struct.pack('<I4I4I4', incarnation % 2 ^ 32, math.floor(incarnation / 2 ^ 32),
            ordinal) .. name
        return body:sub(1, at + size - 1) .. number_write(count + 1) .. header ..
            number_write(#tag) .. tag .. body:sub(rest)
    end

    local function step_send(jobset, number, at)
        local topic, step, name = jobset.topic, step_take(jobset, number, PUBLISHED), 'rukun-jobset'
        if not step then return end
        local headers = {{name, jobset.name}, {name .. '-topic', topic.name},
            {name .. '-event', ({'complete', 'success', 'abort'})[number]}}
        for _, counter in ipairs({'total', 'done', 'dead', 'removed'}) do
            headers[#headers + 1] = {name .. '-' .. counter, text(jobset[counter])}
        end
        step.body = with_headers(step.body, headers)
        step.body = sets.tagged(step.body, STEP_HEADER, jobset.incarnation, number - 1, topic.name)
        call('HSET', topic.base .. ':sets:steps', 'w' .. text(jobset.incarnation), jobset.name)
        schedule(jobset)
        step.cost = cost_of(step, step.body)
        if step.deliver_at == 0 and step.delay_ms ~= 0 then step.deliver_at = at + step.delay_ms end
        outboxes().append(topic, step, {step.topic}, at)
        outboxes().flush(topic)
    end

    -- `token` is from a notice: `s`, the step counted from 0, and the incarnation.
    function sets.step_ended(topic, token)
        local key, field = topic.base .. ':sets:steps', 'w' .. token:sub(3)
        local name, step = call('HGET', key, field), 'step' .. token:sub(2, 2) + 1
        local jobset = name and sets.load(topic, name)
        if not jobset or jobset[step] ~= PUBLISHED then return end
        jobset[step] = FINISHED
        if not awaits_steps(jobset) then call('HDEL', key, field) end
        sets.touch(jobset, 0)
        schedule(jobset)
    end

    local function close(jobset, state, at)
        sets.state_set(jobset, state, at, at + jobset.keep_ms)
        ended_announce(ARGV, 'done', {jobset.event_id})
    end

    -- Draws the consequences from the counts. A step is deleted as it is sent, so it is sent once.
    function sets.settle(jobset, at)
        if jobset.state == COMPLETE and jobset.pending > 0 then
            sets.state_set(jobset, RUNNING, 0, 0)
        elseif jobset.state == RUNNING and jobset.pending == 0 then
            close(jobset, COMPLETE, at)
            step_send(jobset, 1, at)
        end
        if jobset.state >= CANCELLED and jobset.pending == 0 then step_send(jobset, 3, at) end
        if jobset.state ~= COMPLETE or jobset.dead > 0 then return end
        if jobset.removed == 0 then step_send(jobset, 2, at) end
        -- The set can neither change nor be cancelled any more.
        for number = 2, 3 do step_take(jobset, number, SKIPPED) end
    end

    function sets.abort(jobset, state, at)
        close(jobset, state, at)
        for number = 1, 2 do step_take(jobset, number, SKIPPED) end
        if jobset.pending == 0 then return sets.settle(jobset, at) end
        tasks().start(jobset.topic, {kind = 'cancel', incarnation = jobset.incarnation, next = 0,
            stop = jobset.total, at = at})
    end

    function sets.rows_free(jobset)
        if jobset.shrunk == 1 then return end
        tasks().start(jobset.topic, {kind = 'free', incarnation = jobset.incarnation, next = 0,
            stop = jobset.total})
    end

    function sets.delete(jobset)
        local topic, name = jobset.topic, jobset.name
        call('HDEL', topic.base .. ':sets', name)
        call('HDEL', topic.base .. ':sets:steps', '1' .. name, '2' .. name, '3' .. name,
            'o' .. name, 't' .. name, 'w' .. text(jobset.incarnation))
        call('ZREM', topic.base .. ':sets:names', name)
        call('ZREM', topic.base .. ':sets:due', name)
        sets.shelve(jobset, 0)
        add(topic, 'sets', -1)
        add(topic, 'sets_bytes', -jobset.bytes)
        topic.loaded_sets[name] = false
        sets.rows_free(jobset)
    end

    local timers_left = DUE_MAX

    -- Whether a set stays after its deadline, as in rk_jobset_outlives_letters. If the script's
    -- budget ends first, the timer stays due.
    local function outlives_letters(jobset, at)
        local ROWS_PER_TIMER = 8
        if jobset.state ~= COMPLETE or jobset.dead == 0 then return false end
        sets.touch(jobset, 0)
        for ordinal = jobset.letters_from, jobset.total - 1 do
            jobset.letters_from, timers_left = ordinal, timers_left - 1 / ROWS_PER_TIMER
            if timers_left <= 0 then return true end
            local row = sets.row_load(jobset, ordinal)
            if row.ending == DEAD and letters().exists(jobset.topic, row.id) then
                local pause_ms = math.max(math.floor((at - jobset.ended_at) / 4), jobset.keep_ms)
                sets.state_set(jobset, COMPLETE, jobset.ended_at, at + pause_ms)
                return true
            end
        end
        return false
    end

    local function run_timer(jobset, at)
        local CANCEL_WAIT_MS = 100
        if jobset.retained ~= 0 and jobset.retained <= at then
            local key, owners = jobset.topic.base .. ':sets:steps', 'o' .. jobset.name
            sets.touch(jobset, -#(call('HGET', key, owners) or ''))
            call('HDEL', key, owners)
            sets.retain(jobset, 0)
            if at < deadline_of(jobset) then return end
        end
        if jobset.state == OPEN then return sets.abort(jobset, EXPIRED, at) end
        if jobset.pending > 0 then -- on_abort follows their removal
            return sets.state_set(jobset, jobset.state, jobset.ended_at, now + CANCEL_WAIT_MS)
        end
        if not outlives_letters(jobset, at) then sets.delete(jobset) end
    end

    -- Runs the timers of sets up to that time.
    function sets.expire(topic, until_ms)
        local TIMERS_PER_PAGE = 4 -- a page of markers takes about as long as this many sets
        while topic.sets_due ~= 0 and topic.sets_due <= until_ms and timers_left > 0 do
            local name, at = unpack(call('ZRANGE', topic.base .. ':sets:due', 0, 0, 'WITHSCORES'))
            begin()
            set(topic, 'sets_due', tonumber(at) or 0)
            if not name or topic.sets_due > until_ms then return end
            if markers().run_timer(topic, name) then
                timers_left = timers_left - TIMERS_PER_PAGE
            else
                run_timer(sets.load(topic, name), at + 0)
                timers_left = timers_left - 1
            end
        end
    end

    -- --- members

    -- The value of RK_HEADER_JOBSET or of another first header, or nil.
    function sets.tag_of(body, header)
        header = header or HEADER
        local size, at = number_read(body, 2)
        if at + size > #body then return nil end
        at = select(2, number_read(body, at + size))
        if body:sub(at, at + #header - 1) ~= header then return nil end
        size, at = number_read(body, at + #header)
        return body:sub(at, at + size - 1)
    end

    -- Of a next step: the topic of its set, and its token for a notice. Otherwise nil.
    function sets.step_of(body)
        local tag = sets.tag_of(body, STEP_HEADER)
        if not tag then return nil end
        local low, high, step, at = struct.unpack('<I4I4I4', tag)
        return tag:sub(at), 's' .. step .. text(high * 2 ^ 32 + low)
    end

    -- The set and the row that a tag names, if they exist.
    function sets.find(topic, tag)
        if not tag then return nil end
        local low, high, ordinal, at = struct.unpack('<I4I4I4', tag)
        local jobset = sets.load(topic, tag:sub(at))
        local row = jobset and jobset.incarnation == high * 2 ^ 32 + low and
            sets.row_load(jobset, ordinal)
        return row and jobset, row
    end

    -- The same for a message of `place` whose ending would count. is_ack: it is being acked.
    function sets.member(topic, place, m, is_ack)
        local is_late = place.is_dead or m.is_absent
        if is_late and not is_ack then return nil end
        local jobset, row = sets.find(topic, m.tag or not m.is_absent and
            sets.tag_of(body_load(place, m)))
        if not jobset or row.id ~= m.id or row.ending ~= (is_late and DEAD or PENDING) then
            return nil
        end
        -- A later attempt is a delivery from the dead-letter queue.
        local is_void = jobset.state >= CANCELLED or m.attempt and m.attempt ~= row.attempt
        if not (is_late and is_void) then return jobset, row end
    end

    -- Whether a task has yet to remove this message with its set.
    function sets.is_cancelled(topic, m)
        local jobset = (topic.tasks or 0) > 0 and sets.member(topic, topic, m)
        return jobset and jobset.state >= CANCELLED
    end

    -- For job_end. m.outcome is the result or the reason.
    function sets.count(topic, place, m, how, at)
        local jobset, row = sets.member(topic, place, m, how == 'done')
        if not jobset then return end
        row.attempt = m.attempt
        sets.row_save(jobset, row, how == 'done' and DONE or how == 'dead' and DEAD or REMOVED,
            m.outcome or '')
        sets.settle(jobset, at)
    end

    -- A message that is no dead letter has arrived in the topic. It may be a dead member.
    function sets.revive(topic, m, body)
        local jobset, row = sets.find(topic, sets.tag_of(body))
        if not jobset or row.ending ~= DEAD or jobset.state >= CANCELLED then return end
        row.id = m.id
        sets.row_save(jobset, row, PENDING, '')
        sets.settle(jobset, now)
    end

    return sets
end
