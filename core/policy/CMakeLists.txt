rk_library(rk_policy SOURCES admission.c finished_sets.c pressure.c verdict.c DEPENDS rk_base)
