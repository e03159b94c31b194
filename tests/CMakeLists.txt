foreach(tier support unit golden script sim generative fuzz client cluster redis page)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${tier}/CMakeLists.txt)
        add_subdirectory(${tier})
    endif()
endforeach()
# The target tests/bench/all builds these.
add_subdirectory(bench EXCLUDE_FROM_ALL)
