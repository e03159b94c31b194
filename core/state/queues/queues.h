/* queues.h - inside core/state: topics, their messages and publish dedup.
 *
 * A message is ready, delayed or in flight; of an ordering group only the oldest can be
 * handed out, and with group_batch the ready ones that follow it. What can be handed out
 * ("poppable") stands in the topic's ready structure: a list for each priority for what
 * comes in publish order, as nearly all does, and a heap for what came back between others.
 * No operation on a message is O(n) in messages.
 *
 * A struct rk_message is a hot message. cold.h has those that were spilled to a segment. */
#ifndef RK_STATE_QUEUES_H
#define RK_STATE_QUEUES_H

#include "api/contracts/dead_letter.h"
#include "api/delivery_id.h"
#include "state/kernel/tree.h"
#include "state/backlog.h"
#include "state/calendar.h"
#include "state/fences/fences.h"
#include "state/kernel/digest.h"
#include "state/kernel/names.h"
#include "state/kernel/object.h"
#include "state/kernel/ranks.h"
#include "state/queues/expiry.h"

enum {
    RK_TOPICS_MAX = 100000, /* a group, machine version 1; dead letters' come on top */
    RK_CONSUME_BYTES_MAX = 1 << 20, /* of bodies in one answer, after the first message */
    RK_CONSUME_COST_MAX = 4 * RK_CONSUME_BYTES_MAX, /* likewise, with their headers */
    RK_PRIORITY_COUNT = 10,
    /* One timeout is usually a restart or an outage. After two, the job is suspected. */
    RK_TIMEOUTS_ALONE = 2,

    /* Logical bytes beside keys and bodies, near what the allocator gives: version 1. */
    RK_TOPIC_BYTES = 768,
    RK_MESSAGE_BYTES = 320,
    RK_DEDUP_BYTES = 224,
};

/* The requeue_order of a snoozed message, which gets its position when it becomes ready. */
#define RK_ORDER_SNOOZED UINT64_MAX
/* That of a message that queue.wait_for has delayed. It returns to its `order`. */
#define RK_ORDER_WAITING (UINT64_MAX - 1)

enum rk_message_state { /* stand in records */
                        RK_MESSAGE_READY = 0,
                        RK_MESSAGE_DELAYED = 1,
                        RK_MESSAGE_IN_FLIGHT = 2,
};

/* Of a topic that nobody configured. */
struct rk_topic_settings rk_topic_settings_usual(bool is_dead);

struct rk_controls;
struct rk_lane;
struct rk_outbox;
struct rk_tenant;

/* A hot message, or the slot of a cold one, or neither. */
struct rk_ref {
    struct rk_message *hot;
    struct rk_run *run;
    uint32_t slot;
};

/* Deliverable messages: see the top of this file. */
struct rk_ready {
    struct rk_list fifo[RK_PRIORITY_COUNT];
    struct rk_heap returned;
    struct rk_tree cold; /* struct rk_lane by priority and the order of its first slot */
    uint64_t count;
};

/* The logical bytes of the job sets that eviction can reach. Derived. */
struct rk_shelved_sets {
    uint64_t spare_bytes, shrunk_bytes;
};

struct rk_topic {
    struct rk_object object; /* first */
    struct rk_map_node node;
    struct rk_name_node name_node;
    struct rk_topic_settings settings;
    struct rk_ttl_steps *ttl_steps; /* owned, or NULL: see expiry.h */
    uint64_t order;                 /* the last one given to a message */
    uint64_t purged_order; /* messages up to it are gone; their memory follows in slices */
    uint64_t published, delivered, acked, failed, expired;
    /* What is gone for every request, and is being removed in steps: in an outbox's queue
     * the messages up to this order, and otherwise the windows, controls and tenants up to
     * this object ID. */
    uint64_t dropped;
    struct rk_outbox *outbox; /* not NULL: it is that one's queue; see outbox_queue.h */
    uint64_t mark; /* what had happened to it when its timer last looked, since machine
                      version 2; 0: it did not yet, and is to look at the next topic, too */
    bool is_paused;
    bool is_dead; /* holds dead letters: the name ends so */
    uint16_t slot;
    uint32_t shown_in; /* the last list of the largest ones that had it */

