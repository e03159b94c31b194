/* node.h - this node among the others: who belongs to the cluster, how it came to be, who
 * leads which group, and what goes to and comes from other nodes. What the host and the
 * room of the files may ask of it.
 *
 * It makes use of the shard and knows nothing of files: what it wants there it leaves with
 * the functions of struct rk_node_outside. */
#ifndef RK_HOST_NODE_NODE_H
#define RK_HOST_NODE_NODE_H

#include "host/node/member.h"
#include "host/shard/shard.h"
#include "ring/slots.h"

struct rk_node;

struct rk_cluster_id {
    uint64_t high, low; /* both 0: none */
};

/* The backup that a folder holds before its birth, and that the history then begins from.
 */
struct rk_beginning {
    uint64_t digest;      /* 0: none */
    uint64_t index_floor; /* of the restored groups; decided at the birth */
    uint32_t group_count; /* data groups of the backup */
    uint64_t origin;      /* the high half of its cluster's ID; 0: unknown */
};

struct rk_node_outside {
    void *context;
    /* A peer needs the group's newest snapshot; and one above an index is to be made. */
    void (*snapshot_send)(void *context, struct rk_group *group, struct rk_member *to,
                          const struct rk_raft_message *message);
    void (*snapshot_wish)(void *context, struct rk_group *group, uint64_t above);
    /* The group's log is to be compacted up to the index. */
    void (*compact)(void *context, struct rk_group *group, uint64_t index);
    /* A section about a snapshot or a backlog segment has arrived. */
    void (*snapshot_receive)(void *context, struct rk_member *from, enum rk_section kind,
                             struct rk_slice body);
    /* What is sent there ends: it has another number now, or none. */
    void (*snapshot_stop)(void *context, struct rk_member *to);
    bool (*is_sender)(void *context, const struct rk_member *member); /* it must stay */
    /* The groups are to begin from a backup: then rk_node_restored. Its first snapshots are
     * to stand in the batch that has the identity. */
    void (*restore)(void *context, const struct rk_beginning *from);
    enum rk_status (*restore_mark)(void *context);
};

enum rk_status rk_node_new(struct rk_node **out, struct rk_loop *loop,
                           struct rk_shard *shard, const struct rk_node_outside *outside);
void rk_node_free(struct rk_node *node); /* may be NULL; before the shard */
/* RK_EINVAL: a bad list of peers, or without this node. */
enum rk_status rk_node_members_of_options(struct rk_node *node,
                                          const struct rk_host_options *options);
/* The identity as the log had it; an empty one: a new folder. */
enum rk_status rk_node_identity_load(struct rk_node *node, struct rk_slice bytes,
                                     struct rk_storage_error *why);
void rk_node_disk_mint(struct rk_node *node);
void rk_node_identity_encode(const struct rk_node *node, struct rk_buf *out);
/* Before the birth: the folder holds a backup. */
void rk_node_beginning_is(struct rk_node *node, const struct rk_beginning *from);
/* A group's first membership: the voters at the birth of the cluster. It stands in no log
 * entry, so every node that joins learns it from the member table. */
void rk_node_first_conf(const struct rk_node *node, struct rk_raft_conf_state *out);
/* The groups are open: the node begins to take part. is_birth: it did not before. */
enum rk_status rk_node_begin(struct rk_node *node, bool is_birth);
/* The backup was turned into the first snapshots, or not. */
void rk_node_restored(struct rk_node *node, enum rk_status status, const char *why);

/* --- the turn ------------------------------------------------------------------------ */

void rk_node_beat(struct rk_node *node);   /* with each heartbeat */
void rk_node_second(struct rk_node *node); /* with each second, after that */
/* Once a turn: looks at some of the calls that a change of links or leaders concerns. */
void rk_node_review(struct rk_node *node);
bool rk_node_has_review(const struct rk_node *node); /* more are left */
/* Before and after the groups run. */
void rk_node_readiness_check(struct rk_node *node);
/* The node has applied the backlog of its start, at the machine version of its cluster. */
bool rk_node_is_caught_up(const struct rk_node *node);
/* Decides whether this node is impaired, catching up or paused. Each iteration. */
void rk_node_containment_check(struct rk_node *node);
/* Whether this node has had a symptom of an impairment lately. */
bool rk_node_has_symptoms(const struct rk_node *node);
/* The node counts as catching up until it has applied what is committed now. */
void rk_node_fell_behind(struct rk_node *node);
/* Whether the cluster can do without this node if it lacks that resource. */
bool rk_node_may_pause(const struct rk_node *node, enum rk_host_room room);
/* Whether nothing can commit, because the majority needs a member with a hung disk. */
bool rk_node_needs_hung_member(const struct rk_node *node);
/* A received snapshot did not fit, so the node declines further ones for a while. */
void rk_node_snapshot_did_not_fit(struct rk_node *node, enum rk_host_room room);
void rk_node_frames_send(struct rk_node *node);
/* Boot time at which frames that were held back are to leave; UINT64_MAX: none were. */
uint64_t rk_node_due_ms(const struct rk_node *node);
/* The batch goes to the disk; it is durable. True: it had the identity, and the groups are
 * to be opened. */
void rk_node_writing(struct rk_node *node);
bool rk_node_written(struct rk_node *node);

/* See host.h. */
void rk_node_receive(struct rk_node *node, const char *from, struct rk_slice frame);
void rk_node_link_up(struct rk_node *node, const char *name, enum rk_host_link link);
void rk_node_link_down(struct rk_node *node, const char *name, enum rk_host_link link,
                       bool is_refused);
