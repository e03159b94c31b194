-- The callbacks of clients: on_state, on_call and a function that supplies the token. Lua has no
-- threads, so they run at the end of calls of the library.

local core = require "rukun._rukun"
local versions = require "rukun.versions"

local hooks = { has_token_functions = false }

local clients = setmetatable({}, { __mode = "v" }) -- those that have callbacks, by address
local is_reporting = false

local function run(name, callback, argument)
    local ok, message = pcall(callback, argument)
    if not ok then versions.warn("rukun: ", name, " failed: ", tostring(message)) end
end

local function is_inherited(client) return client.hooks.process ~= core.process_id() end

--- Reports the calls that have ended in this thread.
function hooks.report_calls()
    for address, call in core.ended_call_take do
        local client = clients[address]
        if client and client.hooks.on_call then run("on_call", client.hooks.on_call, call) end
    end
end

local function report_state(client)
    local own, connection = client.hooks, core.client_connection(client.handle)
    if connection.state == own.state and connection.switches == own.switches then return end
    own.state, own.switches = connection.state, connection.switches
    run("on_state", own.on_state, connection)
end

--- Calls on_state for each client whose connection has changed.
function hooks.report_states()
    if is_reporting then return end
    is_reporting = true
    local due = {} -- a callback may open another client
    for _, client in pairs(clients) do
        if client.hooks.on_state and not is_inherited(client) then due[#due + 1] = client end
    end
    for _, client in ipairs(due) do report_state(client) end
    is_reporting = false
end

--- Asks for the tokens again after a rejection. Returns whether one has changed.
function hooks.renew_tokens()
    local due, has_changed = {}, false
    for _, client in pairs(clients) do
        if client.hooks.get_token and not is_inherited(client) then due[#due + 1] = client end
    end
    for _, client in ipairs(due) do
        local token = client.hooks.get_token()
        if token ~= client.hooks.token and core.client_set_token(client.handle, token) then
            client.hooks.token, has_changed = token, true
        end
    end
    return has_changed
end

--- given: on_state, on_call, get_token, and the token that it has returned.
function hooks.add(client, given)
    if not (given.on_state or given.on_call or given.get_token) then return end
    given.state, given.switches, given.process = "connecting", 0, core.process_id()
    if given.get_token then hooks.has_token_functions = true end
    client.hooks, clients[core.client_address(client.handle)] = given, client
    hooks.report_states()
end

return hooks
