rk_test(test_broker_firings SOURCES test_firings.c DEPENDS rk_broker)
