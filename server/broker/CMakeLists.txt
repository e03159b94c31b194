rk_library(rk_broker
    SOURCES
        broker.c requests.c
    DEPENDS rk_base rk_api rk_state rk_host)
