if(NOT RK_TESTS)
    return()
endif()
add_executable(script_runner
    confchange_script.c
    datadriven.c
    env.c
    env_print.c
    interaction_script.c
    main.c
    own_commands.c
    quorum_script.c
    store.c)
rk_test_code(script_runner)
target_link_libraries(script_runner PRIVATE rk_flags rk_raft_describe)
target_include_directories(script_runner PRIVATE ${PROJECT_SOURCE_DIR}/tests/model)
target_compile_definitions(script_runner PRIVATE
    SCRIPT_FOLDER="${PROJECT_SOURCE_DIR}/build/conformance/etcd-raft"
    SCRIPT_DEVIATIONS="${CMAKE_CURRENT_SOURCE_DIR}/deviations.txt")
add_test(NAME script_raft COMMAND script_runner)
add_test(NAME script_golden COMMAND script_runner ${CMAKE_CURRENT_SOURCE_DIR}/golden)
set_tests_properties(script_golden PROPERTIES LABELS script TIMEOUT 60)
set_tests_properties(script_raft PROPERTIES LABELS traces SKIP_RETURN_CODE 77 TIMEOUT 120)
