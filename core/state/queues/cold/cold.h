/* cold.h - inside core/state: messages whose records are in segments.
 *
 * A hot message is an object in memory. A cold one is a record in a segment, an immutable
 * file that is read in pages of about 32 KiB, each with its own CRC. The machine decides
 * which messages are packed together, and each node's store which bytes are in memory: see
 * state/backlog.h and host/backlog/backlog.h. docs/internals/storage-format.md has the
 * formats.
 *
 * --- Spilling
 *
 * The leader proposes internal.spill with a size and a list of topics. It packs the newest
 * ready and delayed messages of those topics into one segment. Every node builds the same
 * bytes, so a segment's number and digest identify it in the whole cluster. The entries of
 * outboxes spill like messages. Messages in flight stay hot.
 *
 * --- The index
 *
 * A run indexes up to 4096 cold messages of one topic and one segment, in publish order. It
 * holds their IDs, order, sizes, times and flags as packed columns, which take no space if
 * they are constant. An ordering group or unique key adds 40 bytes per message. Deletes,
 * purges, expiry, duplicate checks and statistics use only the index. A lane holds one
 * tenant's messages, and debounced jobs have their own. A selection therefore skips the
 * runs without its tenant, and queue.groups reads no debounced job.
 *
 * --- Thawing
 *
 * A delivery, a redrive or a late ack needs the record. The message then becomes a struct
 * rk_message again, with the same ID and order, and the store reads the next 4 MiB ahead.
 * If the page is not in memory, the entry is suspended. Its handler keeps its loop state in
 * rk_apply.progress, so the result does not depend on where it stopped. A query does not
 * thaw, and is repeated when its pages are in memory. One entry thaws at most 32 MiB, and
 * the receiving node continues a larger redrive with further entries.
 *
 * --- Compaction
 *
 * A segment is removed with its last message. When a group's segments hold much more than
 * its cold messages, the leader proposes internal.compact for the sparsest one. That thaws
 * the remaining messages, and later spills pack them into new segments. */
#ifndef RK_STATE_COLD_H
#define RK_STATE_COLD_H

#include "state/kernel/spans.h"
#include "state/queues/queues.h"

enum {
    RK_RUN_SLOTS_MAX = 4096,
    RK_LANE_REQUEUED = 128,  /* added to the priority in the record of such a lane */
    RK_LANE_DEBOUNCED = 64,  /* likewise */
    RK_RUN_HAS_TIES = 2,     /* added to its flag for unique keys in the record of a run */
    RK_RUN_BLOCK_SLOTS = 64, /* see rk_run.due_floors */
    RK_THAW_BYTES_MAX = 32 << 20,   /* logical bytes that one entry thaws by request */
    RK_REDRIVE_BYTES_MAX = 4 << 20, /* likewise a redrive, since machine version 11 */
    RK_COLD_RECORD_BYTES = 32,      /* typical size of a record without its contents */
    RK_COST_UNIT = 16,      /* the logical bytes of a message are a multiple of it */
    RK_SEGMENT_BYTES = 256, /* logical, without the page table */
    RK_RUN_BYTES = 448,     /* logical, without lanes, keys and columns */
};

/* One byte per slot. They are part of the record, except for POPPABLE. */
enum rk_slot_flag {
    RK_SLOT_LIVE = 1, /* without it all flags are 0: the message has left */
    RK_SLOT_DELAYED = 2,
    RK_SLOT_GROUP = 4,
    RK_SLOT_UNIQUE = 8,
    RK_SLOT_DEAD_LETTER = 16, /* it has a source */
    RK_SLOT_CALENDAR = 32,    /* RK_COLUMN_READY_AT is a calendar time */
    RK_SLOT_TOPIC_TTL = 64,   /* rk_message.has_topic_ttl */
    RK_SLOT_POPPABLE = 128,
};

/* Most columns hold differences that are equal in a plain queue, and then take no space. */
enum rk_column_name {
    RK_COLUMN_ID,
    RK_COLUMN_ORDER,    /* minus the slot */
    RK_COLUMN_COST,     /* in RK_COST_UNIT */
    RK_COLUMN_READY_AT, /* the end of its delay, or else the time of its publish */
    RK_COLUMN_EXPIRES,  /* 0: never. Otherwise 1 + zigzag(expires_at - ready_at) */
    RK_COLUMN_LANE,
    RK_COLUMN_BY_ID, /* row n: RK_RUN_SLOTS_MAX + the slot with the nth lowest ID - n */
    /* Only in a run with ties, since machine version 17. See struct rk_tie. */
    RK_COLUMN_TIE, /* 0: none. Otherwise 1 + an offset in rk_run.ties */
    RK_COLUMN_TIE_NUMBER,
    RK_COLUMN_COUNT
};

