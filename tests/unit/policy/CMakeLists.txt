rk_test(test_admission SOURCES test_admission.c DEPENDS rk_policy)
rk_test(test_verdict SOURCES test_verdict.c DEPENDS rk_policy)
rk_test(test_finished_sets SOURCES test_finished_sets.c DEPENDS rk_policy)
