-- Precedes the scripts that add cache entries. Redis evicts nothing, so caches leave the last
-- tenth of maxmemory to queues and locks.

-- must_check: '1' unless the node knows that the write fits (client/headroom.c). INFO costs Redis
-- as much as the write itself.
local function lacks_headroom(must_check) -- luacheck: ignore 211 (used by the next part)
    if must_check ~= '1' then return false end
    local info = redis.pcall('INFO', 'memory')
    if type(info) ~= 'string' then return false end
    local function field(name) return tonumber(info:match('\n' .. name .. ':(%d+)')) or 0 end
    local limit = field('maxmemory')
    return limit > 0 and field('used_memory') - field('mem_not_counted_for_evict') > 0.9 * limit
end

