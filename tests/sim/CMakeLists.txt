# The simulator is a plain program: a seed is given on its command line, docs/internals/testing.md.
add_executable(sim main.c run.c world.c net.c messages.c disk.c faults.c raft_check.c matching.c
    bounds.c ballots.c members.c operator.c mistakes.c lost_end.c client.c locks.c queues.c caches.c probes.c soak.c
    programs.c streams.c broker.c fan_out.c schedules.c placement.c config.c backlog.c
    segments.c segment_faults.c situations.c scripts.c jobsets.c
    overload/admin.c overload/checks.c overload/client.c overload/jobsets.c
    overload/draw.c overload/light.c overload/meter.c overload/plan.c overload/run.c
    overload/impaired.c overload/sites.c overload/teams.c)
foreach(function malloc malloc_spare calloc realloc realloc_array memdup strdup free machine_new)
    target_link_options(sim PRIVATE LINKER:--wrap=rk_${function})
endforeach()
target_link_libraries(sim PRIVATE rk_flags rk_broker rk_host rk_memfs rk_jobset_check)
if(RK_TESTS)
    # Under sanitizers a seed takes about ten times as long: fewer, and others.
    set(seeds 1-84)
    set(overload_seeds 1-2)
    set(impaired_seeds 1-4)
    set(member_seeds 1-7)
    if(RK_SANITIZE OR RK_FUZZ)
        set(seeds 601-615)
        set(overload_seeds 8-8)
        set(impaired_seeds 16-16)
        set(member_seeds 21-22)
    else()
        add_test(NAME sim_full COMMAND sim --seeds 85-250)
        add_test(NAME sim_overload_full COMMAND sim --overload --seeds 3-7)
        add_test(NAME sim_impaired_full COMMAND sim --impaired --seeds 5-12)
        add_test(NAME sim_members_full COMMAND sim --members --seeds 8-20)
        set_tests_properties(sim_full sim_overload_full sim_impaired_full sim_members_full
            PROPERTIES LABELS "sim;full" TIMEOUT 1800)
    endif()
    add_test(NAME sim COMMAND sim --seeds ${seeds})
    add_test(NAME sim_replay COMMAND sim --seeds 1-10 --repeat)
    # Seeds with the rare situations of situations.def. Each fails if its situation does not occur.
    function(rk_sim_seed situation seed)
        add_test(NAME sim_${situation}_${seed}
            COMMAND sim ${ARGN} --seed ${seed} --expect ${situation})
        set_tests_properties(sim_${situation}_${seed} PROPERTIES LABELS sim TIMEOUT 180)
    endfunction()
    rk_sim_seed(quorum_needs_refetch 68 --nodes 3)
    rk_sim_seed(quorum_needs_refetch 23 --nodes 3)
    rk_sim_seed(replace_after_timeout 2)
    rk_sim_seed(frozen_leader_is_removed 22)
    rk_sim_seed(relay_is_leaving 33 --nodes 5)
    rk_sim_seed(stuck_disk_fills 35)
    rk_sim_seed(resend_after_pause 84)
    rk_sim_seed(leader_has_old_table 10 --nodes 5)
    add_test(NAME sim_soak COMMAND sim --days 2)
    add_test(NAME sim_soak_long
        COMMAND sh -c "exec \"$0\" --days $((5 * \${RUKUN_TEST_SCALE:-1}))" $<TARGET_FILE:sim>)
    set_tests_properties(sim_soak_long PROPERTIES LABELS long TIMEOUT 0)
    rk_long_seeds(sim_long sim 1001 90)
    set_tests_properties(sim sim_replay PROPERTIES LABELS sim TIMEOUT 1800)
    set_tests_properties(sim_soak PROPERTIES LABELS "sim;full" TIMEOUT 1800)
    add_test(NAME sim_members COMMAND sim --members --seeds ${member_seeds})
    rk_long_seeds(sim_members_long sim 1001 30 --members)
    set_tests_properties(sim_members PROPERTIES LABELS sim TIMEOUT 900)
    add_test(NAME sim_overload COMMAND sim --overload --seeds ${overload_seeds})
    add_test(NAME sim_overload_replay COMMAND sim --overload --seed 1 --repeat)
    rk_long_seeds(sim_overload_long sim 1001 90 --overload)
    set_tests_properties(sim_overload sim_overload_replay PROPERTIES LABELS sim TIMEOUT 900)
    add_test(NAME sim_impaired COMMAND sim --impaired --seeds ${impaired_seeds})
    rk_long_seeds(sim_impaired_long sim 13 60 --impaired)
    set_tests_properties(sim_impaired PROPERTIES LABELS sim TIMEOUT 900)
    # The longest begin first, so that both processors are busy to the end.
    set_tests_properties(sim PROPERTIES COST 1000)
endif()
