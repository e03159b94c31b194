add_library(rk_storage_driver STATIC driver.c)
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
target_link_libraries(rk_storage_driver PRIVATE rk_flags PUBLIC rk_memfs PkgConfig::CMOCKA)

rk_test(storage_wal_crash_test SOURCES test_wal_crash.c DEPENDS rk_storage_driver TIMEOUT 300)
if(RK_FUZZ) # sanitizers take eight times as long
    set_tests_properties(storage_wal_crash_test PROPERTIES ENVIRONMENT RK_SEEDS=1)
endif()
rk_test(storage_wal_test SOURCES test_wal.c DEPENDS rk_storage_driver)
rk_test(storage_wal_damage_test SOURCES test_wal_damage.c DEPENDS rk_storage_driver TIMEOUT 120)
rk_test(storage_wal_end_test SOURCES test_wal_end.c DEPENDS rk_storage_driver TIMEOUT 120)
rk_test(storage_entry_log_test SOURCES test_entry_log.c DEPENDS rk_storage_driver)
rk_test(storage_snapshot_test SOURCES test_snapshot.c DEPENDS rk_storage_driver)
rk_test(storage_backup_test SOURCES test_backup.c DEPENDS rk_storage_driver)
rk_test(storage_fs_test SOURCES test_fs.c DEPENDS rk_storage_driver)
rk_test(storage_write_back_test SOURCES test_write_back.c DEPENDS rk_storage_driver)
rk_test(storage_wal_threads_test SOURCES test_wal_threads.c DEPENDS rk_storage Threads::Threads
    LABELS unit threads)
rk_test(storage_backlog_file_test SOURCES test_backlog_file.c DEPENDS rk_storage_driver)
