pkg_check_modules(DNS_EVENT REQUIRED IMPORTED_TARGET libevent_core)
find_package(Threads REQUIRED)

rk_library(rk_dns SOURCES lookup.c DEPENDS rk_base PkgConfig::DNS_EVENT Threads::Threads)
target_include_directories(rk_dns PUBLIC ${PROJECT_SOURCE_DIR}/server)