void rk_node_call(struct rk_node *node, uint64_t number, const struct rk_request *request);
void rk_node_drop(struct rk_node *node, uint64_t number, bool is_cancelled);
void rk_node_set_usage(struct rk_node *node, const struct rk_usage *next);
void rk_node_set_tls_unusable(struct rk_node *node, bool is_unusable);
void rk_node_set_store_unusable(struct rk_node *node, bool is_unusable);
void rk_node_set_cpu(struct rk_node *node, struct rk_host_cpu cpu);
void rk_node_stop(struct rk_node *node);

/* --- what a shard leaves ------------------------------------------------------------- */

/* See struct rk_shard_outside. */
void rk_node_send(struct rk_node *node, struct rk_group *group,
                  const struct rk_raft_message *message);
void rk_node_confirmed(struct rk_node *node, struct rk_group *group,
                       const struct rk_raft_read_state *read);
void rk_node_serves(struct rk_node *node, struct rk_group *group);
void rk_node_leader_changed(struct rk_node *node, struct rk_group *group);
void rk_node_members_applied(struct rk_node *node);
void rk_node_pass_on(struct rk_node *node, struct rk_call *call);
void rk_node_answer(struct rk_node *node, struct rk_call *call,
                    const struct rk_reply *reply);
void rk_node_refuse(struct rk_node *node, struct rk_call *call);
void rk_node_forget(struct rk_node *node, struct rk_call *call);
void rk_node_part_answered(struct rk_node *node, struct rk_call *call,
                           const struct rk_reply *reply);
void rk_node_timers_send(struct rk_node *node, const struct rk_group *group, uint64_t to,
                         struct rk_slice list);
void rk_node_recency_send(struct rk_node *node, const struct rk_group *group,
                          struct rk_slice batch);
void rk_node_transfer(struct rk_node *node, struct rk_call *call,
                      const struct rk_request *request);
bool rk_node_approve_change(struct rk_node *node, struct rk_call *call,
                            const struct rk_request *request);
bool rk_node_may_campaign(struct rk_node *node, struct rk_group *group);
bool rk_node_has_contact(const struct rk_node *node, const struct rk_group *group);
bool rk_node_median_lead(const struct rk_node *node, int64_t *out);
struct rk_outlook rk_node_outlook(const struct rk_node *node);

/* --- members ------------------------------------------------------------------------- */

uint32_t rk_node_member_count(const struct rk_node *node);
struct rk_member *rk_node_member(const struct rk_node *node, uint32_t at); /* by name */
struct rk_member *rk_node_self(const struct rk_node *node);
static inline const struct rk_usage *rk_node_usage(const struct rk_node *node)
{
    return &rk_node_self(node)->condition.usage;
}
struct rk_member *rk_node_member_by_number(const struct rk_node *node, uint64_t number);
struct rk_member *rk_node_leader(const struct rk_node *node, const struct rk_group *group);
bool rk_member_is_up(const struct rk_node *node, const struct rk_member *member);
/* See rk_host_can_stop. */
bool rk_node_can_stop(const struct rk_node *node, const struct rk_member *member,
                      char why[RK_HOST_WHY_SIZE]);
/* In log entries; UINT64_MAX: unknown. */
uint64_t rk_member_lag(const struct rk_node *node, const struct rk_member *member);
const char *rk_member_role(const struct rk_node *node, const struct rk_member *member);
/* Sections gather in one frame a member and link; all are sent at the end of the turn. The
 * buffer is open until the end of the section. */
struct rk_buf *rk_node_section(struct rk_node *node, struct rk_member *member,
                               enum rk_host_link link, enum rk_section kind);
void rk_node_section_end(struct rk_node *node, struct rk_member *member,
                         enum rk_host_link link);
/* How to replace the member, or what to do if too few other nodes have valid data. */
void rk_node_replacement_print(char out[RK_HOST_WHY_SIZE], const struct rk_node *node,
                               const struct rk_member *member);
/* All others hear at once how this one is. */
void rk_node_tell(struct rk_node *node);

/* --- what others see ----------------------------------------------------------------- */

struct rk_node_identity {
    struct rk_cluster_id cluster;
    const char *cluster_name;
    uint64_t history;     /* that the cluster was born with */
    uint64_t backup;      /* digest of the backup that the history began from; 0: none */
    uint64_t restored_at; /* in seconds since 1970; 0: not restored */
};
/* The node record of the log. Its slices point into the decoded bytes. */
struct rk_node_record {
    uint64_t disk, history;
    uint64_t number;      /* 0 before bootstrap */
    uint64_t group_count; /* data groups */
    struct rk_cluster_id cluster;
    struct rk_slice cluster_name, table;
    struct rk_beginning beginning;
};
/* RK_ECORRUPT; RK_EUNSUPPORTED: a newer version. */
enum rk_status rk_node_record_decode(struct rk_node_record *out, struct rk_slice bytes,
                                     struct rk_storage_error *why);
struct rk_node_identity rk_node_identity(const struct rk_node *node);
const struct rk_slot_map *rk_node_slots(const struct rk_node *node);
struct rk_host_placement rk_node_placement(const struct rk_node *node);
bool rk_node_is_removed(const struct rk_node *node);
bool rk_node_is_restoring(const struct rk_node *node); /* until its groups are open */
bool rk_node_is_stopping(const struct rk_node *node);
bool rk_node_is_reconciled(const struct rk_node *node);
const char *rk_node_refusal(const struct rk_node *node); /* "": nothing is against it */
/* What a client is told while the node is not running. */
const char *rk_node_join_problem(const struct rk_node *node);
uint64_t rk_node_table_version(const struct rk_node *node);
uint64_t rk_node_members_version(const struct rk_node *node);
#endif
