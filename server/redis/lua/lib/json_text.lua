-- Escapes a name for a JSON string.
local function escaped(name)
    return (name:gsub('[\1-\31"\\]', function(char)
        return string.format('\\u%04x', char:byte())
    end))
end
