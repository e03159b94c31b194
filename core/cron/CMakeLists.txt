rk_library(rk_cron SOURCES civil.c cron_next.c cron_parse.c zone.c zone_rule.c DEPENDS rk_base)
