/* backlog.h - cold messages: how a machine and the owner of its segments work together.
 *
 * From machine version 10, internal.spill moves waiting messages into an immutable segment
 * and leaves a compact index. The index and the list of segments are replicated state.
 * Whether the bytes of a segment are in memory or on disk is up to each node's store.
 *
 * The machine does no I/O. If it needs a page that the store does not have in memory, the
 * call returns RK_PAGE_MISSING. A query has then changed nothing and can be repeated. An
 * entry is then suspended: the machine keeps a copy of it, and rk_machine_resume continues
 * it. */
#ifndef RK_STATE_BACKLOG_H
#define RK_STATE_BACKLOG_H

#include "storage/snapshot/segment_id.h"
#include "state/machine.h"

#define RK_PAGE_MISSING RK_EUNAVAILABLE
#define RK_PAGE_LOST    RK_ECORRUPT /* no node has it, so waiting does not help */

enum {
    RK_BACKLOG_VERSION = 10, /* the first machine version with cold messages */
    RK_SPILL_BYTES_MAX =
        4 << 20,                 /* logical bytes of one segment, before its last message */
    RK_QUERY_PAGES_MAX = 64,     /* a peek ends its response before it needs more pages */
    RK_SEGMENT_PAGES_MAX = 1024, /* more than a spill makes */
};

/* The callbacks must not call back into the machine. */
struct rk_segment_store {
    void *context;
    /* The bytes of a page, lent until the next callback. The store has checked them against
     * the CRC, or they are part of an image that `created` gave it. NULL: they are not in
     * memory, and the store is to load them. A query that is repeated asks for all its
     * pages again. */
    const uint8_t *(*page)(void *context, const struct rk_page_id *page);
    /* Optional. The page will probably be needed soon. Called often, also for pages that
     * the store has. Consecutive calls tend to name adjacent pages. */
    void (*prefetch)(void *context, const struct rk_page_id *page);
    /* A new segment. `image` is a blob (base/containers/blob.h) of id->size bytes, which
     * the store holds until they are on disk. RK_ENOMEM fails the entry. */
    enum rk_status (*created)(void *context, const struct rk_segment_id *id,
                              const uint8_t *image);
    /* The entry with this index removed the last message of the segment. Snapshots before
     * that index still refer to it. Not called when a machine is freed. */
    void (*removed)(void *context, const struct rk_segment_id *id, uint64_t index);
};

/* Copied. A machine without a store discards new segments and never gets a page. Restoring,
 * snapshots, the hash and rk_machine_retire need no store. */
void rk_machine_set_store(struct rk_machine *machine, const struct rk_segment_store *store);

/* The index of the suspended entry, or 0. rk_machine_index is still that of the entry
 * before. Until the entry is complete, rk_machine_apply must not be called,
 * rk_machine_snapshot_begin and rk_machine_hash return RK_EBUSY, and queries of queues
 * return RK_PAGE_MISSING. A running snapshot, statistics, timers and all other queries
 * work. The machine may be freed. */
uint64_t rk_machine_suspended(const struct rk_machine *machine);
/* Continues the suspended entry. Returns what rk_machine_apply does. */
RK_MUST_CHECK enum rk_status rk_machine_resume(struct rk_machine *machine,
                                               const struct rk_machine_output *output);

/* --- segments */

struct rk_segment_info {
    struct rk_segment_id id;
    uint64_t message_count; /* that are still in it */
    uint64_t live_size;     /* their share of id.size, estimated */
    bool is_lost;           /* so are all its messages; a snapshot is complete without it */
    uint64_t thawed_bytes;  /* logical, of those messages in memory */
};

/* The first segment with a number above `after`. O(log segments). False: there is none. */
bool rk_machine_next_segment(const struct rk_machine *machine, uint64_t after,
                             struct rk_segment_info *out);
/* The same, but it skips lost segments. */
bool rk_machine_next_needed_segment(const struct rk_machine *machine, uint64_t after,
                                    struct rk_segment_info *out);
