# The client of Redis as a process; tests/api/redis/*.py drive it against real servers.
add_executable(redis_probe probe.c)
target_link_libraries(redis_probe PRIVATE rk_flags rk_redis)

rk_test(test_redis_handlers SOURCES test_handlers.c DEPENDS rk_store rk_redis_caches)
