-- Reports on stderr what no caller can be told. Lua's warn() is off by default.

local SUBJECTS_MAX = 1000 -- that are remembered; they are then forgotten together

local notices = {}
local reported, count = {}, 0

--- Writes the message, unless one with the same subject was written. Default subject: the message.
function notices.once(message, subject)
    subject = subject or message
    if reported[subject] then return end
    if count == SUBJECTS_MAX then reported, count = {}, 0 end
    reported[subject], count = true, count + 1
    io.stderr:write("rukun: ", message, "\n")
end

return notices
