-- The first part of all topic scripts: what the general scripts and the fast paths share.
local call, format = redis.call, string.format
local now = math.floor(now_us / 1000)

-- %d is several times faster, but has only 32 bits on some platforms.
local function text(number)
    return format(number * number < 2 ^ 60 and '%d' or '%.0f', number)
end

-- Whether a request may write format 2: see ARG in layout.def. Every script reads both formats.
local function may_pack(a) return a[RK_ARG_PREFIX]:byte(-2) == 112 end

-- A packed message has a header before its body in `:msg`, and needs no entry in `:state`. The
-- first byte is 128 plus the priority, plus 16 if an expiry time ends the header. Returns where the
-- body starts, and the number, order, cost, size, priority and expiry time. nil without a header.
local function header_read(value)
    local kind = value:byte()
    if not kind or kind < 128 then return nil end
    local number, order, cost, size = struct.unpack('<ddHH', value, 2)
    if kind < 144 then return 22, number, order, cost, size, kind - 128, 0 end
    return 30, number, order, cost, size, kind - 144, (struct.unpack('<d', value, 22))
end
