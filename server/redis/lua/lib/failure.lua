-- Part of the batch script: the response to a request that has raised an error.
local function failure_of(raised)
    local message = tostring(type(raised) == 'table' and raised.err or raised)
    -- Before Redis 7, a location precedes the error code. The node skips it after this text.
    if message:find('^@?user_script:') then message = 'ERR Error running script: ' .. message end
    return {err = message}
end
