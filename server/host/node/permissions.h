/* permissions.h - inside a node: the confirmation that host/permissions.h describes. */
#ifndef RK_HOST_NODE_PERMISSIONS_H
#define RK_HOST_NODE_PERMISSIONS_H

#include "host/permissions.h"
#include "host/shard/shard.h"

struct rk_member;
struct rk_node;

/* A response to a ReadIndex request. Times are boot times. */
struct rk_permissions_round {
    uint64_t index; /* 0: none */
    uint64_t asked_ms, answered_ms;
};

struct rk_permissions {
    struct rk_read_index request;
    uint64_t asked_ms;                          /* of its first attempt */
    struct rk_permissions_round oldest, newest; /* that the copy has not reached */
    uint64_t vouched_index; /* a peer saw no change between the copy and this index */
    uint64_t until_ms;
    /* The index of the copy's last change at the last renewal, and at the one before. A
     * forward that predates `required` is refused: it may have waited in a socket. */
    uint64_t renewed, required;
    uint64_t reported; /* rk_machine_restricted_index, as last sent to the members */
    /* Each group's commit index while the confirmation was valid, or at the start. */
    uint64_t committed[RK_HOST_GROUPS_MAX + 1];
    bool has_committed;
};

/* This node's copy has every permission change up to this index of group 0. */
uint64_t rk_permissions_index(const struct rk_node *node);
struct rk_permissions_status rk_permissions_check(struct rk_node *node);
bool rk_permissions_cover(const struct rk_node *node, const struct rk_reply *reply);
void rk_permissions_confirmed(struct rk_node *node, const struct rk_raft_read_state *read);
/* The fields of the node status section. */
void rk_permissions_encode(const struct rk_node *node, struct rk_buf *out);
void rk_permissions_receive(struct rk_node *node, struct rk_member *from,
                            struct rk_reader *in);
/* Its last field: the end of the sender's confirmation, on the receiver's clock. */
void rk_permissions_encode_expiry(const struct rk_node *node, const struct rk_member *to,
                                  struct rk_buf *out);
void rk_permissions_receive_expiry(struct rk_node *node, const struct rk_member *from,
                                   struct rk_reader *in);
/* Whether a client may have lost access in a change that the member has not reported. */
bool rk_permissions_are_missed(const struct rk_node *node, const struct rk_member *member);
/* Reports such a change without waiting for the next periodic status. */
void rk_permissions_report(struct rk_node *node);
#endif
