# One folder a module of core; each declares its tests with rk_test().
foreach(module base pem api policy cron ring raft state storage host broker rukund client redis)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${module}/CMakeLists.txt)
        add_subdirectory(${module})
    endif()
endforeach()
