# The simulator is a plain program: a seed is given on its command line, docs/internals/testing.md.
add_executable(sim main.c run.c world.c net.c messages.c disk.c faults.c raft_check.c matching.c
    bounds.c ballots.c members.c operator.c client.c locks.c queues.c caches.c probes.c soak.c
    programs.c streams.c broker.c fan_out.c schedules.c placement.c config.c backlog.c
    segments.c segment_faults.c)
target_link_libraries(sim PRIVATE rk_flags rk_broker rk_host rk_memfs)
if(RK_TESTS)
    # Under sanitizers a seed takes about ten times as long: fewer, and others.
    set(seeds 1-250)
    if(RK_SANITIZE OR RK_FUZZ)
        set(seeds 601-615)
    endif()
    add_test(NAME sim COMMAND sim --seeds ${seeds})
    add_test(NAME sim_replay COMMAND sim --seeds 1-10 --repeat)
    # A quorum depends on a follower whose fetch of a segment has failed.
    foreach(seed 2183 6558)
        add_test(NAME sim_refetch_${seed} COMMAND sim --seed ${seed})
        set_tests_properties(sim_refetch_${seed} PROPERTIES LABELS sim TIMEOUT 180)
    endforeach()
    # A cluster.replace takes effect after the operator has given up on it.
    add_test(NAME sim_late_replace COMMAND sim --seed 3807)
    add_test(NAME sim_soak COMMAND sim --days 2)
    add_test(NAME sim_soak_long COMMAND sim --days 21 --seeds 1-3)
    add_test(NAME sim_long COMMAND sim --seeds 1001-21000)
    set_tests_properties(sim sim_replay sim_late_replace sim_soak PROPERTIES LABELS sim TIMEOUT 900)
    # The longest begin first, so that both processors are busy to the end.
    set_tests_properties(sim PROPERTIES COST 1000)
    set_tests_properties(sim_long sim_soak_long PROPERTIES LABELS "sim;long" TIMEOUT 9000)
endif()
