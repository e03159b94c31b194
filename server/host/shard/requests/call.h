/* call.h - a call from where it comes in to its answer: at the node that was asked, on its
 * way to the leader, there. A shard has the calls; the room of the members (node/) takes
 * them along to other nodes and brings them from there. */
#ifndef RK_HOST_CALL_H
#define RK_HOST_CALL_H

#include "base/bytes.h"
#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "raft/raft.h"
#include "state/machine.h"
#include "state/tokens.h"

struct rk_loop;
struct rk_shard;
struct rk_group;
struct rk_member; /* another node: to a shard no more than where a call came from or went */
struct rk_gather;

enum rk_call_state {
    RK_CALL_ROUTING = 1, /* in group->routing: no leader yet, or its turn has not come */
    RK_CALL_FORWARDED,   /* in member->forwarded */
    RK_CALL_PROPOSED,    /* in group->proposed: in the log, perhaps waiting there */
    RK_CALL_READING,     /* in a list of reads */
    RK_CALL_PARKED,      /* in the lines of its topics */
    RK_CALL_FILLING,     /* a cache.get whose key another caller fills: in its list */
    RK_CALL_MOVING,      /* cluster.transfer, until the leader changed; in group->moving */
    RK_CALL_GATHER,      /* in no list: its parts are */
};

/* What proposed calls may still add. */
struct rk_reservation {
    uint64_t bytes, spillable_bytes, in_flight_bytes;
    uint32_t route_changes;
};

/* Where a parked call stands in the line of one topic. */
struct rk_place {
    struct rk_list link; /* in topic->parked */
    struct rk_call *call;
    struct rk_topic *topic;
};

struct rk_call {
    struct rk_map_node id_node; /* in group->calls: the first with this client and seq */
    struct rk_call *next_same;  /* others with the same client and seq */
    struct rk_map_node number_node; /* in shard->numbers, unless its key is empty */
    struct rk_heap_node timer;      /* in shard->timers, by wake_ms */
    struct rk_list unarmed_link;    /* in shard->unarmed */
    struct rk_list link;            /* in the list of its state */
    struct rk_list origin_link;     /* in origin->taken */
    struct rk_list parked_link;     /* in group->parked */
    struct rk_group *group;
    struct rk_member *origin; /* the node that forwarded it; NULL: came in here */
    struct rk_member *target; /* the node to which it was forwarded */
    struct rk_crowd *crowd;   /* that waits for the same; NULL: it does not wait */
    struct rk_lane *lane;     /* gave client and seq; NULL: the caller did */
    struct rk_topic *topic;   /* of a consume in the log, or a publish with `expected` */
    struct rk_place *places;  /* owned, while it is parked */
    struct rk_gather *gather; /* what this is a part of, or its own if GATHER */
    struct rk_call *next_free;
    uint64_t number; /* the caller's; 0: the host's own call, a part, or a forwarded one */
    uint64_t home;   /* number of the node whose client waits */
    uint64_t origin_id;   /* the id that the origin gave, */
    uint64_t origin_send; /* and the last one of its sends that came */
    uint64_t wake_ms;     /* boot time */
    uint64_t deadline_ms; /* boot time */
    uint64_t wait_ms;     /* boot time until which a consume or fill waits; 0: not at all */
    uint64_t retry_ms;    /* boot time before which it is not sent again */
    uint64_t led_ms;      /* boot time at which the leader began to confirm it */
    uint64_t seq;
    uint64_t first_unanswered;
    /* Reads: the answer needs this index applied. Membership commands: their probe entry.
     * A consume in the log: its own entry. */
    uint64_t min_index;
    uint64_t
        log_index;  /* writes: the end of the log when it was to be rejected; 0: not yet */
    uint64_t fence; /* that a write to a topic or cache shows; 0: none */
    uint64_t lock_round; /* of group 0 that it needs, see holders.c; 0: none */
    uint64_t
        memory_ms; /* boot time until which it waits for evictions; 0: it never waited */
    uint64_t
        name_hash; /* of the topic or cache, once it has waited for admission; else 0 */
    struct rk_reservation reservation; /* while it is in the log and not applied */
    uint64_t first_term;               /* of the first send that may have been applied */
    uint64_t generation;               /* of the slot: together the id on peer links */
    uint32_t slot;                     /* in shard->call_slots */
    uint32_t part;                     /* of gather */
    uint32_t sends;    /* times that it was sent or appended with unknown outcome */
    uint32_t forwards; /* times that it was sent to a leader */
    uint32_t expected; /* its share of topic->expected */
    uint8_t place_count;
    uint8_t wait_count; /* in shard->waiting: one per topic of a watch */
    uint8_t op;         /* enum rk_op */
    uint8_t state;      /* enum rk_call_state */
    uint8_t client_size;
    uint8_t caller_size;
    bool has_oversized_result; /* why an ack was rejected: its job set can never fit */
    bool is_write;
    bool is_bulk;
    bool is_simple;       /* see rk_request_is_simple */
    bool is_kept;         /* see rk_command */
    uint32_t fingerprint; /* likewise */
    bool has_wait;
    bool can_forward;
    bool uses_reserve; /* the request has use_reserve */
    bool is_dropped;   /* the client went away; the outcome still has to be undone */
    bool is_pending;   /* the state machine said that it waits */
    bool may_repeat;   /* of a forwarded one: it may have been in the log before */
    bool was_asked;    /* a consume that the log or a read has checked for a retry */
    bool in_log;       /* a consume counted in topic->in_log */
    bool has_node_id;  /* client and seq are those of a lane, here or at its origin */
    bool is_probe;     /* a consume being confirmed to find nothing */
    bool is_turn;      /* a consume on behalf of one whose topics take turns */
    bool is_hint;      /* a watch of a list that waits, or a pass: it needs no read round */
    bool is_fill;      /* a cache.get that may fill: the leader decides */
    bool is_relayed;   /* of another node, which this one only passes on */
    bool was_relayed;  /* by way of another node: it may reach a leader late */
    bool in_map;
    /* A dropped consume whose deliveries a retry may receive, so they stay in flight. */
    bool keeps_deliveries;
    uint8_t key[RK_CLIENT_NAME_MAX + 8]; /* client, seq */
    uint8_t caller[RK_TOKEN_NAME_MAX];   /* see rk_request */
    uint8_t number_key[16];              /* number; or origin_id, home */
    struct rk_buf request;               /* rk_request_encode form */
};

