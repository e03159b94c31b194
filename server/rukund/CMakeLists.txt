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
    access.c access_calls.c access_delegate.c access_filter.c access_first.c access_limits.c
    access_mask.c access_names.c access_notes.c access_own.c
    address.c alarm.c answers.c background.c backups.c body_text.c calls.c config.c config_file.c
    config_names.c config_pages.c config_reference.c metrics_catalog.c settings_docs.c
    config_print.c config_tls.c convert.c disk.c documents.c engine_embedded.c engine_redis.c etags.c events.c hide.c http.c
    http_answer.c http_backup.c http_browser.c http_cache.c
    http_call.c http_connection.c http_error.c http_events.c http_fields.c http_head.c http_login.c http_message.c http_page.c
    http_raw.c http_read.c http_tls.c inspect.c listen.c lock_args.c lock_store.c log.c media.c memory.c
    memory_limit.c metrics.c migrate.c migrate_file.c peers.c peers_in.c rpc.c rpc_events.c rpc_hello.c rpc_listen.c rpc_rights.c
    rpc_message.c rpc_read.c rpc_write.c secure.c settings.c strangers.c stream.c tls.c tls_link.c
    wire.c worker.c ${ui_source})
target_sources(rk_rukund PRIVATE buffers.c call_log.c callers.c calls_held.c http_buffers.c http_trace.c http_value.c figures.c metrics_open.c
    metrics_state.c room.c trim.c turn.c)
target_include_directories(rk_rukund PUBLIC ${PROJECT_SOURCE_DIR}/server)
target_compile_definitions(rk_rukund PUBLIC RK_VERSION="${PROJECT_VERSION}")
target_link_libraries(rk_rukund
    PRIVATE rk_flags
    PUBLIC rk_redis_migrate rk_store rk_redis_caches rk_host rk_storage rk_api rk_pem rk_base PkgConfig::EVENT PkgConfig::OPENSSL Threads::Threads)

# What the page and the tool ask for.
target_sources(rk_rukund PRIVATE search.c redis_events.c redis_metrics.c)

# The data directory: backups, guards and recovery.
target_sources(rk_rukund PRIVATE backup_file.c crash_loop.c data_dir.c read_only_fs.c recover.c)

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
