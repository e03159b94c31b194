/* jobsets.h - inside core/state: job sets, since machine version 17.
 *
 * A set has one row for each member, in pages. Its counts are derived from the rows, so a
 * job cannot count twice. The queues call this module through struct rk_set_hooks.
 * The end of this file has the rules. Every status can be RK_ENOMEM. */
#ifndef RK_STATE_JOBSETS_H
#define RK_STATE_JOBSETS_H

#include "api/contracts/content.h"
#include "state/queues/jobs/jobs.h"

enum {
    RK_SET_PAGE_ROWS = 256,
    RK_ROW_INLINE_MAX = 8, /* a value of this size takes no memory beside its row */
    RK_ROW_SMALL_MAX =
        256, /* a larger one has its own record, which limits that of a page */

    /* Logical bytes. */
    RK_SET_BYTES = 448,
    RK_SET_PAGE_BYTES = 192,
    RK_ROW_BYTES = 24,
    RK_ROW_HASH_BYTES = 8,
    RK_SET_VALUE_BYTES = 176,
    RK_SET_KEY_BYTES = 40, /* with its part of the index */
    RK_MARKER_PAGE_BYTES = 208,
    RK_MARKER_BYTES = 18, /* with the allocator's rounding */
};

/* The start of a page and of a large value. */
struct rk_set_part {
    struct rk_object object; /* first */
    struct rk_jobset *set;
};

struct rk_set_value {
    struct rk_set_part part; /* first */
    uint32_t ordinal;
    uint8_t *blob; /* held */
};

struct rk_set_row {
    uint64_t number; /* of its message */
    union {          /* the result or the reason, depending on its size */
        uint8_t bytes[RK_ROW_INLINE_MAX];
        uint8_t *small; /* owned */
        struct rk_set_value *large;
    };
    int32_t index; /* in the creator's list, or -1 */
    unsigned size : 24;
    unsigned encoding : 2;      /* enum rk_encoding */
    unsigned ending : 2;        /* enum rk_ending */
    unsigned has_timed_out : 1; /* the reason is RK_REASON_TIMEOUT */
    unsigned is_taken : 1; /* its dead letter was delivered, so an ack is no late ack */
};

struct rk_set_page {
    struct rk_set_part part; /* first */
    struct rk_set_row *rows; /* owned; the capacity is a power of two */
    uint64_t *hashes;        /* owned, or NULL; one for each row, and 0 for none */
    uint32_t position;       /* in its set */
    uint16_t count;
    uint16_t counts[RK_ENDINGS]; /* derived */
};

struct rk_set_keys; /* see keys.c */

/* The index that has a set, besides `names` and `ties`. */
enum rk_shelf {
    RK_SHELF_NONE,
    RK_SHELF_UNFINISHED, /* it is not complete, or has dead jobs */
    RK_SHELF_SPARE,      /* it has succeeded, and its steps are finished */
    RK_SHELF_SHRUNK,
};

struct rk_jobset {
    struct rk_object object; /* first */
    struct rk_name_node name_node;
    struct rk_tree_node tie_node;
    union { /* depending on `shelf` */
        struct rk_name_node unfinished_node;
        struct {
            struct rk_tree_node age_node, topic_node;
        };
    };
    uint64_t topic_id; /* 0: it is deleted, and its pages are being freed */
    uint64_t incarnation, fingerprint;
    uint32_t added;
    uint32_t origin; /* of jobset.open, or 0 */
    uint64_t checksum, digest;
    uint64_t ttl_ms, keep_ms;
    uint64_t created_ms, ended_ms, expires_ms; /* group time; the last two may be 0 */
    uint64_t retained_ms; /* group time until which it is not evicted, or 0 */
    struct rk_slice steps[RK_JOBSET_STEPS]; /* held blobs; see struct rk_content_jobset */
    struct rk_slice owners;                 /* a held blob, or NULL; see owners.c */
    uint8_t state;                          /* enum rk_jobset_state */
    uint8_t step_states[RK_JOBSET_STEPS]; /* enum rk_step_state, once the message is gone */
    bool is_released : 1; /* jobset.cancel has set its expiry, so it waits for no step */
    bool is_shrunk : 1;   /* its rows are freed, or being freed */
    unsigned shelf : 2;   /* enum rk_shelf; derived */
    unsigned shrunk_total : 28; /* its jobs, which were all done */
    uint32_t letters_from;      /* no row before this ordinal still has a dead letter */
    uint32_t retainer;          /* see rk_jobset_retainer; valid until retained_ms */

