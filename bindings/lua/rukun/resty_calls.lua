-- The way of a call of rukun.resty: HTTP over cosockets, to the leader where it is known, and
-- again at another node, under the same number, where an answer was lost.

local decode = require "rukun.resty_json"
local deliveries = require "rukun.resty_deliveries"
local encode = require "rukun.resty_encode"
local http = require "rukun.resty_http"
local json = require "rukun.json"
local leases = require "rukun.resty_leases"
local new_cluster = require "rukun.resty_cluster"

local ngx = ngx
local now = leases.now

local HOPS_MAX = 4 -- from one who says that another leads, to that one
local NAME_MAX = 512 -- bytes
local NAMES_MAX = 10000 -- whose group is remembered
local DOWN_SECONDS = 2 -- for which a node that did not answer is left out
local DEADLINE_MAX_MS = 600000 -- nodes reject a longer one
local RECOVERY_SECONDS = 1 -- between the attempts to recover unreceived deliveries
local UNRECEIVED_MAX = 1000 -- consumes that one worker process has yet to recover
local ABANDONED_SECONDS = 60 -- after its deadline, a call that never returned counts as over

local HEAD = "Content-Type: application/json\r\nAccept: application/json\r\n"

local Calls = {}
Calls.__index = Calls

-- where to --------------------------------------------------------------------------------

local function probe(is_exiting, self, address)
    if not is_exiting and http.ping(self, address) then self.silent[address] = nil end
end

-- A node that has timed out may be frozen, and each call to it would wait again. It therefore
-- stays out until it responds to a ping, which a timer sends. `silent` has the time of the next.
local function is_down(self, address)
    local ping_at = self.silent[address]
    if ping_at and ping_at <= now() then
        self.silent[address] = now() + DOWN_SECONDS
        ngx.timer.at(0, probe, self, address)
    end
    return ping_at ~= nil or (self.down[address] or 0) > now()
end

-- The node is avoided for a while, and no longer counts as the leader of any group. A new pool of
-- connections lets a load balancer pick another node. Further failures do not extend the period,
-- so the pool is replaced again if the load balancer has picked the same node.
local function avoid(self, address, is_silent)
    if is_silent then self.silent[address] = self.silent[address] or now() + DOWN_SECONDS end
    if (self.down[address] or 0) <= now() then
        self.pools[address] = (self.pools[address] or 0) + 1
        self.down[address] = now() + DOWN_SECONDS
    end
    for group, leader in pairs(self.leaders) do
        if leader == address then self.leaders[group] = nil end
    end
end

-- The leader of the name's group, as far as it is known; else any node that answers.
local function choose(self, name)
    local leader = self.leaders[self.groups[name] or false]
    if leader and not is_down(self, leader) then return leader end
    for _ = 1, #self.nodes do
        self.turn = self.turn % #self.nodes + 1
        local address = self.nodes[self.turn]
        if not is_down(self, address) then return address end
    end
    for _ = 1, #self.nodes do -- one that rejects requests costs less time than a silent one
        self.turn = self.turn % #self.nodes + 1
        if not self.silent[self.nodes[self.turn]] then return self.nodes[self.turn] end
    end
    self.turn = self.turn % #self.nodes + 1
    return self.nodes[self.turn]
end

-- Which group a name belongs to stands in the position that comes with each answer.
local function learn(self, name, headers, leader)
    local group = (headers["rukun-position"] or ""):match(":(%d+)=%d+$")
    if not group or not name then return end
    if not self.groups[name] then
        if self.group_count >= NAMES_MAX then self.groups, self.group_count = {}, 0 end
        self.group_count = self.group_count + 1
    end
    self.groups[name] = group
    self.leaders[group] = leader
end

-- identity and numbers --------------------------------------------------------------------

local function random_text()
    local source = assert(io.open("/dev/urandom", "rb"))
    local bytes = source:read(12)
    source:close()
    return (bytes:gsub(".", function(byte) return string.format("%02x", byte:byte()) end))
end

-- The client ID and its counters. nginx forks its workers after init_by_lua and runs no hook,
-- so each process creates its own on first use. The master keeps none: a later worker may get
-- the PID that the master had before it became a daemon.
local function identity_of(self)
    local pid = http.process_id()
    if self.identity and self.identity.pid == pid then return self.identity end
    local identity = { pid = pid, id = "resty-" .. random_text(), owners = 0,
                       last = 0, first = 1, unanswered = {}, unreceived = {} }
    if ngx.get_phase() ~= "init" then self.identity = identity end
    return identity
end

--- An owner name that no other lock, worker or client has.
function Calls:new_owner()
    local identity = identity_of(self)
    identity.owners = identity.owners + 1
    return identity.id .. "/" .. identity.owners
end