/* Whether a snapshot record is that of a segment that is not lost. Needs no machine. */
bool rk_record_segment(struct rk_segment_id *out, uint32_t group, struct rk_slice record);

/* For an operator who accepts the loss of a page that no node and no backup has: removes
 * the messages in it, and reports each first. RK_ENOENT: no such page. RK_ENOMEM.
 *
 * If an entry is suspended, the machine diverges for the rest of the log. */
RK_MUST_CHECK enum rk_status rk_machine_discard_page(
    struct rk_machine *machine, const struct rk_page_id *page,
    void (*report)(void *context, struct rk_slice topic, struct rk_slice message_id),
    void *context);
/* Page `at` of a segment, counted from 0. False: there is none. */
bool rk_machine_segment_page(const struct rk_machine *machine, uint64_t number, uint32_t at,
                             struct rk_page_id *out);

/* --- lost pages; see the end of this file */

/* The entries up to the index `until` may have had other results when they were first
 * applied. The machine then errs toward duplicates: new objects get IDs that no logged ack
 * names, limits and unique keys reject no publish, and no outbox is trimmed. */
void rk_machine_diverge(struct rk_machine *machine, uint64_t until);

struct rk_page_bits {
    uint8_t bytes[RK_SEGMENT_PAGES_MAX / 8];
};

static inline bool rk_page_bits_has(const struct rk_page_bits *bits, uint32_t page)
{
    return page < RK_SEGMENT_PAGES_MAX && (bits->bytes[page / 8] >> page % 8 & 1) != 0;
}

static inline void rk_page_bits_add(struct rk_page_bits *bits, uint32_t page)
{
    if (page < RK_SEGMENT_PAGES_MAX) bits->bytes[page / 8] |= (uint8_t)(1u << page % 8);
}

/* What an internal.salvage says. Applying it thaws the messages in the other pages, and
 * marks the segment as lost if any remain. */
struct rk_salvage_plan {
    uint64_t segment;
    struct rk_page_bits pages; /* that no node can read */
    /* Not 0: an earlier entry waits for one of them after so many thaws. The pages count as
     * lost from that point on. */
    uint64_t entry, thaw_count;
    bool may_diverge; /* some node may have applied that entry while the page was valid */
};

/* What the suspended entry waits for. False: there is none, or it waits for no page. */
bool rk_machine_awaited(const struct rk_machine *machine, struct rk_segment_id *segment,
                        uint32_t *page, uint64_t *thaw_count);
void rk_salvage_request(const struct rk_salvage_plan *plan, struct rk_buf *out);
/* Appends an encoded internal.salvage that makes a lost segment readable again. */
void rk_segment_found_request(uint64_t number, struct rk_buf *out);
/* The earlier entry that the data of a log entry affects, or 0. Needs no machine. */
uint64_t rk_salvage_affected(struct rk_slice data);
/* Shows the machine a committed entry that it has not applied yet. Call it for every entry
 * that affects an earlier one, once, and before the machine is past the affected point.
 * Until that entry is applied, rk_machine_snapshot_begin returns RK_EBUSY. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_machine_foresee(struct rk_machine *machine, uint64_t index,
                                                struct rk_slice data);
/* The index of an entry that the machine saw too late, or 0. The machine differs from the
 * others, stays suspended at that entry, and must be replaced with a later snapshot. */
uint64_t rk_machine_missed(const struct rk_machine *machine);

struct rk_loss {
    struct rk_segment_id segment;
    struct rk_slice topic; /* lent until the machine changes */
};
/* Calls `visit` for each lost segment with messages that are not purged, until it returns
 * false. The topic is that of the first such message. */
void rk_machine_losses(const struct rk_machine *machine,
                       bool (*visit)(void *context, const struct rk_loss *loss),
                       void *context);

/* --- statistics, all O(1) */