    /* Derived. */
    uint32_t topic_hash;
    uint16_t tenant_size; /* its tenant follows the key */
    uint32_t total, counts[RK_ENDINGS];
    struct rk_set_keys *keys;   /* owned, or NULL */
    struct rk_set_page **pages; /* owned; the capacity is a power of two */
    uint64_t value_bytes;       /* logical, of values and hashes */
    struct rk_slice name;       /* in the key, after the topic and a separator */
    uint8_t key[];
};

static inline struct rk_slice rk_jobset_tenant(const struct rk_jobset *set)
{
    return rk_slice_of(set->key + set->name_node.name.size, set->tenant_size);
}

struct rk_jobsets {
    struct rk_names names; /* by rk_jobset_key */
    struct rk_tree ties;   /* by incarnation and topic_hash */
    struct rk_names unfinished;
    struct rk_tree by_age, by_topic; /* the spare and the shrunk sets, oldest first */
    struct rk_shelved_sets shelved;
    struct rk_tree markers; /* their pages, by topic and hash */
};

/* A row of a set. */
struct rk_member_ref {
    struct rk_jobset *set; /* NULL: none */
    uint32_t ordinal;
};

static inline struct rk_slice rk_jobset_topic_name(const struct rk_jobset *set)
{
    return rk_slice_of(set->key, (size_t)(set->name.data - set->key) - 1);
}

static inline struct rk_set_page *rk_page_at(struct rk_member_ref at)
{
    return at.set->pages[at.ordinal / RK_SET_PAGE_ROWS];
}

static inline struct rk_set_row *rk_row_at(struct rk_member_ref at)
{
    return &rk_page_at(at)->rows[at.ordinal % RK_SET_PAGE_ROWS];
}

/* Whether it was cancelled or has expired. */
static inline bool rk_jobset_is_stopped(const struct rk_jobset *set)
{
    return set->state >= RK_JOBSET_CANCELLED;
}

/* One entry can work on many sets, so they share a budget. False: it is used up. */
static inline bool rk_jobset_take_steps(const struct rk_machine *machine,
                                        struct rk_apply *apply, uint32_t count)
{
    if (apply->set_steps >= rk_machine_step(machine, RK_PURGE_SLICE)) return false;
    apply->set_steps += count;
    return true;
}

/* --- keys.c: the keys of an open set's members, since machine version 20 */

uint32_t rk_set_key_count(const struct rk_jobset *set);
/* Whether the set can be resumed by key. */
bool rk_jobset_is_keyed(const struct rk_machine *machine, const struct rk_jobset *set);
/* The row with that key in an open set, or NULL. */
const struct rk_set_row *rk_set_key_find(struct rk_jobset *set, struct rk_member_key key);
/* Gives a new key to the last row. */
RK_MUST_CHECK enum rk_status
rk_set_key_add(struct rk_machine *machine, struct rk_jobset *set, struct rk_member_key key);
/* Frees keys within the entry's budget. set->keys is NULL once all are gone. */
RK_MUST_CHECK enum rk_status rk_set_keys_forget(struct rk_machine *machine,
                                                struct rk_apply *apply,
                                                struct rk_jobset *set);
/* Frees only the index. The pages are objects. */
void rk_set_keys_free(struct rk_set_keys *keys);

/* --- markers.c: the names of evicted sets, since machine version 24 */

/* Reserves the name of a set that is about to be evicted, unless its keep_ms has ended. No
 * drop of its topic may be in progress. */
RK_MUST_CHECK enum rk_status rk_jobset_mark(struct rk_machine *machine,
                                            const struct rk_jobset *set, uint64_t now);
bool rk_jobset_is_marked(const struct rk_machine *machine, struct rk_slice topic_name,
                         struct rk_slice name, uint64_t now);
/* Removes the markers of a dropped topic within the entry's budget. */
RK_MUST_CHECK enum rk_status rk_markers_sweep(struct rk_machine *machine,
                                              struct rk_apply *apply,
                                              const struct rk_topic *topic, bool *has_more);
