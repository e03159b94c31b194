rk_library(rk_admission SOURCES admission.c DEPENDS rk_base)
