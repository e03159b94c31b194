rk_test(test_broker_firings SOURCES test_firings.c DEPENDS rk_broker)
rk_test(test_broker_relief SOURCES test_relief.c DEPENDS rk_broker)