/* These take an object of the kind RK_OBJECT_SET_MARKERS. */
struct rk_topic *rk_markers_topic(const struct rk_machine *machine,
                                  const struct rk_object *page);
uint32_t rk_markers_count(const struct rk_object *page);

/* --- owners.c: the jobs that need a retained set, since machine version 22 */

/* These change a touched set. Only a retained one has a list, which may be empty. */
void rk_set_owners_forget(struct rk_machine *machine, struct rk_jobset *set);
RK_MUST_CHECK enum rk_status rk_set_owners_replace(struct rk_machine *machine,
                                                   struct rk_jobset *set,
                                                   struct rk_slice list);
/* Applies a jobset.retain to the list of a touched set, before its time and retainer
 * change. */
RK_MUST_CHECK enum rk_status rk_set_owners_note(struct rk_machine *machine,
                                                const struct rk_apply *apply,
                                                struct rk_jobset *set);
/* RK_OP_SET_OWNERS */
enum rk_status rk_set_owners_read(struct rk_machine *machine,
                                  const struct rk_request *request, uint64_t now,
                                  struct rk_arena *arena, struct rk_reply *reply);

/* --- retention.c: how long an ended set stays */

/* Moves a set to the index that its state calls for. A deleted one leaves them all. */
void rk_jobset_shelve(struct rk_machine *machine, struct rk_jobset *set);
void rk_jobset_unshelve(struct rk_machine *machine, struct rk_jobset *set);
/* The set that jobset.open returns at that time. NULL: it creates one, which replaces a set
 * that is past its keep_ms and that no job needs. */
struct rk_jobset *rk_jobset_find_reopened(const struct rk_machine *machine,
                                          const struct rk_request *request, uint64_t now);
/* Whether only a retention can keep the set's name at that time. */
bool rk_jobset_is_past_keep(const struct rk_machine *machine, const struct rk_jobset *set,
                            uint64_t now);
/* When an ended set is deleted, unless it then has dead letters. */
uint64_t rk_jobset_deadline(const struct rk_jobset *set);
/* Whether jobset.retain keeps an ended set beyond that deadline. */
bool rk_jobset_outlasts_keep(const struct rk_machine *machine, const struct rk_jobset *set,
                             uint64_t now);
/* Whether a touched set stays after its deadline, which this then moves. */
bool rk_jobset_outlives_letters(const struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_jobset *set);
/* Frees rows of a deleted or shrunk set within the entry's budget. */
RK_MUST_CHECK enum rk_status rk_jobset_free_rows(struct rk_machine *machine,
                                                 struct rk_apply *apply,
                                                 struct rk_jobset *set);
/* The hook `step_ended`. */
enum rk_status rk_jobset_step_ended(struct rk_machine *machine, struct rk_apply *apply,
                                    uint64_t number);
/* RK_OP_SETS_RECLAIM, and whether such a request without a topic would shrink a spare set
 * or delete a shrunk one. */
enum rk_status rk_jobsets_reclaim(struct rk_machine *machine, struct rk_apply *apply);
bool rk_jobsets_can_reclaim(const struct rk_machine *machine, bool retain);
/* Adds the spare and shrunk sets under a prefix to a response of RK_OP_TOPIC_USAGE. */
RK_MUST_CHECK enum rk_status rk_jobsets_usage(struct rk_reply *out,
                                              const struct rk_machine *machine,
                                              struct rk_slice prefix,
                                              struct rk_arena *arena);

/* --- rows.c */

/* Returns an array whose capacity is a power of two with space for one more item, or NULL.
 */
void *rk_set_grown(void *items, uint32_t count, size_t item_size);
/* Enters a zeroed object that starts with a struct rk_set_part. NULL without memory. */
void *rk_set_part_enter(struct rk_machine *machine, struct rk_jobset *set, uint8_t kind,
                        size_t size, uint64_t id);
/* Appends a pending row. `hash` is from `jobset_hashes`, or 0. */
RK_MUST_CHECK enum rk_status rk_row_append(struct rk_machine *machine,
                                           struct rk_jobset *set, uint64_t number,
                                           int32_t index, uint64_t hash);
/* Touches the page, and replaces the ending and the value of a row. */
RK_MUST_CHECK enum rk_status rk_row_set(struct rk_machine *machine, struct rk_member_ref at,
                                        enum rk_ending ending, struct rk_value value);
