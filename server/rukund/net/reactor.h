/* reactor.h - the event base, and the time budget of the current event loop iteration.
 *
 * An iteration reads input until its budget is spent. Input that is still ready then comes
 * first in the next iteration. Loop thread only. */
#ifndef RK_RUKUND_REACTOR_H
#define RK_RUKUND_REACTOR_H

#include "host/host.h"
#include "rukund/net/stream.h"
#include "rukund/sys/clock.h"

enum {
    RK_REACTOR_INPUT_US = 1500, /* the budget for requests and peer frames */
    RK_REACTOR_BULK_SKIPS = 4,  /* iterations in a row that a busy host may skip bulk */
    RK_REACTOR_BULK_WAIT_US = 25000, /* the same for blocked storage */
};

struct rk_reactor {
    struct event_base *base;
    void (*begin)(void *context); /* called by the first touch of each iteration */
    void *context;
    uint64_t copy_wait_us;   /* the longest that a large copy is postponed */
    uint64_t start_us;       /* of the current or last iteration */
    size_t copy_size;        /* of the large copies in this iteration */
    uint64_t copy_iteration; /* before this one, only the host makes large copies */
    uint64_t bulk_until_us;  /* until then, some client counts as bulk */
    uint64_t bulk_us;        /* the start of the last iteration that served bulk input */
    uint32_t bulk_skips;     /* iterations since then */
    bool is_bulk_limited;    /* the last rk_reactor_bulk_max returned a limit */
    bool has_light_input;    /* a light client was read beside a bulk client */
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
/* How many deferred streams this iteration serves. Call it once per iteration. It never
 * returns 0 for long, because a release or a keepalive may follow the bulk requests. */
uint32_t rk_reactor_bulk_max(struct rk_reactor *reactor, enum rk_host_intake intake);
/* Faults in some pages for a large copy. False: ask again in the next iteration. */
bool rk_reactor_prefault(struct rk_reactor *reactor, struct rk_prefault *prefault,
                         struct rk_prefault_need need);
/* Whether a whole message of the stream may be copied now. If not, the stream presents it
 * again later. */
bool rk_reactor_may_take(struct rk_reactor *reactor, struct rk_stream *stream, size_t size);
#endif
