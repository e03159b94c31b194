-- The conformance driver for rukun.resty. It runs in a timer, where cosockets are available.

local common = require "common"
local ffi = require "ffi"
local protocol = require "protocol"
local resty = require "rukun.resty"

local operations, clients = common.operations, common.clients

local POLL_SECONDS = 0.002

require("rukun.resty_http").stretch(tonumber(os.getenv("RUKUN_TEST_STRETCH")) or 1)

function operations.connect(command)
    clients[command.id] = resty.new({
        endpoints = command.endpoints, token = command.token, token_file = command.token_file,
        cluster = command.cluster,
        deadline = protocol.seconds(command.deadline_ms),
        server_name = "localhost", -- nginx cannot verify an IP address
    })
end

function operations.close() end -- nginx owns the connections

operations["lock.acquire"] = function(command)
    local options = common.lock_options(command)
    options.limit = command.limit
    return common.granted(command, clients[command.client]:lock(command.name, options))
end

operations["lock.semaphore"] = operations["lock.acquire"]

operations["election.campaign"] = function(command)
    local options = { wait = protocol.seconds(command.wait_ms) }
    return common.granted(command, common.election_of(command):campaign(command.value, options))
end

operations["election.observe"] = function(command)
    local next_leader = common.election_of(command):observe(nil, { vacancies = command.vacancies })
    while true do
        local value, fence, code, details = next_leader()
        protocol.check(value ~= nil or nil, fence, code, details)
        protocol.send_event(command, { value = value or "", fence = fence })
    end
end

local resumes = {} -- by the ID of their command

common.add_fill(function(command, event)
    resumes[command.id] = nil
    protocol.send_event(command, event)
    while not resumes[command.id] do ngx.sleep(POLL_SECONDS) end
    return resumes[command.id]
end)

ffi.cdef [[
    struct pollfd { int fd; short events; short revents; };
    int poll(struct pollfd *fds, unsigned long count, int timeout_ms);
    long read(int fd, void *buffer, size_t size);
]]

local STDIN, POLLIN, BUFFER_BYTES = 0, 1, 65536
local stdin = ffi.new("struct pollfd", STDIN, POLLIN)
local buffer = ffi.new("char[?]", BUFFER_BYTES)

-- The next chunk of stdin, or nil at its end. nginx cannot wait for a pipe, so this polls.
local function read_input()
    while ffi.C.poll(stdin, 1, 0) <= 0 do ngx.sleep(POLL_SECONDS) end
    local size = ffi.C.read(STDIN, buffer, BUFFER_BYTES)
    return size > 0 and ffi.string(buffer, size) or nil
end

local feed = protocol.reader(function(line)
    if line.op == "resume" then resumes[line.target] = line end
    if line.id then ngx.thread.spawn(protocol.run, operations, line) end
end)

return function()
    local ok, problem = pcall(function()
        for chunk in read_input do feed(chunk) end
    end)
    if not ok then ngx.log(ngx.ERR, problem) end
    os.exit(ok and 0 or 1)
end
