/* raft.h - consensus for one group: events in, effects out.
 *
 * No clock (time is rk_raft_tick), no I/O, no threads, no randomness but a seeded
 * generator: the same calls give the same effects. Not thread-safe: one owner calls.
 * What comes in is borrowed for the call. What goes out through rk_raft_ready is lent
 * until the next rk_raft_ready; all other calls may be made meanwhile. */
#ifndef RK_RAFT_RAFT_H
#define RK_RAFT_RAFT_H

#include "base/containers/arena.h"
#include "base/bytes.h"
#include "base/status.h"

enum {
    RK_RAFT_MEMBERS_MAX = 32,             /* voters of both halves and learners together */
    RK_RAFT_APPENDS_MAX = 128,            /* readies handed out and not yet persisted */
    RK_RAFT_APPLIES_MAX = 128,            /* readies whose entries are not yet applied */
    RK_RAFT_CONTEXT_SIZE_MAX = 64 * 1024, /* of a membership change */
    RK_RAFT_APPEND_OVERHEAD = 64, /* what an entry counts for in max_append_bytes, on top
                                   * of its data: its numbers in any log */
};

/* No node has number 0. */
#define RK_RAFT_NONE     ((uint64_t)0)
#define RK_RAFT_NO_LIMIT UINT64_MAX

enum rk_raft_entry_type {
    RK_RAFT_ENTRY_NORMAL = 0,  /* with empty data: a new leader's no-op */
    RK_RAFT_ENTRY_CONF = 1,    /* one membership change by the simple protocol */
    RK_RAFT_ENTRY_CONF_V2 = 2, /* any membership change; empty data leaves a joint one */
};

struct rk_raft_entry {
    uint64_t index;
    uint64_t term;
    struct rk_slice data;
    uint8_t type; /* enum rk_raft_entry_type */
};

struct rk_raft_hard_state {
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
};

struct rk_raft_members {
    uint32_t count;
    uint64_t ids[RK_RAFT_MEMBERS_MAX]; /* ascending */
};

/* A membership. It is joint while voters_outgoing is not empty. */
struct rk_raft_conf_state {
    struct rk_raft_members voters;
    struct rk_raft_members voters_outgoing;
    struct rk_raft_members learners;
    struct rk_raft_members learners_next; /* learners as soon as the joint state ends */
    bool auto_leave;
};

/* What raft knows of a snapshot. Its content travels by other means. */
struct rk_raft_snapshot {
    uint64_t index; /* 0: none */
    uint64_t term;
    struct rk_raft_conf_state conf;
};

enum rk_raft_message_type { /* the numbers are those of the wire */
                            RK_RAFT_MSG_HUP = 0,
                            RK_RAFT_MSG_BEAT = 1,
                            RK_RAFT_MSG_PROP = 2,
                            RK_RAFT_MSG_APP = 3,
                            RK_RAFT_MSG_APP_RESP = 4,
                            RK_RAFT_MSG_VOTE = 5,
                            RK_RAFT_MSG_VOTE_RESP = 6,
                            RK_RAFT_MSG_SNAP = 7,
                            RK_RAFT_MSG_HEARTBEAT = 8,
                            RK_RAFT_MSG_HEARTBEAT_RESP = 9,
                            RK_RAFT_MSG_UNREACHABLE = 10,
                            RK_RAFT_MSG_SNAP_STATUS = 11,
                            RK_RAFT_MSG_CHECK_QUORUM = 12,
                            RK_RAFT_MSG_TRANSFER_LEADER = 13,
                            RK_RAFT_MSG_TIMEOUT_NOW = 14,
                            RK_RAFT_MSG_READ_INDEX = 15,
                            RK_RAFT_MSG_READ_INDEX_RESP = 16,
                            RK_RAFT_MSG_PRE_VOTE = 17,
                            RK_RAFT_MSG_PRE_VOTE_RESP = 18,
                            RK_RAFT_MSG_STORAGE_APPEND = 19,
                            RK_RAFT_MSG_STORAGE_APPEND_RESP = 20,
                            RK_RAFT_MSG_STORAGE_APPLY = 21,
                            RK_RAFT_MSG_STORAGE_APPLY_RESP = 22,
                            RK_RAFT_MSG_FORGET_LEADER = 23,
                            RK_RAFT_MSG_TYPES,
};

