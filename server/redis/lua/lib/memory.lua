-- Part of the topic and cache scripts: how full Redis is. INFO costs as much as a whole request.

-- Cache entries are rejected from this share of maxmemory.
local ENTRIES_SHARE = 0.9

-- So are other things that are not messages, from this share.
local BOOKKEEPING_SHARE = 0.95

-- A full Redis still accepts what frees memory. From this share of maxmemory on it is overdrawn, and
-- such requests store only the minimum.
local OVERDRAWN_SHARE = 1.05

-- The argument that ends with the node's own reading, " <used>/<limit>", if scripts cannot run INFO.
local node_reading = ''

-- The bytes that count toward maxmemory, and that limit or 0. nil without the INFO permission.
local function memory_read()
    local used, limit = node_reading:match(' (%d+)/(%d+)$')
    if used then return tonumber(used), tonumber(limit) end
    local info = redis.pcall('INFO', 'memory')
    if type(info) ~= 'string' then return nil end
    local function field(name) return tonumber(info:match('\n' .. name .. ':(%d+)')) or 0 end
    return field('used_memory') - field('mem_not_counted_for_evict'), field('maxmemory')
end

-- The used share of maxmemory, read once per script. A topic script sets it to 0 if Redis has
-- accepted a write that adds data.
local used_share

local function is_above(share)
    if not used_share then
        local used, limit = memory_read()
        used_share = used and limit > 0 and used / limit or 0
    end
    return used_share > share
end
