-- put_many and invalidate_tags of the caches of `rukun` and `rukun.resty`.

local json = require "rukun.json"
local options_of = require "rukun.options"

local BATCH_MAX, BATCH_BYTES, TAGS_MAX, TAG_BYTES_MAX = 1000, 512 * 1024, 16, 512

local Cache = {}

local put_many_known = options_of.set("ttl", "soft_ttl", "tags", "raw")

-- Encodes every value before the first request. Returns lists of entries.
local function batches_of(self, entries, shared, is_raw)
    local batches, batch, size = {}, nil, 0
    for key, value in pairs(entries) do
        if type(key) ~= "string" then
            error("entries: expected string keys, got " .. type(key), 3)
        end
        local entry = { key = key }
        if not is_raw then
            entry.value = value
        elseif type(value) == "string" then
            entry.value_base64 = self.backend.encode_base64(value)
        else
            error("raw data: expected string, got " .. type(value), 3)
        end
        for name, field in pairs(shared) do entry[name] = field end
        local text, message = json.encode(entry)
        if not text then error(message, 3) end
        if not batch or #batch == BATCH_MAX or size + #text > BATCH_BYTES then
            batch, size = {}, 0
            batches[#batches + 1] = batch
        end
        batch[#batch + 1], size = entry, size + #text
    end
    return batches
end

-- An entry that the batch has not stored gets its own request, whose error explains why.
local function put_batch(self, batch, versions, options)
    local response, message, code, details = self:call("cache.put", { entries = batch })
    -- A value can be nested too deeply only inside a batch.
    if not response and code ~= "invalid" then return nil, message, code, details end
    for _, result in ipairs(response and response.results or {}) do
        versions[result.key] = result.version
    end
    for _, entry in ipairs(batch) do
        if not versions[entry.key] then
            local value = options.raw and self.backend.decode_base64(entry.value_base64)
            versions[entry.key], message, code, details =
                self:put(entry.key, value or entry.value, options)
            if message then return nil, message, code, details end
        end
    end
    return true
end

--- Stores a table of keys and values, with one request per 1,000 entries. Returns a table of their
--- versions, or nil, message, code, details. It is not atomic: the outcome is "unknown" if other
--- entries may be stored. options: ttl, soft_ttl, tags and raw, as in put.
function Cache:put_many(entries, options)
    if type(entries) ~= "table" then error("entries: expected table, got " .. type(entries), 2) end
    options = options_of.check(options, put_many_known)
    local versions = {}
    for _, batch in ipairs(batches_of(self, entries, {
        ttl_ms = options_of.milliseconds(options.ttl, "ttl"),
        soft_ttl_ms = options_of.milliseconds(options.soft_ttl, "soft_ttl"),
        tags = options_of.tags(options.tags),
    }, options.raw)) do
        local ok, message, code, details = put_batch(self, batch, versions, options)
        if not ok then
            if next(versions) and details then details.outcome = "unknown" end
            return nil, message, code, details
        end
    end
    return versions
end

--- Deletes the entries with any of the tags, with one request per 16 tags. Returns true, or nil,
--- message, code, details.
function Cache:invalidate_tags(tags)
    if tags == nil then error("tags: expected table, got nil", 2) end
    tags = options_of.tags(tags) or {}
    local batches = {}
    for i, tag in ipairs(tags) do
        if #tag == 0 or #tag > TAG_BYTES_MAX then
            return nil, string.format("tags[%d]: expected 1 to %d bytes", i, TAG_BYTES_MAX),
                "out_of_bounds", { outcome = "not_done", field = "tags" }
        end
        if i % TAGS_MAX == 1 then batches[#batches + 1] = {} end
        table.insert(batches[#batches], tag)
    end
    for i, batch in ipairs(batches) do
        local response, message, code, details = self:call("cache.invalidate", { tags = batch })
        if not response then
            if i > 1 and details then details.outcome = "unknown" end
            return nil, message, code, details
        end
    end
    return true
end

--- Adds the methods to a class that memoize.extend has extended.
return function(class)
    class.put_many, class.invalidate_tags = Cache.put_many, Cache.invalidate_tags
end
