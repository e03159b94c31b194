-- The messages of one tenant or one ordering group, for `rukun` and `rukun.resty`.

local json = require "rukun.json"
local options_of = require "rukun.options"

local check, set = options_of.check, options_of.set

local PAGE = 1000

-- NO_TENANT is librukun's RUKUN_NO_TENANT.
local selection = { NO_TENANT = "\255" }

--- The tenant in a request, given an option and its default.
function selection.tenant_of(own, inherited)
    if own == nil then return inherited end
    if own ~= selection.NO_TENANT then return own end
    return nil
end

--- Without its selector, a request would apply to the whole topic.
function selection.required_name(given, name)
    if type(given) ~= "string" or given == "" then
        error(string.format("%s: expected a non-empty string, got %s", name,
                            given == "" and '""' or type(given)), 3)
    end
    return given
end

--- The milliseconds of a pause, or nil if it has no end.
function selection.pause_ms(seconds)
    if seconds == 0 then error("duration: expected a number above 0, got 0", 3) end
    return options_of.wait(seconds, "duration") or nil
end

--- Deletes one job. Returns whether it existed; or nil, message, code.
function selection.cancel(client, fields)
    local response, message, code, details = client:call("queue.delete", fields)
    if code == "gone" then return false end
    if not response then return nil, message, code, details end
    return response.deleted
end

local function call(self, operation, given)
    if self.name == selection.NO_TENANT then
        error("NO_TENANT supports only status_by_key and cancel_by_key", 0)
    end
    local fields = { topic = self.topic, [self.selector] = self.name }
    for name, value in pairs(given or {}) do fields[name] = value end
    return self.client:call(operation, fields)
end

local function succeeded(response, ...)
    if not response then return nil, ... end
    return true
end

-- Repeats a redrive or a removal to the end, and adds up its counts.
local function change_all(self, operation, fields)
    local total = 0
    repeat
        local page, message, code, details = call(self, operation, fields)
        if not page then
            if total > 0 and details then details.outcome = "unknown" end
            return nil, message, code, details
        end
        total, fields.after = total + page.count, page.after
    until not page.after
    return total
end

local Selection = { __name = "rukun.Selection" }
Selection.__index = Selection

--- Stops their delivery for `duration` seconds (nil: until resume). Returns true, or nil, message,
--- code. Running jobs finish, and no pause shortens an earlier one.
function Selection:pause(duration)
    return succeeded(call(self, "queue.pause", { for_ms = selection.pause_ms(duration) }))
end

--- Ends this pause, and no other. Returns true, or nil, message, code.
function Selection:resume()
    return succeeded(call(self, "queue.resume"))
end

local peek_known = set("state", "dead", "limit", "after", "search")

--- Like queue:peek, but it reads pages until it has options.limit (100) messages, or all.
function Selection:peek(options)
    options = check(options, peek_known)
    local limit, messages = options_of.number(options.limit, "limit") or 100, json.array()
    local fields = { state = options.state, dead = options.dead, search = options.search,
                     after = options.after }
    repeat
        fields.limit = math.min(limit - #messages, PAGE)
        local page, message, code, details = call(self, "queue.peek", fields)
        if not page then return nil, message, code, details end
        for _, item in ipairs(page.messages) do messages[#messages + 1] = item end
        fields.after = page.after
    until not page.after or #messages >= limit
    return messages, fields.after
end

--- Requeues the dead letters that exist now. Returns their number, or nil, message, code. The code
--- is "busy" if the destination is full. options: to (any topic).
function Selection:redrive(options)
    return change_all(self, "queue.redrive", { to = check(options, set("to")).to })
end

--- Deletes the messages that exist now, as queue:cancel does. Returns their number, or nil,
--- message, code. options: state ("ready", "delayed" or "in_flight"), dead, finished (deletes the
--- records and results of a tenant's ended jobs instead).
function Selection:remove(options)
    options = check(options, set("state", "dead", "finished"))
    return change_all(self, "queue.remove",
                      { state = options.state, dead = options.dead, finished = options.finished })
end

local Tenant = setmetatable({ __name = "rukun.Tenant" }, { __index = Selection })
Tenant.__index = Tenant

local function key_fields(self, key)
    return { topic = self.topic, tenant = selection.tenant_of(self.name) or "", unique_key = key }
end

--- Like queue:status_by_key, for a key of this tenant.
function Tenant:status_by_key(key)
    return self.client:call("queue.job", key_fields(self, selection.required_name(key, "key")))
end

--- Like queue:cancel_by_key, for a key of this tenant.
function Tenant:cancel_by_key(key)
    return selection.cancel(self.client, key_fields(self, selection.required_name(key, "key")))
end

local plan_known = set("in_flight_max", "rate_max", "rate_period")

--- Replaces the tenant's whole plan. Returns true, or nil, message, code. limits: in_flight_max,
--- rate_max, rate_period (1 second to a day). An omitted limit is the topic's default for tenants.
function Tenant:set_plan(limits)
    limits = check(limits, plan_known)
    if limits.in_flight_max == nil and limits.rate_max == nil then
        error("set_plan: pass in_flight_max or rate_max, or call remove_plan", 2)
    end
    return succeeded(call(self, "queue.plan", {
        in_flight_max = limits.in_flight_max, rate_max = limits.rate_max,
        rate_period_ms = options_of.milliseconds(limits.rate_period, "rate_period"),
    }))
end

--- From now on, the topic's defaults for tenants apply. Returns true, or nil, message, code.
function Tenant:remove_plan()
    return succeeded(call(self, "queue.plan"))
end

--- A table with tenant, ready, delayed, in_flight and bytes; or nil, message, code.
function Tenant:counts()
    local response, message, code, details = call(self, "queue.tenants")
    if not response then return nil, message, code, details end
    return response.tenants[1] or
        { tenant = self.name, ready = 0, delayed = 0, in_flight = 0, bytes = 0 }
end

local function new(class, queue, selector, name)
    return setmetatable(
        { client = queue.client, topic = queue.topic, selector = selector, name = name }, class)
end

--- One tenant of a queue, or with NO_TENANT the keys of the messages that have none. No I/O.
function selection.tenant(queue, name)
    return new(Tenant, queue, "tenant", selection.required_name(name, "tenant"))
end

--- One ordering group of a queue. No I/O.
function selection.group(queue, name)
    return new(Selection, queue, "group", selection.required_name(name, "group"))
end

return selection
