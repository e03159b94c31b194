# Recorded by releases, replayed by every later build: docs/internals/releasing.md.
if(NOT RK_TESTS)
    return()
endif()
add_executable(golden_record record.c broker.c coverage.c golden.c node.c shapes.c
    workload.c)
target_link_libraries(golden_record PRIVATE rk_flags rk_host_cluster rk_memory_store)
# A history of today's programs can be recorded, with all that they write.
add_test(NAME golden_record
    COMMAND sh -c "rm -rf fresh && exec \"$@\" fresh"
            sh ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:golden_record>
    WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
set_tests_properties(golden_record PROPERTIES LABELS unit TIMEOUT 60)

rk_test(golden_test SOURCES test_golden.c golden.c node.c DEPENDS rk_host rk_memfs rk_memory_store)
target_compile_definitions(golden_test PRIVATE
    GOLDEN_FOLDER="${CMAKE_CURRENT_SOURCE_DIR}")

# What tests/api/backup/test_versions.py starts rukund on.
add_executable(golden_forge forge.c)
target_link_libraries(golden_forge PRIVATE rk_flags rk_state rk_storage rk_raft)
