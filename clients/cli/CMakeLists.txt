# rukun: the command-line tool, on the public header and core/base.
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)

# The commands are at the top level and in jobs. They use the other subdirectories, and never
# the reverse.
add_executable(rukun
    bench.c cache.c certs.c check.c cluster.c complete.c diagnosis.c reachability.c
    doctor.c help.c lines.c lock.c main.c manual.c manual_markdown.c manual_roff.c mask.c once.c
    options.c output.c queue.c snapshot.c token.c top.c value.c view.c view_cluster.c
    usage.c view_failures.c view_generic.c worker.c
    backup/stream.c
    jobs/control.c
    jobs/failures.c jobs/jobset.c jobs/matches.c
    jobs/limit.c jobs/memory.c jobs/peek.c
    jobs/repair.c jobs/schedule.c
    jobs/tenant.c jobs/topic.c
    node/connection.c node/probe.c node/stop.c node/survey.c
    pki/certs_files.c pki/certs_make.c
    process/guard.c process/spawn.c process/tree.c
    terminal/cell.c terminal/progress.c terminal/screen.c terminal/table.c)
target_include_directories(rukun PRIVATE ..)
target_link_libraries(rukun PRIVATE rk_flags rk_base rk_commit rk_api rk_diagnosis rk_pem rukun_client
                      PkgConfig::JANSSON PkgConfig::OPENSSL Threads::Threads)

# What the tool says of itself, made from its own tables.
include(GNUInstallDirs)
set(texts ${CMAKE_CURRENT_BINARY_DIR}/texts)
file(MAKE_DIRECTORY ${texts})
add_custom_command(
    OUTPUT ${texts}/rukun.1 ${texts}/rukun ${texts}/_rukun ${texts}/rukun.fish
    COMMAND rukun man > ${texts}/rukun.1
    COMMAND rukun completion bash > ${texts}/rukun
    COMMAND rukun completion zsh > ${texts}/_rukun
    COMMAND rukun completion fish > ${texts}/rukun.fish
    DEPENDS rukun VERBATIM)
add_custom_target(rukun_texts ALL DEPENDS ${texts}/rukun.1)

install(TARGETS rukun RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${texts}/rukun.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${texts}/rukun DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
install(FILES ${texts}/_rukun DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions)
install(FILES ${texts}/rukun.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