/* A value is base plus `width` little-endian bytes. */
struct rk_column {
    uint64_t base;
    uint32_t offset; /* from rk_run.flags */
    uint8_t width;
};

/* The slots of a run with the same tenant, priority and is_debounced, or one slot with a
 * requeue order. */
struct rk_lane {
    struct rk_tree_node node; /* in rk_ready.cold while count is not 0 */
    struct rk_run *run;
    uint64_t tenant_id;     /* 0: the tenant without a name */
    uint64_t requeue_order; /* see struct rk_message */
    uint16_t first, count;  /* of its poppable slots */
    uint8_t priority;
    bool is_debounced; /* their groups are hidden; never set before machine version 26 */
};

/* The group or the unique key of a slot. */
struct rk_cold_key {
    struct rk_tree_node node;
    struct rk_run *run;
    struct rk_digest digest;
};

struct rk_run {
    struct rk_object object; /* first; its timer is the earliest of its messages */
    struct rk_topic *topic;
    struct rk_segment *segment;
    struct rk_list segment_link;
    struct rk_span by_id, by_order, dead_letters;
    uint32_t first_record; /* in the segment; the others follow it */
    uint16_t count, live_count, lane_count;
    uint16_t dead_letter_count; /* live ones */
    uint64_t live_bytes;        /* logical */
    struct rk_column columns[RK_COLUMN_COUNT];
    struct rk_cold_key *groups, *uniques; /* one per slot, or NULL; after the lanes */
    /* After the keys, one per block of slots: none of its messages is due earlier. Derived,
     * and raised lazily from 0. */
    uint64_t *due_floors;
    uint8_t *flags;       /* after the floors; the columns follow */
    struct rk_slice ties; /* after the columns; blobs with a source or a u64 incarnation */
    struct rk_lane lanes[];
};

struct rk_page {
    uint32_t offset, first_record, crc;
};

struct rk_segment {
    struct rk_object object; /* first */
    struct rk_tree_node node;
    struct rk_segment_id id;
    struct rk_list runs;
    struct rk_list lost_link;     /* in rk_cold.lost if no node can read its messages */
    uint64_t weight, live_weight; /* see rk_cold_weight; when it was made, and now */
    uint32_t live_count;
    uint32_t page_count;
    struct rk_page pages[]; /* and one more for the end */
};

/* The scopes in rk_topic.cold.runs. */
enum rk_walk_scope { RK_WALK_ALL, RK_WALK_DEAD_LETTERS };

/* Visits the messages of a topic in publish order. After any change to the topic, begin a
 * new walk. */
struct rk_walk {
    const struct rk_topic *topic;
    enum rk_walk_scope scope;
    bool skips_hot;
    uint64_t order;   /* of the last message; set it to where the walk begins after */
    struct rk_ref at; /* that message */
    uint64_t until;   /* no other run and no hot message has a next order below it */
    uint64_t probes;  /* runs searched so far: many per message where runs interleave */
};

/* The estimated size in a segment of `count` messages with these logical bytes. */
static inline uint64_t rk_cold_weight(uint64_t count, uint64_t bytes)
{
    return bytes - count * (RK_MESSAGE_BYTES - RK_COLD_RECORD_BYTES);
}

static inline bool rk_segment_is_lost(const struct rk_segment *segment)
{
    return rk_list_is_linked(&segment->lost_link);
}

static inline uint32_t rk_run_block_count(const struct rk_run *run)
{
    return (run->count + RK_RUN_BLOCK_SLOTS - 1u) / RK_RUN_BLOCK_SLOTS;
}

static inline int rk_column_count(struct rk_slice ties)
{
    return ties.size != 0 ? RK_COLUMN_COUNT : RK_COLUMN_TIE;
}