/* Logical bytes are those of rk_topic_stats.bytes. */
struct rk_residency {
    uint64_t hot_bytes;       /* logical, of the messages in memory */
    uint64_t spillable_bytes; /* the part of them that internal.spill can take */
    uint64_t cold_count;      /* messages in segments */
    uint64_t cold_bytes;      /* logical, of these */
    uint64_t index_bytes;     /* memory that their index takes */
    uint64_t disk_bytes;      /* their share of the segments, estimated */
};

struct rk_backlog_totals {
    struct rk_residency all; /* of all topics; purged messages are not counted */
    uint64_t segment_count;
    uint64_t segment_bytes; /* the sizes of the segments */
};

void rk_machine_backlog_totals(struct rk_machine *machine, struct rk_backlog_totals *out);
/* Of one topic, without its dead letters. False: there is no such topic. */
bool rk_machine_topic_residency(const struct rk_machine *machine, struct rk_slice topic,
                                struct rk_residency *out);

/* --- what a leader proposes */

/* Appends an encoded internal.spill, which makes one segment of about `bytes` logical bytes
 * (at most RK_SPILL_BYTES_MAX) from the newest messages of the topics that have most to
 * spill. False: there is nothing to spill, or the machine version is too low. */
bool rk_machine_spill_request(struct rk_machine *machine, uint64_t bytes,
                              struct rk_buf *out);
/* Does the same at once, for a machine that follows no log (rk_machine_fill). RK_ENOENT: as
 * false above. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_machine_spill(struct rk_machine *machine, uint64_t bytes);
/* The segment with the lowest share of live messages, if the segments together take more
 * than 3/2 of their live size plus `slack` bytes. O(segments) if so, else O(1). */
bool rk_machine_sparse_segment(const struct rk_machine *machine, uint64_t slack,
                               struct rk_segment_info *out);
/* Appends an encoded internal.compact. It moves the messages of the segment back into
 * memory, which removes the segment. Later spills put them into new ones. */
void rk_compact_request(uint64_t number, struct rk_buf *out);

/* --- Lost pages
 *
 * If a segment stays corrupt for five election timeouts, the leader reads each of its
 * pages, and asks all members for those that it cannot read. Every member that is not
 * being removed must respond, because one that is down may have the page.
 *
 * The leader then proposes `internal.salvage` with the pages that no member has. That
 * entry thaws the messages in all other pages. If any message remains, it marks the
 * segment as lost:
 *
 * - The mark is replicated state. A request that needs one of the messages fails with
 *   `corrupt` on every node, whatever its disk holds. A batch ends before the first such
 *   message.
 * - The messages keep their index, so they still count, expire, and block their ordering
 *   groups. `queue.discard_lost`, a delete, a purge or a drop removes them.
 * - Backups and snapshot transfers do not need the file, and compaction skips it.
 * - Nodes keep looking for a valid file. When the leader has read one, it removes the
 *   mark with another `internal.salvage`.
 *
 * --- An entry that already waits
 *
 * The entry that waits for a page comes before the salvage in the log. The salvage
 * therefore names that entry and the number of thaws after which it stopped. From that
 * point on, the listed pages count as lost. A node passes a committed salvage to its
 * machine in advance (`rk_machine_foresee`).
 *
 * Situation | What keeps the replicas equal:
 * - The salvage is not committed yet | A node that has found it in its log holds the
 *   affected entry. The leader does so from its proposal on.
 * - The page is readable again during a replay | A node searches its log for salvages
 *   once after a start. No snapshot is taken between the affected entry and the salvage.
 * - A node applied the entry with the page before it saw the salvage | It stops at the
 *   salvage, and replaces its state with a peer's snapshot.
 * - A node may have applied the entry before the page went bad | The salvage says so,
 *   and all machines diverge from that entry up to the salvage.
 *
 * The last case arises if the entry was in a member's log at its start. Clients may then
 * have seen results that the replay cannot reproduce, so later entries could name the
 * wrong objects. A diverged machine errs toward duplicates. New objects get IDs that no
 * logged ack names, limits and unique keys reject no publish, and no outbox is trimmed.
 * `rukund recover` does the same after a gap in a log. */

#endif
