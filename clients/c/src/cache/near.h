/* near.h - inside librukun: near caches, and the stream of changes that keeps them right.
 */
#ifndef RUKUN_NEAR_INTERNAL_H
#define RUKUN_NEAR_INTERNAL_H

#include "cache/near_table.h"

/* The changes that a node reports, see near_stream.c. */

/* After a grant, hits resume when a node has confirmed all changes up to that grant. */
enum rk_near_barrier {
    RK_NEAR_OPEN,
    RK_NEAR_CLOSED, /* the next regular confirmation is early enough */
    RK_NEAR_NEEDED, /* a read has missed because of it */
};

struct rk_near_stream {
    atomic_uint count;     /* of near caches */
    struct rk_list all;    /* struct rukun_near (lock) */
    uint64_t version;      /* raised with each that comes or goes (lock) */
    uint64_t told_version; /* that the node knows; the rest is (io) */
    struct rk_link *link;  /* who tells; NULL: nobody */
    bool is_begun;         /* it has answered that it does */
    uint64_t expected;     /* rpc id of the next answer */
    uint64_t asked_ms;     /* when that was asked; 0: nothing is */
    uint64_t fresh_ms;     /* all that was answered by then was told */
    uint64_t asked_grants; /* calls->grant_count when the request in flight was sent */
    atomic_int barrier; /* enum rk_near_barrier; leaves and becomes OPEN under the lock */
    uint64_t next_ms;
    uint32_t turn;
    uint64_t history, place[RK_GROUPS_MAX]; /* all up to there was told */
};

struct rukun_near {
    atomic_uint references;
    struct rk_list link;         /* in client->near->all (lock) */
    struct rukun_client *client; /* retained */
    char *cache;                 /* as nodes name it */
    uint64_t stale_ms;
    atomic_bool is_told; /* a node tells of its cache, or will of what it missed */
    struct rk_near_table table;
};

/* A read that asks the cluster, from before it does so. */
struct rk_near_read {
    struct rukun_near *near;
    const char *key;
    struct rk_near_mark mark;
    bool is_told; /* of what changes meanwhile */
};

/* near.c */
void rk_near_release(struct rukun_near *near);
/* True: *out is known here, NULL where there is no such key. Else *read is begun, and its
 * near cache is retained. */
bool rk_near_begin(struct rukun_value **out, struct rk_near_read *read,
                   struct rukun_near *near, const char *key);
enum rk_status rk_near_call(struct rk_call **out, const struct rk_near_read *read,
                            rukun_error *err);
/* What was found, and kept where it may be; *out has taken the call, or is NULL. */
enum rk_status rk_near_take(struct rukun_value **out, const struct rk_near_read *read,
                            struct rk_call *call, struct rk_arena *arena,
                            struct rk_reply *reply, rukun_error *err);
static inline bool rk_near_is_live(const struct rukun_near *near, uint64_t now)
{
    return now < atomic_load_explicit(&near->table.board[0], memory_order_acquire);
}
/* What an answer says of keys: those that were written, or read past the near cache. */
void rk_near_note(struct rk_call *call, const struct rk_reply *reply);

/* barrier.c: features->created (lock) and features->decoded. */
void rk_barrier_call_begin(struct rk_call *call, const struct rk_request *request);
void rk_barrier_prepare(struct rk_call *call); /* (io) before each attempt */
void rk_barrier_note(const struct rk_call *call, const struct rk_reply *reply);

/* near_stream.c (io) */
void rk_near_tick(struct rukun_client *client, uint64_t now);
uint64_t rk_near_next(const struct rukun_client *client);
void rk_near_answer(struct rk_link *link, uint64_t id, bool is_problem,
                    const msgpack_object *body);
void rk_near_event(struct rk_link *link, const msgpack_object *event);
void rk_near_closed(struct rk_link *link);
/* Empties all near caches, because the client has switched to another cluster. */
void rk_near_reset(struct rukun_client *client);
#endif
