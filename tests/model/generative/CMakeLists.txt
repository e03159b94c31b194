# The generative test of the state machine: docs/internals/testing.md.
add_executable(generative main.c history.c mix.c requests.c snapshots.c deadlocks.c caches.c allocations.c
    broker.c queues.c quotas.c)
target_link_libraries(generative PRIVATE rk_flags rk_memory_store rk_jobset_check)
target_include_directories(generative PRIVATE ${PROJECT_SOURCE_DIR}/server)
foreach(function rk_malloc rk_calloc rk_realloc rk_realloc_array rk_memdup)
    target_link_options(generative PRIVATE LINKER:--wrap=${function})
endforeach()
set(seeds 1-50)
if(RK_SANITIZE OR RK_FUZZ)
    set(seeds 301-320)
else()
    add_test(NAME generative_full COMMAND generative --seeds 51-150)
    set_tests_properties(generative_full PROPERTIES LABELS long TIMEOUT 1800)
endif()
add_test(NAME generative COMMAND generative --seeds ${seeds})
rk_long_seeds(generative_long generative 1001 30)
set_tests_properties(generative PROPERTIES LABELS generative TIMEOUT 1800 COST 900)

# Late acks, unique keys and the order of groups, with and without a dead_topic.
rk_test(generative_dead_letters SOURCES dead_letters.c DEPENDS rk_cold_bench)

# Changes of a topic's TTL, with messages in memory and on disk.
rk_test(generative_topic_ttl SOURCES topic_ttl.c DEPENDS rk_cold_bench)

# Every way in which a member of a job set can end.
rk_test(generative_job_sets SOURCES job_sets.c DEPENDS rk_cold_bench rk_jobset_check)
rk_test(generative_set_submits SOURCES set_submits.c DEPENDS rk_cold_bench rk_jobset_check)

# The differential test of cold messages.
add_executable(backlog_twins backlog/main.c backlog/twins.c backlog/compare.c backlog/workload.c)
target_link_libraries(backlog_twins PRIVATE rk_flags rk_memory_store)
add_test(NAME backlog_twins COMMAND backlog_twins --seeds 1-60)
# A retried consume refunds a message that has moved to disk.
add_test(NAME backlog_twins_refund COMMAND backlog_twins --seeds 1090)
rk_long_seeds(backlog_twins_long backlog_twins 1001 20)
set_tests_properties(backlog_twins backlog_twins_refund PROPERTIES LABELS generative TIMEOUT 900)

if(RK_MUTANTS)
    foreach(program generative backlog_twins)
        target_sources(${program} PRIVATE ${PROJECT_SOURCE_DIR}/tests/unit/mutant.c)
    endforeach()
endif()
