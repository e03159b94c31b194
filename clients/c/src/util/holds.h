/* holds.h - which of the locks that this client was granted it still has, as far as it was
 * told.
 *
 * Nodes tell of losses; what they may have failed to tell is asked for. Without a clock,
 * thread or connection: the caller has a lock around all of it. */
#ifndef RUKUN_HOLDS_H
#define RUKUN_HOLDS_H

#include "base/bytes.h"
#include "base/containers/list.h"

#include <stdatomic.h>

enum {
    RK_HOLDS_BUCKETS = 256,
    RK_HOLDS_EARLY = 64,
    RK_HOLDS_LOOKS = 3, /* how often a hold is due within a session's TTL */
};

struct rk_reply;

struct rk_hold {
    struct rk_list link; /* in holds->due, the next to be asked for first */
    struct rk_list same; /* in its bucket */
    const char *resource, *owner, *session; /* lent by the lock; session "": none */
    uint64_t fence;
    bool is_told; /* nodes that tell of losses tell of this one's */
    uint64_t due_ms;
    uint64_t epoch; /* the stream tells of its loss since then; 0: it may have missed it */
    atomic_bool is_lost;
    /* The end of max_hold lies between these two; UINT64_MAX: there is none. They differ
     * if the grant came at an unknown time during a wait. Renewals then raise end_ms. */
    _Atomic uint64_t end_ms;
    uint64_t end_max_ms;
};

struct rk_holds { /* zeroed, then init */
    struct rk_list due;
    struct rk_list buckets[RK_HOLDS_BUCKETS]; /* by resource */
    bool is_live;                             /* losses are told now */
    uint64_t epoch;                           /* raised with each gap in what was told */
    uint64_t unsure_fence; /* who was granted up to this may have lost it unheard */
    /* Losses that came before the answer with the grant. */
    uint64_t early[RK_HOLDS_EARLY];
    uint64_t early_count;
    /* Who wants to hear of a loss: lost.c. */
    struct rk_list watched;
    struct rk_list loss_waits;
    uint64_t look_ms;      /* when one of them may be lost; 0: one is */
    uint64_t look_session; /* number of the client's session at the last look */
    const void *telling;   /* whose holder hears of it now */
};

void rk_holds_init(struct rk_holds *holds);
/* The strings and the fence are set. */
void rk_holds_add(struct rk_holds *holds, struct rk_hold *hold, uint64_t due_ms);
/* Given back, or freed. Harmless for one that is not there. */
void rk_holds_remove(struct rk_hold *hold);

/* Marks one hold, or all holds of a session, as lost. */
void rk_holds_drop(struct rk_holds *holds, struct rk_hold *hold);
void rk_holds_drop_session(struct rk_holds *holds, struct rk_slice session);
/* The same for all holds. Also forgets the fencing tokens, which are another cluster's. */
void rk_holds_drop_all(struct rk_holds *holds);
/* A node said that this owner lost the lock under this fence. */
void rk_holds_lose(struct rk_holds *holds, struct rk_slice resource, struct rk_slice owner,
                   struct rk_slice session, uint64_t fence);
/* A keepalive has listed the session's locks up to a fencing token, in ascending order. Its
 * other holds are lost. */
void rk_holds_keep(struct rk_holds *holds, struct rk_slice session,
                   const struct rk_reply *keepalive);
/* Losses of what was granted later than `fence` will be told; of others they may have been
 * missed. */
void rk_holds_gap(struct rk_holds *holds, uint64_t fence);

/* A renewal has shown that max_hold lasts at least until end_ms. */
void rk_holds_prolong(struct rk_holds *holds, struct rk_slice resource, uint64_t fence,
                      uint64_t now, uint64_t end_ms);
/* Whether end_ms comes before soon_ms and a renewal may raise it. */
bool rk_hold_needs_renewal(const struct rk_hold *hold, uint64_t now, uint64_t soon_ms);

/* The next whose node is to be asked; it is due again at `again_ms`. NULL: none is now. */
struct rk_hold *rk_holds_next(struct rk_holds *holds, uint64_t now, uint64_t again_ms);
/* An answer. epoch: that of the question, 0 if losses were not told then. */
void rk_holds_answer(struct rk_holds *holds, struct rk_slice resource, uint64_t fence,
                     uint64_t epoch, bool is_held);
#endif
