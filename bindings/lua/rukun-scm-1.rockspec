-- From the top of the tree: luarocks make bindings/lua/rukun-scm-1.rockspec
-- Needed are a C compiler, cmake, pkg-config, swig and the headers of libevent, jansson,
-- llhttp, msgpack-c, OpenSSL and xxhash. luarocks says for which Lua: --lua-version 5.1, 5.4 ...
-- CMake checks for llhttp, because Debian 12 has it where luarocks does not look.
rockspec_format = "3.0"
package = "rukun"
version = "scm-1"
source = {
    url = "git+https://rukun.invalid/rukun.git", -- `make` takes the sources that are there
}
description = {
    summary = "Lua client for Rukun, a distributed lock, queue and cache service",
    detailed = "Distributed locks, message queues and caches for Lua. Includes rukun.resty, a non-blocking client for OpenResty.",
    license = "Apache-2.0",
}
supported_platforms = { "linux" }
dependencies = { "lua >= 5.1, < 5.6" }
external_dependencies = {
    LIBEVENT = { header = "event2/event.h" },
    JANSSON = { header = "jansson.h" },
    MSGPACK = { header = "msgpack.h" },
    XXHASH = { header = "xxhash.h" },
}
build = {
    type = "command",
    build_command = "cmake -S . -B build/luarocks -DRK_TESTS=OFF -DRK_SERVER=OFF -DRK_TOOL=OFF -DRK_PYTHON=OFF"
        .. " -DRK_BINDINGS=ON"
        .. " -DRK_LUA_INCLUDE=$(LUA_INCDIR) && cmake --build build/luarocks --target rukun_lua"
        -- Without a number, make starts a compiler for every file at once.
        .. " --parallel `getconf _NPROCESSORS_ONLN`",
    -- init.lua becomes rukun.lua, which also a path without ?/init.lua finds.
    install_command = "mkdir -p '$(LUADIR)/rukun' && cp bindings/lua/rukun/*.lua '$(LUADIR)/rukun'"
        .. " && mv '$(LUADIR)/rukun/init.lua' '$(LUADIR)/rukun.lua'",
    install = {
        lib = { ["rukun._rukun"] = "build/luarocks/bindings/lua/rukun/_rukun.so" },
    },
}
