/* member.h - the nodes of the cluster as this one knows them, and what is on the way to
 * them.
 */
#ifndef RK_HOST_NODE_MEMBER_H
#define RK_HOST_NODE_MEMBER_H

#include "base/containers/list.h"
#include "host/loop/loop.h"
#include "host/node/health.h"
#include "host/node/incumbent.h"
#include "host/node/latency.h"
#include "host/node/placement.h"
#include "host/node/witness.h"
#include "policy/verdict.h"

enum { RK_HOST_ADDRESS_MAX = 256 };

/* What stands in a section of a peer frame; see the end of this file. */
enum rk_section {
    RK_SECTION_RAFT = 1,
    RK_SECTION_FORWARD = 2,
    RK_SECTION_FORWARD_REPLY = 3,
    RK_SECTION_FORWARD_DROP = 4,
    RK_SECTION_NODE = 5, /* addresses of the sender */
    RK_SECTION_SNAP_CHUNK = 6,
    RK_SECTION_SNAP_ACK = 7,
    RK_SECTION_HOLD = 8,   /* a leader was placed by hand */
    RK_SECTION_PROBED = 9, /* a new disk asks under a name that awaits one */
    RK_SECTION_RELAY = 10, /* a forward for who does not lead either; it passes it on */
    /* These four are sent only to members that support machine version 10. */
    RK_SECTION_SEGMENT_REQUEST = 11,
    RK_SECTION_SEGMENT_CHUNK = 12,
    RK_SECTION_SNAP_REQUEST = 13,
    RK_SECTION_SNAP_REQUESTED_CHUNK = 14,
    RK_SECTION_TIMERS = 15, /* their remaining time, after a leadership transfer */
    RK_SECTION_BIRTH_PROBE = 16,
    RK_SECTION_BIRTH_ADOPT = 17,
    RK_SECTION_BIRTH_REFUSED = 18,
    RK_SECTION_TABLE = 19,         /* the sender's member table */
    RK_SECTION_BIRTH_VERSION = 20, /* newest machine version of an empty node */
    RK_SECTION_RECENCY = 21,       /* cache keys that were read on a follower */
    RK_SECTION_CHALLENGE = 22,     /* see incumbent.h */
    RK_SECTION_CHALLENGE_RESPONSE = 23,
};

/* When a section has to leave; see pace.c. */
enum rk_haste {
    RK_HASTE_LATER, /* no answer to a client depends on it */
    RK_HASTE_BATCH, /* when this node's disk gets its next batch */
    RK_HASTE_NOW,   /* at the end of this turn */
};

struct rk_member_link {
    struct rk_buf out;   /* the frame being made */
    size_t section_at;   /* of the open section */
    uint64_t since_ms;   /* boot time at which the frame was begun */
    enum rk_haste haste; /* the highest of its sections */
    uint32_t section_count;
    bool has_section;
    bool is_up;
};

/* Calls of a member that are still to be looked at; see review.c. */
struct rk_review {
    struct rk_list forwarded, taken;
    bool is_stale[RK_HOST_GROUPS_MAX + 1]; /* by group: what was forwarded goes again */
    bool is_home_lost;                     /* nobody waits for what was taken */
};

/* A node as this one knows it: of --peers, of the member table, or both. This node too. */
struct rk_member {
    uint32_t at;     /* its place, below RK_HOST_PEERS_MAX, for as long as it is known */
    uint64_t number; /* 0 before birth, and when the table does not have it any more */
    uint64_t disk;   /* 0 unknown */
    char name[RK_HOST_NAME_MAX + 1];
    char peer[RK_HOST_ADDRESS_MAX], http[RK_HOST_ADDRESS_MAX], rpc[RK_HOST_ADDRESS_MAX];
    struct rk_member_link links[RK_LINK_COUNT];
    bool was_reached;         /* control or bulk were up once */
    struct rk_list forwarded; /* struct rk_call: sent there and not answered */
    struct rk_list taken;     /* struct rk_call: come from there and not answered */
    struct rk_review review;
    uint64_t heard_ms;          /* boot time of the last good frame; 0: never */
    uint64_t silent_checks;     /* calls of rk_node_second since then */
    uint64_t permissions_index; /* it has every permission change up to this one */
    uint64_t unheard_ms;        /* boot time since which it reports not hearing this node */
    bool is_deaf;               /* it has kept reporting that */
    int64_t wall_lead_ms;       /* its wall clock minus ours, as of then */
    uint64_t own_epoch_ms;      /* our wall clock minus boot time, as of then */
    uint64_t down_ms;        /* boot time at which the bulk link fell; 0: up or never up */
    uint64_t leads_until_ms; /* boot time until which it counts as busy with own entries */
    uint64_t reads_until_ms; /* and as serving reads of groups that are led here */
    uint64_t probe_ms;       /* boot time of its last birth probe; 0: never */
    bool is_sighted;         /* it runs in a cluster that this empty node is a member of */
    uint64_t probe_disk;
    uint64_t probe_backup; /* digest of the backup that it is to begin from; 0: none */
    char probe_cluster[RK_HOST_NAME_MAX + 1];
    uint32_t machine_version; /* newest that it knows, as it says; 0: did not say */
    uint8_t odd_protocol;     /* another version of peer frames that it speaks; 0: none */
    uint64_t gone_ms;  /* boot time since which the table does not have it; 0: it has */
    uint64_t table_ms; /* boot time at which it was last sent the table */
    uint64_t table_version;  /* of the member table that it last reported */
    uint8_t wish;            /* enum rk_member_wish */
    bool is_told;            /* it told its addresses itself */
    bool is_damaged;         /* its data failed a checksum, as it says: it does not lead */
    bool is_outdated;        /* see witness.h */
    bool is_tls_unusable;    /* see rk_host_set_tls_unusable */
    bool is_store_unusable;  /* see rk_host_set_store_unusable */
    bool declines_snapshots; /* see snapshot_demand.h */
    uint64_t segment_bytes;  /* of its backlog, as it reports */
    bool is_aside;           /* see containment.c */
    struct rk_condition condition;
    struct rk_placement_report placement;
    struct rk_member_health health;
    struct rk_member_latency latency;
    struct rk_member_witness witness;
    struct rk_incumbent incumbent;
    uint64_t rejects_until_ms; /* boot time until which it counts as rejecting this node */
    uint64_t
        stalled_groups; /* bit id - 1: that data group waits for its disk, as it says */
    uint64_t lag, lag_until_ms; /* as a leader reported it, and when that expires */
};

