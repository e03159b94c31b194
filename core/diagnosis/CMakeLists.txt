# The rules behind GET /diagnosis. They do no I/O.
rk_library(rk_diagnosis SOURCES caches.c cluster.c data.c findings.c groups.c node.c refusals.c scan.c DEPENDS rk_api)
