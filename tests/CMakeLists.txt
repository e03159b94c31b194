foreach(tier support unit compat/golden model/script model/sim model/generative model/fuzz
        model/twin sdk/client faults api/redis unit/page)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${tier}/CMakeLists.txt)
        add_subdirectory(${tier})
    endif()
endforeach()
# The target tests/bench/all builds these.
add_subdirectory(bench EXCLUDE_FROM_ALL)
