pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
add_library(rk_host_tools STATIC fake_store.c load.c watch_fs.c)
target_link_libraries(rk_host_tools PRIVATE rk_flags PUBLIC rk_host rk_memfs PkgConfig::CMOCKA)
add_library(rk_host_cluster STATIC cluster.c)
target_link_libraries(rk_host_cluster PRIVATE rk_flags PUBLIC rk_host_tools)

foreach(test backlog backup_stalls birth calls copies crowds frames waits members member_order majority strangers faults restore snapshots soak versions pressure
             damage keeper fills feed pace placement read_index readiness rest steps guarantees abandoned isolation store_leader timers watches hand_over)
    rk_test(test_host_${test} SOURCES test_${test}.c DEPENDS rk_host_cluster)
endforeach()
rk_test(test_host_backlog_backup SOURCES test_backlog_backup.c DEPENDS rk_host_cluster)
rk_test(test_host_fenced SOURCES test_fenced.c DEPENDS rk_host_cluster)
rk_test(test_host_records SOURCES memory/test_records.c DEPENDS rk_host_cluster)
rk_test(test_host_finished_sets SOURCES memory/test_finished_sets.c DEPENDS rk_host_cluster)
add_subdirectory(cold)
rk_test(test_host_limiters SOURCES test_limiters.c DEPENDS rk_host PkgConfig::CMOCKA)
add_subdirectory(fetch)
rk_test(test_host_power SOURCES test_power.c DEPENDS rk_host_cluster TIMEOUT 300)
rk_test(test_host_backlog_power SOURCES cold/test_power.c DEPENDS rk_host_cluster TIMEOUT 300)
rk_test(test_host_transfers SOURCES test_transfers.c DEPENDS rk_host_cluster TIMEOUT 300)
rk_test(test_host_starving SOURCES test_starving.c DEPENDS rk_host_cluster TIMEOUT 300)
if(RK_FUZZ)
    set_tests_properties(test_host_starving PROPERTIES ENVIRONMENT RK_STARVE_STEP=61)
endif()
# Each allocation; every day some of them, under sanitizers fewer.
# The step limits the time of long tests.
add_test(NAME test_host_starving_all COMMAND test_host_starving)
set_tests_properties(test_host_starving_all PROPERTIES
    LABELS long ENVIRONMENT RK_STARVE_STEP=1 TIMEOUT 0)
add_test(NAME test_host_power_all COMMAND test_host_power)
set_tests_properties(test_host_power_all PROPERTIES
    LABELS long ENVIRONMENT RK_POWER_STEP=1 TIMEOUT 0)

# The same promises with sessions and locks in a store beside the nodes.
add_library(rk_host_cluster_store STATIC cluster.c)
target_compile_definitions(rk_host_cluster_store PRIVATE CLUSTER_STORE)
target_link_libraries(rk_host_cluster_store PRIVATE rk_flags PUBLIC rk_host_tools)
foreach(test calls waits faults soak timers)
    rk_test(test_host_${test}_store SOURCES test_${test}.c DEPENDS rk_host_cluster_store)
endforeach()
# These two take a quarter of the unit tests' time, so they run with --full.
set_tests_properties(test_host_starving test_host_soak_store PROPERTIES COST 500 LABELS more_seeds)
foreach(test member_order starving soak soak_store power members restore snapshots placement
             transfers backlog_backup backlog_power majority)
    rk_heavy_tests(test_host_${test})
endforeach()

