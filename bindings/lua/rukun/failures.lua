-- Formats a Lua error as the failure reason of a job.

local versions = require "rukun.versions"

local failures = {}

local MESSAGE_BYTES = 512 -- of the 1024 that librukun keeps; the rest is for the traceback

--- Text for any error value, or nil for nil.
function failures.reason(problem)
    if problem == nil then return nil end
    local ok, text = pcall(tostring, problem)
    if not ok or type(text) ~= "string" then text = "error value of type " .. type(problem) end
    return (text:sub(1, 1024):gsub("[^\1-\255]", "\\0"))
end

--- Like reason, but as valid UTF-8, which a JSON request needs.
function failures.valid_reason(problem)
    local text = failures.reason(problem)
    if text == nil then return nil end
    text = text:sub(1, 1024)
    for at in function() return versions.utf8_wrong(text) end do
        text = text:sub(1, at - 1) .. "?" .. text:sub(at + 1)
    end
    return text
end

--- Like pcall(handle, job), with the reason as a third result after a failure. A handler also fails
--- by returning nil, message, or false and an error as pcall does. The fourth result is then true,
--- because false ends a run. An optional on_raise() runs first when the handler raises an error.
function failures.call(handle, job, on_raise)
    local reason
    local ok, result, failure = xpcall(function() return handle(job) end, function(problem)
        if on_raise then on_raise() end
        local message = failures.reason(problem) or "nil"
        if #message > MESSAGE_BYTES then message = message:sub(1, MESSAGE_BYTES) .. "..." end
        reason = debug.traceback(message, 2)
        return problem
    end)
    if ok and result == nil and failure ~= nil then
        return false, failure, failures.reason(failure)
    end
    if ok and result == false and (type(failure) == "string" or type(failure) == "table") then
        return false, failure, failures.reason(failure), true
    end
    return ok, result, reason
end

return failures
