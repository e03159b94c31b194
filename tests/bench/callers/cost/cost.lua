-- The Lua program of `./dev bench calls`. Arguments: rukun or redis, and the address.

local system, address = ...
local document, read = {}

for i = 1, 200 do
    document[i] = { id = i, name = "product number " .. i, price = i + 0.25, stock = true,
                    tags = { "new", "sale" }, note = ("n"):rep(10) }
end

if system == "rukun" then
    local cache = assert(require("rukun").connect({ endpoints = address })):cache("lua")
    assert(cache:put("document", document))
    function read(key) return cache:get(key) end
else
    -- Debian packages lua-redis only up to Lua 5.3.
    package.path = package.path .. ";/usr/share/lua/5.3/?.lua"
    rawset(_G, "unpack", table.unpack)
    local json, host, port = require("cjson"), address:match("(.*):(%d+)")
    local client = require("redis").connect(host, tonumber(port))
    assert(client:set("document", json.encode(document)))
    function read(key) return json.decode(client:get(key)) end
end

for line in io.lines() do
    local name, count = line:match("(%S+) (%d+)")
    for _ = 1, tonumber(count) do assert(read(name)[200].price == 200.25) end
    print("ok")
    io.stdout:flush()
end
