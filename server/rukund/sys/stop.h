/* stop.h - receives SIGTERM and SIGINT, and limits the duration of the shutdown.
 *
 * A hung disk can block the event loop, or a thread that the shutdown waits for. A separate
 * thread therefore takes the signals, and ends the process when the time is up. */
#ifndef RK_RUKUND_STOP_H
#define RK_RUKUND_STOP_H

#include "rukund/sys/log.h"

struct event_base;
struct rk_stop;

/* `signaled` runs on the event loop for each signal. The calling thread blocks both signals
 * from now on, and all others must too. RK_ENOMEM, RK_EIO. */
RK_MUST_CHECK enum rk_status rk_stop_new(struct rk_stop **out, struct event_base *base,
                                         const struct rk_log *log,
                                         void (*signaled)(void *context, int number),
                                         void *context);
/* Call it after the last disk access, and before the base is freed. NULL is fine. */
void rk_stop_free(struct rk_stop *stop);
#endif
