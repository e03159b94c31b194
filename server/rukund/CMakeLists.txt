# rukund: libevent, sockets and threads around rk_host.
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)
pkg_check_modules(EVENT REQUIRED IMPORTED_TARGET libevent_core)

# Sanitizers bring their own allocator.
option(RK_JEMALLOC "Link rukund with jemalloc" ON)
set(heap_source sys/heap_libc.c)
set(heap_library "")
if(RK_JEMALLOC AND NOT RK_SANITIZE AND NOT RK_FUZZ)
    pkg_search_module(JEMALLOC QUIET IMPORTED_TARGET jemalloc>=5.2 libjemalloc>=5.2)
    if(NOT JEMALLOC_FOUND)
        message(FATAL_ERROR "jemalloc 5.2 or later was not found. Install it, or pass "
                            "-DRK_JEMALLOC=OFF to use the C library's allocator.")
    endif()
    set(heap_source sys/bare_blobs.c sys/heap_jemalloc.c)
    set(heap_library PkgConfig::JEMALLOC)
endif()
if(RK_SANITIZE OR RK_FUZZ)
    set_source_files_properties(sys/memory.c PROPERTIES COMPILE_DEFINITIONS RK_SANITIZED)
endif()

# The page for operators is compiled in; the later scripts use the earlier ones.
set(ui_folder ${PROJECT_SOURCE_DIR}/server/ui)
set(ui_scripts text series dom api charts waits topics consumers subscriptions scan tasks
    messages search controls tenants message_list finished
    jobs jobsets schedules locks caches limits nodes audit overview main)
set(ui_files ${ui_folder}/index.html ${ui_folder}/style.css
    ${PROJECT_SOURCE_DIR}/core/api/topic_settings.def)
foreach(part ${ui_scripts})
    list(APPEND ui_files ${ui_folder}/${part}.js)
endforeach()
set(ui_source ${CMAKE_CURRENT_BINARY_DIR}/ui_page.c)
add_custom_command(OUTPUT ${ui_source}
    COMMAND ${CMAKE_COMMAND} -DFOLDER=${ui_folder} "-DSCRIPTS=${ui_scripts}" -DOUTPUT=${ui_source}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS ${ui_files} ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake VERBATIM)

# One library per directory, lowest layer first. A test links only the layers that it needs.
function(rukund_library name)
    rk_library(${name} ${ARGN})
    target_include_directories(${name} PUBLIC ${PROJECT_SOURCE_DIR}/server)
    target_compile_definitions(${name} PUBLIC RK_VERSION="${PROJECT_VERSION}")
    set_target_properties(${name} PROPERTIES RK_IS_OF_NODE TRUE)
endfunction()

rukund_library(rk_rukund_sys
    SOURCES sys/address.c sys/alarm.c sys/background.c sys/convert.c sys/cpu.c sys/crash_loop.c
        sys/data_dir.c sys/disk.c sys/hide.c sys/log.c sys/memory.c sys/memory_limit.c
        sys/log_output.c sys/problem.c sys/readiness.c sys/stop.c sys/thread.c sys/zoneinfo.c
        ${heap_source}
    DEPENDS rk_policy rk_cron rk_storage rk_api PkgConfig::EVENT Threads::Threads
        ${heap_library})
rukund_library(rk_rukund_config
    SOURCES config/config.c config/config_file.c config/config_names.c config/config_pages.c
        config/config_print.c config/config_reference.c config/config_tls.c config/settings.c
        config/settings_docs.c config/config_sqs.c config/config_standalone.c
        config/config_bootstrap.c
    DEPENDS rk_rukund_sys rk_redis)
rukund_library(rk_rukund_net
    SOURCES net/answers.c net/buffers.c net/gate.c net/reactor.c net/stream.c net/tls.c
        net/tls_check.c net/tls_link.c net/wire.c
    DEPENDS rk_rukund_sys rk_pem PkgConfig::OPENSSL)
rukund_library(rk_rukund_metrics
    SOURCES metrics/backlog_usage.c metrics/callers.c metrics/figures.c metrics/metrics.c
        metrics/metrics_catalog.c metrics/metrics_open.c metrics/metrics_state.c
    DEPENDS rk_rukund_sys rk_host)
