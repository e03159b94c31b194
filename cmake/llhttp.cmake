# The target rk_llhttp provides the HTTP parser. Debian 13 and most other systems have it as a
# library. Debian 12 ships its C sources in the package node-llhttp, and they are compiled here.
include_guard(GLOBAL)

pkg_search_module(LLHTTP QUIET IMPORTED_TARGET GLOBAL libllhttp>=8.1 llhttp>=8.1)
if(LLHTTP_FOUND)
    add_library(rk_llhttp ALIAS PkgConfig::LLHTTP)
    return()
endif()

find_path(RK_LLHTTP_SOURCE_DIR llhttp.c PATHS /usr/share/llhttp NO_DEFAULT_PATH)
find_path(RK_LLHTTP_INCLUDE_DIR llhttp.h PATHS /usr/share/include/llhttp NO_DEFAULT_PATH)
if(NOT RK_LLHTTP_SOURCE_DIR OR NOT RK_LLHTTP_INCLUDE_DIR)
    message(FATAL_ERROR "llhttp 8.1 or later was not found. Install libllhttp-dev, or node-llhttp "
                        "on Debian 12.")
endif()
add_library(rk_llhttp STATIC
    ${RK_LLHTTP_SOURCE_DIR}/api.c ${RK_LLHTTP_SOURCE_DIR}/http.c ${RK_LLHTTP_SOURCE_DIR}/llhttp.c)
target_include_directories(rk_llhttp SYSTEM PUBLIC ${RK_LLHTTP_INCLUDE_DIR})
