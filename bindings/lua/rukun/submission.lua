-- Adds a list of jobs to a set, so that a repeat adds none twice.
--
-- The state of the set decides what happens to the list:
-- - The calling job's own sealed set gets none. It must have the hash of each item.
-- - A keyed set gets every job with its key, and skips those that it has.
-- - A set that was sealed with a digest gets none. The list is compared with the digest.
-- - Any other set gets the jobs after its position, if the checksums agree up to there.
-- All SDKs compute the same keys and digest. See docs/internals/sdk-formats.md.

local core = require "rukun.calls"
local json = require "rukun.json"
local nesting = require "rukun.nesting"
local shared = require "rukun.jobs"
local values = require "rukun.values"
local versions = require "rukun.versions"

local REQUEST_JOBS, REQUEST_BYTES = 1000, 512 * 1024
local HASH_DIGITS = 16
local SHRINK = 8 -- divides a request that does not fit; large because `busy` takes a deadline

local escapes = { ['"'] = '\\"', ["\\"] = "\\\\", ["\b"] = "\\b", ["\f"] = "\\f",
                  ["\n"] = "\\n", ["\r"] = "\\r", ["\t"] = "\\t", ["\127"] = "\127" }

local function quoted(text)
    return '"' .. text:gsub('[%c"\\]', function(char)
        return escapes[char] or string.format("\\u%04x", char:byte())
    end) .. '"'
end

