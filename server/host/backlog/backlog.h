/* backlog.h - this node's copies of backlog segments: files, unwritten images and a page
 * cache.
 *
 * One store serves all groups and is reached as loop->backlog. It depends only on the loop.
 * Every function runs on the event loop and does no I/O unless it says so. File work runs
 * on two background lanes, one for page reads and one for everything else. */
#ifndef RK_HOST_BACKLOG_BACKLOG_H
#define RK_HOST_BACKLOG_BACKLOG_H

#include "host/loop/loop.h"
#include "state/backlog.h"
#include "storage/backup/backlog_file.h"

/* Creates DATA/backlog if needed. Blocks. */
enum rk_status rk_backlog_new(struct rk_backlog **out, struct rk_loop *loop,
                              const struct rk_host_options *options,
                              struct rk_storage_error *error);
void rk_backlog_free(struct rk_backlog *backlog); /* may be NULL */
/* Lists the files without reading them. Call it before the first group opens. Blocks. */
enum rk_status rk_backlog_scan(struct rk_backlog *backlog, struct rk_storage_error *error);
/* Deletes files that no snapshot needs, until `size` bytes are freed. Replay creates those
 * segments again, and keeps them in memory while the disk is full. Call it after all groups
 * are open and before the first entry is applied. Blocks. Returns the bytes freed. */
uint64_t rk_backlog_release(struct rk_backlog *backlog, uint64_t size);
const char *rk_backlog_dir(const struct rk_backlog *backlog);
void rk_backlog_status(const struct rk_backlog *backlog, struct rk_host_backlog *out);

/* --- machines ------------------------------------------------------------------------ */

/* Makes this the group's machine and sets its store. Call it when the group opens and after
 * every swap, before the machine applies an entry. Segments of the previous machine stay on
 * disk until a snapshot at or after the new machine's index is durable. Ends
 * rk_backlog_expect. O(segments). RK_ENOMEM, but never for the expected machine. */
RK_MUST_CHECK enum rk_status rk_backlog_attach(struct rk_backlog *backlog, uint32_t group,
                                               struct rk_machine *machine);

/* Increases whenever a call of the group that returned RK_PAGE_MISSING is worth repeating.
 * loop->has_more is then set. While a page is missing it also increases about twice per
 * second. */
uint64_t rk_backlog_arrivals(const struct rk_backlog *backlog, uint32_t group);

/* Call these around every attempt of a query that may need pages. `query` is not 0 and is
 * the same for all its attempts. One waiting query at a time keeps all its pages in the
 * cache, so it completes however small the cache is. An abandoned query loses them after
 * two seconds. */
void rk_backlog_query_begin(struct rk_backlog *backlog, uint64_t query);
void rk_backlog_query_end(struct rk_backlog *backlog, bool is_page_missing);

/* While memory is short the page cache is a quarter of its size. A full cache would take
 * the memory that locks and consumes still need after publishes have stopped. */
void rk_backlog_set_memory_short(struct rk_backlog *backlog, bool is_short);
/* Derives the sizes that the options left open from the node's memory limit. */
void rk_backlog_set_memory(struct rk_backlog *backlog, uint64_t limit_bytes);

/* Backpressure: too many bytes wait for the disk, so do not apply or propose a spill now.
 * loop->has_more is set when this ends. Never true while writes fail, because consumes and
 * acks must continue then. */
bool rk_backlog_is_behind(const struct rk_backlog *backlog);
/* The last segment write failed. */
bool rk_backlog_is_failing(const struct rk_backlog *backlog);

/* Writes fail, or the disk would not hold what is in memory if more were added. The node
 * then reports at least RK_LEVEL_HIGH for its disk. */
bool rk_backlog_is_disk_low(const struct rk_backlog *backlog);
/* Reports the node's latest measurement. The log and the snapshots can fill the disk while
 * the backlog writes nothing, and so measures only at each beat. */
void rk_backlog_note_free_space(struct rk_backlog *backlog, uint64_t free_bytes);

/* --- snapshots ----------------------------------------------------------------------- */

/* False: a snapshot of the group would wait for segment writes that are failing. */
bool rk_backlog_may_snapshot(const struct rk_backlog *backlog, uint32_t group);
/* A snapshot of the group's machine begins at this index. */
void rk_backlog_snapshot_begin(struct rk_backlog *backlog, uint32_t group, uint64_t index);
/* Whether no segment of that snapshot still waits for its first write. */
bool rk_backlog_is_durable(const struct rk_backlog *backlog, uint32_t group,
                           uint64_t index);
/* The WAL durably names the snapshot at this index. Older ones need no segments any more.
 */
