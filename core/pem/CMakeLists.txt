# Certificates, keys and tokens as files, for the server and the clients.
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)

rk_library(rk_pem SOURCES pem.c pem_file.c pem_use.c revocation.c trust.c DEPENDS rk_base)
target_link_libraries(rk_pem PUBLIC PkgConfig::OPENSSL)
