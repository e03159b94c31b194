-- Part of the job set and export scripts: sets and their rows in responses.
--- @include "jobsets/sets.lua"

-- is_read: the response is not stored.
local function jobset_show(jobset, is_read)
    local line = {[RK_SET_OUT_NAME] = jobset.name}
    for i, field in ipairs(jobsets().FIELDS) do line[RK_SET_OUT_NAME + i] = jobset[field] end
    local is_idle = is_read and jobset.state == jobsets().OPEN
    line[RK_SET_MORE_DIGEST] = jobset.digest
    line[RK_SET_MORE_KEYED] = jobsets().is_keyed(jobset) and 1 or 0
    line[RK_SET_MORE_SHRUNK] = jobset.shrunk
    line[RK_SET_MORE_IDLE_MS] = is_idle and math.max(now + jobset.ttl_ms - jobset.expires_at, 0) or 0
    line[RK_SET_MORE_ORIGIN] = jobset.origin or 0
    line[RK_SET_MORE_TENANT] = jobsets().tenant_of(jobset.topic, jobset.name)
    return line
end

-- Appends up to `limit` rows from an ordinal on, of those whose ending is in `is_wanted`. Returns
-- the ordinal at which to continue, or 0 at the end. Results can be large, so rows are read singly.
local function rows_show(out, jobset, first, limit, is_wanted)
    local EXAMINED_MAX, BYTES_MAX = 4096, 2 ^ 20 -- RK_JOBSET_RESULTS_SIZE
    local count, bytes, examined_bytes = 0, 0, 0
    for ordinal = first, jobset.shrunk == 0 and jobset.total - 1 or -1 do
        if ordinal == first + EXAMINED_MAX or examined_bytes > 8 * BYTES_MAX then return ordinal end
        local row = jobsets().row_load(jobset, ordinal)
        examined_bytes = examined_bytes + #row.value
        if is_wanted[row.ending] then
            bytes = bytes + #row.value
            if count == limit or count > 0 and bytes > BYTES_MAX then return ordinal end
            count = count + 1
            out[#out + 1] = {[RK_ROW_OUT_ID] = row.id, [RK_ROW_OUT_ENDING] = row.ending,
                [RK_ROW_OUT_INDEX] = row.index, [RK_ROW_OUT_VALUE] = row.value}
        end
    end
    return 0
end