    /* Derived. */
    uint64_t bytes;
    uint64_t message_count;
    uint64_t state_counts[3]; /* by enum rk_message_state */
    uint64_t event_index;     /* the entry that said so last that something is ready */
    uint64_t spillable_bytes;
    uint32_t cost_max; /* no message has more logical bytes */
    uint32_t name_size;
    struct {
        uint32_t all, open, running; /* `all` includes the pages of markers */
        struct rk_shelved_sets shelved;
    } jobsets;
    struct rk_list windows; /* struct rk_dedup with a window, oldest first */
    /* By order. Purged ones come first: they are counted nowhere, but block their groups.
     */
    struct rk_tree messages;
    struct rk_tree_node *finger; /* see rk_tree_append */
    uint64_t highest_order;      /* that `messages` has had */
    struct rk_map groups;        /* struct rk_order_group by digest */
    struct {
        struct rk_tree runs;   /* spans of orders */
        struct rk_tree groups; /* struct rk_cold_key by digest and order */
        uint64_t count, bytes; /* the cold part of message_count and bytes */
        uint64_t index_bytes;
    } cold;
    struct rk_ready ready; /* of the messages without a tenant */
    struct rk_flow *flow;  /* NULL: no tenants and no limits on delivery; see flow.h */
    struct rk_controls *controls; /* owned; NULL: no plans or pauses; see controls.h */
    struct rk_tree dead_letters;  /* RK_INDEX_LETTERS */
    struct rk_tree blocking;      /* RK_INDEX_BLOCKING */
    struct rk_list changed;       /* in rk_queues.changed while not in the totals */
    struct rk_rank by_size, by_traffic, by_spillable;
    uint8_t name[];
};

/* The hot messages of a topic that share an ordering key. Exists while there is one. */
struct rk_order_group {
    struct rk_map_node node;
    struct rk_tree messages; /* by order; the first, hot or cold, blocks the others */
    struct rk_digest digest; /* of the key */
};

/* A publish id in its window (scope RK_UNIQUE_NONE), or a unique key. */
struct rk_dedup {
    struct rk_object object; /* first */
    struct rk_map_node node;
    struct rk_list window_link;
    uint64_t message;    /* number of the first one; it may be gone */
    uint64_t expires_at; /* 0: goes with its message */
    uint8_t scope;       /* enum rk_unique_scope */
    size_t key_size;
    uint8_t key[]; /* u64 topic id, u8 whether it is a unique key, the stored name */
};

struct rk_message {          /* a blob: a snapshot may hold its data */
    struct rk_object object; /* first; its id is the message number */
    struct rk_topic *topic;
    struct rk_order_group *group; /* NULL: none */
    struct rk_dedup *unique;      /* the unique key that goes with it, or NULL */
    struct rk_tree_node topic_node, group_node;
    struct rk_list ready_link;      /* in a fifo list of the topic, */
    struct rk_heap_node ready_node; /* or in its heap, or neither */
    uint64_t topic_id;
    uint64_t order; /* in publish order within the topic */
    /* A grouped message that a consume with group_batch delivered is ready again at this
     * position, behind the groups that were waiting then. A snooze sets it too. 0: at
     * `order`. */
    uint64_t requeue_order;
    uint64_t published_ms;
    uint64_t first_delivered_ms; /* by a consume with `details`; 0: not yet */
    uint64_t ready_ms;           /* derived: since when it could be handed out */
    uint64_t expires_at;         /* group time; 0: never. See rk_message_expiry */
    uint32_t attempt;            /* hand-outs: what delivery ids carry; never goes back */
    uint32_t deliveries;         /* hand-outs that count towards the dead letters */
    uint32_t failures;
    uint8_t timeouts;  /* consecutive deliveries that timed out, up to RK_TIMEOUTS_ALONE */
    uint8_t state;     /* enum rk_message_state */
    bool is_settled;   /* the last delivery was given back: nothing is accepted for it */
    bool is_spillable; /* derived: it is counted in the spillable_bytes of its topic */
    bool has_topic_ttl : 1; /* a change of that can extend expires_at */
    bool is_view : 1;       /* a copy of a cold message, and not a blob */
    bool is_shared; /* `bytes` is only a pointer to the data, which is a held blob */
    uint8_t priority;
    uint8_t encoding; /* enum rk_encoding, or RK_MESSAGE_ENTRY */
    uint32_t data_size;
    uint32_t headers_size;
    uint16_t group_size;
    uint16_t tenant_size;
    uint16_t source_size; /* not 0: it arrived as a dead letter of that topic */
    uint32_t overrides_size;
    uint8_t *overrides; /* owned, or NULL: the headers that changed; see queues_headers.c */
    uint8_t bytes[];    /* data, headers (encoded), group key, tenant, source */
};

