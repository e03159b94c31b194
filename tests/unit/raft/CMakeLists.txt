rk_test_library(rk_raft_cluster SOURCES cluster.c ${PROJECT_SOURCE_DIR}/tests/model/script/store.c
    DEPENDS rk_raft)
target_include_directories(rk_raft_cluster PUBLIC ${PROJECT_SOURCE_DIR}/tests/model ${CMAKE_CURRENT_SOURCE_DIR})
foreach(part election replication appends reads membership snapshot wire random
             memory outdated window suspend)
    if(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/test_${part}.c)
        continue()
    endif()
    rk_test(test_raft_${part} SOURCES test_${part}.c DEPENDS rk_raft_cluster)
endforeach()