static inline uint64_t rk_run_value(const struct rk_run *run, enum rk_column_name name,
                                    uint32_t slot)
{
    const struct rk_column *column = &run->columns[name];
    if (column->width == 0) return column->base;
    /* The allocation has spare bytes at its end for this load. */
    uint64_t bits = rk_take_u64(run->flags + column->offset + (size_t)slot * column->width);
    return column->base + (bits & UINT64_MAX >> (64 - 8 * column->width));
}

static inline uint64_t rk_run_order(const struct rk_run *run, uint32_t slot)
{
    return rk_run_value(run, RK_COLUMN_ORDER, slot) + slot;
}

static inline uint64_t rk_run_cost(const struct rk_run *run, uint32_t slot)
{
    return rk_run_value(run, RK_COLUMN_COST, slot) * RK_COST_UNIT;
}

/* In group time. */
static inline uint64_t rk_run_ready_at(const struct rk_machine *machine,
                                       const struct rk_run *run, uint32_t slot)
{
    uint64_t at = rk_run_value(run, RK_COLUMN_READY_AT, slot);
    return (run->flags[slot] & RK_SLOT_CALENDAR) != 0 ? rk_calendar_group_time(machine, at)
                                                      : at;
}

static inline uint64_t rk_run_expires_at(const struct rk_run *run, uint32_t slot)
{
    uint64_t code = rk_run_value(run, RK_COLUMN_EXPIRES, slot);
    if (code == 0) return 0;
    uint64_t ready_at = rk_run_value(run, RK_COLUMN_READY_AT, slot);
    uint64_t at = code % 2 != 0 ? ready_at + code / 2 : ready_at - code / 2;
    if ((run->flags[slot] & RK_SLOT_TOPIC_TTL) == 0) return at;
    return rk_ttl_extend(run->topic, rk_run_value(run, RK_COLUMN_ORDER, slot) + slot, at);
}

/* The slot with the nth lowest ID. */
static inline uint64_t rk_run_slot_by_id(const struct rk_run *run, uint32_t n)
{
    return rk_run_value(run, RK_COLUMN_BY_ID, n) + n - RK_RUN_SLOTS_MAX;
}

/* A purge covers all of a run or none of it. */
static inline bool rk_run_is_purged(const struct rk_run *run)
{
    return rk_run_order(run, 0) <= run->topic->purged_order;
}

/* --- properties of a message, hot or cold */

static inline bool rk_ref_exists(struct rk_ref ref)
{
    return ref.hot != NULL || ref.run != NULL;
}

static inline struct rk_topic *rk_ref_topic(struct rk_ref ref)
{
    return ref.hot != NULL ? ref.hot->topic : ref.run->topic;
}

static inline uint64_t rk_ref_number(struct rk_ref ref)
{
    return ref.hot != NULL ? ref.hot->object.id
                           : rk_run_value(ref.run, RK_COLUMN_ID, ref.slot);
}

static inline uint64_t rk_ref_order(struct rk_ref ref)
{
    return ref.hot != NULL ? ref.hot->order : rk_run_order(ref.run, ref.slot);
}

static inline uint64_t rk_ref_cost(struct rk_ref ref)
{
    return ref.hot != NULL ? ref.hot->object.bytes : rk_run_cost(ref.run, ref.slot);
}

static inline enum rk_message_state rk_ref_state(struct rk_ref ref)
{
    if (ref.hot != NULL) return (enum rk_message_state)ref.hot->state;
    return (ref.run->flags[ref.slot] & RK_SLOT_DELAYED) != 0 ? RK_MESSAGE_DELAYED
                                                             : RK_MESSAGE_READY;
}

static inline struct rk_lane *rk_slot_lane(struct rk_ref ref)
{
    return &ref.run->lanes[rk_run_value(ref.run, RK_COLUMN_LANE, ref.slot)];
}

static inline uint8_t rk_ref_priority(struct rk_ref ref)
{
    if (ref.hot != NULL) return ref.hot->priority;
    return rk_slot_lane(ref)->priority;
}

/* The digest of its ordering group, or NULL. */
static inline const struct rk_digest *rk_ref_group(struct rk_ref ref)
{
    if (ref.hot != NULL) return ref.hot->group != NULL ? &ref.hot->group->digest : NULL;
    return (ref.run->flags[ref.slot] & RK_SLOT_GROUP) != 0
               ? &ref.run->groups[ref.slot].digest
               : NULL;
}

