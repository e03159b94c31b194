-- The connection state of a rukun.resty client, and the cluster that it belongs to. The rules are
-- those of clients/c/src/topology/topology.h, applied to the responses of calls.
--
-- Without a handshake:
--
-- HTTP has no handshake, so every request names the client's cluster in the `Rukun-Cluster`
-- header. A node of another cluster rejects it, and the response header has the evidence for a
-- switch. The client leaves a node by starting a new connection pool for its address, and learns
-- of a larger cluster only from its calls.

local ngx = ngx
local now = require("rukun.resty_leases").now

local UNAVAILABLE_SECONDS = 2
local SILENCE_SECONDS = 2 -- of the own cluster, before the client follows another one
local MINORITY_JOIN_SECONDS = 5 -- that a new client waits for silent endpoints
local ORIGIN_DIGITS = 16 -- of a cluster ID, which a restore keeps

local NOBODY, SILENT = { nodes = 0 }, { nodes = 0 }

local Cluster = {}
Cluster.__index = Cluster

--- A table with state, cluster, reason and switches.
function Cluster:connection()
    return { state = self.state, cluster = self.own and self.own.id or "", reason = self.reason,
             switches = self.switches }
end

local function report(self, state, reason)
    self.state, self.reason = state, reason
    if not self.on_state then return end
    local ok, message = pcall(self.on_state, self:connection())
    if not ok then ngx.log(ngx.ERR, "rukun: on_state failed: ", tostring(message)) end
end

--- A node has served a request.
function Cluster:served()
    self.trouble_since, self.silent_since = nil, nil
    if self.state ~= "connected" then report(self, "connected", "") end
end

--- An attempt has found no node that serves.
function Cluster:failed(address, reason, is_timeout)
    if not (self.responders[address] or NOBODY).id then
        self.responders[address] = is_timeout and SILENT or NOBODY
    end
    self.trouble_since = self.trouble_since or now()
    self.silent_since = self.silent_since or now()
    if self.state ~= "unavailable" and now() >= self.trouble_since + UNAVAILABLE_SECONDS then
        report(self, "unavailable", reason)
    end
end

local function is_related(a, b)
    return a:sub(1, ORIGIN_DIGITS) == b:sub(1, ORIGIN_DIGITS)
end

local function is_successor(self, other)
    local own = self.own
    if self.left[other.id] then return false end
    if is_related(other.id, own.id) then
        return other.restored_at > 0 and other.restored_at >= own.restored_at
    end
    for _, address in ipairs(self.endpoints) do
        if (self.responders[address] or NOBODY).id ~= other.id then return false end
    end
    return other.nodes >= own.nodes
end

-- Whether silent endpoints may yet show another cluster, because this one covers no majority.
local function awaits_silent(self, cluster)
    local covered, has_silent = 0, false
    for _, address in ipairs(self.endpoints) do
        if self.responders[address].id == cluster.id then covered = covered + 1 end
        has_silent = has_silent or self.responders[address] == SILENT
    end
    return has_silent and 2 * math.max(covered, cluster.nodes) <= #self.endpoints and
        now() < self.joining_since + self.join_seconds
end

-- A cluster with fewer nodes than the client has endpoints may be an empty node at one of them.
-- The client then asks all endpoints, and joins the largest cluster.
local function join(self)
    local largest, is_complete = NOBODY, true
    for _, address in ipairs(self.endpoints) do
        local responder = self.responders[address]
        is_complete = is_complete and responder ~= nil
        if responder and responder.nodes > largest.nodes then largest = responder end
    end
    self.joining_since = self.joining_since or now()
    if self.pin or largest.nodes >= #self.endpoints or
        is_complete and not awaits_silent(self, largest) then
        self.own = largest
    end
end

--- Takes the Rukun-Cluster header of a response to a request that expected this cluster. Returns
--- true if the node has rejected the request only because the client had not joined its cluster.
function Cluster:responded(address, header, expected)
    local id, nodes, restored_at = (header or ""):match("^(%x+);nodes=(%d+);restored_at=(%d+)")
    if not id then return false end
    local other = { id = id, nodes = tonumber(nodes), restored_at = tonumber(restored_at) }
    if self.pin and id ~= self.pin and not (other.restored_at > 0 and is_related(id, self.pin)) then
        return false
    end
    self.responders[address] = other
    if not self.own then join(self) end
    if not self.own then return true end
    if self.own.id == id then
        self.own, self.silent_since = other, nil
        return expected ~= id and not (expected:find("^nodes=") and other.nodes >= #self.endpoints)
    end
    local was_empty_node = self.switches == 0 and #self.endpoints > 1 and self.own.nodes == 1 and
        other.nodes > 1 and not self.pin
    local is_silent = self.silent_since and now() >= self.silent_since + SILENCE_SECONDS
    if not was_empty_node and not (is_silent and is_successor(self, other)) then return false end
    self.left[self.own.id] = true
    self.own, self.switches = other, self.switches + 1
    self.silent_since, self.trouble_since = nil, nil
    report(self, "connected", "")
    return true
end

--- The value of the Rukun-Cluster header of a request.
function Cluster:expected()
    return self.own and self.own.id or self.pin or "nodes=" .. #self.endpoints
end

return function(endpoints, options)
    return setmetatable({
        endpoints = endpoints, on_state = options.on_state, pin = options.pin,
        join_seconds = math.min(MINORITY_JOIN_SECONDS, options.deadline_ms / 2000),
        state = "connecting", reason = "", switches = 0, responders = {}, left = {},
    }, Cluster)
end
