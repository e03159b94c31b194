-- Calls the handler of queue:run inside its middleware, the option `around`.
--
-- An outcome is a list of the results of failures.call. Only a settled job can end without a
-- successful handler, so middleware that ignores an error cannot cause an ack by mistake.

local failures = require "rukun.failures"
local options_of = require "rukun.options"
local versions = require "rukun.versions"

local middleware = {}

local SKIPPED = "a middleware neither ran the handler nor settled the job; to skip a job, call " ..
                "job:ack()"

local function call(layers, at, handle, job)
    if not layers[at] then return { failures.call(handle, job) } end
    local inner
    local function proceed()
        inner = call(layers, at + 1, handle, job)
        if inner[1] or job.is_waiting then return true end
        if versions.is_interrupt(inner[2]) then error(inner[2], 0) end
        return nil, inner[2] == nil and inner[3] or inner[2]
    end
    local own = { failures.call(function() return layers[at](job, proceed) end, job) }
    if not own[1] then
        -- The inner reason has the traceback.
        return inner and not inner[1] and rawequal(own[2], inner[2]) and inner or own
    end
    if inner and (inner[1] or not job.is_settled) then return inner end
    return job.is_settled and { true } or { false, SKIPPED, SKIPPED }
end

--- Returns nil without middleware. Otherwise it returns a function of a job, which returns the
--- job's outcome. around: a function or a list of functions.
function middleware.chain(around, handle)
    if around == nil then return nil end
    local is_list = type(around) == "table" and not (getmetatable(around) or {}).__call
    local layers = {}
    for i = 1, is_list and options_of.length(around, "around") or 1 do
        if is_list then layers[i] = around[i] else layers[i] = around end
        options_of.callable(layers[i], "around", 3)
    end
    if is_list and next(around, #layers > 0 and #layers or nil) ~= nil then
        error("around: expected a function or a list of functions", 4)
    end
    return function(job) return call(layers, 1, handle, job) end
end

return middleware
