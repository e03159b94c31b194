rk_library(rk_policy SOURCES admission.c bucket.c finished_sets.c pressure.c verdict.c DEPENDS rk_base)