struct rk_value rk_row_value(const struct rk_set_row *row);
/* The logical bytes that a value of this size adds. */
uint32_t rk_row_value_bytes(size_t size);
/* The first ordinal from `at` on whose ending has its bit in `endings`, or the total. */
uint32_t rk_row_next(struct rk_member_ref at, unsigned endings);
/* Removes the last page of a deleted or shrunk set. */
RK_MUST_CHECK enum rk_status rk_rows_pop(struct rk_machine *machine, struct rk_jobset *set);
/* The hook `usage`: a quota counts the bytes, but no object. */
struct rk_account rk_jobset_usage(const struct rk_object *object);

/* --- table.c: the indexes and the record of a set */

/* Its topic. NULL: the set is deleted, or the topic was dropped after its creation. */
struct rk_topic *rk_jobset_topic(const struct rk_machine *machine,
                                 const struct rk_jobset *set);
/* These return NULL if there is no such set. */
struct rk_jobset *rk_jobset_find(const struct rk_machine *machine, struct rk_slice topic,
                                 struct rk_slice name);
struct rk_jobset *rk_jobset_find_incarnation(const struct rk_machine *machine,
                                             struct rk_slice topic, uint64_t incarnation);
/* Enters a set without rows. `content` has group times. RK_EPROTO: it is malformed, or the
 * set exists. */
RK_MUST_CHECK enum rk_status rk_jobset_enter(struct rk_jobset **out,
                                             struct rk_machine *machine,
                                             const struct rk_content *content,
                                             struct rk_topic *topic, uint64_t id);
/* The set as rk_jobset_enter takes it. */
struct rk_content rk_jobset_content(const struct rk_jobset *set);
/* The logical bytes of a next step. They cover what its publication adds, so that the end
 * of a job needs no free memory. */
uint32_t rk_jobset_step_bytes(size_t encoded_size, size_t key_size);
/* Its logical bytes, with its rows, results and keys. */
uint64_t rk_jobset_bytes(const struct rk_jobset *set);
/* These change a touched set. */
void rk_jobset_recount(struct rk_machine *machine, struct rk_jobset *set);
void rk_jobset_set_state(struct rk_machine *machine, struct rk_jobset *set,
                         enum rk_jobset_state state);
void rk_jobset_forget_step(struct rk_machine *machine, struct rk_jobset *set,
                           enum rk_jobset_step step, enum rk_step_state state);
void rk_jobset_unlink(struct rk_machine *machine, struct rk_jobset *set);
void rk_jobset_free(struct rk_object *object);

/* --- life.c: the states of a set, and its next steps */

/* Brings the state and the timer in line with the counts, and publishes the steps that are
 * due. */
RK_MUST_CHECK enum rk_status
rk_jobset_settle(struct rk_machine *machine, struct rk_apply *apply, struct rk_jobset *set);
enum rk_status rk_jobset_due(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object);
/* Touches the set, and moves it to a state other than RK_JOBSET_OPEN. */
RK_MUST_CHECK enum rk_status rk_jobset_change(struct rk_machine *machine,
                                              struct rk_apply *apply, struct rk_jobset *set,
                                              enum rk_jobset_state state);
/* The set is gone at once, and its memory follows in steps. */
RK_MUST_CHECK enum rk_status
rk_jobset_delete(struct rk_machine *machine, struct rk_apply *apply, struct rk_jobset *set);
/* The hook `sweep`. */
enum rk_status rk_jobsets_sweep(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_topic *topic, bool *has_more);

/* --- requests.c: jobset.open, jobset.seal, jobset.retain and jobset.cancel */

/* The set that a publish or a seal expects. NULL: the request is rejected. */
struct rk_jobset *rk_jobset_expect(const struct rk_machine *machine,
                                   struct rk_apply *apply);
/* If the request's topic has subscriptions, this rejects the request. */
bool rk_jobset_refuses_fanout(const struct rk_machine *machine, struct rk_apply *apply);

/* --- members.c */

/* The row of a job, or none. */
struct rk_member_ref rk_member_of(const struct rk_machine *machine, struct rk_job_ref job);
/* The row that a message's header names, whichever message that row has; or none. */
struct rk_member_ref rk_member_named(const struct rk_machine *machine,
                                     struct rk_message *message);

/* --- reads.c */