enum rk_raft_campaign { /* why a vote is asked for */
                        RK_RAFT_CAMPAIGN_NORMAL = 0,
                        RK_RAFT_CAMPAIGN_TRANSFER = 1, /* the leader itself asked for it */
                        RK_RAFT_CAMPAIGN_EARLY =
                            2, /* on evidence that the leader is gone */
};

struct rk_raft_message {
    uint8_t type;     /* enum rk_raft_message_type */
    uint8_t campaign; /* enum rk_raft_campaign, of vote requests */
    bool reject;
    uint64_t from;
    uint64_t to;
    uint64_t term;
    uint64_t log_term; /* term of the entry at index */
    uint64_t index;    /* of appends: the entry before the first of entries */
    uint64_t commit;
    uint64_t reject_hint;
    uint64_t context; /* heartbeats: the read round; reads: the caller's request */
    /* In a response: the sender's tag while it is outdated. In a heartbeat: the receiver's
     * tag, to confirm that it has caught up. Otherwise 0. */
    uint64_t outdated;
    const struct rk_raft_entry *entries;
    size_t entry_count;
    const struct rk_raft_snapshot *snapshot; /* of RK_RAFT_MSG_SNAP, else NULL */
};

/* The durable log, owned by the host. Entries are asked for only once they were reported by
 * rk_raft_persisted (or were there at rk_raft_open): all later ones are kept in memory
 * here. So it does not matter whether the functions know what was handed out since. */
struct rk_raft_store {
    void *context;
    uint64_t (*first_index)(void *context); /* of the first entry kept; snapshot's + 1 */
    uint64_t (*last_index)(void *context);  /* first_index - 1 when the log is empty */
    /* The term of an entry; first_index - 1 is answered too.
     * RK_EGONE: compacted. RK_ENOENT: beyond the end. */
    enum rk_status (*term)(void *context, uint64_t index, uint64_t *out);
    /* Entries lo..hi-1 from the start, at least one, then as many as keep the sum of
     * rk_raft_entry_size within max_bytes. Array and data go into arena (or are memory
     * that stays valid for as long as the arena would keep it).
     * RK_EGONE: lo was compacted. RK_ENOMEM. Other errors mean "not now". */
    enum rk_status (*entries)(void *context, uint64_t lo, uint64_t hi, uint64_t max_bytes,
                              struct rk_arena *arena, const struct rk_raft_entry **out,
                              size_t *count);
    /* The newest snapshot that could be sent. RK_EBUSY: none at the moment. It is sent only
     * to those that its membership knows: see rk_raft_wanted_snapshot. */
    enum rk_status (*snapshot)(void *context, struct rk_raft_snapshot *out);
};

struct rk_raft_options {
    uint32_t struct_size;
    uint64_t id;              /* of this node, not 0 */
    uint64_t seed;            /* of the generator; differ by node and group */
    uint32_t election_tick;   /* ticks without a leader before a campaign */
    uint32_t election_jitter; /* random ticks on top, 0..this-1; at least 1 */
    uint32_t heartbeat_tick;  /* less than election_tick */
    uint32_t prevote_retry;   /* a pre-candidate asks again after so many ticks; 0: never */
    uint32_t early_jitter;    /* early vote: random ticks to wait, 0..this */
    uint32_t
        disk_stall_ticks; /* outstanding append so long: the leader steps down; 0: off */
    uint32_t max_inflight_messages; /* appends on the way to one follower */
    uint64_t max_inflight_bytes;    /* likewise; 0: no limit */
    uint64_t max_message_bytes;     /* entries of one append; one entry always fits */
    uint64_t max_uncommitted_bytes; /* proposals are refused beyond; 0: no limit */
    uint64_t
        max_committed_bytes_per_ready; /* handed out and not yet applied; 0: as above */
    uint64_t max_append_bytes;  /* entries of one ready, to be written; one entry always
                                 * fits, the others come with the next; 0: no limit */
    uint64_t max_carried_bytes; /* payload of the messages of one ready, beyond which others
                                 * and the append come with the next; 0: no limit */
    uint64_t max_cached_bytes;  /* durable entries kept in memory until sent and applied */
    uint32_t max_pending_reads; /* reads waiting for confirmation */
    bool check_quorum;
    bool pre_vote;
    bool early_vote; /* needs pre_vote */
    bool step_down_on_removal;
    bool must_not_vote; /* data failed a checksum: neither votes nor leads */
    /* Hand out committed entries before they are durable here. The log must then not be
     * dropped beyond status.durable_index. */
    bool apply_unstable;
    bool forward_proposals; /* a follower sends proposals to its leader */
    bool is_eager;          /* send an append a proposal instead of one a ready */
    bool saves_appends;     /* what is committed is told alone only when nothing more is
                             * on its way to be committed: the next append says it, too */
    bool is_conf_unchecked; /* no checks when a membership change is proposed */
    bool host_keeps_after;  /* see rk_raft_ready.after; for test drivers */
    /* State read back by the host at start. */
    struct rk_raft_hard_state hard_state;
    struct rk_raft_conf_state conf; /* as of applied */
    uint64_t applied;
};