-- A call that is sent again has its number again, so it is done once. Nodes remember answers
-- until the client says that it has them.
local function number(identity, ends)
    identity.last = identity.last + 1
    identity.unanswered[identity.last] = ends + ABANDONED_SECONDS
    return identity.last
end

-- A call never gets here if its light thread is killed, so numbers also expire.
local function settle(identity, seq)
    local unanswered = identity.unanswered
    unanswered[seq] = nil
    while identity.first <= identity.last and (unanswered[identity.first] or 0) < now() do
        unanswered[identity.first] = nil
        identity.first = identity.first + 1
    end
end

-- tokens ----------------------------------------------------------------------------------

-- Returns whether the token has changed.
local function renew_token(self)
    local ok, token = pcall(self.get_token)
    if not ok or type(token) ~= "string" or token:find("%c") then
        ngx.log(ngx.ERR, "rukun: cannot get a token: ", ok and "it is invalid" or tostring(token))
        return false
    end
    local before = self.authorization
    self.authorization = "Authorization: Bearer " .. token .. "\r\n"
    return self.authorization ~= before
end

-- calls -----------------------------------------------------------------------------------

local again = { unavailable = true, dropped = true, unknown_outcome = true, busy = true }

-- These rejections come from applying the request, so they cover its earlier attempts too. Any
-- other error, such as a revoked token or a full node, describes the last attempt only.
local results_of_apply = {
    exists = true, held = true, wait_timeout = true, deadlock = true, not_owner = true,
    stale_delivery = true, gone = true, session_expired = true, version_mismatch = true,
    stale_fence = true, void_token = true, paused = true,
}

-- The operations that change nothing, so their outcome is never unknown.
local reads = {}
for operation in ([[
    audit.list cache.find cache.get cache.history cache.list cache.stats cache.top cluster.info
    lock.check lock.graph lock.info lock.list lock.top queue.consumers queue.find queue.history
    queue.info queue.job queue.list queue.outbox queue.peek queue.stats queue.subscriptions
    queue.table queue.tenants queue.top queue.watch quota.list role.list schedule.list session.list
    token.access_key token.list jobset.info jobset.list jobset.results jobset.hashes queue.finished
    queue.controls queue.groups
]]):gmatch("%S+") do reads[operation] = true end

local function failure(message, code, details)
    details.outcome = details.outcome or "not_done"
    return nil, message, code, details
end

local function take_problem(answer, address, is_lost)
    if is_lost and not results_of_apply[answer.code] then answer.outcome = "unknown" end
    return failure(answer.detail or answer.title or "refused", answer.code or "protocol", {
        field = answer.field or "", node = address, outcome = answer.outcome,
        retryable = answer.retryable == true, retry_after_ms = answer.retry_after_ms or 0,
    })
end

-- A route has the start of a request, and a function that turns the response into a table.
local function json_route(operation)
    local read = operation == "queue.consume" and deliveries.decode or decode
    return { start = "POST /" .. operation:gsub("%.", "/") .. " HTTP/1.1\r\n" .. HEAD,
             read = function(_, _, text) return read(text) end }
end

-- The response of a /raw route as that of cache.get. Asking for JSON by name would also mark
-- bytes that look like JSON as a document. `is_unusable`: the node did not convert the value,
-- or a proxy has removed its version.
local function read_entry(status, headers, text)
    if status ~= 200 then
        local problem, why = decode(text)
        local is_miss = status == 404 and type(problem) == "table" and problem.field == "key"
        return is_miss and { found = false } or problem, why
    end
    local kind, why = headers["content-type"] or "", nil
    local entry = { found = true, value = text, version = tonumber(headers["rukun-version"]),
                    stale = headers["rukun-stale"] == "true" }
    if not entry.version or kind:find("msgpack", 1, true) then return { is_unusable = true } end
    if kind:find("^application/json") then entry.value, why = decode(text) end
    return entry.value ~= nil and entry or nil, why
end

local function escape(name)
    return (name:gsub("[^A-Za-z0-9_]", function(char) return ("%%%02X"):format(char:byte()) end))
end

local function entry_route(fields)
    return { start = "GET /raw/cache/" .. (fields.cache and escape(fields.cache) or "-") .. "/" ..
             escape(fields.key) .. " HTTP/1.1\r\nAccept: */*\r\n", read = read_entry }
end

