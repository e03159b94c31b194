pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET GLOBAL jansson)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET GLOBAL openssl)

# Version 6 renamed the module and the library. Its pkg-config file can name directories that do
# not exist, as on Debian 13, so the files are looked up here.
pkg_search_module(MSGPACK QUIET msgpack-c msgpack)
find_path(RK_MSGPACK_INCLUDE_DIR msgpack.h REQUIRED
    HINTS ${MSGPACK_INCLUDE_DIRS} ${MSGPACK_PREFIX}/include)
find_library(RK_MSGPACK_LIBRARY NAMES ${MSGPACK_LIBRARIES} msgpack-c msgpackc REQUIRED
    HINTS ${MSGPACK_LIBRARY_DIRS} ${MSGPACK_PREFIX}/lib)
add_library(rk_msgpack INTERFACE IMPORTED GLOBAL)
target_include_directories(rk_msgpack INTERFACE ${RK_MSGPACK_INCLUDE_DIR})
target_link_libraries(rk_msgpack INTERFACE ${RK_MSGPACK_LIBRARY})

rk_library(rk_api
    SOURCES
        delivery_id.c engines.c fault.c jobset.c lines.c rights.c table.c
        contracts/cache_policy.c contracts/outbox.c contracts/selection.c contracts/waiting.c
        log/fingerprint.c log/kept.c log/reply_log.c log/request_log.c
        encoding/in_json.c encoding/json.c encoding/json_text.c encoding/json_number.c
        encoding/in_msgpack.c encoding/msgpack_keys.c encoding/pack.c encoding/unpack.c
        encoding/out.c encoding/real.c encoding/base64.c encoding/value.c encoding/position.c
        encoding/request_read.c encoding/request_check.c encoding/request_write.c
        encoding/reply_read.c encoding/reply_write.c encoding/found.c encoding/filter.c
        encoding/codec_read.c encoding/codec_write.c encoding/reply_table.c encoding/scan.c
        encoding/unreadable.c
        docs/schema.c docs/schema_documents.c docs/schema_routes.c
        docs/schema_problem.c docs/operation_docs.c docs/markdown.c docs/print.c
        docs/print_errors.c docs/print_reference.c
    DEPENDS rk_base PkgConfig::JANSSON PkgConfig::OPENSSL rk_msgpack m)

add_executable(rk_api_docs docs/api_docs.c)
target_link_libraries(rk_api_docs PRIVATE rk_flags rk_api)