struct rk_raft_read_state {
    uint64_t request; /* the caller's, from rk_raft_read_index */
    uint64_t index;   /* serve the read once this index is applied */
    bool is_lost;     /* the leadership ended before confirmation; index is 0 */
};

enum rk_raft_role {
    RK_RAFT_FOLLOWER = 0,
    RK_RAFT_CANDIDATE = 1,
    RK_RAFT_LEADER = 2,
    RK_RAFT_PRE_CANDIDATE = 3,
};

/* The effects. The host's duties, in this order:
 *  1. If has_append: write, in one batch and in the order of numbers, the hard state (if
 *     has_hard_state), the snapshot (if any: its file first, rule 17; the log then starts
 *     after it) and the entries. entries[0].index may be at or below the store's last
 *     index: everything from there on is dropped first. When the batch is durable:
 *     rk_raft_persisted(number). If must_sync is false and there is no snapshot, no sync is
 *     needed: report it as soon as all former numbers are.
 *  2. Send `messages` at once, in order; they travel while the disk works. Loss, delay and
 *     duplication are fine. For RK_RAFT_MSG_SNAP the host transfers the content itself; the
 *     receiving host steps the message when it has it all (with the index it then has), the
 *     sending one calls rk_raft_report_snapshot when the transfer ended, well or not:
 * nothing else is sent to that node before it is heard of.
 *  3. Messages that must wait for the disk are kept inside and appear in `messages` of a
 *     ready after rk_raft_persisted. `after` shows them only for host_keeps_after.
 *  4. Install the snapshot into the state machine; rk_raft_persisted of its number stands
 * for both, durable and installed.
 *  5. Apply `committed` in order; for membership entries call rk_raft_apply_conf. Then
 *     rk_raft_applied(last index), now or later.
 *  6. Serve `reads` once their index is applied. */
struct rk_raft_ready {
    uint64_t number; /* of this append; 0 without one */
    bool has_append;
    bool must_sync;
    bool has_hard_state;
    bool has_soft_state; /* leader or role differ from the last ready */
    enum rk_raft_role role;
    uint64_t leader;
    struct rk_raft_hard_state hard_state;
    const struct rk_raft_snapshot *snapshot; /* NULL: none */
    const struct rk_raft_entry *entries;
    size_t entry_count;
    const struct rk_raft_message *messages;
    size_t message_count;
    uint64_t carried_bytes; /* payload of the messages */
    const struct rk_raft_message *after;
    size_t after_count;
    const struct rk_raft_entry *committed;
    size_t committed_count;
    const struct rk_raft_read_state *reads;
    size_t read_count;
    /* What rk_raft_persisted(number) stands for (rule 7): the log up to (index, log_term),
     * written in term. 0 index: no entries. */
    uint64_t done_term;
    uint64_t done_index;
    uint64_t done_log_term;
    bool has_done;
};

enum rk_raft_progress_state {
    RK_RAFT_PROBE = 0,     /* where its log ends is unknown: one append a heartbeat */
    RK_RAFT_REPLICATE = 1, /* appends are pipelined */
    RK_RAFT_SNAPSHOT = 2,  /* it needs a snapshot first */
};

struct rk_raft_progress {
    uint64_t id;
    uint64_t match; /* known to be durable there */
    uint64_t next;
    uint64_t pending_snapshot;
    enum rk_raft_progress_state state;
    bool is_learner;
    bool is_active; /* heard since the last check of the quorum */
    bool is_paused;
    bool is_full; /* inflight limit reached */
    uint32_t inflight_count;
};