rukund_library(rk_rukund_engine
    SOURCES engine/engine_embedded.c engine/engine_redis.c engine/lock_args.c engine/lock_store.c
        engine/redis_caches.c engine/redis_durability.c
        engine/redis_events.c engine/redis_feed.c engine/redis_health.c
        engine/redis_locks.c engine/redis_metrics.c engine/redis_queues.c engine/redis_routes.c
        engine/search.c
    DEPENDS rk_rukund_metrics rk_rukund_net rk_rukund_config rk_store rk_redis_caches)
rukund_library(rk_rukund_auth
    SOURCES auth/access.c auth/access_age.c
        auth/access_calls.c auth/access_delegate.c auth/access_filter.c
        auth/access_first.c auth/access_limits.c auth/access_mask.c auth/access_names.c
        auth/access_notes.c auth/access_own.c auth/access_keys.c auth/access_waits.c
        auth/call.c auth/keys.c auth/secret_file.c
    DEPENDS rk_rukund_metrics rk_rukund_net rk_rukund_config)
rukund_library(rk_rukund_runtime
    SOURCES runtime/call_log.c runtime/calls.c runtime/calls_held.c runtime/documents.c
        runtime/calls_age.c runtime/calls_waits.c
        runtime/refusals.c runtime/consumers.c runtime/defrag.c runtime/history.c runtime/scans.c
        runtime/end_sync.c runtime/events.c runtime/metrics_page.c runtime/pressure.c runtime/replay_meter.c
        runtime/findings.c ${ui_source}
    DEPENDS rk_rukund_auth rk_rukund_engine rk_broker rk_diagnosis)
rukund_library(rk_rukund_listener
    SOURCES listener/connection.c listener/listener.c listener/secure.c listener/unauthenticated.c
    DEPENDS rk_rukund_runtime)
rukund_library(rk_rukund_peer
    SOURCES peer/claims.c peer/handshake.c peer/peers.c peer/peers_in.c peer/source.c
    DEPENDS rk_rukund_listener rk_dns)
rukund_library(rk_rukund_rpc
    SOURCES rpc/rpc.c rpc/rpc_events.c rpc/rpc_hello.c rpc/rpc_listen.c rpc/rpc_message.c
        rpc/rpc_read.c rpc/rpc_rights.c rpc/rpc_write.c
    DEPENDS rk_rukund_listener)
include(${PROJECT_SOURCE_DIR}/cmake/llhttp.cmake)
rukund_library(rk_rukund_http
    SOURCES http/credentials.c http/etags.c http/http.c http/http_answer.c
        http/http_backup.c http/http_browser.c http/http_cache.c http/http_call.c
        http/http_connection.c http/http_events.c http/http_fields.c http/http_login.c
        http/http_message.c http/http_page.c http/http_raw.c http/http_read.c http/http_response.c
        http/http_diagnosis.c http/http_trace.c http/http_unreadable.c
        http/http_value.c http/media.c http/parser.c
    DEPENDS rk_rukund_listener rk_llhttp)
add_subdirectory(sqs)
rukund_library(rk_rukund_commands
    SOURCES commands/backup_file.c commands/backups.c commands/inspect.c commands/migrate.c
        commands/migrate_file.c commands/read_only_fs.c commands/recover.c
        commands/inspect_backlog.c commands/migrate_ids.c commands/progress.c commands/salvage.c
        commands/migrate_numbers.c commands/segments.c commands/sources.c
    DEPENDS rk_rukund_sys rk_host rk_redis_migrate)
rukund_library(rk_rukund
    SOURCES budget.c data_checks.c host_io.c iteration.c protocols.c reload.c remedy.c
        wiring.c worker.c
    DEPENDS rk_rukund_commands rk_rukund_http rk_rukund_rpc rk_rukund_peer rk_rukund_sqs)

add_executable(rukund main.c)
target_link_libraries(rukund PRIVATE rk_flags rk_rukund rk_commit)
set_target_properties(rukund PROPERTIES ENABLE_EXPORTS ON)
set_target_properties(rukund rk_broker rk_host rk_storage rk_state rk_raft rk_ring rk_api rk_base
    rk_cron rk_policy PROPERTIES RK_IS_OF_NODE TRUE)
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
