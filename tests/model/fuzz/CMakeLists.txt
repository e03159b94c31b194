# libFuzzer targets: configure with clang and -DRK_FUZZ=ON. Each runs for a few seconds as
# a test; `tests/model/fuzz/run` runs them for longer, and docs/internals/testing.md says how to go on.
if(NOT RK_FUZZ)
    return()
endif()
if(NOT CMAKE_C_COMPILER_ID MATCHES Clang)
    message(FATAL_ERROR "RK_FUZZ needs clang")
endif()

# All of core, so that the fuzzer sees its branches.
target_compile_options(rk_flags INTERFACE -fsanitize=address,undefined
    $<$<NOT:$<BOOL:$<TARGET_PROPERTY:RK_IS_TEST_CODE>>>:-fsanitize=fuzzer-no-link>
    -fno-sanitize-recover=all -fno-omit-frame-pointer -g1)
target_link_options(rk_flags INTERFACE -fsanitize=address,undefined)

# rk_fuzz(restore DEPENDS rk_state) builds fuzz_restore from fuzz_restore.c, and its test.
function(rk_fuzz name)
    cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
    add_executable(fuzz_${name} fuzz_${name}.c ${arg_SOURCES})
    rk_link_quickly(fuzz_${name})
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    target_link_libraries(fuzz_${name} PRIVATE rk_flags ${arg_DEPENDS})
    add_test(NAME fuzz_${name}
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run --build ${CMAKE_CURRENT_BINARY_DIR}
                --seconds 2 --fresh ${name})
    set_tests_properties(fuzz_${name} PROPERTIES LABELS fuzz TIMEOUT 180)
endfunction()

foreach(decoder request_json request_msgpack request_log reply_log value)
    rk_fuzz(${decoder} DEPENDS rk_api)
endforeach()
rk_fuzz(request_log_wide DEPENDS rk_api_wide)
rk_fuzz(raft_message DEPENDS rk_raft_describe)
rk_fuzz(text DEPENDS rk_rukund)
rk_fuzz(entry DEPENDS rk_state)
rk_fuzz(rpc DEPENDS rk_rukund)
rk_fuzz(login DEPENDS rk_rukund)
rk_fuzz(http DEPENDS rk_rukund_http)
rk_fuzz(sqs_json DEPENDS rk_rukund_sqs_wire)
rk_fuzz(sqs_query DEPENDS rk_rukund_sqs_wire)
rk_fuzz(media DEPENDS rk_rukund)
rk_fuzz(config DEPENDS rk_rukund_config)
rk_fuzz(redis DEPENDS rk_redis)
rk_fuzz(wal DEPENDS rk_memfs)
rk_fuzz(snapshot DEPENDS rk_memfs)
rk_fuzz(backup DEPENDS rk_memfs)
rk_fuzz(machine DEPENDS rk_memory_store)
rk_fuzz(restore DEPENDS rk_state)
rk_fuzz(door DEPENDS rk_host_cluster rk_rukund)
rk_fuzz(pem DEPENDS rk_pem)
rk_fuzz(cron DEPENDS rk_cron)
rk_fuzz(zone DEPENDS rk_cron)
rk_fuzz(host SOURCES fuzz_host_cluster.c DEPENDS rk_host_cluster)

# Writes tests/model/fuzz/corpus anew: fuzz_seeds tests/model/fuzz/corpus.
add_executable(fuzz_seeds seeds.c seeds_api.c seeds_host.c seeds_state.c seeds_storage.c
    seeds_text.c fuzz_host_cluster.c)
target_link_libraries(fuzz_seeds PRIVATE rk_flags rk_host_cluster rk_rukund)

target_include_directories(fuzz_door PRIVATE ${PROJECT_SOURCE_DIR}/tests/unit)
foreach(user fuzz_host fuzz_seeds)
    target_include_directories(${user} PRIVATE ${PROJECT_SOURCE_DIR}/tests/unit/host)
endforeach()
