# A rukund with bugs in its state machine, for the tests of the recovery from such bugs.
if(TARGET rk_rukund)
    add_executable(rukund_faulty ${PROJECT_SOURCE_DIR}/server/rukund/main.c faulty.c)
    target_link_libraries(rukund_faulty PRIVATE rk_flags rk_rukund rk_commit)
    target_link_options(rukund_faulty PRIVATE
        LINKER:--wrap=rk_machine_apply,--wrap=rk_machine_new,--wrap=rk_machine_retire
        LINKER:--wrap=rk_host_open)
    set_target_properties(rukund_faulty PROPERTIES OUTPUT_NAME rukund)
    rk_test_code(rukund_faulty)
endif()