/* Whether it arrived as a dead letter of another topic. */
static inline bool rk_ref_has_source(struct rk_ref ref)
{
    return ref.hot != NULL ? ref.hot->source_size != 0
                           : (ref.run->flags[ref.slot] & RK_SLOT_DEAD_LETTER) != 0;
}

static inline bool rk_ref_is_expired(struct rk_ref ref, uint64_t now)
{
    uint64_t at =
        ref.hot != NULL ? rk_message_expiry(ref.hot) : rk_run_expires_at(ref.run, ref.slot);
    return at != 0 && now >= at;
}

static inline bool rk_ref_is_purged(struct rk_ref ref)
{
    return rk_ref_order(ref) <= rk_ref_topic(ref)->purged_order;
}

/* Every function below that returns a status can fail with RK_ENOMEM. */

/* --- cold_find.c: searches over hot and cold messages */

/* The message with that ID, which may be purged. The history is not checked. */
struct rk_ref rk_message_find(const struct rk_machine *machine,
                              const struct rk_delivery_id *id);
/* The same for a message of this topic. */
struct rk_ref rk_topic_message(const struct rk_machine *machine,
                               const struct rk_topic *topic, uint64_t number);
/* What the index of a run can tell about a message. */
struct rk_cold_filter {
    uint8_t flags;        /* it has all of these */
    bool skips_debounced; /* see rk_lane.is_debounced */
    uint64_t tenant_id;   /* 0: any tenant */
};
/* The first cold message that passes the filter, with an order above `after` and up to
 * `last`. */
struct rk_ref rk_cold_search(const struct rk_topic *topic, struct rk_cold_filter filter,
                             uint64_t after, uint64_t last);
/* The next message, or none at the end. */
struct rk_ref rk_walk_next(struct rk_walk *walk);
/* Advances to the last slot of the current run before another run takes over. That slot may
 * be empty. */
void rk_walk_skip_stretch(struct rk_walk *walk);
/* The first message of a group with an order above `after`. */
struct rk_ref rk_group_next(const struct rk_topic *topic, struct rk_digest digest,
                            uint64_t after);
/* The cold message that holds a unique key, given as in rk_dedup.key. */
struct rk_ref rk_cold_unique_find(const struct rk_machine *machine, struct rk_slice key);
struct rk_tree_key rk_cold_group_key(const struct rk_tree_node *node);
struct rk_tree_key rk_cold_unique_key(const struct rk_tree_node *node);

/* --- cold_slots.c: changes to cold messages; their topic is touched */

/* Of a message that is not purged. NULL: its topic has no flow. */
struct rk_tenant *rk_ref_tenant(const struct rk_machine *machine, struct rk_ref ref);
struct rk_slice rk_ref_tenant_name(const struct rk_machine *machine, struct rk_ref ref);
bool rk_ref_has_tenant(const struct rk_machine *machine, struct rk_ref ref,
                       struct rk_slice name);
/* Counts and schedules the messages of a new or restored run. RK_EPROTO: a tenant is
 * missing. */
RK_MUST_CHECK enum rk_status rk_run_activate(struct rk_machine *machine,
                                             struct rk_run *run);
/* Sets the timer of a touched run. */
void rk_run_start_timer(struct rk_machine *machine, struct rk_run *run);
/* Offers the first message of a group for delivery, if it is ready. */
void rk_slot_unblock(struct rk_machine *machine, struct rk_apply *apply, struct rk_ref ref);
/* Gives up the unique key of a cold message. */
RK_MUST_CHECK enum rk_status rk_slot_release_unique(struct rk_machine *machine,
                                                    struct rk_ref ref);
/* Takes the message out of its run, which may be freed. apply may be NULL: no events. */
RK_MUST_CHECK enum rk_status rk_slot_clear(struct rk_machine *machine,
                                           struct rk_apply *apply, struct rk_ref ref);
/* rk_message_remove for a hot or cold message. */
RK_MUST_CHECK enum rk_status rk_ref_remove(struct rk_machine *machine,
                                           struct rk_apply *apply, struct rk_ref ref);
/* Removes the messages of a purged run, from its first one on, while *steps_left lasts. */
RK_MUST_CHECK enum rk_status rk_run_sweep(struct rk_machine *machine,
                                          struct rk_apply *apply, struct rk_ref first,
                                          uint32_t *steps_left);