/* The indexes that only some hot messages are in. Each is a tree of struct rk_index_link by
 * order. */
enum rk_message_index {
    RK_INDEX_TENANT,   /* the messages of a named tenant, except purged ones */
    RK_INDEX_BLOCKING, /* likewise those of visible groups that are delayed or in flight */
    RK_INDEX_LETTERS,  /* the messages that have a source */
    RK_INDEXES
};

/* Follows the bytes of a message, once for each index that it can be in. Other messages
 * therefore do not pay for it. */
struct rk_index_link {
    struct rk_tree_node node;
    struct rk_message *message;
};

/* What a message stores in its bytes. */
struct rk_message_parts {
    struct rk_slice data, headers, group, tenant, source;
    bool is_shared; /* the data is a whole blob, and the other parts are empty */
};

/* The encoding of the messages in an outbox's queue. */
enum { RK_MESSAGE_ENTRY = RK_ENCODING_RAW + 1 };

/* The page that the suspended entry waits for. */
struct rk_awaited_page {
    const struct rk_segment *segment; /* NULL: it waits for no page */
    uint32_t page;
    uint64_t thaw_count;
};

/* The segments of a machine; see cold.h. All of it is derived. */
struct rk_cold {
    struct rk_segment_store store;
    struct rk_tree segments; /* by number */
    struct rk_tree runs;     /* spans of IDs, with the topic's slot as their scope */
    struct rk_tree uniques;  /* struct rk_cold_key by digest */
    uint64_t segment_count, segment_bytes;
    uint64_t weight, live_weight; /* of all segments */
    struct rk_list lost;          /* of segments */
    struct rk_buf foreseen;       /* see cold_lost.c */
    uint64_t missed_index;        /* see rk_machine_missed */
    struct rk_awaited_page awaited;
};

struct rk_queues {
    struct rk_map topics; /* by name */
    struct rk_names names;
    struct rk_map dedups;
    struct rk_map jobs;        /* struct rk_job by number of the message */
    struct rk_map job_topics;  /* see jobs_topics.c */
    struct rk_list ended_jobs; /* derived: the oldest first */
    uint64_t ended_bytes;      /* likewise: logical bytes of these */
    uint64_t late_count;       /* likewise: jobs with an RK_JOB_ROUTE */
    const struct rk_set_hooks *sets;
    struct rk_cold cold;

    /* Derived, see queues_stats.c. */
    struct rk_residency residency; /* of the same topics as `totals` */
    struct rk_topic_stats totals;  /* of all topics but the changed ones */
    struct rk_list changed;
    uint32_t changed_count;
    uint32_t shown_count;
    uint64_t live_count; /* topics but those of dead letters */
    struct rk_ranks by_size, by_traffic, by_spillable;
    struct rk_ranks by_job_bytes; /* see jobs_topics.c */
};

/* --- queues_stats.c */

/* Subtracts the topic from the totals before it changes. rk_object_touch does this. */
void rk_topic_uncount(struct rk_machine *machine, struct rk_topic *topic);
/* Adds changed topics to the totals until `most` remain. Call it between entries. */
void rk_topics_count_down(struct rk_machine *machine, uint32_t most);
/* It goes. */
void rk_topic_forget_figures(struct rk_machine *machine, struct rk_topic *topic);
enum rk_status rk_queue_top(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply);
enum rk_status rk_queue_table(struct rk_machine *machine, const struct rk_request *request,
                              uint64_t now, struct rk_arena *arena, struct rk_reply *reply);

/* --- queues_ready.c */

void rk_ready_init(struct rk_ready *ready);
void rk_ready_fini(struct rk_ready *ready);
/* Forgets all members in O(1). Their own links become invalid. */
void rk_ready_clear(struct rk_ready *ready);
struct rk_ref rk_ready_first(const struct rk_ready *ready); /* or none */
RK_MUST_CHECK enum rk_status rk_ready_insert(struct rk_ready *ready,
                                             struct rk_message *message);
