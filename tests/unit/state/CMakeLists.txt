# Drivers of the machine: of data groups, and of lock groups, where each entry is applied to two.
rk_test_library(rk_state_bench SOURCES queue_bench.c cache_bench.c data_bench.c world.c DEPENDS rk_state)

foreach(name IN ITEMS
        # queues and caches
        cache_bounds cache_model cache_no_eviction cache_removals cache_tags caches
        contents data_group delivery_id fences figures
        delivery_options fairness floors gone jobs names outbox prefix_floors queue_model queue_rules queues search
        # the machine, dedup, sessions and locks
        changes deadlocks dedup dedup_life elapsed error_texts handlers hand_over lock lock_figures lock_graph lock_terms machine
        definitions members quotas records retire schedules routes session steps sweeps tokens tree versions)
    rk_test(test_state_${name} SOURCES test_${name}.c DEPENDS rk_state_bench)
endforeach()
add_subdirectory(backlog)
