-- Part of the topic scripts and their fast paths: the stored names of unique keys and publish IDs,
-- and their windows. core/api/contracts/keys.h has the rules.
--
-- A window is an item of the table `id` or `window`: "<expiry time> <message ID>". Both of its
-- possible names are in the bucket of the key, so one lookup reads them together.
--- @include "lib/tables.lua"

-- `a` holds the arguments of the request.
local function key_stored(a, key, tenant)
    if key:byte() == 0 or has_old_nodes(a) then return key end
    return key .. '\0' .. (tenant or '')
end

-- As rk_key_name.
local function key_name(stored) return stored:match('^.%Z*') or '' end

-- The message ID under a key, unless its window has ended.
local function window_read(base, kind, key, tenant)
    local name, prefix = key .. '\0' .. (tenant or ''), base .. ':' .. kind .. ':'
    local items = call('HMGET', (tables().bucket(base, kind, key)), name, key)
    local own = call('MGET', prefix .. name, prefix .. key)
    for i = 1, 2 do
        local value = items[i] and items[i]:sub(9) or own[i]
        if value then
            local expires_at, id = value:match('^(%d+) (.*)$')
            if now < expires_at + 0 then return id end
        end
    end
    return nil
end

local function window_write(a, base, kind, key, tenant, id, ms)
    tables().set(base, kind, key_stored(a, key, tenant), text(now + ms) .. ' ' .. id,
        math.max(ms, 1), key)
end
