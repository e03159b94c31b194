foreach(module address answers body_text buffers config config_file etags media memory_limit rpc_message strangers)
    rk_test(test_rukund_${module} SOURCES test_${module}.c DEPENDS rk_rukund)
endforeach()
# The reference in docs is what the program prints.
target_compile_definitions(test_rukund_config PRIVATE
    RK_REFERENCE="${PROJECT_SOURCE_DIR}/docs/reference/configuration.md")
rk_test(test_rukund_lock_store SOURCES test_lock_store.c DEPENDS rk_rukund rk_redis_world)
target_include_directories(test_rukund_lock_store PRIVATE ../redis)
rk_test(test_rukund_convert SOURCES test_convert.c DEPENDS rk_rukund LABELS unit threads)
rk_test(test_rukund_disk SOURCES test_disk.c DEPENDS rk_rukund rk_memfs LABELS unit threads)
rk_test(test_rukund_stream SOURCES test_stream.c DEPENDS rk_rukund)
foreach(module stream_tls wire)
    rk_test(test_rukund_${module} SOURCES test_${module}.c DEPENDS rk_rukund rk_pem)
endforeach()