void rk_backlog_marked(struct rk_backlog *backlog, uint32_t group, uint64_t index);
/* A group whose snapshot would free much disk space. False: there is none. */
bool rk_backlog_wants_snapshot(struct rk_backlog *backlog, uint32_t *group);

enum {
    RK_PIN_BACKUP,
    RK_PIN_PEER, /* the first of those for transfers to peers */
    RK_PIN_COUNT = RK_PIN_PEER + 2 * RK_HOST_PEERS_MAX,
};
/* Keeps the files of the snapshot at `index`, which must be the newest marked one or be
 * pinned already. Replaces the holder's previous pin in the group. Index 0 releases it. */
void rk_backlog_pin(struct rk_backlog *backlog, uint32_t group, uint32_t holder,
                    uint64_t index);
/* The size of the holder's pinned files that the group itself no longer needs. */
uint64_t rk_backlog_pinned_bytes(const struct rk_backlog *backlog, uint32_t group,
                                 uint32_t holder);

/* --- catch-up and repair ------------------------------------------------------------- */

/* The segments of a received machine are kept from now on, and those that this node lacks
 * are wanted. Replaces the group's previous expectation. NULL ends it. The files then stay
 * for a minute, so that another attempt need not fetch them again. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_backlog_expect(struct rk_backlog *backlog, uint32_t group,
                                               const struct rk_machine *machine);
/* The same for a snapshot that is not loaded yet. */
RK_MUST_CHECK enum rk_status rk_backlog_expect_ids(struct rk_backlog *backlog,
                                                   uint32_t group,
                                                   const struct rk_segment_id *ids,
                                                   size_t count);
/* Deletes the files that are neither expected nor pinned, although the group's machine or
 * its durable snapshot refers to them. If the expectation ends without rk_backlog_attach,
 * they count as missing. Returns their size. O(1) after the first call for an expectation.
 */
uint64_t rk_backlog_shed(struct rk_backlog *backlog, uint32_t group);
/* The number of expected segments that are not yet durable here. O(1). */
uint64_t rk_backlog_awaited(const struct rk_backlog *backlog, uint32_t group);

struct rk_backlog_want {
    struct rk_segment_id id;
    bool is_live;     /* the group's machine refers to it */
    bool is_expected; /* see rk_backlog_expect */
    bool is_blocking; /* an entry or a query has asked for one of its pages */
};
/* The first missing or corrupt segment of the group with a number above `after`. A segment
 * that only a snapshot still refers to is neither live nor expected. O(1) if there is none.
 */
bool rk_backlog_next_wanted(const struct rk_backlog *backlog, uint32_t group,
                            uint64_t after, struct rk_backlog_want *out);
bool rk_backlog_is_wanted(const struct rk_backlog *backlog, const struct rk_segment_id *id);
/* Whether this node has a copy that is not known to be corrupt. */
bool rk_backlog_has(const struct rk_backlog *backlog, const struct rk_segment_id *id);
/* Stores a fetched segment. `image` is a blob of id->size bytes, which the store holds.
 * Fetch no more while rk_backlog_is_behind or rk_backlog_is_failing, except for blocking
 * segments. RK_ENOENT: it is not wanted. RK_ECORRUPT: the digest differs. */
RK_MUST_CHECK enum rk_status rk_backlog_put(struct rk_backlog *backlog,
                                            const struct rk_segment_id *id,
                                            const uint8_t *image);

/* Verifies every file once, without the pace of the scrub. Corrupt ones become wanted. Does
 * nothing while such a sweep is in progress. */
void rk_backlog_sweep(struct rk_backlog *backlog);
bool rk_backlog_is_sweeping(const struct rk_backlog *backlog);

/* `image` is a verified blob of id->size bytes, lent for the call, or NULL after an error.
 */
typedef void (*rk_backlog_read_done)(void *context, const struct rk_segment_id *id,
                                     enum rk_status status, const uint8_t *image);
/* Reads a whole segment. After RK_OK, `done` is called exactly once, never from within this
 * call, unless the store is freed first. A corrupt file becomes wanted. RK_ENOENT: see
 * rk_backlog_has. RK_EBUSY: 32 reads are waiting. */
RK_MUST_CHECK enum rk_status rk_backlog_read(struct rk_backlog *backlog,
                                             const struct rk_segment_id *id,
                                             rk_backlog_read_done done, void *context);

/* Whether a page is readable here, whatever the state of its file. Loads the page, and
 * keeps it for two seconds. RK_OK: *out has its bytes until the next call into the store.
 * RK_EBUSY: ask again. RK_ECORRUPT: the last read failed, or the segment is unknown. */
