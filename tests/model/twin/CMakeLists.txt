# The tests of queues once more: each call is made on the state machine and on Redis.
find_program(REDIS_SERVER redis-server)
if(REDIS_SERVER)
    # Not in a library: it takes the place of a weak function of the bench.
    add_library(rk_redis_twin OBJECT twin.c twin_burst.c twin_outbox.c twin_sets.c)
    rk_test_code(rk_redis_twin)
    target_link_libraries(rk_redis_twin PRIVATE rk_flags PUBLIC rk_store rk_state_bench)
    foreach(name queues queue_rules jobs delivery_options)
        rk_test(test_redis_${name} SOURCES ../../unit/state/test_${name}.c
            DEPENDS rk_redis_twin LABELS twin TIMEOUT 120)
    endforeach()
    rk_test(test_redis_queue_twin SOURCES test_queue_twin.c dice_controls.c
        DEPENDS rk_redis_twin LABELS twin TIMEOUT 240)
    rk_test(test_redis_topic_endings SOURCES test_topic_endings.c
        DEPENDS rk_redis_twin LABELS twin TIMEOUT 120)
    rk_test(test_redis_set_markers SOURCES test_set_markers.c
        DEPENDS rk_redis_twin LABELS twin TIMEOUT 120)
    rk_test(test_redis_dead_letters SOURCES ../generative/dead_letters.c
        DEPENDS rk_redis_twin rk_cold_bench LABELS twin TIMEOUT 120)
    rk_test(test_redis_topic_ttl SOURCES ../generative/topic_ttl.c
        DEPENDS rk_redis_twin rk_cold_bench LABELS twin TIMEOUT 120)
else()
    rk_skipped_test(test_redis_queues "redis-server is not installed")
endif()
