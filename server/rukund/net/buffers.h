/* buffers.h - the memory that connections of clients hold together: requests that are not
 * whole yet, and answers that are not taken yet.
 *
 * Above a quarter of its limit, large requests are read a few at a time, in the order of
 * their coming; above three quarters they wait, as large answers do. Above the limit
 * connections are ended, first those on which nothing has moved for the longest time. Who
 * holds little is never touched. Loop thread only. */
#ifndef RK_RUKUND_BUFFERS_H
#define RK_RUKUND_BUFFERS_H

#include "base/containers/list.h"

#include <stdint.h>

enum {
    RK_BUFFERS_SMALL = 16 << 10,  /* so many bytes of an account do not count */
    RK_BUFFERS_REQUEST = 2 << 10, /* a request of so many has to ask before it is read on */
    RK_BUFFERS_READERS = 4,       /* of those at a time, where room is short, */
    RK_BUFFERS_READ_US = 100000,  /* each for so long: a slow one holds up nobody */
    RK_BUFFERS_ANSWER = 64 << 10, /* values of an answer that has to wait for room */
    RK_BUFFERS_STILL_US = 1000000, /* who took nothing for so long makes room */
};

struct rk_buffers {
    struct rk_list accounts; /* those that count; the longest still first */
    struct rk_list line;     /* those that wait to be read */
    struct rk_list readers;  /* those that were let read, the earliest first */
    uint32_t reader_count;
    uint32_t readers_max; /* from 1 to RK_BUFFERS_READERS; its owner's to change */
    uint64_t size;
    uint64_t under_way; /* bytes of large requests that are read and not answered */
    uint64_t limit;     /* its owner's to change */
    uint64_t now_us;
    uint64_t let_us; /* when the last one was let read */
    uint64_t cut_count;
    uint64_t cut_us; /* when a connection was last closed */
};

/* Embedded in what has buffers for a connection. Zeroed: it never counts. */
struct rk_account {
    struct rk_buffers *buffers;
    struct rk_list link;  /* in accounts, unless it waits */
    struct rk_list place; /* in line or readers */
    /* It waits no more. May be NULL where rk_account_may_read is not asked. */
    void (*resume)(struct rk_account *account);
    uint64_t size;
    uint64_t moved_us;
    uint64_t let_us;
    int fd; /* shut down to end the connection */
    bool is_waiting;
    bool is_let; /* it may read its request to the end */
};

void rk_buffers_init(struct rk_buffers *buffers);
/* Once a turn: ends connections while there is too much, and resumes who may read. */
void rk_buffers_run(struct rk_buffers *buffers, uint64_t now_us);
/* A large answer may be written: there is room, or somebody who is to make it. */
bool rk_buffers_may_grow(const struct rk_buffers *buffers);
/* Whether to fetch large responses from an external store. They are fetched in order, so
 * once stalled readers are being closed, waiting for more of them would delay all other
 * clients. */
bool rk_buffers_may_fetch(const struct rk_buffers *buffers);

void rk_account_init(struct rk_account *account, struct rk_buffers *buffers, int fd);
/* It counts no more. Twice is fine. */
void rk_account_fini(struct rk_account *account);
/* It holds so many bytes now. has_moved: its client sent or took some. */
void rk_account_set(struct rk_account *account, uint64_t size, bool has_moved);
/* So much of a request has come, and more is to. False: not before `resume` is called. */
bool rk_account_may_read(struct rk_account *account, uint64_t size);
/* The request is whole. If it waited, it does no more, and is not resumed. */
void rk_account_has_read(struct rk_account *account);

/* --- Levels of buffer use
 *
 * All client connections share one buffer limit (docs/internals/decisions/storage.md),
 * beyond their first 16 KiB. It is the memory that is free below `RK_NEAR_EVICTING`, but
 * at least a sixteenth of the memory limit or three times `--max-body-bytes`. On a
 * nearly full node, that minimum of three request bodies shrinks to about one.
 *
 * Buffer use | Effect:
 * - Above 25%, or 6% if the limit is below five times `--max-body-bytes` | Requests of 2
 *   KiB or more are read a few at a time.
 * - Above 75% | Such requests wait, and so do responses above 64 KiB.
 * - Above 100% | The node closes the connections that have been stalled longest.
 *
 * From `RK_HIGH`, a request gets 507 if it exceeds each of these: a sixth of the free
 * memory, 1.5 MiB, and 1.5 times `--max-value-bytes`. */

#endif
