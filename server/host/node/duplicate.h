/* duplicate.h - what a node does while a peer talks to another process under its name.
 *
 * It serves no client, takes no part in Raft, and keeps dialing, because it may be the
 * original whose place a copy has taken during a pause. It exits only if it is certainly
 * the copy: its log is older than the member's, and no majority has ever accepted it. It
 * then marks its directory, so that a supervisor's restart cannot take the member's place
 * while the original is briefly down. */
#ifndef RK_HOST_NODE_DUPLICATE_H
#define RK_HOST_NODE_DUPLICATE_H

#include "host/hello.h"
#include "host/loop/loop.h"

struct rk_node;
struct rk_member;

struct rk_duplicate {
    bool is_established; /* a majority has accepted this process since it started */
    char reason[RK_HOST_WHY_SIZE]; /* see rk_duplicate_reason; "": none */
};

/* RK_EEXIST: the directory is marked. */
RK_MUST_CHECK enum rk_status rk_duplicate_check_start(const struct rk_loop *loop,
                                                      struct rk_storage_error *why);
void rk_duplicate_beat(struct rk_node *node);
void rk_duplicate_encode(const struct rk_node *node, const char *name, struct rk_buf *out);
void rk_duplicate_receive(struct rk_node *node, const struct rk_host_hello *from,
                          struct rk_slice evidence);
/* The member has accepted a connection of this process. */
void rk_duplicate_accepted(struct rk_node *node, struct rk_member *by);
/* See rk_host_out_of_service. NULL: no peer rejects this process. */
const char *rk_duplicate_reason(const struct rk_node *node);
/* Whether the node must send no frame, so that a peer that has accepted it soon returns to
 * the original. */
bool rk_duplicate_is_silent(const struct rk_node *node);
#endif
