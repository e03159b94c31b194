rk_test(test_cron_cron SOURCES test_cron.c DEPENDS rk_cron)

# For tests/deploy/frameworks/test_cronsim.py.
add_executable(cron_times cron_times.c)
target_link_libraries(cron_times PRIVATE rk_flags rk_cron)