enum rk_status rk_run_due(struct rk_machine *machine, struct rk_apply *apply,
                          struct rk_object *object);
enum rk_status rk_run_calendar_moved(struct rk_machine *machine, struct rk_object *object,
                                     struct rk_calendar_step step);

/* --- cold_runs.c: the life and the record of a run */

void rk_lane_encode(struct rk_buf *out, const struct rk_lane *lane);
/* Makes a run from the body of its record and adds it to the indexes. RK_EPROTO. */
RK_MUST_CHECK enum rk_status rk_run_decode(struct rk_machine *machine,
                                           struct rk_reader *body, uint64_t id,
                                           struct rk_object **out);
/* Removes a touched run without messages, and its segment if it was the last. */
RK_MUST_CHECK enum rk_status rk_run_remove(struct rk_machine *machine, struct rk_run *run);

/* --- cold_segments.c: the life and the record of a segment */

/* Enters a segment. `pages` has page_count + 1 items. */
RK_MUST_CHECK enum rk_status rk_segment_enter(struct rk_segment **out,
                                              struct rk_machine *machine,
                                              const struct rk_segment *fields,
                                              const struct rk_page *pages);
RK_MUST_CHECK enum rk_status rk_segment_remove(struct rk_machine *machine,
                                               struct rk_segment *segment);
struct rk_segment *rk_segment_find(const struct rk_machine *machine, uint64_t number);
/* The page that holds a record. */
uint32_t rk_segment_page_of(const struct rk_segment *segment, uint32_t record);
struct rk_page_id rk_segment_page_id(const struct rk_segment *segment, uint32_t page);

/* --- cold_spill.c */

enum rk_status rk_queue_spill(struct rk_machine *machine, struct rk_apply *apply);
/* The topic that a key of internal.spill names, or NULL. */
struct rk_topic *rk_spill_key_topic(const struct rk_machine *machine, struct rk_slice key);

/* --- cold_lost.c */

/* Whether a foreseen entry has declared the page lost at the point that `apply` has
 * reached. The machine may then diverge. */
bool rk_page_is_given_up(struct rk_machine *machine, const struct rk_apply *apply,
                         const struct rk_segment *segment, uint32_t page);
/* Rejects a request that needs a lost message. */
enum rk_status rk_refuse_lost(struct rk_reply *reply);
enum rk_status rk_queue_salvage(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_queue_discard_lost(struct rk_machine *machine, struct rk_apply *apply);

/* --- cold_thaw.c; all can return RK_PAGE_MISSING, RK_PAGE_LOST, or RK_EPROTO for a
 * malformed page */

/* The message itself if it is hot. A cold one must not be purged. */
RK_MUST_CHECK enum rk_status rk_ref_thaw(struct rk_message **out,
                                         struct rk_machine *machine, struct rk_apply *apply,
                                         struct rk_ref ref);
/* Whether the entry may thaw this message without exceeding RK_THAW_BYTES_MAX by much. */
static inline bool rk_ref_may_thaw(const struct rk_apply *apply, struct rk_ref ref)
{
    return ref.hot != NULL || apply->thawed_bytes < RK_THAW_BYTES_MAX;
}
/* The pages that one query has asked for. */
struct rk_page_set {
    uint32_t count;
    const struct rk_page *pages[RK_QUERY_PAGES_MAX];
};
/* Adds the page of a message, if it has one. False: the set is full. */
bool rk_page_set_add(struct rk_page_set *set, struct rk_ref ref);
/* For reading: the message itself if it is hot, or else a copy in the arena. */
RK_MUST_CHECK enum rk_status rk_ref_view(const struct rk_message **out,
                                         const struct rk_machine *machine,
                                         struct rk_ref ref, struct rk_arena *arena);
/* Thaws the messages of a segment and removes its purged ones. Lost messages stay, and so
 * do those in the pages `kept`. It never returns RK_PAGE_LOST. */
RK_MUST_CHECK enum rk_status rk_segment_thaw(struct rk_machine *machine,
                                             struct rk_apply *apply, uint64_t number,
                                             const struct rk_page_bits *kept);
enum rk_status rk_queue_compact(struct rk_machine *machine, struct rk_apply *apply);

extern const struct rk_object_class rk_segment_classes[], rk_run_classes[];
#endif
