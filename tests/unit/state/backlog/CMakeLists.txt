# Cold messages. tests/model/generative/backlog compares their behavior with that of hot ones.
rk_test_library(rk_cold_bench SOURCES cold_bench.c DEPENDS rk_state_bench rk_memory_store)

foreach(name IN ITEMS faults memory segments)
    rk_test(test_state_backlog_${name} SOURCES test_${name}.c DEPENDS rk_cold_bench)
endforeach()
