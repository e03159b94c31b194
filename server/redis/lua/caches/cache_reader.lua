-- Tells whether the latest fill token of a key belongs to a read. KEYS: the entry, its fill tokens.
--
-- The field `reader` has the read's ID and the time of its token. Older nodes issue a token without
-- changing that field, and the time then no longer matches.

-- The time of the token as text, or nil if it is another read's or has been released.
local function token_of(reader)
    local fill = redis.call('HMGET', KEYS[2], 'reader', 'last', 'until')
    return fill[3] and fill[2] and fill[1] == reader .. ' ' .. fill[2] and fill[2] or nil
end
