-- The connection state of a rukun.resty client, and the cluster that it belongs to. The rules are
-- those of docs/internals/client-connections.md, applied to the responses of calls.

local ngx = ngx
local now = require("rukun.resty_leases").now

local UNAVAILABLE_SECONDS = 2
local SILENCE_SECONDS = 2 -- of the own cluster, before the client follows another one
local ORIGIN_DIGITS = 16 -- of a cluster ID, which a restore keeps

local NOBODY = { nodes = 0 }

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
function Cluster:failed(address, reason)
    self.responders[address] = self.responders[address] or NOBODY
    self.trouble_since = self.trouble_since or now()
    self.silent_since = self.silent_since or now()
    if self.state ~= "unavailable" and now() >= self.trouble_since + UNAVAILABLE_SECONDS then
        report(self, "unavailable", reason)
    end
end

local function is_successor(self, other)
    local own = self.own
    if self.left[other.id] then return false end
    if other.id:sub(1, ORIGIN_DIGITS) == own.id:sub(1, ORIGIN_DIGITS) then
        return other.restored_at > 0 and other.restored_at >= own.restored_at
    end
    for _, address in ipairs(self.endpoints) do
        if (self.responders[address] or NOBODY).id ~= other.id then return false end
    end
    return other.nodes >= own.nodes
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
    if is_complete or largest.nodes >= #self.endpoints then self.own = largest end
end

--- Takes the Rukun-Cluster header of a response to a request that expected this cluster. Returns
--- true if the node has rejected the request only because the client had not joined its cluster.
function Cluster:responded(address, header, expected)
    local id, nodes, restored_at = (header or ""):match("^(%x+);nodes=(%d+);restored_at=(%d+)")
    if not id then return false end
    local other = { id = id, nodes = tonumber(nodes), restored_at = tonumber(restored_at) }
    self.responders[address] = other
    if not self.own then join(self) end
    if not self.own then return true end
    if self.own.id == id then
        self.own, self.silent_since = other, nil
        return expected ~= id and not (expected:find("^nodes=") and other.nodes >= #self.endpoints)
    end
    local was_empty_node = self.switches == 0 and #self.endpoints > 1 and self.own.nodes == 1 and
        other.nodes > 1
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
    return self.own and self.own.id or "nodes=" .. #self.endpoints
end

return function(endpoints, on_state)
    return setmetatable({ endpoints = endpoints, on_state = on_state, state = "connecting",
                          reason = "", switches = 0, responders = {}, left = {} }, Cluster)
end