void rk_ready_remove(struct rk_ready *ready, struct rk_message *message); /* if in it */
void rk_ready_insert_cold(struct rk_ready *ready, struct rk_lane *lane, uint32_t slot);
void rk_ready_remove_cold(struct rk_ready *ready, struct rk_lane *lane, uint32_t slot);
static inline bool rk_ready_has(const struct rk_message *message)
{
    return rk_list_is_linked(&message->ready_link) || rk_heap_has(&message->ready_node);
}

/* --- queues_order.c: the hot messages of a topic and of its groups, in publish order */

/* Adds a message to the orders of its topic. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_order_insert(struct rk_message *message);
void rk_order_remove(struct rk_message *message);
/* The number of links that a message with these parts has for the indexes below `end`. */
size_t rk_index_link_count(const struct rk_message_parts *parts, enum rk_message_index end);
/* sign is that of rk_topic_count. */
void rk_index_change(struct rk_tree *tree, struct rk_message *message,
                     enum rk_message_index index, uint64_t sign);
/* What identifies a stored group within its topic. */
struct rk_digest rk_group_digest(struct rk_slice group, struct rk_slice tenant);
/* These return the nearest message on that side of `order`, or NULL. */
struct rk_message *rk_topic_hot_after(const struct rk_topic *topic, uint64_t order);
struct rk_message *rk_topic_hot_before(const struct rk_topic *topic, uint64_t order);
struct rk_message *rk_index_after(const struct rk_tree *tree, uint64_t order);
struct rk_message *rk_group_hot_after(const struct rk_topic *topic, struct rk_digest digest,
                                      uint64_t order);

/* --- queues_topic.c: topics and where their messages stand */

struct rk_topic *rk_topic_find(const struct rk_machine *machine, struct rk_slice name);
/* Enters a topic with default settings. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_topic_enter(struct rk_machine *machine,
                                            struct rk_slice name, uint64_t id,
                                            struct rk_topic **out);
/* The same for a topic that cannot be found by its name. */
RK_MUST_CHECK enum rk_status rk_topic_enter_unlisted(struct rk_machine *machine,
                                                     struct rk_slice name, uint64_t id,
                                                     struct rk_topic **out);
/* Counts an expired message of a touched topic. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_topic_count_expired(struct rk_machine *machine,
                                                    struct rk_topic *topic);
/* Frees a touched topic that has no messages and is in no index of names. */
void rk_topic_leave(struct rk_machine *machine, struct rk_topic *topic);
static inline struct rk_slice rk_topic_name(const struct rk_topic *topic)
{
    return rk_slice_of(topic->name, topic->name_size);
}
/* More than machine version 1 allows; the reply is set. */
bool rk_topics_are_full(const struct rk_machine *machine, struct rk_apply *apply,
                        const char *field);
/* From machine version 2 on its timer looks at it now and then. */
void rk_topic_watch(struct rk_machine *machine, struct rk_topic *topic);
/* Machine version 2 begins: the topics that are there are looked at in turn. */
RK_MUST_CHECK enum rk_status rk_topics_begin(struct rk_machine *machine);
/* RK_OP_QUEUE_DROP */
enum rk_status rk_queue_drop(struct rk_machine *machine, struct rk_apply *apply);
/* The topic of its dead letters, NULL if there is none yet or it holds such itself. */
struct rk_topic *rk_topic_dead(const struct rk_machine *machine,
                               const struct rk_topic *topic);

static inline struct rk_slice rk_message_data(const struct rk_message *message)
{
    const uint8_t *data = message->bytes;
    if (message->is_shared) memcpy(&data, message->bytes, sizeof(data));
    return rk_slice_of(data, message->data_size);
}

static inline struct rk_slice rk_message_stored_headers(const struct rk_message *message)
{
    return rk_slice_of(message->bytes + (message->is_shared ? 0 : message->data_size),
                       message->headers_size);
}

static inline struct rk_slice rk_message_group(const struct rk_message *message)
{
    return rk_slice_of(rk_message_stored_headers(message).data + message->headers_size,
                       message->group_size);
}