struct rk_raft_status {
    uint64_t id;
    uint64_t leader;
    uint64_t transferee;
    enum rk_raft_role role;
    struct rk_raft_hard_state hard_state;
    uint64_t applied;
    uint64_t first_index;
    uint64_t last_index;
    uint64_t durable_index; /* this node's own log on disk */
    /* Rule 4: the leader's no-op is committed. Before, no read, membership change, expiry
     * or keepalive may be answered. */
    bool has_committed_in_term;
    struct rk_raft_conf_state conf;
    uint32_t progress_count;                               /* 0 unless leader */
    struct rk_raft_progress progress[RK_RAFT_MEMBERS_MAX]; /* ascending ids */
};

enum rk_raft_conf_op {
    RK_RAFT_ADD_VOTER = 0,
    RK_RAFT_REMOVE = 1,
    RK_RAFT_UPDATE = 2, /* changes nothing here */
    RK_RAFT_ADD_LEARNER = 3,
};

enum rk_raft_transition {
    RK_RAFT_TRANSITION_AUTO = 0, /* simple if one change, else joint, left by itself */
    RK_RAFT_TRANSITION_JOINT_IMPLICIT = 1, /* joint, left by itself */
    RK_RAFT_TRANSITION_JOINT_EXPLICIT = 2, /* joint until an empty change is proposed */
};

struct rk_raft_conf_single {
    enum rk_raft_conf_op op;
    uint64_t id; /* 0: ignored */
};

struct rk_raft_conf_change {
    enum rk_raft_transition transition;
    uint32_t count;
    struct rk_raft_conf_single changes[RK_RAFT_MEMBERS_MAX];
    struct rk_slice context; /* the host's; travels with the entry */
};

struct rk_raft; /* opaque */

/* Defaults for ticks of 10 ms: election 1000 ms + 0..500, heartbeat 100 ms. */
void rk_raft_options_init(struct rk_raft_options *options);

/* store is kept by value; its context must outlive the raft. A first membership that is not
 * in the log belongs to a snapshot: a cluster is born with snapshot index 1, term 1 and a
 * hard state of term 1, commit 1, so that whoever joins later gets it with a snapshot.
 * RK_EINVAL: options contradict. RK_ENOMEM. RK_ECORRUPT: hard state, membership, applied
 * and store do not fit together: the node must not start. */
RK_MUST_CHECK enum rk_status rk_raft_open(struct rk_raft **out,
                                          const struct rk_raft_options *options,
                                          const struct rk_raft_store *store);
void rk_raft_free(struct rk_raft *raft);

/* One tick of time passed. RK_ENOMEM: the tick counted, what was due is tried next time. */
enum rk_status rk_raft_tick(struct rk_raft *raft);
/* Makes a leader's next tick send heartbeats, so that several groups can share a frame. */
void rk_raft_hasten_heartbeat(struct rk_raft *raft);
/* Whether so many ticks may be given late and at once: only heartbeats depend on them. */
bool rk_raft_can_rest(const struct rk_raft *raft, uint32_t ticks);

/* A message from a peer, already checked to be of this cluster and group. Unfit messages
 * are ignored as if lost.
 * RK_EINVAL: a local message type. RK_ENOENT: an answer from a node that is no member.
 * RK_EPROTO: entries not in order. RK_EDROPPED: a forwarded proposal was refused.
 * RK_ENOMEM: as if the message was lost.
 * RK_ECORRUPT: the leader counts on entries that this node acknowledged and no longer has:
 * the host must call rk_raft_mark_outdated.
 * RK_ELOST: the leader's log contradicts entries that are committed here, so a node that
 * elected it had lost its log. Nothing is acknowledged, and the process must end. */
RK_MUST_CHECK enum rk_status rk_raft_step(struct rk_raft *raft,
                                          const struct rk_raft_message *message);

/* Appends count entries of data (copied) in one go; *first_index (may be NULL) is set to
 * the index of the first. They are committed when they come back in `committed` under the
 * term that rk_raft_status shows now; under another term at that index they are lost.
 * RK_ENOTLEADER. RK_EDROPPED: transfer under way or this node was removed.
 * RK_EBUSY: max_uncommitted_bytes reached. RK_ENOMEM. All: nothing was appended. */
RK_MUST_CHECK enum rk_status rk_raft_propose(struct rk_raft *raft,
                                             const struct rk_slice *data, size_t count,
                                             uint64_t *first_index);

