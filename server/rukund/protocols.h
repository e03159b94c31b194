/* protocols.h - the table of the protocols that a node serves. */
#ifndef RK_RUKUND_PROTOCOLS_H
#define RK_RUKUND_PROTOCOLS_H

#include "rukund/config/config.h"
#include "rukund/listener/listener.h"

/* Binds the port of each enabled protocol. Returns false after logging the reason. */
bool rk_protocols_bind(struct rk_listeners *listeners, const struct rk_config *config);
#endif
