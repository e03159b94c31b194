-- The tags of a cache entry. KEYS start with the entry.
--
-- A tag is a hash `{name}:tag` beside the entries of its cache, and outlives those that have it.
-- Its field `generation` never repeats. An invalidation deletes that field, and sets `invalidated`
-- to its time in µs. `used` is when an entry last got or kept the tag. The field `tags` of an entry
-- has `generation{escaped name}` for each tag, and the entry exists only while all these
-- generations do.
--
-- In a Cluster, the tags are in other slots. A script then responds with {'tags', that field}, and
-- the node reads them and runs it again with a verdict: `+` or `-`, and the field. Its first verdict
-- is `?`. Outside a Cluster, the verdict is empty.
local TAG_PATTERN = '(%d+){([^}]*)}'

local function tag_key(name) return KEYS[1]:match('^.*{') .. name .. '}:tag' end

-- Whether the entry with these tags exists, or nil if the node must find out. If it does not, this
-- deletes it with its fill tokens.
local function tags_check(tags, verdict)
    local is_valid = true
    if (verdict or '') == '' then
        local start = KEYS[1]:match('^.*{')
        for generation, name in tags:gmatch(TAG_PATTERN) do
            is_valid = is_valid and
                redis.call('HGET', start .. name .. '}:tag', 'generation') == generation
        end
    elseif verdict:sub(2) == tags then
        is_valid = verdict:sub(1, 1) == '+'
    else
        return nil
    end
    if not is_valid then redis.call('DEL', KEYS[1], KEYS[1] .. ':fill') end
    return is_valid
end

-- The first step of a script that depends on the old entry. Returns a response to end with, or else
-- nil and the tags of an entry that exists.
local function tags_settle(verdict)
    local tags = redis.call('HGET', KEYS[1], 'tags')
    local is_valid = tags and tags_check(tags, verdict)
    if is_valid == nil then return {'tags', tags} end
    return nil, is_valid and tags
end

-- Makes a tag last for at least so long, and returns its generation.
local function tag_keep(key, ttl_ms, time_us)
    local tag = redis.call('HMGET', key, 'generation', 'invalidated')
    local generation = tag[1] or string.format('%.0f', math.max(time_us, (tag[2] or 0) + 1))
    if tag[1] then
        redis.call('HDEL', key, 'used') -- a full Redis checks only the first write
        redis.call('HSET', key, 'used', string.format('%.0f', time_us))
    else
        redis.call('HSET', key, 'generation', generation)
    end
    -- The margin saves most writes, and covers the time until the entry gets its own TTL.
    if redis.call('PTTL', key) < ttl_ms + 1000 then
        redis.call('PEXPIRE', key, string.format('%.0f', ttl_ms + 2000))
    end
    return generation
end

-- How long the time of an invalidation is kept, and so the age limit of a token for tagged entries.
local INVALIDATION_MS = 660000
