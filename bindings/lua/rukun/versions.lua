-- What Lua 5.4 has and 5.1, LuaJIT, 5.2 or 5.3 lack, under the same names. Numbers of 5.1 are
-- exact up to 2^53.

local versions = {
    pack = table.pack or function(...) return { n = select("#", ...), ... } end,
    unpack = table.unpack or unpack,
    isyieldable = coroutine.isyieldable, -- nil before Lua 5.3
    -- This includes the iterator of a for loop.
    can_yield_in_pcall = _VERSION ~= "Lua 5.1" or rawget(_G, "jit") ~= nil,
}

--- "integer" also for 1.0 where a number does not know which of the two it is.
versions.type_of = math.type or function(number)
    if type(number) ~= "number" then return nil end
    return number % 1 == 0 and number >= -2 ^ 53 and number <= 2 ^ 53 and "integer" or "float"
end

local function finish(done, ok, ...)
    done(ok)
    if not ok then error((...), 0) end
    return ...
end

--- What run returns or raises, after done(whether it returned): a closing variable for all.
function versions.finally(done, run, ...)
    return finish(done, pcall(run, ...))
end

-- UTF-8 ----------------------------------------------------------------------------------

-- The first byte, the least and the greatest second one, and how many follow it.
local sequences = {
    { 0xC2, 0xDF, 0x80, 0xBF, 0 }, { 0xE0, 0xE0, 0xA0, 0xBF, 1 }, { 0xE1, 0xEC, 0x80, 0xBF, 1 },
    { 0xED, 0xED, 0x80, 0x9F, 1 }, { 0xEE, 0xEF, 0x80, 0xBF, 1 }, { 0xF0, 0xF0, 0x90, 0xBF, 2 },
    { 0xF1, 0xF3, 0x80, 0xBF, 2 }, { 0xF4, 0xF4, 0x80, 0x8F, 2 },
}

local function sequence_end(text, at)
    local first, second = text:byte(at, at + 1)
    for _, line in ipairs(sequences) do
        if first >= line[1] and first <= line[2] then
            if not second or second < line[3] or second > line[4] then return nil end
            for i = at + 2, at + 1 + line[5] do
                local byte = text:byte(i)
                if not byte or byte < 0x80 or byte > 0xBF then return nil end
            end
            return at + 1 + line[5]
        end
    end
    return nil
end

local function first_wrong(text)
    local at = text:find("[\128-\255]")
    while at do
        local last = sequence_end(text, at)
        if not last then return at end
        at = text:find("[\128-\255]", last + 1)
    end
    return nil
end

--- The place of the first byte that is no UTF-8; nil: there is none.
versions.utf8_wrong = utf8 and function(text)
    local _, at = utf8.len(text)
    return at
end or first_wrong

--- The character of a code point.
versions.utf8_char = utf8 and utf8.char or function(code)
    if code < 0x80 then return string.char(code) end
    local low, rest = code % 64, math.floor(code / 64)
    if code < 0x800 then return string.char(0xC0 + rest, 0x80 + low) end
    local middle, high = rest % 64, math.floor(rest / 64)
    if code < 0x10000 then return string.char(0xE0 + high, 0x80 + middle, 0x80 + low) end
    return string.char(0xF0 + math.floor(high / 64), 0x80 + high % 64, 0x80 + middle, 0x80 + low)
end

--- Whether this is the error that lua(1) raises at Ctrl-C.
function versions.is_interrupt(problem)
    return type(problem) == "string" and
        (problem == "interrupted!" or problem:find(":%d+: interrupted!$") ~= nil)
end

return versions