/* Proposes a membership change; count 0 leaves a joint one.
 * As rk_raft_propose, and RK_EBUSY: another change is not applied yet, or nothing is
 * committed in this term. RK_EPAUSED: the joint state must be left first, or it is asked
 * to leave without being joint. */
RK_MUST_CHECK enum rk_status rk_raft_propose_conf(struct rk_raft *raft,
                                                  const struct rk_raft_conf_change *change,
                                                  uint64_t *index);

/* Puts a committed membership entry into effect; out (may be NULL) is the new membership.
 * On an error the change has no effect, on any node: it is the same for all.
 * RK_EPROTO: data malformed. RK_EINVAL: not possible in the present membership. */
RK_MUST_CHECK enum rk_status rk_raft_apply_conf(struct rk_raft *raft,
                                                const struct rk_raft_entry *entry,
                                                struct rk_raft_conf_state *out);
void rk_raft_conf(const struct rk_raft *raft, struct rk_raft_conf_state *out);

/* Asks for an index at which a read is linearizable. The answer comes in `reads`; a read
 * passed on to the leader may be lost on the way: ask again after a while.
 * RK_ENOTLEADER: no leader is known. RK_EBUSY: max_pending_reads reached. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_raft_read_index(struct rk_raft *raft, uint64_t request);

/* Hands the leadership to a voter, which first catches up. Proposals are refused until it
 * happened or an election timeout went by; status.transferee tells.
 * RK_ENOTLEADER. RK_ENOENT: no such voter. RK_EEXIST: it leads already. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_raft_transfer(struct rk_raft *raft, uint64_t to);

/* A follower forgets its leader, so that it grants votes at once. */
enum rk_status rk_raft_forget_leader(struct rk_raft *raft);
/* Campaigns now, by pre-vote if configured. */
enum rk_status rk_raft_campaign(struct rk_raft *raft);
/* The leader steps down, and campaigns at once for the term after `term`. As in a transfer,
 * the voters do not wait for its lease to end.
 * RK_ENOTLEADER. RK_EINVAL: `term` is below its own. RK_EBUSY: it may not campaign now.
 * RK_ENOMEM. All: nothing has changed. */
RK_MUST_CHECK enum rk_status rk_raft_campaign_above(struct rk_raft *raft, uint64_t term);
/* Early vote: the links to the leader were reset or closed and connecting again was refused
 * or failed. Voids itself when the leader is heard again. No effect without early_vote. */
void rk_raft_leader_lost_evidence(struct rk_raft *raft);
/* Biases the random election timers, so that the groups of one node tend to elect the same
 * successor. Campaigns still begin within the configured range of timeouts. */
enum rk_raft_priority {
    RK_RAFT_PRIORITY_NORMAL,
    RK_RAFT_PRIORITY_HIGH,
    RK_RAFT_PRIORITY_LOW
};
void rk_raft_set_priority(struct rk_raft *raft, enum rk_raft_priority priority);
/* Data of this node failed a checksum (rule 18): from now on it neither votes nor
 * campaigns, as with options.must_not_vote. A leader leads on until it has handed over. */
void rk_raft_forbid_votes(struct rk_raft *raft);
/* Ends that, once the node can restart from its data again. */
void rk_raft_allow_votes(struct rk_raft *raft);
/* The log is older than it has been. Until a leader confirms that the node has caught up,
 * its votes and acknowledgments count only if all voters agree. The host must remember this
 * across restarts, for as long as rk_raft_is_outdated returns true. */
void rk_raft_mark_outdated(struct rk_raft *raft);
bool rk_raft_is_outdated(const struct rk_raft *raft);
/* While set, a follower ignores appends with entries as if they were lost, except that they
 * still show that the leader is alive. */
void rk_raft_drop_entries(struct rk_raft *raft, bool drops);
/* While set, the node starts no campaign. It still votes. */
void rk_raft_hold_campaigns(struct rk_raft *raft, bool is_held);
/* The last message to that peer probably got lost. */
void rk_raft_report_unreachable(struct rk_raft *raft, uint64_t id);
/* How sending the snapshot to that peer ended. */
void rk_raft_report_snapshot(struct rk_raft *raft, uint64_t id, bool is_done);

/* While held, readies bring no append, as while too many are outstanding: the host has no
 * room for one. All that needs none goes on. It counts as a disk that makes no progress. */
