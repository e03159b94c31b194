-- The callbacks of clients: on_state, on_call and a function that supplies the token. Lua has no
-- threads, so they run at the end of calls of the library. The token function also runs while a
-- call waits.

local core = require "rukun._rukun"
local notices = require "rukun.notices"

local hooks = { has_token_functions = false, token_changes = 0 }

local clients = setmetatable({}, { __mode = "v" }) -- those that have callbacks, by address
local is_reporting = false

local function run(name, callback, argument)
    local ok, message = pcall(callback, argument)
    if not ok then notices.once(name .. " failed: " .. tostring(message)) end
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

local function supply_token(client)
    local own = client.hooks
    local token = own.get_token()
    local ok, message = core.client_set_token(client.handle, token)
    if not ok then error(message, 0) end
    if token ~= own.token then own.token, hooks.token_changes = token, hooks.token_changes + 1 end
end

--- Calls the token function of each client whose token a node has rejected.
function hooks.supply_tokens()
    if not hooks.has_token_functions then return end
    local due = {}
    for _, client in pairs(clients) do
        local own = client.hooks
        if own.get_token and not is_inherited(client) then
            local requests = core.client_token_requests(client.handle)
            if requests ~= own.token_requests then due[#due + 1] = client end
            own.token_requests = requests
        end
    end
    for _, client in ipairs(due) do run("the token function", supply_token, client) end
end

core.tokens_use(hooks.supply_tokens)

--- given: on_state, on_call, get_token, and the token that it has returned.
function hooks.add(client, given)
    if not (given.on_state or given.on_call or given.get_token) then return end
    given.state, given.switches, given.process = "connecting", 0, core.process_id()
    if given.get_token then hooks.has_token_functions = true end
    given.token_requests = core.client_token_requests(client.handle)
    client.hooks, clients[core.client_address(client.handle)] = given, client
    hooks.report_states()
end

return hooks
