std = "max"
max_line_length = 101
ignore = {"431"} -- a shadowed upvalue
files["bindings/lua/rukun/resty*.lua"] = { std = "max+ngx_lua" }
files["tests/sdk/bindings/resty*.lua"] = { std = "max+ngx_lua" }
files["tests/sdk/conformance/drivers/openresty/main.lua"] = { std = "max+ngx_lua" }
-- These files use the top-level locals of their includes. The build and tests/api/redis/test_includes.py
-- check their names.
files["server/redis/lua"] = { ignore = { "111", "112", "113", "211", "221" } }