static inline struct rk_slice rk_message_tenant(const struct rk_message *message)
{
    return rk_slice_of(rk_message_group(message).data + message->group_size,
                       message->tenant_size);
}
static inline struct rk_slice rk_message_source(const struct rk_message *message)
{
    return rk_slice_of(rk_message_tenant(message).data + message->tenant_size,
                       message->source_size);
}
/* Whether it belongs in RK_INDEX_BLOCKING. */
static inline bool rk_message_may_block(const struct rk_message *message)
{
    return message->group_size != 0 && message->state != RK_MESSAGE_READY &&
           !rk_group_is_hidden(rk_message_group(message));
}
/* The logical bytes of a message, and those that a published one would have. */
uint32_t rk_message_cost(const struct rk_message *message);
uint32_t rk_publish_cost(const struct rk_message_in *in);
/* Updates the logical bytes of a touched message after a change to its size. */
void rk_message_recount(struct rk_machine *machine, struct rk_message *message);
/* A touched message in no topic stops being a dead letter of another topic. */
void rk_message_forget_source(struct rk_machine *machine, struct rk_message *message);
/* A number of messages that a consume can take at `now`. It is 0 only if it gets none. */
uint64_t rk_topic_deliverable(const struct rk_topic *topic, uint64_t now);
/* The message that is delivered next, whatever the topic's own limits; or none. */
struct rk_ref rk_message_first_ready(const struct rk_topic *topic);
/* Adds a message to the counts of a topic and its tenant (or NULL) if sign is 1, and
 * subtracts it if sign is UINT64_MAX. */
void rk_topic_count(struct rk_topic *topic, struct rk_tenant *tenant,
                    enum rk_message_state state, uint64_t sign, uint64_t bytes);
/* Offers the first message of a group for delivery, after another has left. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_group_unblock(struct rk_machine *machine,
                                              struct rk_apply *apply,
                                              struct rk_topic *topic,
                                              struct rk_digest digest);
/* Withdraws that offer, because the group is paused. */
void rk_group_block(const struct rk_machine *machine, struct rk_topic *topic,
                    struct rk_digest digest);
/* Puts a message, whose order, state and timer are set, into a topic. apply may be NULL:
 * no event then (restore). RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_attach(struct rk_machine *machine,
                                               struct rk_apply *apply,
                                               struct rk_message *message,
                                               struct rk_topic *topic);
/* Attaches a message from another topic as ready, with the TTL of this one. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_arrive(struct rk_machine *machine,
                                               struct rk_apply *apply,
                                               struct rk_message *message,
                                               struct rk_topic *topic);
/* Takes it out of its topic; the next of its group may become ready. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_detach(struct rk_machine *machine,
                                               struct rk_apply *apply,
                                               struct rk_message *message);
/* Like rk_message_detach, but its group stays blocked. The caller attaches a message with
 * the same order and group next. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_lift(struct rk_machine *machine,
                                             struct rk_apply *apply,
                                             struct rk_message *message);
/* Tells the waits for a job that its state, attempts or progress may have changed. */
static inline void rk_job_announce(const struct rk_apply *apply,
                                   const struct rk_topic *topic, uint64_t number)
{
    const struct rk_machine_output *output = apply != NULL ? apply->output : NULL;
    if (output == NULL || output->job_ended == NULL) return;
    const struct rk_delivery_id id = {topic->slot, 0, number, 0};
    output->job_ended(output->context, &id, RK_ENDING_PENDING);
}
/* Changes the state and what follows from it; not the timer. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_move(struct rk_apply *apply,
                                             struct rk_message *message,
                                             enum rk_message_state state);
/* Detaches, leaves and frees, but does not end its job. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_discard(struct rk_machine *machine,
                                                struct rk_apply *apply,
                                                struct rk_message *message);
/* Also ends its job as removed. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_remove(struct rk_machine *machine,
                                               struct rk_apply *apply,
                                               struct rk_message *message);
/* Sets the timer of a touched message to its expiry. */
void rk_message_time_expiry(struct rk_machine *machine, struct rk_message *message);
/* Makes a touched message ready and times its expiry. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_make_ready(struct rk_machine *machine,
                                                   struct rk_apply *apply,
                                                   struct rk_message *message);
/* Purged and not removed yet: gone for every call. */
static inline bool rk_message_is_purged(const struct rk_message *message)
{
    return message->order <= message->topic->purged_order;
}
/* See api/contracts/dead_letter.h. A nack or a snooze settles the delivery of other delayed
 * ones. */
