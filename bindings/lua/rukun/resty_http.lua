-- One HTTP request of rukun.resty over a cosocket, and the detection of frozen nodes.
-- `self` is the table of rukun.resty_calls.

local ngx = ngx
local now = require("rukun.resty_leases").now

local CONNECT_MS = 1000
local MARGIN_MS = 500 -- the node gives up first, and says why
local SILENCE_MS = 1000 -- after which a response is overdue
local PING_MS = 1000

-- Any running node responds to this at once, if only with an error.
local PING_BODY = '{"resource":"-","consistency":"local"}'
local PING_HEAD = "POST /lock/info HTTP/1.1\r\nContent-Type: application/json\r\n" ..
    "Content-Length: " .. #PING_BODY .. "\r\n"

local http = {}

--- Lets tests on a busy machine extend the time that a node has to respond.
function http.stretch(factor)
    CONNECT_MS, PING_MS = CONNECT_MS * factor, PING_MS * factor
end

local function read_chunks(socket)
    local parts = {}
    while true do
        local line, problem = socket:receive("*l")
        if not line then return nil, problem end
        local size = tonumber(line:match("^%x+"), 16)
        if not size then return nil, "invalid HTTP chunk size" end
        if size > 0 then
            parts[#parts + 1], problem = socket:receive(size)
            if problem then return nil, problem end
        end
        local after
        after, problem = socket:receive("*l")
        if not after then return nil, problem end
        if size == 0 then return table.concat(parts) end
    end
end

-- Status, headers with names in lower case, body; or nil, what went wrong.
local function read_answer(socket, status_line)
    local status = tonumber(status_line:match("^HTTP/1%.%d (%d%d%d)"))
    if not status then return nil, "the response is not HTTP" end
    local headers = {}
    while true do
        local line, problem = socket:receive("*l")
        if not line then return nil, problem end
        if line == "" then break end
        local name, value = line:match("^([^:]+):%s*(.-)%s*$")
        if name then headers[name:lower()] = value end
    end
    local body, problem
    if (headers["transfer-encoding"] or ""):lower() == "chunked" then
        body, problem = read_chunks(socket)
    elseif headers["content-length"] then
        local size = tonumber(headers["content-length"])
        body = ""
        if size > 0 then body, problem = socket:receive(size) end
    else
        body, problem = socket:receive("*a")
        headers.connection = "close"
    end
    if not body then return nil, problem end
    return status, headers, body
end

-- ngx.worker.pid is only updated by the forks of nginx itself.
local has_ffi, ffi = pcall(require, "ffi")
if has_ffi then pcall(ffi.cdef, "int getpid(void);") end
local function process_id()
    if has_ffi then return ffi.C.getpid() end
    return type(ngx.worker) == "table" and ngx.worker.pid() or 0 -- 0: a test double of nginx
end

-- If the handshake needs no wait and the certificate is rejected, older versions of lua-resty-core
-- raise an error instead of returning one. With `false` for the session, they would report success.
local function handshake(socket, name)
    local has_returned, ok, problem = pcall(socket.sslhandshake, socket, nil, name, true)
    if has_returned then return ok, problem end
    return nil, "certificate verification failed (" .. tostring(ok) .. ")"
end

local function connect(self, address, limit_ms)
    local host, port = address:match("^(.+):(%d+)$")
    local socket = ngx.socket.tcp()
    socket:settimeouts(CONNECT_MS, limit_ms, limit_ms)
    local name = self.is_tls and (self.server_name or host)
    local ok, problem = socket:connect(host, tonumber(port), {
        -- What was kept is taken as it is, so only by who wants the same name of it.
        pool = table.concat({ "rukun", process_id(), address, tostring(name),
                              self.pools[address] or 0 }, "/"),
        pool_size = self.pool_size })
    if ok and name then
        ok, problem = handshake(socket, name)
        if not ok then socket:close() end
    end
    if not ok then return nil, problem end
    return socket
end

http.process_id = process_id

-- A slow response is awaited for as long as the node responds to pings on another connection.
local function read_status_line(self, address, socket, ends, wait_ms)
    local start = ""
    while true do
        local left_ms = math.max(math.ceil((ends - now()) * 1000), 1)
        local slice_ms = wait_ms + SILENCE_MS
        socket:settimeouts(CONNECT_MS, left_ms, math.min(left_ms, slice_ms))
        local line, problem, part = socket:receive("*l")
        socket:settimeouts(CONNECT_MS, left_ms, left_ms)
        if line then return start .. line end
        if problem ~= "timeout" or left_ms <= slice_ms then return nil, problem end
        local is_frozen = ends - now() > PING_MS / 1000 and not http.ping(self, address)
        if is_frozen then return nil, problem end
        start, wait_ms = start .. (part or ""), 0
    end
end

local function ask(self, address, head, body, limit_ms, wait_ms)
    local ends = now() + limit_ms / 1000
    local socket, problem = connect(self, address, limit_ms)
    if not socket then return nil, problem, {} end
    local loss = { is_lost = true, is_kept = socket:getreusedtimes() > 0 }
    local line, status, headers, answer
    line, problem = socket:send({ head, "Host: ", address, "\r\n\r\n", body })
    if line then line, problem = read_status_line(self, address, socket, ends, wait_ms) end
    if line then status, headers, answer = read_answer(socket, line) end
    if not status then
        socket:close()
        return nil, problem or headers, loss
    end
    if headers.connection == "close" then
        socket:close()
    else
        socket:setkeepalive(self.idle_ms, self.pool_size)
    end
    return status, headers, answer
end

--- Returns status, headers, body; or nil, what went wrong, and a table that says whether the
--- request may have been received (is_lost), and whether the connection was reused (is_kept).
--- wait_ms: for how long the node may hold the response back.
function http.ask(self, address, head, body, left_ms, wait_ms)
    return ask(self, address, head, body, left_ms + MARGIN_MS, wait_ms)
end

--- False if the node is silent. A closed connection is no silence: requests notice it themselves.
function http.ping(self, address)
    ngx.update_time() -- socket timeouts count from the time that nginx has cached
    local head = PING_HEAD .. self.authorization
    local status, problem = ask(self, address, head, PING_BODY, PING_MS, 0)
    return status ~= nil or problem ~= "timeout"
end

return http
