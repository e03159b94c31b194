if(NOT RK_TESTS)
    return()
endif()

rk_test_library(rk_api_samples SOURCES body.c sample_reply.c DEPENDS rk_api)
foreach(module table operations request rights bounds hostile log reply value docs)
    rk_test(test_api_${module} SOURCES test_${module}.c DEPENDS rk_api_samples)
    target_compile_definitions(test_api_${module} PRIVATE
        RK_DOCS_DIR="${PROJECT_SOURCE_DIR}/docs" RK_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
endforeach()
rk_test(test_api_json SOURCES test_json.c DEPENDS rk_api PkgConfig::JANSSON)
add_test(NAME test_api_bad_rows
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_bad_rows.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}/core)
set_tests_properties(test_api_bad_rows PROPERTIES LABELS unit)