/* The verdict. Such a member is not ready, does not lead, and counts toward no safety
 * check.
 */
static inline bool rk_member_is_impaired(const struct rk_member *member)
{
    return member->condition.is_paused ||
           (member->is_aside && member->condition.impairment != RK_SYMPTOM_NONE);
}

/* --- Sections of a peer frame
 *
 * Each section is `u16 kind, u32 size, body`. Unknown kinds are dropped and counted.
 *
 * Kind | Name | Body:
 * - 1 | raft | varint group, Raft message (`core/raft/wire.h`), optional varint log
 *   position (server/host/node/witness.h) of the sender
 * - 2 | forward | u64 ID, varint attempt, varint group, varint term known to the sender,
 *   u8 flags, blob client, varint seq, varint first unanswered, varint remaining
 *   deadline in ms, varint remaining wait in ms, blob request, with flag 16 blob token
 *   name, and with flag 32 varint index of the sender's permissions
 * - 3 | forward reply | u64 ID, varint last attempt received, u8 result (0 completed, 1
 *   rejected, 2 lost). If completed: varint position index, u64 position history,
 *   response.
 * - 4 | forward drop | u64 ID, optional u8 keep deliveries
 * - 5 | node | See Node status.
 * - 6 | snapshot chunk | varint group, u64 index, u64 term, u64 offset, u64 file size,
 *   blob (the Raft message, then optional terms (host/files/terms.h)),
 *   chunk bytes
 * - 7 | snapshot ack | varint group, u64 index, u64 term, u64 next offset, u8 result (0
 *   in progress, 1 done, 2 failed)
 * - 8 | hold | varint group, varint ms. The group's leader was placed manually and must
 *   not be rebalanced for that time.
 * - 9 | probed | u64 disk ID, blobs name, peer address, HTTP address, RPC address.
 *   Reports a new disk to the leader of group 0.
 * - 10 | relay | The same as forward.
 * - 11 | segment request | segment ID, u32 offset, u32 end, and u32 CRC if it is for one
 *   page. See Segment transfer (server/host/files/segments.h).
 * - 12 | segment chunk | segment ID, u8 result (0 data, 1 missing, 2 busy, 3 page, 4 no
 *   page), u32 offset, chunk bytes
 * - 13 | snapshot request | varint group, u64 lowest acceptable index
 * - 14 | requested snapshot chunk | The same as snapshot chunk, but the blob holds the
 *   snapshot's varint index, varint term and membership
 * - 15 | timers | varint group, varint term of the successor, u64 history, then for each
 *   timer (shard/continuity.c) u8 object kind, varint ID, varint generation and
 *   varint remaining ms. Sent on the bulk link after a leadership transfer.
 * - 16 | bootstrap probe | blob configured cluster name, blobs peer, HTTP and RPC
 *   address, u64 digest of the backup to start from (0: none)
 * - 17 | bootstrap adopt | u64 cluster ID high, u64 low, blob cluster name, u64 history,
 *   varint data groups, blob member table, u64 digest of the backup that the history
 *   started from (0: none), u64 index floor
 * - 18 | bootstrap rejected | blob reason
 * - 19 | table | blob member table of the sender
 * - 20 | bootstrap version | varint highest machine version that the sender supports.
 *   Sent before each probe.
 * - 21 | recency | varint group, an encoded `internal.touch` with cache keys that the
 *   sender has read. The leader proposes it, so that eviction sees these reads. Sent at
 *   most every 100 ms.
 * - 22 | challenge | varint number. Sent only to a process with an ID
 *   (incumbent.h).
 * - 23 | challenge response | varint number of the challenge
 *
 * A segment ID is `u32 group, u32 size, u64 number, u64 digest`. Kinds 12 and 14 are
 * sent only in response.
 *
 * The flags of a forward are 1 (may be a retry), 2 (waits), 4 (retain the response as
 * for an `Idempotency-Key`), 8 (a node chose the request ID), 16 (has the caller), 32
 * (has the index of the sender's permissions), 64 (`use_reserve`) and 128 (ends with a
 * `u32` fingerprint). Requests and responses use the log encoding (`rk_request_encode`,
 * `rk_reply_encode`).
 *
 * --- Node status
 *
 * A node sends this section every second, and when a pressure level or the leader
 * placement changes. From 50% memory use, it also sends it for each percent.
 *
 * Type | Field:
 * - 3 blobs | Advertised peer, HTTP and RPC addresses
 * - varint | Highest supported machine version
 * - varint | Flags. 1: the node has corrupt data and does not lead. 2: it is catching
 *   up. 4: it is paused (server/host/backlog/backlog.h). 8: unused. 16: its disk hangs,
 *   so its memory and disk use limit no writes. 32: it has not heard from the receiver
 *   for an election timeout. A node whose leader keeps reporting this has no quorum. 64:
 *   it is slow. The next four bits are its impairment
 *   (docs/internals/decisions/consensus.md), which also sets flag 2: 1 for a low disk, 2
 *   for a slow one, 3 for stalls, and any higher number for lag. 2048: its TLS files are
 *   unusable, so it must not be stopped. 4096: it declines snapshots. 8192: it is
 *   outdated (server/host/node/witness.h). 16384: the receiver has been left behind, and
 *   must exit.
 * - varint | Version of its member table
 * - varint | Pressure levels, two bits each for disk and memory. 0: normal. 1: reject
 *   new messages and cache entries. 2: reject all writes that add data.
 * - 2 varints | The disk and memory limits in bytes (0: unknown)
 * - 2 varints | Memory used and its limit, which drive admission
 *   (core/policy/admission.h)
 * - 2 varints | Free disk bytes and disk size (0: unknown)
 * - varint | `--leader-placement`. 0: auto. 1: together. 2: spread.
 * - varint | The placement (docs/internals/decisions/consensus.md) that the node works
 *   towards. 0: together. 1: spread.
 * - 2 varints | Thousandths of the last second in which its event loop ran, and waited
 *   for a CPU
 * - varint | Number of the node that should take over its groups (0: any)
 * - varint | Placement counter, which is odd while load keeps the leaders spread. Nodes
 *   adopt the highest value.
 * - varint | Thousandths of a CPU that the overloaded node got when the counter became
 *   odd
 * - varint, then pairs of varints | A count, then each member's number and its highest
 *   lag plus 1 in the groups that the node leads (0: unknown), for display only
 * - varint | Bit `group - 1` is set for each data group whose entries wait for the
 *   node's backlog files. Leaders do not transfer these groups to the node.
 * - varint | Health flags. 1: the node is stopping.
 * - set | The members that the node has heard recently, and to which its control and
 *   bulk links are up
 * - varint, then triples | A count, then for each group that the node leads: varint
 *   group, varint term, and the set of members that acknowledge its entries
 * - 2 varints | 1 if inodes limit its free disk bytes, and the logical size of its state
 * - varint | A timestamp: the sender's boot time in milliseconds.
 * - varint | The receiver's last timestamp, plus the time since it arrived (0: none).
 *   The receiver subtracts this from its clock to get the round-trip time.
 * - set | The members to which every round trip has taken two thirds of the election
 *   timeout or more, for longer than a member may be silent
 * - 2 varints | The sender's log position (server/host/node/witness.h), and the highest
 *   one that the receiver has ever reported to it (0: none)
 * - 2 varints | The applied index of group 0, and an index since which no token or role
 *   has changed. They confirm the permissions (docs/internals/decisions/code.md) of a
 *   node that lags.
 * - varint | The size of its live backlog segments
 * - varint | When its confirmation of the permissions expires, converted to the
 *   receiver's boot time by the receiver's last timestamp (0: unknown)
 *
 * A set is a varint count followed by that many varint node numbers. A node also sends
 * the section when a flag or one of the first two kinds of set changes. The safety check
 * (docs/internals/decisions/consensus.md) uses them.
 *
 * --- Member table
 *
 * The table is `u8 format (2), varint version, varint next number, varint initial
 * voters, varint count`, followed by the rows in order of node number:
 *
 * Type | Field:
 * - varint | Node number
 * - u64 | Disk ID (0: no node has joined yet)
 * - u8 | Desired role (`wish`): 0 voter, 1 learner, 2 leaving
 * - 4 blobs | Name, and peer, HTTP and RPC addresses
 *
 * Nodes also read format 1, which has only `varint count` after the format byte, and
 * rows without a role. */

#endif
