-- From the top of the tree: luarocks make bindings/lua/rukun-scm-1.rockspec
-- Needed are a C compiler, cmake, pkg-config, swig and the headers of libevent, jansson,
-- msgpack-c and xxhash. luarocks says for which Lua: --lua-version 5.1, 5.4 ...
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
dependencies = { "lua >= 5.1, < 5.5" }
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
    install = {
        lua = {
            ["rukun"] = "bindings/lua/rukun/init.lua",
            ["rukun.async"] = "bindings/lua/rukun/async.lua",
            ["rukun.cache"] = "bindings/lua/rukun/cache.lua",
            ["rukun.calls"] = "bindings/lua/rukun/calls.lua",
            ["rukun.failures"] = "bindings/lua/rukun/failures.lua",
            ["rukun.handlers"] = "bindings/lua/rukun/handlers.lua",
            ["rukun.held"] = "bindings/lua/rukun/held.lua",
            ["rukun.hooks"] = "bindings/lua/rukun/hooks.lua",
            ["rukun.jobs"] = "bindings/lua/rukun/jobs.lua",
            ["rukun.jobset"] = "bindings/lua/rukun/jobset.lua",
            ["rukun.json"] = "bindings/lua/rukun/json.lua",
            ["rukun.memoize"] = "bindings/lua/rukun/memoize.lua",
            ["rukun.msgpack"] = "bindings/lua/rukun/msgpack.lua",
            ["rukun.options"] = "bindings/lua/rukun/options.lua",
            ["rukun.queue"] = "bindings/lua/rukun/queue.lua",
            ["rukun.resty"] = "bindings/lua/rukun/resty.lua",
            ["rukun.resty_calls"] = "bindings/lua/rukun/resty_calls.lua",
            ["rukun.resty_cluster"] = "bindings/lua/rukun/resty_cluster.lua",
            ["rukun.resty_election"] = "bindings/lua/rukun/resty_election.lua",
            ["rukun.resty_encode"] = "bindings/lua/rukun/resty_encode.lua",
            ["rukun.resty_exit"] = "bindings/lua/rukun/resty_exit.lua",
            ["rukun.resty_http"] = "bindings/lua/rukun/resty_http.lua",
            ["rukun.resty_json"] = "bindings/lua/rukun/resty_json.lua",
            ["rukun.resty_leases"] = "bindings/lua/rukun/resty_leases.lua",
            ["rukun.stale"] = "bindings/lua/rukun/stale.lua",
            ["rukun.stopping"] = "bindings/lua/rukun/stopping.lua",
            ["rukun.submission"] = "bindings/lua/rukun/submission.lua",
            ["rukun.values"] = "bindings/lua/rukun/values.lua",
            ["rukun.versions"] = "bindings/lua/rukun/versions.lua",
        },
        lib = { ["rukun._rukun"] = "build/luarocks/bindings/lua/rukun/_rukun.so" },
    },
}
