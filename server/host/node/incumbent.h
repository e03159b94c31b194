/* incumbent.h - the process that this node talks to under a member's name.
 *
 * Another process takes its place only if it is gone: it has no connection left and its
 * address does not lead to it, or it ignores a challenge for an election timeout. A node
 * that knows no process yet prefers the one at the member's address. See host/hello.h. */
#ifndef RK_HOST_NODE_INCUMBENT_H
#define RK_HOST_NODE_INCUMBENT_H

#include "host/hello.h"

struct rk_node;
struct rk_member;

struct rk_incumbent {
    uint64_t process;             /* 0: none is known yet */
    bool is_heard;                /* it has sent a valid frame */
    bool is_unreachable;          /* the last attempt to open the control link has failed */
    uint64_t challenge, response; /* the newest challenge, and the newest one answered */
    /* Heartbeats since its last frame, while a challenge is open. Unlike time, they count a
     * pause of this node only once. */
    uint32_t silent_beats;
    uint64_t too_old_until_ms; /* until then, a release before 0.8.0 may be running */
};

enum rk_hello_verdict rk_incumbent_judge(struct rk_node *node, struct rk_host_hello *hello);
/* The name of a member that runs a release before 0.8.0, or NULL. On the Redis engine, such
 * a node serves without a quorum, so the cluster is not upgraded until it has stopped. */
const char *rk_incumbent_too_old(const struct rk_node *node);
/* Whether the member has reported a machine version below the floor. Its handshake does not
 * show that, so its connections stay open, but they carry no frames. */
bool rk_incumbent_is_ignored(const struct rk_node *node, const struct rk_member *member);
/* Such a member has reported its version, or has sent another frame. */
void rk_incumbent_ignore(struct rk_node *node, struct rk_member *member);
/* Repeats the open challenges. */
void rk_incumbent_beat(struct rk_node *node);
/* A valid frame has arrived from the member. */
void rk_incumbent_heard(struct rk_member *from);
void rk_incumbent_challenge_receive(struct rk_node *node, struct rk_member *from,
                                    struct rk_slice body);
void rk_incumbent_response_receive(struct rk_member *from, struct rk_slice body);
#endif
