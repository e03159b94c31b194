# The generative test of the state machine: docs/internals/testing.md.
add_executable(generative main.c history.c mix.c requests.c snapshots.c deadlocks.c caches.c allocations.c
    broker.c queues.c quotas.c)
target_link_libraries(generative PRIVATE rk_flags rk_memory_store)
target_include_directories(generative PRIVATE ${PROJECT_SOURCE_DIR}/server)
foreach(function rk_malloc rk_calloc rk_realloc rk_realloc_array rk_memdup)
    target_link_options(generative PRIVATE LINKER:--wrap=${function})
endforeach()
set(seeds 1-300)
if(RK_SANITIZE OR RK_FUZZ)
    set(seeds 301-340)
endif()
add_test(NAME generative COMMAND generative --seeds ${seeds})
add_test(NAME generative_long COMMAND generative --seeds 1001-11000)
set_tests_properties(generative PROPERTIES LABELS generative TIMEOUT 900 COST 900)
set_tests_properties(generative_long PROPERTIES LABELS "generative;long" TIMEOUT 3000)

# The differential test of cold messages.
add_executable(backlog_twins backlog/main.c backlog/twins.c backlog/compare.c backlog/workload.c)
target_link_libraries(backlog_twins PRIVATE rk_flags rk_memory_store)
add_test(NAME backlog_twins COMMAND backlog_twins --seeds 1-60)
add_test(NAME backlog_twins_long COMMAND backlog_twins --seeds 1001-4000)
set_tests_properties(backlog_twins PROPERTIES LABELS generative TIMEOUT 900)
set_tests_properties(backlog_twins_long PROPERTIES LABELS "generative;long" TIMEOUT 3000)
