rk_library(rk_policy SOURCES admission.c pressure.c verdict.c DEPENDS rk_base)