static inline bool rk_message_is_overdue(const struct rk_message *message)
{
    return message->state == RK_MESSAGE_DELAYED && message->timeouts != 0 &&
           !message->is_settled;
}
/* Purges all messages of a touched topic: O(1). Then sweep. */
void rk_topic_purge(struct rk_topic *topic);
/* Whether purged messages are still to be removed. */
bool rk_topic_has_purged(const struct rk_topic *topic);
/* Removes a slice of what was purged, and times the next. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_topic_sweep(struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_topic *topic);
enum rk_status rk_topic_due(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_object *object);
/* Tells that the topic has something to hand out, once an entry. */
void rk_topic_tell_ready(struct rk_apply *apply, struct rk_topic *topic);

/* --- queues.c: messages and their records */

size_t rk_message_size(const struct rk_message_parts *parts);
/* Fills rk_message_size bytes with the fields (all but sizes) and a copy of the parts. */
void rk_message_init(struct rk_message *message, const struct rk_message *fields,
                     const struct rk_message_parts *parts);
void rk_message_encode_record(const struct rk_machine *machine,
                              const struct rk_object *object, struct rk_buf *out);
/* Reads all of `body`, from which the parts borrow. False: it is malformed. */
bool rk_message_decode_record(struct rk_message *fields, struct rk_message_parts *parts,
                              struct rk_reader *body);
/* Enters a message, in no topic yet, with the fields (all but object and sizes) and a copy
 * of the parts. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_enter(struct rk_message **out,
                                              struct rk_machine *machine,
                                              const struct rk_message *fields,
                                              const struct rk_message_parts *parts,
                                              uint64_t id);
/* Frees a message that has left the machine. */
void rk_message_free(struct rk_object *object);
/* Whether the names among the parts are within their limits. */
bool rk_message_parts_are_valid(const struct rk_message_parts *parts);

/* --- queues_headers.c */

/* As a message stores them; nothing if there are none. A `tag` becomes RK_HEADER_JOBSET. */
void rk_headers_encode(struct rk_buf *out, struct rk_slice tag, struct rk_headers headers);
/* The value of the first header if it has this name, or else an empty slice. */
struct rk_slice rk_message_tag(const struct rk_message *message, struct rk_slice name);
size_t rk_headers_size(struct rk_headers headers);
/* Its current headers, including hidden ones; texts are lent. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_headers(struct rk_headers *out,
                                                const struct rk_message *message,
                                                struct rk_arena *arena);
/* The same in their stored form, and its size. */
void rk_message_headers_encode(const struct rk_machine *machine,
                               const struct rk_message *message, struct rk_buf *out);
size_t rk_message_headers_size(const struct rk_message *message);
/* The value of one of them, or an empty slice. */
struct rk_slice rk_message_header(const struct rk_message *message, struct rk_slice name);
/* Replaces a header of a touched message, or removes it if the value is empty. RK_ENOMEM.
 */
RK_MUST_CHECK enum rk_status rk_message_set_header(struct rk_machine *machine,
                                                   struct rk_message *message,
                                                   struct rk_header header);

/* --- queues_dedup.c: api/contracts/keys.h has the rules */

/* NULL: its topic is gone. */
struct rk_topic *rk_dedup_topic(const struct rk_machine *machine,
                                const struct rk_dedup *dedup);
struct rk_slice rk_dedup_stored_name(const struct rk_dedup *dedup);
struct rk_slice rk_dedup_key(const struct rk_dedup *dedup); /* as the client gave it */
/* The number of the message for which the key is remembered (is_unique: a unique key, else
 * a publish id), or 0. A window that is over does not count, even while it is still there.
 */
uint64_t rk_dedup_find(const struct rk_machine *machine, const struct rk_topic *topic,
                       bool is_unique, struct rk_key key, uint64_t now);
/* The message of the topic that a unique key stands for, or none. */
struct rk_ref rk_dedup_holder(const struct rk_machine *machine,
                              const struct rk_topic *topic, struct rk_key key);
