/* redis.c - Redis as it is used for locks (SET NX with a token, compare and delete), queues
 * (a stream with a group) and caches.
 *
 * `redis-wait` pipelines a WAIT for one replica behind each step. With the master, that is
 * a majority of three servers. */
#include "rival.h"

#include <stdio.h>
#include <stdlib.h>

enum { BULKS_MAX = 4 };

/* Compares and deletes, as the pattern for locks in Redis' documentation does. */
#define UNLOCK                                                                             \
    "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) end "     \
    "return 0"

static char unlock_hash[41];
static bool is_waiting; /* for a replica */

struct reply {
    struct rk_slice bulks[BULKS_MAX];
    uint32_t bulk_count;
};

/* The size of the value at the beginning of `in`, 0 if it is not complete. */
static size_t reply_read(struct reply *reply, struct rk_slice in)
{
    size_t at = 0;
    for (long left = 1; left > 0; left--) {
        struct rk_slice rest = rk_slice_of(in.data + at, in.size - at);
        size_t line = rival_line(rest);
        if (line == 0) return 0;
        char kind = (char)rest.data[0];
        long size =
            kind == '*' || kind == '$' ? strtol((const char *)rest.data + 1, NULL, 10) : 0;
        if (kind == '*' && size > 0) left += size;
        if (kind == '$' && size >= 0) {
            if (rest.size < line + (size_t)size + 2) return 0;
            if (reply->bulk_count < BULKS_MAX)
                reply->bulks[reply->bulk_count++] =
                    rk_slice_of(rest.data + line, (size_t)size);
            line += (size_t)size + 2;
        }
        at += line;
    }
    return at;
}

static void command(struct rk_buf *out, uint32_t count, const char *const *words)
{
    rk_buf_printf(out, "*%u\r\n", count);
    for (uint32_t i = 0; i < count; i++)
        rk_buf_printf(out, "$%zu\r\n%s\r\n", strlen(words[i]), words[i]);
}
#define COMMAND(connection, ...)                                                           \
    command(&(connection)->out,                                                            \
            sizeof((const char *const[]){__VA_ARGS__}) / sizeof(const char *),             \
            (const char *const[]){__VA_ARGS__})

static void end_step(struct rival_connection *connection)
{
    if (is_waiting) COMMAND(connection, "WAIT", "1", "5000");
}

static void redis_open(struct rival_connection *connection)
{
    (void)snprintf(connection->token, sizeof(connection->token), "owner-%u",
                   connection->number);
    if (connection->number > 0) return;
    char answer[256];
    if (rival_work == RIVAL_LOCK || rival_work == RIVAL_LOCK1) {
        COMMAND(connection, "SCRIPT", "LOAD", UNLOCK);
        rival_send(connection, rk_buf_slice(&connection->out));
        rk_buf_reset(&connection->out);
        if (rival_receive(connection, answer, sizeof(answer)) < 5 + 40)
            rival_die("redis", "rejected the script");
        memcpy(unlock_hash, answer + 5, 40);
    }
    if (rival_work == RIVAL_QUEUE) {
        rival_send(connection,
                   RK_SLICE_LITERAL("XGROUP CREATE jobs workers $ MKSTREAM\r\n"));
        (void)rival_receive(connection, answer, sizeof(answer));
    }
    for (uint32_t i = 0; rival_work == RIVAL_CACHE && i < RIVAL_KEYS; i++) {
        rk_buf_printf(&connection->out, "SET k%u %s\r\n", i, rival_value);
        if ((i + 1) % RIVAL_FILL_COUNT == 0)
            rival_exchange(connection, RIVAL_FILL_COUNT, "+OK\r\n");
    }
}

static void redis_wait_open(struct rival_connection *connection)
{
    is_waiting = true;
    redis_open(connection);
}