-- Takes a decoded value, whose arrays are marked.
local function canonical(value)
    if type(value) == "string" then return quoted(value) end
    if type(value) == "number" then
        local is_whole = versions.type_of(value) == "integer" or
            value % 1 == 0 and math.abs(value) < 2 ^ 53
        if is_whole then return string.format("%d", value) end
        return '"\\u0000' .. core.float_bits(value) .. '"'
    end
    if type(value) ~= "table" or value == json.null then return tostring(value) end
    local parts = {}
    if json.is_array(value) then
        for i, item in ipairs(value) do parts[i] = canonical(item) end
        return "[" .. table.concat(parts, ",") .. "]"
    end
    for name in pairs(value) do parts[#parts + 1] = name end
    table.sort(parts)
    for i, name in ipairs(parts) do parts[i] = quoted(name) .. ":" .. canonical(value[name]) end
    return "{" .. table.concat(parts, ",") .. "}"
end

local function key_function(options)
    local occurrences = {}
    return options.key and function(item)
        local key = options.key(item)
        if versions.type_of(key) == "integer" then return string.format("%d", key) end
        if type(key) == "string" then return key end
        error("key: expected it to return a string or an integer, got " .. tostring(key), 0)
    end or options.key_by_data and function(_, text, is_raw)
        local hash = core.sha256(is_raw and "b" .. text or "j" .. canonical(values.from_json(text)))
        hash = hash:sub(1, 24)
        occurrences[hash] = (occurrences[hash] or 0) + 1
        return hash .. "-" .. occurrences[hash]
    end
end

local function leading(hash, digits) return tonumber("0x" .. hash:sub(1, digits)) end

local Submission = {}
Submission.__index = Submission

-- Encodes all jobs, so that an invalid one raises its error before the set exists.
function Submission:prepare(list, each, options)
    local key_of, sum = key_function(options), 0
    local own_key_of = self.owner and key_function({ key_by_data = true })
    local each_size = #assert(json.encode(each))
    for i, item in ipairs(list) do
        local is_raw = options.raw
        if type(is_raw) == "function" then is_raw = is_raw(item) end
        local text, fields = values.encode(item, is_raw)[1], {}
        for name, value in pairs(each) do fields[name] = value end
        local key = key_of and key_of(item, text, is_raw) or ""
        if key_of then sum = (sum + leading(core.sha256(key), 12)) % 0x1000000000000 end
        local hash = self.owner and
            core.sha256(key_of and key or own_key_of(item, text, is_raw)):sub(1, HASH_DIGITS)
        self.jobs[i] = { fields = values.put_payload(fields, item, is_raw), key = key,
                         hash = hash, size = #text + #key + each_size }
        self.checksums[i] =
            leading(core.sha256(string.format("%d:", self.checksums[i - 1]) .. text), 8)
    end
    self.digest = key_of and sum + 1 or nil
end

function Submission:fail(code, text)
    return nil, string.format("job set %q %s", self.set.name, text), code,
        { outcome = "not_done", retryable = false }
end

-- The set's hashes, or false unless it has one for each of its creator's jobs.
function Submission:read_hashes(added)
    local known, after = {}, nil
    repeat
        local page, message, code, details = self.set:call("hashes", { after = after })
        if not page then return nil, message, code, details end
        for _, hash in ipairs(page.hashes) do known[hash] = true end
        added, after = added - #page.hashes, page.after
    until not after
    return added <= 0 and known
end

function Submission:is_foreign(info)
    return info.tenant and info.tenant ~= (self.opening.tenant or info.tenant)
end

-- The state of the calling job's own set if it is already sealed, or else false. The list may have
-- become shorter since, but a new item would never run.
function Submission:check_repeat()
    local info, message, code, details = self.set:info()
    if info and (info.state == "open" or info.state == "expired" or self:is_foreign(info)) then
        return false
    end
    local known
    if info and self.verify and info.state ~= "cancelled" then
        known, message, code, details = self:read_hashes(info.added)
    end
    if code == "not_found" or code == "forbidden" then return false end
    if code then return nil, message, code, details end
    for i, job in ipairs(known and self.jobs or {}) do
        if not known[job.hash] then
            return self:fail("version_mismatch", "was sealed by this job without the item at " ..
                "index " .. i .. "; submit new items under another name, or pass `key` together " ..
                "with verify = false to ignore them")
        end
    end
    info.created = false
    return info
end

-- A job must be able to split although its backlog has used all space.
function Submission:store(operation, fields)
    local response, message, code, details = self.set.client:call(operation, fields)
    if not self.owner then return response, message, code, details end
    if code == "full" then
        fields.use_reserve = true
        response, message, code, details = self.set.client:call(operation, fields)
        fields.use_reserve = nil
    end
    local is_batch = #(fields.messages or {}) > 1 -- which is divided if it does not fit
    if (code == "busy" or code == "full") and not is_batch and details.field ~= "use_reserve" then
        self.owner.lacks_space = true
    end
    return response, message, code, details
end

function Submission:open()
    self.opening.topic, self.opening.name = self.set.topic, self.set.name
    local info, message, code, details = self:store("jobset.open", self.opening)
    if code == "exists" and not self.verify then -- the set keeps its steps
        info, message, code, details = self.set:info()
    end
    if not info then return nil, message, code, details end
    if self:is_foreign(info) then
        return self:fail("exists", "belongs to another tenant; use another name")
    end
    if info.state == "cancelled" or info.state == "expired" then
        return self:fail("gone", "is " .. info.state .. "; use another name")
    end
    local before = self.stored
    if before and (before.incarnation ~= info.incarnation or
                   before.keyed and info.added < before.added) then
        return self:fail("version_mismatch", "has lost jobs that were added; submit it again")
    end
    if not self.digest then info.keyed, info.digest = nil, nil end
    self.stored, self.is_created = info, self.is_created or info.created == true
    return true
end

function Submission:has_stored_prefix()
    return self.stored.added == 0 or self.checksums[self.stored.added] == self.stored.checksum
end

-- Sends the jobs after position `after`. Returns their number, and the results of the call.
function Submission:publish(after)
    local stored, messages, keys, hashes, size = self.stored, {}, {}, {}, 0
    for i = after + 1, math.min(after + self.request_max, #self.jobs) do
        local job = self.jobs[i]
        messages[i - after], keys[i - after], size = job.fields, job.key, size + job.size
        hashes[i - after] = job.hash
        if size >= REQUEST_BYTES then break end
    end
    local checksum = self.checksums[after + #messages]
    local response, message, code, details = self:store("queue.publish", {
        topic = self.set.topic, jobset = self.set.name, messages = messages,
        jobset_offset = stored.added, jobset_checksum = checksum,
        jobset_hashes = self.owner and hashes or nil,
        jobset_incarnation = stored.incarnation, jobset_keys = stored.keyed and keys or nil })
    if response then
        stored.added = stored.keyed and response.added or stored.added + #messages
        stored.checksum, self.sent, self.has_added = checksum, after + #messages, true
    end
    return #messages, response, message, code, details
end

function Submission:add_missing()
    while not self.stored.digest do
        local is_keyed = self.stored.keyed
        local is_checked = self.verify or self.digest and self.stored.state == "open"
        if not is_keyed and is_checked and not self:has_stored_prefix() then
            return self:fail("version_mismatch", "has jobs from another list; pass the same jobs " ..
                "in the same order, or cancel it and use another name; a list that can change " ..
                "needs `key` from its first run")
        end
        local after = is_keyed and self.sent or self.stored.added
        if after >= #self.jobs then break end
        local count, response, message, code, details = self:publish(after)
        if (code == "busy" or code == "full") and count > 1 then
            self.request_max = math.ceil(count / SHRINK)
        elseif code == "version_mismatch" or code == "invalid" and is_keyed then
            -- Another run of the creator is ahead, or has sealed the set.
            local opened = versions.pack(self:open())
            if not opened[1] then return versions.unpack(opened, 1, opened.n) end
            if code == "invalid" and self.stored.state == "open" then
                return nil, message, code, details
            end
        elseif not response then
            return nil, message, code, details
        end
    end
    return true
end

-- Fails unless the sealed set has the jobs of the whole list.
function Submission:compare()
    local stored = self.stored
    if not stored.digest or stored.digest == self.digest then return true end
    local is_prefix = self:has_stored_prefix() or not self.verify
    if is_prefix and #self.jobs > stored.added then
        return self:fail("invalid", "is sealed, and lacks some of these jobs; use another name")
    end
    if self.verify and not (is_prefix and #self.jobs == stored.added) then
        return self:fail("version_mismatch", "is sealed with other jobs; use another name")
    end
    return true
end

function Submission:seal()
    while true do
        local stored = self.stored
        local result, message, code, details = self:compare()
        if not result then return nil, message, code, details end
        result, message, code, details = self.set:call("seal", {
            added = (stored.keyed or stored.digest) and stored.added or #self.jobs,
            digest = stored.keyed and self.digest or nil, incarnation = stored.incarnation })
        if code ~= "version_mismatch" or not stored.keyed then
            return result, message, code, details
        end
        result, message, code, details = self:open() -- another run has added more
        if not result then return nil, message, code, details end
    end
end

--- opening: the fields of jobset.open. each: the fields of every job. owner: the calling job, if
--- the set is named after it.
return function(set, list, opening, each, options, owner)
    local self = setmetatable({
        set = set, opening = opening, verify = options.verify ~= false, jobs = {},
        checksums = { [0] = 0 }, -- [n] covers the first n jobs
        sent = 0, request_max = REQUEST_JOBS, is_created = false, owner = owner,
    }, Submission)
    local job = shared.handler_job()
    if job then nesting.add(job, set) end
    self:prepare(list, each, options)
    local result, message, code, details
    if self.owner then
        result, message, code, details = self:check_repeat()
        if result then return result end
        if result == nil then return nil, message, code, details end
    end
    for _, step in ipairs({ self.open, self.add_missing, self.seal }) do
        result, message, code, details = step(self)
        if not result then
            if details and (self.is_created or self.has_added) then details.outcome = "unknown" end
            return nil, message, code, details
        end
    end
    if not job then nesting.note_unowned(set) end
    result.created = self.is_created
    return result
end
