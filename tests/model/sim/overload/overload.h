/* overload.h - teams fill a cluster that has little memory and disk, and it must recover.
 *
 * plan.c picks a seed's limits and teams, and run.c has its phases and faults. meter.c and
 * sites.c measure memory. client.c sends requests, which come from teams.c (the heavy
 * teams), light.c (the light team), draw.c (the operations table) and admin.c. checks.c
 * inspects the nodes. impaired.c has the plan and the phases of --impaired, and
 * full_disk.c those of --full-disk. */
#ifndef RK_TEST_SIM_OVERLOAD_H
#define RK_TEST_SIM_OVERLOAD_H

#include "../sim.h"

enum {
    HEAVY_TEAMS = 3,
    LIGHT_TEAM = HEAVY_TEAMS, /* its index */
    TEAM_COUNT = HEAVY_TEAMS + 1,
    STAGE_COUNT = 5, /* messages only move to later stages, so every pipeline ends */
    NAME_COUNT = 3,  /* of the caches, locks and schedules that draw.c uses in a team */
    LOAD_CLIENTS_MAX = 128,
    HELD_MAX = 16,
    ID_SIZE = 96,
    TOPICS_MAX = 512,
    VALUE_SHARE = 128, /* of the memory limit, for the largest value */
    SECOND_US = 1000000,
};

/* How the worker of a stage behaves until the producers stop. */
enum habit {
    HABIT_ABSENT,
    HABIT_FAST,
    HABIT_SLOW,
    HABIT_STALLS, /* consumes and never acks */
    HABIT_FAILS,  /* nacks most messages */
};

struct stage {
    enum habit habit;
    uint64_t messages_max, bytes_max, deliveries_max, in_flight_max, keep_ms;
    uint32_t dead_stage; /* 0: the topic's own dead-letter queue */
    uint32_t next_stage; /* of follow-up messages; 0: there are none */
    uint32_t follow_up_count;
};

enum cache_use { CACHE_UNUSED, CACHE_EVICTS, CACHE_NEVER_EVICTS };

struct team {
    char prefix[8];
    uint64_t bytes_max, objects_max; /* its quota; 0: no limit */
    uint64_t body_size, batch_count;
    uint64_t gap_us;           /* mean pause of a producer */
    uint32_t keyed_percent;    /* of requests, which carry an Idempotency-Key */
    uint32_t option_percent;   /* of messages, which have a delay, a group and so on */
    uint32_t subscriber_count; /* of the topic "fan" */
    uint64_t subscriber_messages_max;
    uint32_t poller_count;
    bool feeds_neighbour; /* the next team subscribes to "fan" too */
    bool has_sweepers;    /* subscribers and dead letters are consumed under load */
    bool hoards_locks, hoards_responses;
    bool draws; /* a client draws requests from the operations table */
    enum cache_use cache_use;
    struct stage stages[STAGE_COUNT];
};

/* What happens to a minority of the nodes. */
enum minority_fault {
    MINORITY_HEALTHY,
    MINORITY_RESTARTS,
    MINORITY_DOWN,
    MINORITY_CUT_OFF,
    MINORITY_PAUSED,
    MINORITY_DISK_HANGS,
    MINORITY_RETURNS_SHORT, /* it is down under load, and returns with a smaller disk */
    MINORITY_FAULT_COUNT
};

enum impairment {
    IMPAIRED_SLOW_DISK,
    IMPAIRED_HUNG_DISK,
    IMPAIRED_THROTTLED,
    IMPAIRED_SLOW_LINK,
    IMPAIRED_SHORT_OF_DISK,
    IMPAIRED_SLOW_BACKUP,
    IMPAIRMENT_COUNT
};

enum remedy { REMEDY_CONSUME, REMEDY_PURGE, REMEDY_DROP };

struct plan {
    uint64_t memory_bytes, disk_bytes;
    uint64_t taken_bytes; /* of each disk, by another program when the producers stop */
    bool quotas_fit;      /* so the light team must not notice the others */
    bool has_news;        /* the first team subscribes to the light one, and falls behind */
    bool has_tokens;      /* each team has one, named like its prefix */
    bool is_spread;       /* the leaders */
    uint64_t load_us, fault_us;
    uint64_t load_bytes; /* producers stop when so much was accepted */
    enum minority_fault fault;
    enum remedy remedy;
    struct team teams[TEAM_COUNT];
};

enum phase { PHASE_SETUP, PHASE_LOAD, PHASE_RECOVERY, PHASE_QUIET };

struct load_client;
/* Handles the last response in client->outcome, and sends a request or sleeps. */
typedef void (*load_role)(struct load_client *client);

struct outcome {
    enum rk_op op; /* RK_OP_NONE: the client has slept */
    enum rk_status status;
    char text[256];
};

struct load_client {
    struct sim *sim;
    const struct team *team;
    load_role role;
    uint32_t stage, step;
    char name[24];
    /* A long poll that shares the client ID, as the threads of one SDK client do. */
    struct load_client *sibling;
    uint64_t seq;

    struct rk_request request;
    struct rk_arena arena;
    bool is_waiting; /* for the response to `request` */
    uint64_t call;   /* of the current attempt */
    struct sim_node *node;
    uint64_t sent_us;
    struct outcome outcome;

