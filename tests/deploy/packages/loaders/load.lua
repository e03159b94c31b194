-- Returns a function that loads modules, and fails unless each one comes from the given directory.
-- It also loads each module that their code names, because a `require` in a function runs later.

local function find(name)
    for template in (package.path .. ";" .. package.cpath):gmatch("[^;]+") do
        local path = template:gsub("%?", (name:gsub("%.", "/")))
        local file = io.open(path, "rb")
        if file then return path, file end
    end
    error("module " .. name .. " is not installed", 0)
end

return function(directory, names)
    local seen = {}
    local function load_module(name)
        if seen[name] then return end
        seen[name] = true
        local path, file = find(name)
        local code = path:find("%.lua$") and file:read("*a") or ""
        file:close()
        assert(path:sub(1, #directory) == directory, path .. " is not in " .. directory)
        for other in code:gmatch("require[ (,]*[\"'](rukun%.[%w_.]+)[\"']") do
            load_module(other)
        end
        require(name)
    end
    local count = 0
    for name in names:gmatch("%S+") do
        load_module(name)
        count = count + 1
    end
    io.stdout:write("loaded ", count, "\n")
end
