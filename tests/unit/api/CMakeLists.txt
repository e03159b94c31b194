if(NOT RK_TESTS)
    return()
endif()

rk_test_library(rk_api_samples SOURCES body.c sample_reply.c DEPENDS rk_api)
foreach(module outbox table operations request rights bounds hostile log reply value msgpack codec docs
    fingerprint)
    rk_test(test_api_${module} SOURCES test_${module}.c DEPENDS rk_api_samples)
    target_compile_definitions(test_api_${module} PRIVATE
        RK_DOCS_DIR="${PROJECT_SOURCE_DIR}/docs" RK_TEST_DIR="${CMAKE_CURRENT_SOURCE_DIR}")
endforeach()

# The same code with a larger table, whose files hide the two in core/api.
get_target_property(sources rk_api SOURCES)
list(FILTER sources EXCLUDE REGEX ^docs/)
list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/core/api/)
get_target_property(libraries rk_api INTERFACE_LINK_LIBRARIES)
rk_library(rk_api_wide SOURCES ${sources} DEPENDS ${libraries})
target_include_directories(rk_api_wide BEFORE PUBLIC wide)
rk_test_library(rk_api_wide_samples SOURCES body.c sample_reply.c
    DEPENDS rk_api_wide)
rk_test(test_api_wide_fields SOURCES test_wide_fields.c DEPENDS rk_api_wide_samples)
foreach(module log request)
    rk_test(test_api_wide_${module} SOURCES test_${module}.c DEPENDS rk_api_wide_samples)
endforeach()

rk_test(test_api_json SOURCES test_json.c DEPENDS rk_api PkgConfig::JANSSON)

# The fixture compiles the locale from the sources in the package locales.
rk_test(test_api_locale SOURCES test_locale.c DEPENDS rk_api)
add_test(NAME make_locale COMMAND localedef -i ps_AF -f UTF-8 ${CMAKE_CURRENT_BINARY_DIR}/ps_AF)
set_tests_properties(make_locale PROPERTIES FIXTURES_SETUP locale LABELS unit)
set_tests_properties(test_api_locale PROPERTIES FIXTURES_REQUIRED locale
    ENVIRONMENT LOCPATH=${CMAKE_CURRENT_BINARY_DIR})

add_test(NAME test_api_bad_rows
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_bad_rows.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}/core)
set_tests_properties(test_api_bad_rows PROPERTIES LABELS unit)

# The state machine version of the last release.
set(releases ${PROJECT_SOURCE_DIR}/tests/compat/released/releases.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${releases})
file(STRINGS ${releases} rows)
list(GET rows -1 last_release)
separate_arguments(last_release UNIX_COMMAND "${last_release}")
list(GET last_release 2 released_version)
target_compile_definitions(test_api_operations PRIVATE RELEASED_VERSION=${released_version})