/* --- calls, as other rooms make and move them ---------------------------------------- */

void rk_host_reply_init(struct rk_reply *reply, enum rk_op op);
/* Marks an error whose request may have taken effect, in whole or in part. "unavailable"
 * promises the opposite, so for a write it becomes "unknown_outcome". No effect on reads.
 */
void rk_reply_doubt(struct rk_reply *reply);
/* RK_EBUSY: too many are under way. RK_ESIZE: larger than an entry may be. RK_ENOMEM. */
enum rk_status rk_call_new(struct rk_call **out, struct rk_group *group,
                           const struct rk_request *request);
void rk_call_free(struct rk_call *call);
/* The number by which its client's answer finds the way. */
enum rk_status rk_call_number(struct rk_call *call, uint64_t number);
/* One that another node forwarded is found by its home and origin_id from now on: the first
 * with these, as far as memory lasts. NULL: none is. */
void rk_call_taken(struct rk_call *call);
struct rk_call *rk_shard_taken(const struct rk_shard *shard, uint64_t home, uint64_t id);
/* A call that waits is new. RK_EBUSY: no more for this name now, and error says so. */
enum rk_status rk_crowd_join(struct rk_call *call, const struct rk_request *request,
                             struct rk_reply *error);
/* Sends a new call on its way. */
void rk_call_start(struct rk_call *call, const struct rk_request *request,
                   uint64_t deadline_ms);
static inline bool rk_call_is_membership_change(const struct rk_call *call)
{
    return call->op >= RK_OP_CLUSTER_ADD && call->op <= RK_OP_CLUSTER_REPLACE;
}

void rk_call_route(struct rk_call *call); /* (back) among those that look for a leader */
void rk_call_sent(struct rk_call *call);  /* it was forwarded or appended once more */
void rk_call_read(struct rk_call *call);  /* it is answered after a round to the leader */
/* Answers and frees the call. The group's position is filled in. */
void rk_call_answer(struct rk_call *call, struct rk_reply *reply);
__attribute__((format(printf, 3, 4))) void
rk_call_fail(struct rk_call *call, enum rk_status status, const char *format, ...);
/* Nobody will answer in time: its client is told what is known, not done or unknown. */
void rk_call_give_up(struct rk_call *call, const char *why);
/* Its client went away: what it may have got is undone. */
void rk_call_drop(struct rk_call *call);

/* One that never was: nothing is known of it but its number. */
__attribute__((format(printf, 5, 6))) void rk_call_refuse(struct rk_loop *loop,
                                                          uint64_t number, enum rk_op op,
                                                          enum rk_status status,
                                                          const char *format, ...);
void rk_call_refuse_with(struct rk_loop *loop, uint64_t number,
                         const struct rk_reply *reply);
uint64_t rk_call_deadline(const struct rk_loop *loop, const struct rk_request *request);

/* What it is called on peer links, and the call of that name; NULL: it is over. */
uint64_t rk_call_id(const struct rk_call *call);
struct rk_call *rk_shard_call(const struct rk_shard *shard, uint64_t id);
/* For a walk with pauses. NULL: the slot is not in use. */
uint32_t rk_shard_call_slot_count(const struct rk_shard *shard);
struct rk_call *rk_shard_call_at(const struct rk_shard *shard, uint32_t slot);
/* The call of a forward that came before from the same node, if it is still open. */
struct rk_call *rk_group_forward_find(struct rk_group *group, const struct rk_member *from,
                                      struct rk_slice client, uint64_t seq,
                                      uint64_t origin_id);

/* Its request may have an answer in the log already. */
bool rk_call_may_repeat(const struct rk_call *call);
/* What ReadIndex answers; never forwarded, but relayed. */
bool rk_call_is_plain_read(const struct rk_call *call);
/* It may give the right to fill a key, or takes that back. */
bool rk_request_is_fill(const struct rk_request *request);
/* The group's leader does it in a store. */
bool rk_keeper_owns(const struct rk_group *group, enum rk_op op);
#endif