-- The answer of the first node that can give one; a problem document is one, too.
-- next_body returns the body of each attempt, and its wait_ms if it has one.
local function travel(self, route, name, next_body, ends)
    local hops, is_forwarding, is_lost, problem = 0, not name, false, "no node responded"
    local has_renewed = false -- a token that expires also cancels the wait that it was used for
    if self.get_token and self.authorization == "" then renew_token(self) end
    while true do
        ngx.update_time() -- socket timeouts count from the time that nginx has cached
        local left_ms = math.floor((ends - now()) * 1000)
        if left_ms <= 0 then break end
        local address, authorization, body, wait_ms = choose(self, name), self.authorization,
            next_body()
        local expected = self.cluster:expected()
        local head = table.concat({
            route.start, self.authorization, "Content-Length: ", #body, "\r\nRukun-Deadline-Ms: ",
            math.min(left_ms, DEADLINE_MAX_MS), "\r\nRukun-Cluster: ", expected, "\r\n",
            is_forwarding and "" or "Rukun-Forward: off\r\n" })
        local status, headers, text = http.ask(self, address, head, body, left_ms, wait_ms or 0)
        local answer, why
        if status then
            self.silent[address], answer, why = nil, route.read(status, headers, text)
        end
        if status and self.cluster:responded(address, headers["rukun-cluster"], expected) then
            self.down, self.groups, self.group_count, self.leaders = {}, {}, 0, {}
        elseif not status and text.is_kept and headers ~= "timeout" then
            is_lost = true -- it had ended meanwhile, which says nothing of the node: again
        elseif not status then
            is_lost = is_lost or text.is_lost
            problem = address .. ": " .. tostring(headers)
            avoid(self, address, headers == "timeout")
            self.cluster:failed(address, problem, headers == "timeout")
            is_forwarding = true
            ngx.sleep(0.02)
        elseif not answer then
            return failure(why, "not_acceptable", { node = address, outcome = "unknown" })
        elseif answer.code == "not_leader" and answer.leader and hops < HOPS_MAX then
            hops = hops + 1
            learn(self, name, headers, answer.leader)
            is_forwarding = is_forwarding or is_down(self, answer.leader)
        elseif again[answer.code] or answer.code == "not_leader" then
            is_lost = is_lost or answer.outcome == "unknown" or answer.code == "unknown_outcome"
            problem, is_forwarding = answer.detail or answer.code, true
            -- A node that was removed, or is cut off from the others, responds like this forever.
            if answer.code == "unavailable" or answer.code == "unknown_outcome" then
                avoid(self, address)
                self.cluster:failed(address, problem)
            end
            ngx.sleep(math.min(0.1, left_ms / 1000))
        elseif status == 401 and self.get_token and
            (authorization ~= self.authorization or not has_renewed and renew_token(self)) then
            has_renewed = true
        else
            self.cluster:served()
            if status >= 400 and answer.found ~= false then
                return take_problem(answer, address, is_lost)
            end
            if not is_forwarding then learn(self, name, headers, address) end
            return json.replace_null(answer, self.null)
        end
    end
    return failure(problem, is_lost and "unknown_outcome" or "connect", {
        outcome = is_lost and "unknown" or "not_done", retryable = true })
end

-- Never 0, because a lock would then fail with held instead of wait_timeout.
local function wait_left_ms(wait_ms, started)
    return math.max(wait_ms - math.floor((now() - started) * 1000), 1)
end

-- Whether the cluster cancelled this wait because an earlier connection closed or the node
-- stalled. It granted nothing.
local function is_broken_wait(operation, code)
    return code == "cancelled" and (operation == "lock.acquire" or operation == "queue.consume")
end

-- Sends a request for one deadline. Returns whether the cluster has decided, and any response.
local function insist(self, operation, request)
    local body = encode(request)
    local answer, _, code = travel(self, json_route(operation), false, function() return body end,
                                   now() + self.deadline_ms / 1000)
    return code ~= "unknown_outcome" and code ~= "connect", answer
end