/* The same, but none if the key only stands for a window. */
struct rk_ref rk_dedup_held_by(const struct rk_machine *machine,
                               const struct rk_topic *topic, struct rk_key key);
/* rk_dedup_find for the `unique_key` and `tenant` of a request. `topic` may be NULL. */
uint64_t rk_dedup_find_requested(const struct rk_machine *machine,
                                 const struct rk_topic *topic,
                                 const struct rk_request *request, uint64_t now);
/* Whether a miss of such a request is invalid, because it may have meant a tenant's job. */
bool rk_request_lacks_tenant(const struct rk_machine *machine, const struct rk_topic *topic,
                             const struct rk_request *request);
/* Gives a thawed message its unique key back, given as in rk_dedup.key. RK_EPROTO,
 * RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_dedup_thaw(struct rk_machine *machine,
                                           struct rk_message *holder, uint64_t id,
                                           uint8_t scope, struct rk_slice key);
/* Remembers the key for `message` (a number); an outdated record is replaced. Scope QUEUED
 * and ACKED live with `holder`. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status
rk_dedup_remember(struct rk_machine *machine, struct rk_apply *apply,
                  struct rk_topic *topic, enum rk_unique_scope scope, struct rk_key key,
                  uint64_t message, struct rk_message *holder);
/* Remembers a stored name for a window that ends at a given time, unless it is known.
 * RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_dedup_fill(struct rk_machine *machine,
                                           struct rk_topic *topic, bool is_unique,
                                           struct rk_slice key, uint64_t message,
                                           uint64_t expires_at);
/* Gives up the unique key that goes with the message, if any. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_dedup_release(struct rk_machine *machine,
                                              struct rk_message *message);

/* Removes a slice of the windows of a dropped topic. *has_more: some are left. RK_ENOMEM.
 */
RK_MUST_CHECK enum rk_status rk_windows_sweep(struct rk_machine *machine,
                                              struct rk_topic *topic, bool *has_more);

/* --- queues_publish.c */

enum rk_status rk_queue_publish(struct rk_machine *machine, struct rk_apply *apply);
/* Enters a message into the touched fields->topic. A debounced one comes with its hidden
 * group. It keeps the given order, published_ms,
 * attempt, is_settled and unique. A `number` of 0 gives it a new one. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status
rk_message_store(struct rk_message **out, struct rk_machine *machine,
                 struct rk_apply *apply, struct rk_message *fields,
                 const struct rk_message_in *in, struct rk_slice tag, uint64_t number);
/* Stores a member of a job set in a touched topic, whatever its limits and subscriptions.
 * If it is a duplicate, *number is that of the first message. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_topic_store(struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_topic *topic,
                                            const struct rk_message_in *in,
                                            struct rk_slice tag, uint64_t *number,
                                            bool *is_new);
/* RK_OP_DELIVER */
enum rk_status rk_queue_accept(struct rk_machine *machine, struct rk_apply *apply);

/* --- queues_routes.c; all can fail with RK_ENOMEM */

struct rk_source;
struct rk_outbox_body;
enum rk_status rk_queue_routes(struct rk_machine *machine, struct rk_apply *apply);
/* rk_outbox_body_init with the cost of a message, and its delay counted from `now`. */
RK_MUST_CHECK enum rk_status rk_topic_body_init(struct rk_outbox_body *out,
                                                struct rk_message_in message,
                                                const void *data_blob, uint64_t now);
/* The number of subscriptions that match the message. */
uint32_t rk_fanout_count(const struct rk_machine *machine, const struct rk_source *source,
                         const struct rk_message_in *in);
/* How many of the request's first messages are within the limits on fan-out. */
uint32_t rk_fanout_batch_count(const struct rk_source *source,
                               const struct rk_request *request);
/* Appends the message to the outbox of each matching subscription. */
RK_MUST_CHECK enum rk_status rk_fanout(struct rk_machine *machine,
                                       const struct rk_topic *topic,
                                       struct rk_source *source,
                                       const struct rk_message_in *in);
/* Appends each message of the request to the topic's outbox for its destination, unless it
 * joins a job set. */
RK_MUST_CHECK enum rk_status rk_topic_send_all(struct rk_machine *machine,
                                               struct rk_topic *topic,
                                               const struct rk_request *request);