void rk_raft_hold_appends(struct rk_raft *raft, bool is_held);
bool rk_raft_has_ready(const struct rk_raft *raft);
/* Whether the next ready may append, send or read back entries up to that index. */
bool rk_raft_will_copy(const struct rk_raft *raft, uint64_t index);
/* Takes the effects since the last ready. RK_ENOMEM or an error of the store: nothing was
 * taken, the former ready is no longer lent, call again. */
RK_MUST_CHECK enum rk_status rk_raft_ready(struct rk_raft *raft, struct rk_raft_ready *out);

/* All appends up to this ready's number are durable. Numbers of long ago are ignored. What
 * it proves is decided by the (index, term) the ready was issued for: entries replaced
 * meanwhile are not marked durable (rule 7). */
enum rk_status rk_raft_persisted(struct rk_raft *raft, uint64_t number);
/* The state machine is at index, which was handed out in `committed` or as a snapshot. */
void rk_raft_applied(struct rk_raft *raft, uint64_t index);
/* Adopts max_inflight_bytes and max_uncommitted_bytes, and ignores the other options.
 * Entries that exceed a lowered limit stay, and new ones wait or are rejected. */
void rk_raft_set_limits(struct rk_raft *raft, const struct rk_raft_options *options);
/* While held no more entries come in `committed`: they wait in the log. At a leader they
 * count as uncommitted, so that before long proposals are refused. */
void rk_raft_hold_apply(struct rk_raft *raft, bool is_held);
/* Takes back the last `count` entries of the latest ready's `committed`, which the host
 * cannot apply yet. They are delivered again after rk_raft_resume_apply. Until then readies
 * come as with rk_raft_hold_apply, which is independent of this. Call it before
 * rk_raft_applied for the entries in front of them. */
void rk_raft_suspend_apply(struct rk_raft *raft, const struct rk_raft_entry *entries,
                           size_t count);
void rk_raft_resume_apply(struct rk_raft *raft);
/* Whether the state machine may jump to a snapshot of entries that the log already has.
 * RK_EGONE: its index is applied. RK_EBUSY: the entry is not durable, no ready has had
 * it in its commit index, or another snapshot is being installed. RK_ECORRUPT: the log has
 * another term there. */
RK_MUST_CHECK enum rk_status rk_raft_may_skip(const struct rk_raft *raft,
                                              const struct rk_raft_snapshot *snapshot);
/* Counts all entries up to the snapshot as applied, and takes its membership. Entries that
 * were delivered and not reported as applied are void. A leader or candidate steps down.
 * The errors of rk_raft_may_skip, RK_EPROTO and RK_ENOMEM change nothing. */
RK_MUST_CHECK enum rk_status rk_raft_skip(struct rk_raft *raft,
                                          const struct rk_raft_snapshot *snapshot);

uint64_t rk_raft_term(const struct rk_raft *raft);
uint64_t rk_raft_leader(const struct rk_raft *raft); /* 0: unknown */
bool rk_raft_is_leader(const struct rk_raft *raft);
uint64_t rk_raft_transferee(const struct rk_raft *raft); /* 0: no transfer is in progress */
uint64_t rk_raft_committed(const struct rk_raft *raft);
uint64_t rk_raft_last_index(const struct rk_raft *raft);
/* Rule 4; false unless leader. */
bool rk_raft_has_committed_in_term(const struct rk_raft *raft);
void rk_raft_status(const struct rk_raft *raft, struct rk_raft_status *out);
/* A follower needs a snapshot and the store's will not do, it is too old to know that
 * member: take one of at least this index. 0: nobody waits. */
uint64_t rk_raft_wanted_snapshot(const struct rk_raft *raft);
/* Index of a snapshot that was stepped and taken, and is not yet handed out in a ready:
 * that may have to wait for earlier appends. 0: none. */
uint64_t rk_raft_taken_snapshot(const struct rk_raft *raft);

/* What an entry counts for in all byte limits: its data and its numbers. */
uint64_t rk_raft_entry_size(const struct rk_raft_entry *entry);

/* The data of a membership entry. RK_ELIMIT: over RK_RAFT_MEMBERS_MAX changes or
 * RK_RAFT_CONTEXT_SIZE_MAX. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status
rk_raft_conf_change_encode(struct rk_buf *out, const struct rk_raft_conf_change *change);
/* out->context points into data. RK_EPROTO. */
RK_MUST_CHECK enum rk_status rk_raft_conf_change_decode(struct rk_raft_conf_change *out,
                                                        struct rk_slice data);

