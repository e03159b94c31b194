/* consume.h - queue.consume with `topics`, built from requests for single topics.
 *
 * The module first asks what the topics have (internal.topic_watch), and then consumes from
 * each at most once. If all are empty, it watches them until one has a message. A watch
 * takes nothing, so no more messages are taken than asked for.
 *
 * The consume of each topic has a request ID that is derived from the client's. A retry on
 * any node learns in the first step which topics have a response for that ID, and repeats
 * only those. */
#ifndef RK_BROKER_MULTI_TOPIC_H
#define RK_BROKER_MULTI_TOPIC_H

#include "api/log/kept.h"
#include "api/table.h"
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "broker/module.h"

enum {
    BATCH_BYTES = 1 << 20, /* no further topic is added to a response of this size */
    TAKES_MAX = 8,         /* in parallel; limits the batch if expected sizes are too low */
    CURSORS = 4096,
};

/* Where the round-robin order continues for one list of topics. */
struct cursor {
    uint64_t list_hash;
    uint32_t next;
};

struct topics {
    struct rk_broker *broker;
    struct rk_map consumes; /* by the number of the client's request */
    uint64_t started, passed;
    struct cursor cursors[CURSORS];
};

struct source {
    struct consume *consume;
    struct rk_slice topic;
    uint64_t topic_hash;
    uint32_t group;             /* 0 in Redis */
    uint32_t turn;              /* its index in consume->turns */
    uint64_t request_id;        /* of the watch or consume in flight, or 0 */
    uint64_t ready;             /* messages that it is believed to have */
    uint64_t size;              /* that a message is expected to have; 0: unknown */
    uint64_t asked;             /* of the consume in flight */
    struct source *next_probed; /* by the same request */
    bool is_woken;              /* `ready` is from a watch, so a message may be reserved */
    bool is_replay;             /* it has the response to an earlier attempt */
    bool is_unknown;            /* the outcome of its consume */
    bool is_blocked;            /* by a lost message */
    uint32_t taken;
    struct rk_kept_reply reply;
    struct rk_position_item position;
};

struct consume {
    struct rk_map_node node;
    struct topics *topics;
    uint64_t number;
    struct rk_buf bytes;
    struct rk_arena arena;
    struct rk_request request;
    uint64_t wait_end_ms, deadline_ms;
    uint64_t list_hash, history;
    uint32_t first;     /* the turn at which the order starts */
    struct rk_buf list; /* of the topics, as the last probe has sent it */
    bool owes_seq;      /* Redis has yet to learn that this request takes messages */
    bool is_by_group;   /* one request can wait for several topics of a Raft group */
    uint32_t probes_open;
    uint32_t takes_open;
    uint64_t asked, asked_bytes; /* by those */
    struct rk_reply error;       /* the first one, which waits for them */
    uint32_t taken;
    uint64_t taken_bytes;
    uint8_t turns[RK_CONSUME_TOPICS_MAX]; /* indexes of sources */
    uint32_t source_count;
    struct source sources[];
};

static inline bool is_round_robin(const struct consume *consume)
{
    return consume->request.order == RK_ORDER_ROUND_ROBIN;
}

static inline bool has_request_id(const struct consume *consume)
{
    return consume->request.client.size != 0;
}

static inline bool takes_turns(const struct consume *consume)
{
    return consume->request.order != RK_ORDER_STRICT;
}

static inline struct rk_slice client_for(const struct source *source,
                                         char out[RK_BROKER_CLIENT_SIZE])
{
    return rk_broker_derive_client(out, source->consume->request.client,
                                   source->topic_hash);
}

void rk_multi_topic_free(struct consume *consume);
/* Starts the next requests, or responds and frees the consume. */
void rk_multi_topic_advance(struct consume *consume);
/* Responds and frees the consume. Messages that were already taken replace the error. */
void rk_multi_topic_fail(struct consume *consume, const struct rk_reply *error);
/* Sends a request for the source's topic. False: the consume has failed and is freed. */
bool rk_multi_topic_send(struct source *source, struct rk_request *request,
                         rk_broker_done done);

/* One request covers all topics of a Raft group, or all in Redis. It can free the consume.
 */
void rk_multi_topic_probe(struct consume *consume);
/* Watches the topics that are not watched yet. It can free the consume. */
void rk_multi_topic_watch(struct consume *consume, uint64_t wait_ms);
/* Lets the next consumers in line have the messages that were reserved for this one. */
void rk_multi_topic_pass_turns(struct consume *consume);
/* Records in Redis that this request takes messages, so that a retry looks for them. */
void rk_multi_topic_store_seq(struct consume *consume);

void rk_multi_topic_assign_turns(struct consume *consume);
/* The topic to consume from now, and how many messages. NULL: there is none. */
struct source *rk_multi_topic_choose(struct consume *consume, uint64_t *out_count);
/* The order continues after the topic that had the last turn of the batch. */
void rk_multi_topic_pass_batch(struct consume *consume);

/* Merges the deliveries in the order of `topics`: one topic after another, or in turns. */
RK_MUST_CHECK enum rk_status rk_multi_topic_merge(struct rk_reply *out,
                                                  struct consume *consume);
#endif
