/* reactor.h - the event base, and the time budget of the current event loop iteration.
 *
 * An iteration reads input until its budget is spent. Input that is still ready then comes
 * first in the next iteration. Loop thread only. */
#ifndef RK_RUKUND_REACTOR_H
#define RK_RUKUND_REACTOR_H

#include "rukund/net/stream.h"
#include "rukund/sys/clock.h"

struct evdns_base;

enum { RK_REACTOR_INPUT_US = 1500 }; /* the budget for requests and peer frames */

struct rk_reactor {
    struct event_base *base;
    struct evdns_base *dns;
    void (*begin)(void *context); /* called by the first touch of each iteration */
    void *context;
    uint64_t copy_wait_us;   /* the longest that a large copy is postponed */
    uint64_t start_us;       /* of the current or last iteration */
    size_t copy_size;        /* of the large copies in this iteration */
    uint64_t copy_iteration; /* before this one, only the host makes large copies */
    bool is_open;            /* the iteration has begun */
    bool is_late;            /* the iteration takes no more input */
    bool is_stopping;        /* a graceful shutdown is in progress */
    bool is_over;            /* no further iteration runs */
};

/* Begins the iteration if it has not begun. Call this before entering the host, whose clock
 * is set by `begin`. */
void rk_reactor_touch(struct rk_reactor *reactor);
/* Stops reading input if the budget is spent. now_us is from rk_clock_us. */
void rk_reactor_pace(struct rk_reactor *reactor, uint64_t now_us);
/* Touches and paces, for work that does not enter the host. */
void rk_reactor_count(struct rk_reactor *reactor);
/* Faults in some pages for a large copy. False: ask again in the next iteration. */
bool rk_reactor_prefault(struct rk_reactor *reactor, struct rk_prefault *prefault,
                         struct rk_prefault_need need);
/* Whether a whole message of the stream may be copied now. If not, the stream presents it
 * again later. */
bool rk_reactor_may_take(struct rk_reactor *reactor, struct rk_stream *stream, size_t size);
#endif
