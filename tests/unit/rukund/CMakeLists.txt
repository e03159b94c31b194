# Each test links the layer of its module, so it builds nothing above that layer.
function(rukund_tests layer)
    foreach(module ${ARGN})
        rk_test(test_rukund_${module} SOURCES test_${module}.c DEPENDS rk_rukund_${layer})
    endforeach()
endfunction()
rukund_tests(sys address memory_limit network)
# It tests jemalloc under a limit on address space, which qemu-user ignores.
if(RK_JEMALLOC AND NOT (RK_FUZZ OR RK_SANITIZE OR CMAKE_CROSSCOMPILING))
    rukund_tests(sys thread)
endif()
rukund_tests(config config config_file)
rukund_tests(net answers buffers reactor stream stream_tls wire)
rukund_tests(auth keys)
rukund_tests(runtime replay_meter)
rukund_tests(listener gate listener)
add_test(NAME test_rukund_gate_long
    COMMAND sh -c "exec \"$0\" $((2000 * \${RUKUN_TEST_SCALE:-1}))" $<TARGET_FILE:test_rukund_gate>)
set_tests_properties(test_rukund_gate_long PROPERTIES LABELS long TIMEOUT 0)
rukund_tests(rpc rpc_message)
rukund_tests(http etags media)
rukund_tests(sqs_wire sqs_wire)

# The reference in docs is what the program prints.
target_compile_definitions(test_rukund_config PRIVATE
    RK_REFERENCE="${PROJECT_SOURCE_DIR}/docs/reference/configuration.md")
rk_test(test_rukund_lock_store SOURCES test_lock_store.c DEPENDS rk_rukund_engine rk_redis_world)
target_include_directories(test_rukund_lock_store PRIVATE ../redis)
rk_test(test_rukund_memory SOURCES test_memory.c DEPENDS rk_rukund_sys rk_host)
rk_test(test_rukund_convert SOURCES test_convert.c DEPENDS rk_rukund_net LABELS unit threads)
rk_test(test_rukund_disk SOURCES test_disk.c DEPENDS rk_rukund_sys rk_memfs LABELS unit threads)
rk_test(test_rukund_crash_loop SOURCES test_crash_loop.c DEPENDS rk_rukund_sys LABELS unit threads)