    /* The last consume's deliveries, and the last session. */
    char held[HELD_MAX][ID_SIZE];
    uint32_t held_count;
    char session[ID_SIZE];
};

struct node_usage {
    uint64_t heap_bytes, peak_bytes;
    uint64_t measured_us;
    enum rk_host_level level;
    bool is_faulty; /* clients and checks avoid it */
    uint64_t start_heap_bytes, start_disk_bytes, start_state_bytes;
};

struct sim_overload {
    struct plan plan;
    enum phase phase;
    struct node_usage nodes[SIM_NODES_MAX];
    struct load_client clients[LOAD_CLIENTS_MAX];
    uint32_t client_count;
    struct load_client *admins[TEAM_COUNT];
    struct load_client *sets_client;
    uint8_t *filler; /* the bytes of every value */
    uint64_t serial; /* makes keys and IDs unique */
    uint64_t accepted_bytes;
    uint64_t progress_us; /* when a heavy team last settled a message */
    uint64_t backlog_quota_rejections;
    char last_rejection[400];
};

#define PICK(sim, ...)                                                                     \
    ((const uint64_t[]){__VA_ARGS__}[sim_below(                                            \
        sim, sizeof((const uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t))])

/* plan.c */
void plan_print(const struct sim *sim);

/* impaired.c */
void impaired_plan(struct sim *sim);
void impaired_run(struct sim *sim);

/* full_disk.c */
void full_disk_plan(struct sim *sim);
void full_disk_run(struct sim *sim);

/* meter.c */
/* The disk's own allocations are not memory of the node. */
void meter_exempt_disk(struct rk_fs *fs);

/* sites.c */
/* The node's counter of bytes for the current call stack. */
uint64_t *sites_counter(const struct sim_node *node);
/* Prints the stacks that hold most of the node's heap, as addresses for addr2line. */
void sites_print(const struct sim_node *node);

/* client.c */
struct load_client *load_client_new(struct sim *sim, const struct team *team,
                                    load_role role);
/* Starts client->request, and frees the texts of the last one. */
struct rk_request *load_begin(struct load_client *client, enum rk_op op);
__attribute__((format(printf, 2, 3))) struct rk_slice load_text(struct load_client *client,
                                                                const char *format, ...);
/* The same after the team's prefix. */
__attribute__((format(printf, 2, 3))) struct rk_slice load_name(struct load_client *client,
                                                                const char *format, ...);
struct rk_value load_value(const struct load_client *client, uint64_t size);
struct rk_message_in *load_messages(struct load_client *client, uint32_t count);
/* Makes the request name the client's held deliveries, from `first` on. */
void load_name_held(struct load_client *client, uint32_t first);
/* Sends the request, on other nodes too, until its outcome is known. */
void load_send(struct load_client *client, bool is_keyed);
void load_sleep(struct load_client *client, uint64_t mean_us);
/* Runs the simulation until the response arrives. For a client without a role. */
enum rk_status load_call(struct load_client *client, bool is_keyed);
/* Clients move their requests from this node to another one. */
void load_leave(struct sim_node *node);
/* Whether the status reports a shortage. */
bool load_is_rejection(enum rk_status status);

/* teams.c and light.c */
void teams_start(struct sim *sim);
void light_start(struct sim *sim);

/* jobsets.c */
#define NEXT_STEPS_TOPIC RK_SLICE_LITERAL("sets/next") /* no remedy empties it */
void sets_start(struct sim *sim);
void sets_check(struct sim *sim);

/* draw.c */
/* Whether a team, or else only an admin, may send the operation in this mode. */
bool draw_is_possible(enum rk_op op, bool is_admin);
/* Fills client->request with names of the client's team. */
void draw_request(struct load_client *client, enum rk_op op);

/* admin.c */
void admin_set_up(struct sim *sim);
void admin_stop_schedules(struct sim *sim);
void admin_resume_topics(struct sim *sim);
/* Purges or drops each topic of the heavy teams once. */
void admin_empty_topics(struct sim *sim, enum rk_op op);
void admin_drop_caches(struct sim *sim);
void admin_try_every_operation(struct sim *sim, bool is_keyed);
void admin_remove_everything(struct sim *sim);

/* checks.c */
/* The state of a group on the healthy node that has applied most, and its time. */
struct rk_machine *topics_machine(struct sim *sim, uint32_t group, uint64_t *now_ms);
/* Lists the topics under a prefix as their leaders have them. Dead letters count for their
 * topic. Valid until the next call or event. */
const struct rk_topic_line *topics_list(struct sim *sim, const char *prefix,
                                        uint32_t *count);
/* Likewise for the outboxes of a group. */
const struct rk_outbox_line *topics_outboxes(struct sim *sim, uint32_t group,
                                             uint32_t *count);
/* Messages of the heavy teams in any state, including outboxes. */
uint64_t topics_message_count(struct sim *sim);
/* Prints the memory and disk use of the nodes, and the topics that hold messages. */
void check_print_state(struct sim *sim);
void check_trace_usage(const struct sim_node *node); /* with --verbose */
void check_accounts(struct sim *sim);
void check_note_start(struct sim *sim);
void check_back_at_start(struct sim *sim);
#endif