-- Repeats a consume under its number, and requeues what it has delivered. False: try again later.
local function requeue_unreceived(self, request)
    local is_decided, answer = insist(self, "queue.consume", request)
    local ids = {}
    for _, delivery in ipairs(answer and (answer.messages or { answer }) or {}) do
        ids[#ids + 1] = delivery.id
    end
    for id in pairs(answer and answer.unreadable or {}) do ids[#ids + 1] = id end
    return is_decided and (#ids == 0 or insist(self, "queue.return", { ids = ids }))
end

local recover_later

local function recover(is_exiting, self, identity)
    local requests = identity.unreceived
    for _ = 1, #requests do
        if is_exiting or ngx.worker.exiting() then return end
        local request = table.remove(requests, 1)
        if requeue_unreceived(self, request) then
            settle(identity, request.seq)
        else
            requests[#requests + 1] = request
        end
    end
    identity.has_timer = false
    if #requests > 0 then recover_later(self, identity, RECOVERY_SECONDS) end
end

-- nginx limits its timers, so a client uses one. Without it, the visibility timeout requeues.
function recover_later(self, identity, seconds)
    identity.has_timer = identity.has_timer or ngx.timer.at(seconds, recover, self, identity)
    while not identity.has_timer and #identity.unreceived > 0 do
        settle(identity, table.remove(identity.unreceived).seq)
    end
end

local function read_failed(code, details)
    details.outcome = "not_done"
    return code == "unknown_outcome" and "unavailable" or code
end

local function report(self, operation, started, code, details)
    if not self.on_call then return end
    local ok, problem = pcall(self.on_call, {
        operation = operation, duration = now() - started, code = code,
        outcome = details and details.outcome or "done" })
    if not ok then ngx.log(ngx.ERR, "rukun: on_call failed: ", tostring(problem)) end
end

--- Like call, and returns as a fifth value the request's change: see rukun.resty_leases.
--- ends_at: the deadline, if this request continues an earlier one.
function Calls:change(operation, name, fields, wait_ms, ends_at)
    local request = {}
    for key, value in pairs(fields) do request[key] = value end
    local started, waits = now(), type(fields.wait_ms) == "number" and fields.wait_ms > 0
    local ends = ends_at or started + (self.deadline_ms + (wait_ms or 0)) / 1000
    local identity = identity_of(self)
    local seq = number(identity, ends)
    request.client, request.seq, request.first_unanswered = identity.id, seq, identity.first
    local body, why = encode(request)
    if not body then
        settle(identity, seq)
        error(why, 4)
    end
    local change = leases.begin(operation, fields, identity, seq, ends)
    local function next_body() -- A retry that waited in full again would outlast the deadline.
        if not waits then return body end
        request.wait_ms = wait_left_ms(fields.wait_ms, started)
        return request.wait_ms == fields.wait_ms and body or encode(request), request.wait_ms
    end
    local answer, message, code, details =
        travel(self, json_route(operation), name, next_body, ends)
    if operation == "queue.consume" and code == "unknown_outcome" and
        #identity.unreceived < UNRECEIVED_MAX then
        identity.unanswered[seq], request.wait_ms = math.huge, nil
        table.insert(identity.unreceived, request)
        recover_later(self, identity, 0)
    else
        settle(identity, seq)
    end
    if operation == "queue.consume" and answer and answer.unreadable then
        for id, reason in pairs(answer.unreadable) do
            insist(self, "queue.nack", { id = id, reason = reason })
        end
        answer.unreadable = nil
    end
    if waits and is_broken_wait(operation, code) then
        if change then leases.resolve(change) end
        request.wait_ms = wait_left_ms(fields.wait_ms, started)
        return self:change(operation, name, request, wait_ms, ends)
    end
    if details and reads[operation] then code = read_failed(code, details) end
    if change and (answer or details.outcome ~= "unknown") then leases.resolve(change) end
    if details then details.request_id = seq end
    report(self, operation, started, code, details)
    return answer, message, code, details, change
end

--- The response of an operation as a table; or nil, message, code, details. name: selects the
--- group; false: any node, which forwards. wait_ms: how long the node may wait for what was
--- requested.
function Calls:call(operation, name, fields, wait_ms)
    local answer, message, code, details = self:change(operation, name, fields, wait_ms)
    return answer, message, code, details
end

local function no_body() return "" end

local function is_name(text) return type(text) == "string" and #text > 0 and #text <= NAME_MAX end

--- Like call for cache.get, but over the /raw route, which needs neither base64 nor JSON around
--- the value. The JSON route remains for what the other cannot name or convert.
function Calls:get_entry(name, fields)
    local key, cache = fields.key, fields.cache
    if not is_name(key) or cache ~= nil and (cache == "-" or not is_name(cache)) then
        return self:call("cache.get", name, fields)
    end
    local started = now()
    local entry, message, code, details =
        travel(self, entry_route(fields), name, no_body, started + self.deadline_ms / 1000)
    if entry and entry.is_unusable then return self:call("cache.get", name, fields) end
    if details then code, details.request_id = read_failed(code, details), 0 end
    report(self, "cache.get", started, code, details)
    return entry, message, code, details
end

--- nodes: a list of "host:port". options: deadline_ms, idle_ms, pool_size, token (a string or a
--- function), is_tls, server_name, on_state, on_call, pin (a cluster ID), null.
return function(nodes, options)
    local get_token = type(options.token) == "function" and options.token or nil
    return setmetatable({
        nodes = nodes,
        turn = 1,
        cluster = new_cluster(nodes, options),
        on_call = options.on_call,
        null = options.null,
        get_token = get_token,
        authorization = options.token and not get_token and
            "Authorization: Bearer " .. options.token .. "\r\n" or "",
        deadline_ms = options.deadline_ms,
        idle_ms = options.idle_ms,
        pool_size = options.pool_size,
        is_tls = options.is_tls,
        server_name = options.server_name,
        down = {}, silent = {}, pools = {}, groups = {}, group_count = 0, leaders = {},
    }, Calls)
end
