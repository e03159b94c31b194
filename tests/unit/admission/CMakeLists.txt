rk_test(test_admission SOURCES test_admission.c DEPENDS rk_admission)