/* Appends a message to the topic's outbox for `to`. data_blob holds its data, or is NULL.
 */
RK_MUST_CHECK enum rk_status rk_outbox_send(struct rk_machine *machine,
                                            struct rk_slice topic, struct rk_slice to,
                                            const struct rk_message_in *message,
                                            const void *data_blob);

/* --- queues_consume.c */

enum rk_status rk_queue_consume(struct rk_machine *machine, struct rk_apply *apply);

/* --- queues_deliver.c: what becomes of a delivery */

/* Ends the delivery of a touched message as a failure. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_time_out(struct rk_machine *machine,
                                                 struct rk_apply *apply,
                                                 struct rk_message *message);
enum rk_status rk_queue_ack(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_nack(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_extend(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_return(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_wait_for(struct rk_machine *machine, struct rk_apply *apply);
/* RK_OP_WAKE */
enum rk_status rk_queue_wake(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_progress(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_delete(struct rk_machine *machine, struct rk_apply *apply);
/* Removes one message as queue.delete does. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_ref_delete(struct rk_machine *machine,
                                           struct rk_apply *apply, struct rk_ref ref);
/* Its history ends: in flight, it is ready again, and was not handed out. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_retire(struct rk_machine *machine,
                                               struct rk_apply *apply,
                                               struct rk_message *message);
enum rk_status rk_message_due(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_object *object);
/* The hook `collect` of messages. */
enum rk_status rk_message_collect(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_slice delivery);

/* --- queues_admin.c */

enum rk_status rk_queue_configure(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_pause(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_resume(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_plan(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_purge(struct rk_machine *machine, struct rk_apply *apply);

/* --- queues_redrive.c */

enum rk_status rk_queue_redrive(struct rk_machine *machine, struct rk_apply *apply);

/* --- queues_read.c */

/* Rejects a request because its topic does not exist. */
enum rk_status rk_topic_refuse_unknown(struct rk_reply *reply);
/* The hook `redeliver` of messages. */
enum rk_status rk_message_redeliver(const struct rk_machine *machine,
                                    struct rk_arena *arena, struct rk_delivery_out *line);
/* RK_OP_MESSAGE_USAGE */
enum rk_status rk_message_usage(struct rk_machine *machine,
                                const struct rk_request *request, uint64_t now,
                                struct rk_arena *arena, struct rk_reply *reply);
/* Whether it has had its last delivery. */
bool rk_message_is_exhausted(const struct rk_message *message);
/* Fills a line for consume (is_delivery: with the delivery's id) or peek. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_message_show(const struct rk_machine *machine,
                                             const struct rk_message *message,
                                             bool is_delivery, struct rk_arena *arena,
                                             struct rk_delivery_out *out);
/* The message that a message or delivery id names, if it is in that topic. None otherwise,
 * and if topic is NULL. */
struct rk_ref rk_message_in(const struct rk_machine *machine, const struct rk_topic *topic,
                            struct rk_slice text);
/* The text of a message id, in arena; empty without memory. */
struct rk_slice rk_message_id_text(const struct rk_machine *machine,
                                   const struct rk_topic *topic, uint64_t number,
                                   uint32_t attempt, struct rk_arena *arena);
enum rk_status rk_queue_peek(struct rk_machine *machine, const struct rk_request *request,
                             uint64_t now, struct rk_arena *arena, struct rk_reply *reply);
enum rk_status rk_queue_info(struct rk_machine *machine, const struct rk_request *request,
                             uint64_t now, struct rk_arena *arena, struct rk_reply *reply);
enum rk_status rk_queue_list(struct rk_machine *machine, const struct rk_request *request,
                             uint64_t now, struct rk_arena *arena, struct rk_reply *reply);
void rk_topic_stats_of(const struct rk_machine *machine, const struct rk_topic *topic,
                       struct rk_topic_stats *out);
enum rk_status rk_queue_stats(struct rk_machine *machine, const struct rk_request *request,
                              uint64_t now, struct rk_arena *arena, struct rk_reply *reply);

/* --- for the machine */

void rk_queues_init(struct rk_queues *queues);
void rk_queues_fini(struct rk_queues *queues);
extern const struct rk_op_handler rk_queue_handlers[];
extern const struct rk_object_class rk_queue_classes[], rk_publish_dedup_classes[];
#endif
