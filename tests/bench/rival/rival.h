/* rival.h - closed-loop load for servers other than Rukun: one thread, raw protocols.
 *
 * Each connection works through one operation after the other (with a depth, so many at
 * once), as tests/bench/load.c does with Rukun. A server answers in the order of the calls,
 * so an operation's start is kept in a ring. */
#ifndef RK_BENCH_RIVAL_H
#define RK_BENCH_RIVAL_H

#include "base/bytes.h"

enum {
    RIVAL_KEYS = 10000,
    RIVAL_VALUE_SIZE = 128,
    RIVAL_BACKLOG_SIZE = 1024,
    RIVAL_DEPTH_MAX = 1024,
    RIVAL_WORKERS_MAX = 4096,
    RIVAL_FILL_COUNT = 100, /* keys per round trip while a cache is filled */
};

enum rival_work {
    RIVAL_LOCK,
    RIVAL_LOCK1,
    RIVAL_QUEUE,
    RIVAL_PUBLISH,
    RIVAL_CACHE,
    RIVAL_FILL,  /* adds messages of RIVAL_BACKLOG_SIZE bytes to the existing backlog */
    RIVAL_DRAIN, /* consumes and acks them */
};

struct rival_connection {
    int fd;
    uint32_t number;
    struct rk_buf in, out;
    size_t out_at;
    bool is_writing;
    uint64_t started_ns[RIVAL_DEPTH_MAX];
    uint32_t started_head, started_tail;
    uint64_t retry_at_ns; /* 0: no retry is due */

    /* What the protocol keeps. */
    uint32_t state; /* the step of its operation */
    uint32_t serial;
    uint64_t lease;
    char name[256];  /* of the lock */
    char token[256]; /* of the delivery or grant */
};

struct rival {
    const char *name;
    uint32_t works; /* bits of enum rival_work */
    /* Greets on a socket that blocks; NULL: nothing to say. */
    void (*open)(struct rival_connection *connection);
    /* Sends the first call of an operation. */
    void (*begin)(struct rival_connection *connection);
    /* Takes one message from the beginning of `in`; its size, 0: it is not complete. */
    size_t (*take)(struct rival_connection *connection, struct rk_slice in);
};

extern const struct rival rival_redis, rival_redis_wait, rival_memcached, rival_beanstalkd,
    rival_nats, rival_rabbitmq, rival_zookeeper, rival_etcd;

/* The work of this run, and 128 bytes of value. */
extern enum rival_work rival_work;
extern char rival_value[RIVAL_VALUE_SIZE + 1];

/* Names the connection's lock: its own, or the one of all. A lock that an earlier run left
 * held has another name. */
void rival_name_lock(struct rival_connection *connection);

/* The operation that began first is over; the connection begins the next one. */
void rival_finish(struct rival_connection *connection);
/* Likewise, as an error. text says which. */
void rival_fail(struct rival_connection *connection, struct rk_slice text);
/* Calls begin again in about a millisecond, for the same operation. */
void rival_retry(struct rival_connection *connection);
/* Sends buffered output. Needed only for a connection other than the one being read. */
void rival_flush(struct rival_connection *connection);
/* A number below `limit`, which is over 0. */
uint32_t rival_random(uint32_t limit);
/* Blocking, for open. */
void rival_send(const struct rival_connection *connection, struct rk_slice bytes);
size_t rival_receive(const struct rival_connection *connection, void *out, size_t size);
/* Blocking: sends the buffered requests and exits unless each response equals `reply`. */
void rival_exchange(struct rival_connection *connection, uint32_t count, const char *reply);
__attribute__((noreturn)) void rival_die(const char *what, const char *why);

/* The bytes of the line at the beginning of `in` with its end; 0: it is not complete. */
size_t rival_line(struct rk_slice in);
#endif
