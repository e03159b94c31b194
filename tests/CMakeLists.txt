# cmocka 2 deprecates assertions whose replacements Debian's cmocka 1.1 lacks. Version 2.0.1
# misspells the macro.
add_compile_definitions(CMOCKA_DISABLE_DEPRECATION_WARNINGS CMOCKA_DISABLE_DEPRECTATION_WARNINGS)

foreach(tier support unit compat/golden model/script model/sim model/generative model/fuzz
        model/twin sdk/client faults api/redis unit/page)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${tier}/CMakeLists.txt)
        add_subdirectory(${tier})
    endif()
endforeach()
# The target tests/bench/all builds these.
add_subdirectory(bench EXCLUDE_FROM_ALL)
