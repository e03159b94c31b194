if(NOT RK_TESTS)
    return()
endif()

rk_test_library(rk_api_samples SOURCES body.c sample_reply.c DEPENDS rk_api)
foreach(module table request rights bounds hostile log reply value docs)
    rk_test(test_api_${module} SOURCES test_${module}.c DEPENDS rk_api_samples)
    target_compile_definitions(test_api_${module} PRIVATE
        RK_DOCS_DIR="${PROJECT_SOURCE_DIR}/docs")
endforeach()
rk_test(test_api_json SOURCES test_json.c DEPENDS rk_api PkgConfig::JANSSON)
