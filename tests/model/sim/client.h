/* client.h - the simulated clients: one call at a time and client, asked again under the
 * same (client, seq) at other nodes until it is answered or given up, and keepalives
 * beside it. */
#ifndef RK_TEST_SIM_CLIENT_H
#define RK_TEST_SIM_CLIENT_H

#include "sim.h"

enum { CLIENT_DELIVERIES_MAX = 3, CLIENT_KEYS_MAX = 8, CLIENT_TEXT_MAX = 96 };

enum op_outcome {
    OP_ANSWERED, /* reply->status says how */
    OP_UNKNOWN,  /* given up: done, not done, or done later */
};

struct sim_op;
typedef void (*op_done)(struct sim_client *client, struct sim_op *op,
                        enum op_outcome outcome, const struct rk_reply *reply);

struct sim_attempt {
    uint64_t call; /* 0: over */
    struct sim_node *node;
    uint64_t life;
};

struct sim_op {
    struct sim_client *client;
    uint32_t references;
    bool is_over, is_keepalive;
    bool is_probe;         /* of probes.c: asks again soon, and to the end */
    bool is_anonymous;     /* without client and seq: asked again only if surely not done */
    struct sim_node *only; /* where alone it is asked, and waited for; NULL: anywhere */
    bool is_patient;       /* the node has to see to its answer: it is not asked again */
    bool is_lost;          /* anonymous, and nobody knows what became of it */
    bool was_asked_twice;  /* it has more than one attempt */
    uint64_t start_us, give_up_us;
    uint32_t attempt_count; /* all ever made */
    struct sim_attempt attempts[SIM_ATTEMPTS_MAX];
    struct rk_request request;
    struct rk_position_item positions[SIM_GROUPS_MAX];
    struct rk_resource_in resources[2];
    struct rk_message_in message;
    char texts[8][CLIENT_TEXT_MAX]; /* what the request's slices point at */
    uint32_t text_count;
    struct rk_arena arena; /* for what does not fit into texts */
    op_done done;
    uint64_t number, floor, extra; /* the workload's */
    uint32_t *numbers;             /* likewise; in the arena */
    uint32_t place;
    struct rk_slice keys[CLIENT_KEYS_MAX];
    uint64_t floors[CLIENT_KEYS_MAX];
    bool were_absent[CLIENT_KEYS_MAX];
};

struct sim_hold {
    bool is_held, is_in_session, is_shared[2];
    uint32_t places[2], count; /* resources */
    uint64_t fence, until_us, lease_ms;
    char owner[CLIENT_TEXT_MAX];
};

struct sim_session {
    char id[CLIENT_TEXT_MAX]; /* "": none */
    uint64_t until_us, ttl_ms, gone_us;
};

struct sim_delivery {
    uint64_t message; /* number + 1; 0: none */
    uint32_t attempt;
    uint64_t quiet_us;
    char id[CLIENT_TEXT_MAX];
};

struct sim_client {
    struct sim *sim;
    uint32_t at;
    char name[16];
    uint64_t seq, cycle;
    uint32_t errand; /* of soak.c */
    uint32_t favourite;
    uint64_t rate_ppm;
    struct sim_op *op, *keepalive; /* under way; NULL: none */
    uint64_t history, positions[SIM_GROUPS_MAX];
    struct sim_hold hold;
    struct sim_session session;
    struct sim_delivery deliveries[CLIENT_DELIVERIES_MAX];
    struct rk_request repeat;       /* of topics.c */
    uint64_t repeat_until_us;       /* its deliveries last until then; 0: there is none */
    uint64_t seen[CLIENT_KEYS_MAX]; /* version */
    char fill_token[64];            /* the right to put key fill_key; "": none */
    uint32_t fill_key;
    uint32_t drained;  /* calls answered while draining */
    bool has_progress; /* of a probe: it was answered */
};

/* A new operation of the client; fill in op->request, then op_send. */
struct sim_op *op_new(struct sim_client *client, enum rk_op op, op_done done);
/* A text that lives as long as the operation. */
__attribute__((format(printf, 2, 3))) struct rk_slice op_text(struct sim_op *op,
                                                              const char *format, ...);
void op_send(struct sim_op *op);
/* Ends it with an unknown outcome, without telling the node. */
void op_abandon(struct sim_op *op);
/* Time until which the client may believe in a lease of ms that began not before from. */
uint64_t client_belief_us(const struct sim_client *client, uint64_t from_us, uint64_t ms);

/* operator.c: a membership command about the node in that slot, and its default `done`. */
struct sim_op *sim_operator_op(struct sim_client *client, enum rk_op kind, uint32_t slot);
void sim_operator_answered(struct sim_client *client, struct sim_op *op,
                           enum op_outcome outcome, const struct rk_reply *reply);

/* The workloads: each begins an operation if it has something to do. */
void locks_init(struct sim *sim);
void locks_free(struct sim *sim);
bool locks_next(struct sim_client *client);
bool locks_go_on(struct sim_client *client); /* with what is held */
void locks_keepalive(struct sim_client *client);
void locks_state(struct sim_node *node);
void locks_left(struct sim *sim);

void queues_init(struct sim *sim);
void queues_free(struct sim *sim);
bool queues_next(struct sim_client *client);
bool queues_go_on(struct sim_client *client);
bool queues_drain(struct sim_client *client);
bool queues_are_empty(const struct sim *sim);
void queues_end(struct sim *sim);
void queues_configure(struct sim_client *client, uint32_t topic);

/* topics.c. widen makes a consume one of all topics. */
void topics_widen(struct sim_op *op);
uint32_t topics_place(struct sim *sim, struct rk_slice name);
void topics_answered(struct sim_op *op, const struct rk_reply *reply);
bool topics_repeat(struct sim_client *client);

void fan_out_init(struct sim *sim);
bool fan_out_next(struct sim_client *client); /* also while draining */
bool fan_out_is_done(const struct sim *sim);
void fan_out_end(struct sim *sim);
void fan_out_left(struct sim *sim);

void jobsets_init(struct sim *sim);
bool jobsets_next(struct sim_client *client); /* also while draining */
bool jobsets_are_done(const struct sim *sim);
void jobsets_left(struct sim *sim);

void backlog_init(struct sim *sim);
bool backlog_next(struct sim_client *client); /* also while draining */
bool backlog_is_done(const struct sim *sim);
void backlog_end(struct sim *sim);

void schedules_init(struct sim *sim);
bool schedules_next(struct sim_client *client);
bool schedules_have_cron(const struct sim *sim);
/* Every cron time so far must reach the topic, although the calendar was corrected. */
void schedules_expect_no_gap(struct sim *sim);
void schedules_state(struct sim_node *node);
void schedules_left(struct sim *sim);

void caches_init(struct sim *sim);
void caches_free(struct sim *sim);
void caches_next(struct sim_client *client);
/* For scripts: a put and a default read of the key k0, at one node. */
void caches_put_at(struct sim_client *client, struct sim_node *node);
void caches_get_at(struct sim_client *client, struct sim_node *node);
void caches_end(struct sim *sim);
#endif
