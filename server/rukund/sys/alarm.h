/* alarm.h - wakes an event loop at a millisecond of boot time, or before.
 *
 * libevent's own timers go by a clock that moves once in 4 or 10 ms; its precise ones cost
 * a system call in each turn. This one costs one when it is moved forward or has rung. */
#ifndef RK_RUKUND_ALARM_H
#define RK_RUKUND_ALARM_H

#include "base/status.h"

#include <stdint.h>

struct event;
struct event_base;

struct rk_alarm {
    struct event *event; /* NULL: closed */
    uint64_t at_ms;      /* UINT64_MAX: not set */
    void (*rung)(void *context);
    void *context;
};

/* RK_EIO: no descriptor. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_alarm_open(struct rk_alarm *alarm, struct event_base *base,
                                           void (*rung)(void *context), void *context);
/* Also one that was zeroed and never opened. */
void rk_alarm_close(struct rk_alarm *alarm);
/* Rings once at at_ms of CLOCK_BOOTTIME, above 0, unless it is set to ring earlier. */
void rk_alarm_set(struct rk_alarm *alarm, uint64_t at_ms);
#endif
