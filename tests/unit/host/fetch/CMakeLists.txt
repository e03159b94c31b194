add_library(rk_host_fetch_fixture STATIC fixture.c)
target_link_libraries(rk_host_fetch_fixture PRIVATE rk_flags PUBLIC rk_host_cluster)
foreach(test catch_up repair)
    rk_test(test_host_fetch_${test} SOURCES test_${test}.c DEPENDS rk_host_fetch_fixture TIMEOUT 300)
endforeach()
rk_heavy_tests(test_host_fetch_catch_up)
# A power cut at every file operation of an adoption.
add_test(NAME test_host_fetch_repair_all COMMAND test_host_fetch_repair)
set_tests_properties(test_host_fetch_repair_all PROPERTIES
    LABELS long ENVIRONMENT RK_POWER_STEP=1 TIMEOUT 0)
