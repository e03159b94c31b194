std = "max"
max_line_length = 101
ignore = {"431"} -- a shadowed upvalue
files["bindings/lua/rukun/resty*.lua"] = { std = "max+ngx_lua" }
files["tests/bindings/resty.lua"] = { std = "max+ngx_lua" }
files["tests/conformance/drivers/openresty/main.lua"] = { std = "max+ngx_lua" }
files["server/redis/lua"] = { read_globals = { "redis", "KEYS", "ARGV", "now_us" },
    ignore = { "113/RK_.*" } }
-- Parts of one script, put together by the build: what one has stands in another. Redis refuses globals.
files["server/redis/lua/queue*.lua"] = { ignore = { "111", "112", "113", "211", "221", "431" } }
files["server/redis/lua/fast"] = files["server/redis/lua/queue*.lua"]
for _, part in ipairs({"memory.lua", "tables.lua", "records.lua", "caches/cache_headroom.lua",
    "caches/cache_records.lua", "store/consumers.lua", "jobsets"}) do
    files["server/redis/lua/" .. part] = files["server/redis/lua/queue*.lua"]
end
