# rukun: the command-line tool, on the public header and core/base.
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)

add_executable(rukun cache.c certs.c certs_files.c certs_make.c cluster.c complete.c guard.c help.c
               http.c lines.c lock.c main.c mask.c once.c options.c output.c queue.c
               screen.c snapshot.c spawn.c token.c top.c tree.c value.c worker.c)
target_link_libraries(rukun
    PRIVATE rk_flags rk_base rk_commit rk_api rk_pem rukun_client PkgConfig::JANSSON PkgConfig::OPENSSL)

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

# What people do with it at a terminal.
target_sources(rukun PRIVATE bench.c connection.c diagnosis.c diagnosis_node.c diagnosis_tls.c
               doctor.c probe.c progress.c survey.c)
target_sources(rukun PRIVATE cell.c manual.c manual_markdown.c manual_roff.c table.c view.c
               view_cluster.c view_failures.c view_generic.c)
target_link_libraries(rukun PRIVATE Threads::Threads)
