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

/* --- Process IDs
 *
 * A copy of a data directory differs from its original only in the random ID of its
 * process. A node has connections with one process per name, the *incumbent*, in both
 * directions. A design decision (docs/internals/decisions/consensus.md) has the reasons.
 * For any other process:
 *
 * 1. The node accepts it at once if the incumbent has no connection left, and the
 *    member's address leads to the new process or could not be reached.
 * 2. Otherwise the hello is pending, and the node sends the incumbent a new *challenge*
 *    at each heartbeat.
 * 3. If the incumbent responds, the hello is rejected as a duplicate.
 * 4. If no frame arrives from the incumbent for an election timeout, the node closes its
 *    connections and accepts the new process. A node without an incumbent first dials
 *    the member's address.
 *
 * A rejected process serves no client, accepts no new peer process, and drops all
 * sections except challenges. That ends when the peer accepts it, or 10 s after the last
 * rejection. The rest depends on whether it has heard from a majority since it started:
 *
 * Majority heard | The process:
 * - No | Sends no frames. If the reported log position is above its own, it creates
 *   `wal/duplicate` and exits.
 * - Yes | Never exits. It ignores the rejection of a process that it has not been
 *   talking to. */

#endif
