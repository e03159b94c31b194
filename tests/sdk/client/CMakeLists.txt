# Programs on librukun that pytest runs against a cluster (tests/api/protocols/test_client.py).
if(TARGET rukun_client AND RK_TESTS)
    foreach(name IN ITEMS stress async jobs)
        add_executable(client_${name} ${name}.c)
        target_link_libraries(client_${name} PRIVATE rk_flags rukun_client)
        add_dependencies(threaded client_${name})
    endforeach()
endif()
