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

/* What stands in a section of a peer frame; docs/internals/peer-protocol.md. */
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
#endif