static void redis_begin(struct rival_connection *connection)
{
    char *name = connection->name;
    switch (rival_work) {
    case RIVAL_LOCK:
    case RIVAL_LOCK1:
        rival_name_lock(connection);
        COMMAND(connection, "SET", name, connection->token, "NX", "PX", "30000");
        end_step(connection);
        return;
    case RIVAL_QUEUE:
        COMMAND(connection, "XADD", "jobs", "*", "data", rival_value);
        end_step(connection);
        return;
    case RIVAL_PUBLISH:
        COMMAND(connection, "XADD", "jobs", "*", "data", rival_value);
        return;
    case RIVAL_FILL:
    case RIVAL_DRAIN: rival_die("redis", "has no backlog workloads");
    case RIVAL_CACHE:
        (void)snprintf(name, sizeof(connection->name), "k%u", rival_random(RIVAL_KEYS));
        if (rival_random(10) == 0)
            COMMAND(connection, "SET", name, rival_value);
        else
            COMMAND(connection, "GET", name);
        return;
    }
}

static void take_lock(struct rival_connection *connection, struct rk_slice reply)
{
    if (connection->state == 1) {
        if (reply.data[1] == '1')
            rival_finish(connection);
        else
            rival_fail(connection, RK_SLICE_LITERAL("the lock was lost"));
    } else if (reply.data[0] == '+') {
        connection->state = 1;
        COMMAND(connection, "EVALSHA", unlock_hash, "1", connection->name,
                connection->token);
        end_step(connection);
    } else if (rival_work == RIVAL_LOCK1) {
        rival_retry(connection);
    } else {
        rival_fail(connection, RK_SLICE_LITERAL("the lock is held"));
    }
}

static void take_queue(struct rival_connection *connection, const struct reply *reply)
{
    char *id = connection->token;
    switch (connection->state++) {
    case 0:
        COMMAND(connection, "XREADGROUP", "GROUP", "workers", "one", "COUNT", "1", "BLOCK",
                "10000", "STREAMS", "jobs", ">");
        end_step(connection);
        return;
    case 1:
        if (reply->bulk_count < 2) { /* nothing within 10 s */
            rival_fail(connection, RK_SLICE_LITERAL("no message"));
            return;
        }
        (void)snprintf(id, sizeof(connection->token), "%.*s", (int)reply->bulks[1].size,
                       (const char *)reply->bulks[1].data);
        COMMAND(connection, "XACK", "jobs", "workers", id);
        COMMAND(connection, "XDEL", "jobs", id);
        end_step(connection);
        return;
    case 2: return; /* XACK; XDEL follows */
    default: rival_finish(connection); return;
    }
}

static size_t redis_take(struct rival_connection *connection, struct rk_slice in)
{
    struct reply reply = {.bulk_count = 0};
    size_t size = reply_read(&reply, in);
    if (size == 0) return 0;
    bool is_xack = rival_work == RIVAL_QUEUE && connection->state == 2;
    if (is_waiting && !is_xack) { /* The step ends with the response to its WAIT. */
        struct rk_slice rest = rk_slice_of(in.data + size, in.size - size);
        size_t line = rival_line(rest);
        if (line == 0) return 0;
        if (rest.data[0] != ':' || rest.data[1] == '0')
            rival_die("redis", "no replica acknowledged a write");
        size += line;
    }
    if (in.data[0] == '-')
        rival_fail(connection, rk_slice_of(in.data, size));
    else if (rival_work == RIVAL_LOCK || rival_work == RIVAL_LOCK1)
        take_lock(connection, in);
    else if (rival_work == RIVAL_QUEUE)
        take_queue(connection, &reply);
    else
        rival_finish(connection);
    return size;
}

const struct rival rival_redis = {
    .name = "redis",
    .works = 1u << RIVAL_LOCK | 1u << RIVAL_LOCK1 | 1u << RIVAL_QUEUE |
             1u << RIVAL_PUBLISH | 1u << RIVAL_CACHE,
    .open = redis_open,
    .begin = redis_begin,
    .take = redis_take,
};

const struct rival rival_redis_wait = {
    .name = "redis-wait",
    .works = 1u << RIVAL_LOCK | 1u << RIVAL_QUEUE,
    .open = redis_wait_open,
    .begin = redis_begin,
    .take = redis_take,
};
