/* routes.h - shared by routes.c, which changes routes, and repair.c, which reinstalls them.
 */
#ifndef RK_BROKER_ROUTES_H
#define RK_BROKER_ROUTES_H

#include "broker/module.h"
#include "state/routes.h"

/* Sends a topic's routes from the local replica of group 0 to the engine. Returns the
 * result of rk_broker_send. */
RK_MUST_CHECK uint64_t rk_routes_install(struct rk_broker *broker,
                                         const struct rk_routes_view *routes,
                                         uint64_t deadline_ms, rk_broker_done done,
                                         void *context);
#endif