RK_MUST_CHECK enum rk_status rk_backlog_page_probe(const uint8_t **out,
                                                   struct rk_backlog *backlog,
                                                   const struct rk_page_id *id);
/* Puts a peer's copy of a probed page into the cache, unless its CRC is wrong. */
void rk_backlog_page_put(struct rk_backlog *backlog, const struct rk_page_id *id,
                         struct rk_slice bytes);

/* --- background jobs, which files/work.c runs ---------------------------------------- */

struct rk_backlog_job;
enum rk_backlog_lane { RK_BACKLOG_LANE_PAGES, RK_BACKLOG_LANE_FILES, RK_BACKLOG_LANES };

/* Timers and statistics. Once per event loop iteration. */
void rk_backlog_tick(struct rk_backlog *backlog);
/* Whether anything happened since the last call that another iteration should see. */
bool rk_backlog_take_news(struct rk_backlog *backlog);
/* The next job of an idle lane, or NULL. */
struct rk_backlog_job *rk_backlog_job_next(struct rk_backlog *backlog,
                                           enum rk_backlog_lane lane);
void rk_backlog_job_run(struct rk_backlog_job *job); /* on any thread; blocks */
void rk_backlog_job_done(struct rk_backlog *backlog, struct rk_backlog_job *job);

/* --- The store
 *
 * `server/host/backlog` keeps a node's copies of the segments. One thread reads pages.
 * Another writes, deletes and verifies files, so a page read never waits behind those.
 *
 * --- Durability
 *
 * A new segment stays in memory and serves its pages from there until its file is
 * durable. The store writes a temporary file 1 MiB at a time, syncs it, renames it and
 * syncs the directory. After a failure it writes a new file from memory, and never
 * repeats an fsync. A file with a final name therefore has durable contents, and WAL
 * replay reuses it if its digest is correct.
 *
 * WAL replay creates every segment that is newer than the last snapshot. Two rules
 * follow:
 *
 * - A snapshot is marked in the WAL only after its new segments are durable. If their
 *   writes fail, the node abandons the snapshot, so that other groups can still take
 *   theirs.
 * - A file is deleted only when neither the machine nor any snapshot in use refers to
 *   it. A follower that is short of disk space is the exception: it first deletes the
 *   segments that a received snapshot does not list, because a majority without it has
 *   committed that snapshot.
 *
 * --- Memory and disk
 *
 * A removed segment stays on disk while a snapshot refers to it. Draining therefore
 * frees space only through a new snapshot, for which the node keeps space free
 * (docs/operations/sizing.md).
 *
 * --- Corruption
 *
 * Every page read checks a CRC. A scrub checks each file's digest once per
 * `--snapshot-verify-seconds`. A mismatch, a read error or a missing file marks the
 * segment for repair (server/host/files/segments.h). The other pages of a corrupt file
 * remain readable.
 *
 * --- Applying entries that wait
 *
 * An entry waits for a page, or, if it is a spill, until earlier segments are written.
 * The group then returns it and all later entries to Raft (`rk_raft_suspend_apply`). It
 * keeps replicating, voting and confirming reads, and other groups are unaffected.
 *
 * A group is stalled once one entry has waited for an election timeout, and until the
 * group has caught up. The node logs a warning, reports the group in its node status,
 * and transfers the leadership.
 *
 * A group cannot take a snapshot while an entry waits for a page. The wait ends with a
 * repair, a peer's snapshot or a salvage (core/state/backlog.h). All groups share the
 * WAL, so it grows with every write to the node until then.
 *
 * --- Members that are short of space
 *
 * A member is catching up after a start, a received snapshot or a pause, until it has
 * applied all that was committed by then. Such a member, a learner or an impaired
 * (docs/internals/decisions/consensus.md) member is set aside if a majority of the other
 * voters is running and up to date. Its memory and disk then limit no writes. A learner
 * that is fuller than the leader is not promoted.
 *
 * Once it leads no group, it pauses while its disk or memory is `full` and that of a
 * majority is not. It drops entries, does not campaign and is not ready. It also misses
 * the entries that free data, so it asks for snapshots while the others hold less data
 * than it does.
 *
 * --- What leaders propose
 *
 * All groups of a node share a budget (docs/operations/sizing.md) of spillable bytes,
 * which shrinks as memory fills (`shard/resources/spill.c`). Above it, the largest
 * topics spill first, so a queue whose consumers keep up stays in memory. Publishes wait
 * (core/policy/admission.h) at about twice the budget.
 *
 * A leader compacts when a group's segments exceed about 3/2 of their live size, at up
 * to 32 MB per second (`compaction.c`). Compaction moves messages through memory, so it
 * pauses while that is short. */

#endif
