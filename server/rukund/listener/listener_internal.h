/* listener_internal.h - shared by the files of this directory. */
#ifndef RK_RUKUND_LISTENER_INTERNAL_H
#define RK_RUKUND_LISTENER_INTERNAL_H

#include "rukund/listener/listener.h"

enum { RK_LISTENER_QUIET_US = 10000000 }; /* between two log lines about rejected clients */

/* Whether there is memory for another client connection. Logs if not. */
bool rk_listeners_have_memory(struct rk_listeners *listeners);
/* Whether a client may use this descriptor; -1: none is free. Logs if not. */
bool rk_listeners_admit_descriptor(struct rk_listeners *listeners, int fd);
/* Takes ownership of fd. */
void rk_connection_accept(struct rk_listener *listener, int fd);
void rk_connection_close(struct rk_connection *connection, bool is_lost);
/* Charges an accept, a close or a TLS handshake step to the iteration's time budget.
 * context is the struct rk_listeners. */
void rk_listeners_charge(void *context);

/* Applies the limits to a new connection. False, and logged: its address has too many. */
bool rk_unauthenticated_admit(struct rk_connection *connection, int fd);
/* Closes the connections whose first request is overdue. */
void rk_unauthenticated_expire(struct rk_listener *listener);
#endif