/* --- Raft invariants
 *
 * `core/raft` and `server/host` must uphold these rules. Assertions stay enabled in
 * production. Invalid input from disks, peers and clients returns an error status
 * instead.
 *
 * Each rule names some of its mutants (docs/internals/testing.md). Search for
 * `RK_MUTANT(name)` to find the code that enforces it. The unit tests are in
 * `tests/unit/raft`, and `tests/model/script` runs scripted scenarios and the traces of
 * etcd-io/raft (tests/model/script/README.md).
 *
 * 1. Term and vote are durable first. A node syncs them before it responds, and before
 *    it counts its own vote (`vote_before_durable`, `lead_before_durable`,
 *    `second_vote`).
 * 2. Entries are durable before they count, on followers and on the leader
 *    (`ack_before_durable`, `leader_counts_undurable`).
 * 3. Only the current term commits by counting. Earlier entries commit with an entry of
 *    the leader's term (`commit_older_terms`).
 * 4. A new leader waits for its no-op. Until that is committed, it serves no reads or
 *    keepalives, expires no leases and changes no membership (`read_before_noop`,
 *    `expiry_before_noop`).
 * 5. A follower commits only the entries that an append has matched
 *    (`follower_commit_unverified`).
 * 6. Truncation requires a conflict. If the leader contradicts a committed entry, which
 *    takes lost data on another node, the follower exits (`truncate_committed`,
 *    `conflict_kept`).
 * 7. A write completion applies to one index and term. It marks nothing as durable if
 *    those entries have been replaced (`stale_completion`).
 * 8. Heartbeats carry min(match, commit) (`heartbeat_commit_unchecked`).
 * 9. A vote lasts for the whole term, also after stepping down
 *    (`vote_cleared_on_stepdown`).
 * 10. A pre-vote changes neither the voter's term nor its vote (`prevote_changes_term`).
 * 11. A leader without a quorum steps down. Voters that hear from a leader ignore
 *     candidates, and vote early only with their own evidence that it is down
 *     (`no_check_quorum`, `no_vote_lease`, `early_without_evidence`).
 * 12. Leadership transfers only to a voter that has caught up (`transfer_too_early`).
 * 13. A ReadIndex request needs its own quorum round, and is served only after its index
 *     is applied. A retry keeps its ID, which is safe because newer reads never join it
 *     and heartbeats carry the round's number (`read_without_quorum`,
 *     `read_round_unchecked`, `read_before_apply`).
 * 14. Raft confirms reads without a clock. The host adds a read lease
 *     (docs/internals/request-path.md) for caches, which a new leader waits out before
 *     it acknowledges a cache write (`read_lease_outlasts_hold`).
 * 15. One membership change at a time. New nodes join as learners, which neither count
 *     nor campaign. Node numbers are never reused. No change leaves a group without a
 *     working majority (docs/internals/decisions/consensus.md) (`two_changes_at_once`,
 *     `learner_counts`, `number_reused`).
 * 16. Snapshots are complete and never regress. They include membership, idempotency
 *     records and eviction order (`members_not_in_snapshot`, `answers_not_in_snapshot`).
 * 17. A snapshot and its directory are synced before the WAL marks it and drops entries
 *     (`snapshot_not_synced`, `snapshot_name_not_synced`).
 * 18. Corruption is not a torn tail. A node with corrupt or lost data neither votes nor
 *     campaigns. One whose log has lost its end counts only when all voters agree
 *     (docs/internals/decisions/consensus.md) (`damage_is_torn_tail`,
 *     `empty_disk_votes`, `outdated_votes`).
 * 19. A failed WAL write or sync is fatal. Writes that add data are rejected before the
 *     disk is full (`write_error_ignored`, `full_ignored`).
 * 20. A leader with a hung disk steps down. Elections wait for slow disks instead: the
 *     election timer pauses until the node's vote is durable, and a candidate that no
 *     voter has rejected waits for three election timeouts (`leads_with_stuck_disk`).
 * 21. Uncommitted entries, appends in flight and pending reads have limits, and frames
 *     from non-members are dropped (`uncommitted_unbounded`, `strangers_heard`). */

#endif
