-- Formats a Lua error as the failure reason of a job.

local failures = {}

local MESSAGE_BYTES = 512 -- of the 1024 that librukun keeps; the rest is for the traceback

--- Text for any error value, or nil for nil.
function failures.reason(problem)
    if problem == nil then return nil end
    local ok, text = pcall(tostring, problem)
    if not ok or type(text) ~= "string" then text = "error value of type " .. type(problem) end
    return (text:sub(1, 1024):gsub("[^\1-\255]", "\\0"))
end

--- Like pcall(handle, job), with the reason as a third result after a failure. A handler also fails
--- by returning nil, message. An optional on_raise() runs first when it raises an error.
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
    return ok, result, reason
end

return failures
