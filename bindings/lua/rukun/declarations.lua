-- Applies the topic settings and schedules of a worker's handlers.
--
-- One of several topics can be unavailable, and must not hold up the others. After the first topic
-- that does not respond, the rest are therefore declared by tasks, which advance before each poll.

local async = require "rukun.async"
local core = require "rukun.calls"
local notices = require "rukun.notices"
local outages = require("rukun.jobs").outages
local stopping = require "rukun.stopping"

local Declarations = {}
Declarations.__index = Declarations

local function declare(self, topic)
    local handler = self.handlers[topic]
    if next(handler.settings) then
        local ok, message, code, details = self.client:queue(topic):configure(handler.settings)
        if not ok then return nil, message, code, details end
    end
    if not handler.schedule then return true end
    return self.client:schedule(topic):set(handler.schedule)
end

local function report(topic, message)
    notices.once(topic .. ": cannot apply the handler's settings yet: " .. message,
                 "declare " .. topic)
end

local function start_task(self, topic)
    local declared = self.declared -- a switch replaces the table
    self.loop = self.loop or assert(async.loop())
    self.tasks[topic] = self.loop:spawn(function()
        local ok, message, code = declare(self, topic)
        declared[topic] = ok
        if not ok and code ~= "cancelled" then report(topic, message) end
    end)
end

local function declare_now(self, topic)
    local has_several = #self.topics > 1
    local before = core.retry_use(has_several and core.RETRY_BRIEFLY or nil)
    local ok, message, code, details =
        stopping.finally(function() core.retry_use(before) end, declare, self, topic)
    self.declared[topic] = ok
    if code == "full" or code == "busy" then -- only running workers can free space
        report(topic, message)
    elseif has_several and outages[code] then
        report(topic, message)
        self.has_outage = true
    elseif not ok then
        return nil, "cannot set up the handler of " .. topic .. ": " .. message, code, details
    end
    return true
end

--- Applies what the cluster still lacks. A restored one may lack all of it. Returns true, or nil,
--- message, code, details.
function Declarations:apply()
    local switches = self.client:connection().switches
    if switches ~= self.switches then
        self.declared, self.switches, self.has_outage = {}, switches, false
    end
    if self.loop then self.loop:step() end
    for _, topic in ipairs(self.topics) do
        local task = self.tasks[topic]
        if not self.declared[topic] and (not task or task.is_done) then
            if not self.has_outage then
                local ok, message, code, details = declare_now(self, topic)
                if not ok then return nil, message, code, details end
            end
            if self.has_outage then start_task(self, topic) end
        end
    end
    return true
end

--- Ends the tasks. One whose call had just succeeded starts its next call, which is cancelled too.
function Declarations:close()
    while self.loop and self.loop.count > 0 do
        for _, task in pairs(self.tasks) do task:cancel() end
        core.completions_wait(self.loop.completions, 1000)
        self.loop:step()
    end
end

local declarations = {}

--- handlers: by topic, each with its settings and its schedule.
function declarations.new(client, topics, handlers)
    return setmetatable({ client = client, topics = topics, handlers = handlers, tasks = {} },
                        Declarations)
end

return declarations
