# rk_host and rk_broker are the deterministic half of a node (no sockets, threads or clock);
# rk_redis talks to Redis and knows neither; rukund is the rest.
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/host/CMakeLists.txt)
    add_subdirectory(host)
endif()
add_subdirectory(broker)
rk_compile_quickly_with_sanitizers()
add_subdirectory(dns)
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/redis/CMakeLists.txt)
    add_subdirectory(redis)
endif()
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/rukund/CMakeLists.txt)
    add_subdirectory(rukund)
endif()
