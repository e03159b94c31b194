# rukund: libevent, sockets and threads around rk_host.
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)
pkg_check_modules(EVENT REQUIRED IMPORTED_TARGET libevent_core libevent_extra)

# The page for operators is compiled in; the later scripts use the earlier ones.
set(ui_folder ${PROJECT_SOURCE_DIR}/server/ui)
set(ui_scripts text dom api plots topics messages locks caches nodes audit overview main)
set(ui_files ${ui_folder}/index.html ${ui_folder}/style.css)
foreach(part ${ui_scripts})
    list(APPEND ui_files ${ui_folder}/${part}.js)
endforeach()
set(ui_source ${CMAKE_CURRENT_BINARY_DIR}/ui_page.c)
add_custom_command(OUTPUT ${ui_source}
    COMMAND ${CMAKE_COMMAND} -DFOLDER=${ui_folder} "-DSCRIPTS=${ui_scripts}" -DOUTPUT=${ui_source}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS ${ui_files} ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake VERBATIM)

# A library beside the program, so that tests reach its parts.
add_library(rk_rukund STATIC
    auth/access.c auth/access_calls.c auth/access_delegate.c auth/access_filter.c auth/access_first.c auth/access_limits.c
    auth/access_mask.c auth/access_names.c auth/access_notes.c auth/access_own.c
    sys/address.c sys/alarm.c net/answers.c sys/background.c commands/backups.c http/body_text.c runtime/calls.c config/config.c config/config_file.c
    config/config_names.c config/config_pages.c config/config_reference.c metrics/metrics_catalog.c config/settings_docs.c
    config/config_print.c config/config_tls.c sys/convert.c sys/disk.c runtime/documents.c engine/engine_embedded.c engine/engine_redis.c http/etags.c runtime/events.c sys/hide.c http/http.c
    http/http_answer.c http/http_backup.c http/http_browser.c http/http_cache.c
    http/http_call.c http/http_connection.c http/http_error.c http/http_events.c http/http_fields.c http/http_head.c http/http_login.c http/http_message.c http/http_page.c
    http/http_raw.c http/http_read.c http/http_tls.c commands/inspect.c listener/listen.c engine/lock_args.c engine/lock_store.c sys/log.c http/media.c sys/memory.c
    sys/memory_limit.c metrics/metrics.c commands/migrate.c commands/migrate_file.c peer/peers.c peer/peers_in.c rpc/rpc.c rpc/rpc_events.c rpc/rpc_hello.c rpc/rpc_listen.c rpc/rpc_rights.c
    rpc/rpc_message.c rpc/rpc_read.c rpc/rpc_write.c listener/secure.c config/settings.c listener/strangers.c net/stream.c net/tls.c net/tls_link.c
    net/wire.c worker.c ${ui_source})
target_sources(rk_rukund PRIVATE net/buffers.c runtime/call_log.c metrics/callers.c runtime/calls_held.c http/http_buffers.c http/http_trace.c http/http_value.c metrics/figures.c metrics/metrics_open.c
    metrics/metrics_state.c runtime/pressure.c runtime/metrics_page.c net/reactor.c auth/call.c sys/problem.c sys/trim.c turn.c)
target_include_directories(rk_rukund PUBLIC ${PROJECT_SOURCE_DIR}/server)
target_compile_definitions(rk_rukund PUBLIC RK_VERSION="${PROJECT_VERSION}")
target_link_libraries(rk_rukund
    PRIVATE rk_flags
    PUBLIC rk_redis_migrate rk_store rk_redis_caches rk_host rk_storage rk_api rk_pem rk_base PkgConfig::EVENT PkgConfig::OPENSSL Threads::Threads)

# What the page and the tool ask for.
target_sources(rk_rukund PRIVATE engine/search.c engine/redis_events.c engine/redis_metrics.c)

# The data directory: backups, guards and recovery.
target_sources(rk_rukund PRIVATE commands/backup_file.c sys/crash_loop.c sys/data_dir.c commands/read_only_fs.c commands/recover.c)

add_executable(rukund main.c)
target_link_libraries(rukund PRIVATE rk_flags rk_rukund rk_commit)
set_target_properties(rukund PROPERTIES ENABLE_EXPORTS ON)
set_target_properties(rukund rk_rukund rk_host rk_storage rk_state rk_raft rk_ring rk_api rk_base
    PROPERTIES RK_IS_OF_NODE TRUE)
include(GNUInstallDirs)

# What an installed node comes with, made from the table of settings.
set(texts ${CMAKE_CURRENT_BINARY_DIR}/texts)
file(MAKE_DIRECTORY ${texts})
add_custom_command(
    OUTPUT ${texts}/rukund.8 ${texts}/rukund.conf
    COMMAND rukund --print-man > ${texts}/rukund.8
    COMMAND rukund --print-config > ${texts}/rukund.conf
    DEPENDS rukund VERBATIM)
add_custom_target(rukund_texts ALL DEPENDS ${texts}/rukund.8)

install(TARGETS rukund RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${texts}/rukund.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(FILES ${texts}/rukund.conf DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/rukun/examples)
