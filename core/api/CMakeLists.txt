pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET GLOBAL jansson)

rk_library(rk_api
    SOURCES
        table.c reply_table.c fault.c position.c delivery_id.c cache_policy.c
        in_json.c json.c json_text.c json_number.c in_msgpack.c msgpack_keys.c scan.c
        out.c real.c base64.c value.c
        request_read.c request_check.c request_write.c request_log.c
        reply_read.c reply_write.c reply_log.c lines.c found.c kept.c rights.c
        schema.c schema_documents.c schema_released.c schema_routes.c schema_problem.c
        operation_docs.c markdown.c print.c print_errors.c print_reference.c engines.c
    DEPENDS rk_base PkgConfig::JANSSON m)

add_executable(rk_api_docs api_docs.c)
target_link_libraries(rk_api_docs PRIVATE rk_flags rk_api)