RK_MUST_CHECK enum rk_status rk_jobset_show(struct rk_reply *out,
                                            const struct rk_machine *machine,
                                            const struct rk_jobset *set,
                                            struct rk_arena *arena);

/* --- transfer.c: see state/contents.h */

RK_MUST_CHECK enum rk_status rk_jobset_give(const struct rk_machine *machine,
                                            const struct rk_jobset *set,
                                            rk_content_take *take, void *context);
RK_MUST_CHECK enum rk_status rk_jobset_fill(struct rk_machine *machine,
                                            const struct rk_content *content);
RK_MUST_CHECK enum rk_status rk_jobset_fill_row(struct rk_machine *machine,
                                                const struct rk_content *content);
/* A message that was filled in takes the row that its header names. */
RK_MUST_CHECK enum rk_status rk_jobset_claim_row(struct rk_machine *machine,
                                                 struct rk_message *message);

extern const struct rk_set_hooks rk_jobset_hooks;
extern const struct rk_op_handler rk_jobset_handlers[], rk_jobset_read_handlers[];
extern const struct rk_object_class rk_jobset_classes[], rk_set_row_classes[],
    rk_set_key_classes[], rk_set_marker_classes[];

/* --- Job sets
 *
 * Both engines follow these rules for job sets (docs/concepts/job-sets.md). Redis has
 * its own layout (docs/internals/redis-layout.md).
 *
 * --- Rows
 *
 * A set lives in the Raft group of its topic. It has one row for each member, in the
 * order of joining. A row holds the message number, the index in the creator's list, the
 * state, and the result or failure reason. The counts are derived from the rows, and
 * only a set that has succeeded loses them.
 *
 * A member's first header is hidden. It names the set, its incarnation and the row, and
 * stays on the message wherever that goes. A message is a member only while that row has
 * its number. Copies and messages of an earlier set with the same name therefore never
 * count.
 *
 * The log entry that ends a job also changes its row:
 *
 * From | To | Cause:
 * - `pending` | `done` | An ack. Its follow-ups join first, so the set cannot complete
 *   without them.
 * - `pending` | `dead` | The job becomes a dead letter.
 * - `pending` | `removed` | A delete, a TTL, a purge, a lost page, or the set's
 *   cancellation or expiry
 * - `dead` | `done` | A late ack of the original delivery
 * - `dead` | `pending` | The message returns to the topic by a redrive or a refund. The
 *   row takes its number.
 *
 * Consuming, deleting or purging a dead letter leaves its row `dead`. The dead rows of a
 * cancelled or expired set never change.
 *
 * --- Next steps
 *
 * When a step is due, the same entry moves it from the set to the topic's outbox. The
 * relay then delivers it exactly once. The set has reserved the memory for that entry,
 * so the last ack succeeds on a full node.
 *
 * --- Adding jobs
 *
 * A publish with `jobset_offset` succeeds only if the offset equals the set's `added`. A
 * creator can therefore resume at any time, without a deduplication window.
 *
 * With `jobset_keys`, the set stores a 128-bit hash of each key with its row, and treats
 * a known key as a duplicate. The offset is then a lower bound, which detects lost
 * writes. A set is `keyed` while it is open and no job has joined by position alone. The
 * seal frees the keys in steps, and stores the creator's `digest`. A migration between
 * engines drops the keys, so an open set then resumes by position.
 *
 * With `jobset_hashes`, a row also stores a 64-bit hash. Only SDKs compare them, to
 * check a job's repeated submit (docs/concepts/job-sets.md).
 *
 * A follow-up with `jobset` is stored directly in the topic, regardless of
 * `messages_max` and `bytes_max`.
 *
 * --- Removal
 *
 * Cancellation and expiry end the set at once, and remove up to 4,096 pending jobs per
 * entry. A consume that meets one of the remaining jobs removes it instead of delivering
 * it. `on_abort` follows the last removal.
 *
 * A dead letter that is redriven after its set was deleted runs as a plain job, and an
 * ack that adds a follow-up to that set fails with `not_found`. `queue.drop` deletes the
 * sets of its topic and publishes no step.
 *
 * --- Retention
 *
 * An ended set is deleted after its `keep_ms`, with three exceptions:
 *
 * - `jobset.retain`. The set stays until that time has passed, unless `jobset.cancel`
 *   has set a new `keep_ms`, or the only owner is `*`.
 * - Dead letters. A complete set stays while a dead row has a letter.
 * - Unacked steps. The set waits up to 30 days for the notice
 *   (docs/internals/dead-letters.md) that a step has ended.
 *
 * A successful set whose steps are finished is spare, unless it is retained.
 * `internal.sets_reclaim` *shrinks* the oldest spare sets by freeing their rows, or
 * deletes the oldest sets, shrunk ones first.
 *
 * `core/policy/finished_sets.def` has the rules of eviction (docs/concepts/job-sets.md),
 * which the node, the quotas and the Redis scripts share.
 *
 * Limit | Capacity | Eviction starts:
 * - A quota | `bytes_max` | When a write does not fit
 * - A node | `RK_HIGH` | From `RK_NEAR_HIGH`, or when a write does not fit
 * - A Redis master | `maxmemory` less 4 MiB, but at least a tenth | From 90%
 *
 * --- Markers
 *
 * A set that is evicted before its `keep_ms` ends leaves a marker: 64 bits of a hash of
 * its name, and the time at which the name is free. Until then, `jobset.open` of that
 * name fails with `gone`.
 *
 * --- Names
 *
 * After `keep_ms`, `jobset.open` replaces an ended set, unless an unfinished job retains
 * it. A retained set lists up to 1,024 owners that are job IDs. Before each
 * `jobset.open`, the broker reads that list with `internal.set_owners`, and releases the
 * set for each job that has ended.
 *
 * --- Memory
 *
 * Item | Memory:
 * - Row | 24 bytes, including a result of up to 8 bytes
 * - Key, until the seal | 40 bytes
 * - Hash | 8 bytes
 * - Marker of an evicted set | 18 bytes, and about 200 for each page
 * - Larger result or reason | Its size, rounded up. Above 256 bytes, it has a record of
 *   its own.
 * - Member in memory | Also the hidden header: about 20 bytes and the set's name
 *
 * Rows and results stay in memory and count toward a quota's bytes. A full node or quota
 * rejects (core/policy/admission.h) an ack whose result needs more memory. The error has
 * the field `value` if waiting cannot help, because the set's own results fill the quota
 * or a quarter of the node's memory.
 *
 * --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Job set (kind 52) | 17 | `blob topic, blob name, u8 state`, varints for the topic's
 *   ID (0: the set is being deleted), incarnation, fingerprint, `added`, checksum,
 *   `ttl_ms`, `keep_ms` and the times of creation, end and expiry, then the blobs
 *   `on_complete` and `on_success`. A published step is empty.
 * - Up to 256 rows of a set (kind 53) | 17 | `varint set ID`, then for each row `zigzag
 *   message number minus the previous one, zigzag index, u8 flags, blob value`. Bits 0
 *   and 1 are the state, and 2 and 3 the encoding. Bit 4: the job timed out. Bit 5: its
 *   dead letter was delivered.
 * - Value of a row, above 256 bytes (kind 54) | 17 | `varint set ID, varint row, blob
 *   value`
 * - Up to 256 keys of an open set (kind 56) | 20 | `varint set ID`, then for each key
 *   `u64, u64` (its hash) and `varint row`
 * - Job set (kind 52), trailing fields | 20 | `blob on_abort, u8 flags, varint digest,
 *   varint total of a shrunk set, varint first row that may have a dead letter`, unless
 *   all are empty. Bit 0: shrunk. Bit 1: `jobset.cancel` has set its expiry. Then two
 *   bits per step: 1 published, 2 finished, 3 skipped. Then varints for the time and the
 *   owner's hash of `jobset.retain`, unless the time is 0. From version 22, a 0 and the
 *   varint `origin` can precede those, and a blob can follow with the IDs of the jobs
 *   that need the set, each followed by a space. From version 24, a space at its start
 *   stands for jobs that did not fit.
 * - Up to 128 markers (kind 58) | 24 | `varint topic ID, u64 lowest hash, varint count`,
 *   then for each marker `u64 hash, varint expiry`, sorted by hash
 * - Page of a job set's rows, trailing fields | 24 | In each row whose flags have bit 6,
 *   a `u64` hash follows the flags
 * - Job set | 26 | If it has a tenant: two zero varints and `blob tenant`, before its
 *   origin and retentions */

#endif
