/* hello.h - decides which process a node talks to under each peer's name.
 *
 * A copy of a data directory has the name, cluster ID and disk ID of its original. Only the
 * random ID of the process distinguishes the two, so both sides of a handshake send it. A
 * node keeps talking to the process that it knows, the incumbent, for as long as that one
 * responds. The transport carries frames only on connections with the incumbent. */
#ifndef RK_HOST_HELLO_H
#define RK_HOST_HELLO_H

#include "host/host.h"

/* The other end of one connection. The caller has authenticated it. */
struct rk_host_hello {
    const char *name;
    uint64_t process;   /* 0: it has sent no ID, so it is too old */
    bool is_dialed;     /* this node has opened the connection */
    bool has_rival;     /* another process with this name has an accepted connection here */
    uint64_t challenge; /* 0 at first; the host keeps its state for the connection here */
};

enum rk_hello_verdict {
    RK_HELLO_ACCEPTED,  /* close all connections with other processes of that name */
    RK_HELLO_PENDING,   /* ask again after the next event */
    RK_HELLO_DUPLICATE, /* the incumbent has responded since the first call */
    RK_HELLO_TOO_OLD,   /* see RK_HELLO_TOO_OLD_FORMAT */
};

/* Takes the peer's name. A peer logs only the first 128 bytes. */
#define RK_HELLO_TOO_OLD_FORMAT                                                            \
    "node %.40s runs a release before 0.8.0; stop all nodes, then upgrade them together"

/* Never 0. Valid after the first tick. */
uint64_t rk_host_process_id(const struct rk_host *host);
enum rk_hello_verdict rk_host_hello_judge(struct rk_host *host,
                                          struct rk_host_hello *hello);

/* Appends what a duplicate of that member needs to find out whether it is outdated. */
void rk_host_duplicate_encode(const struct rk_host *host, const char *name,
                              struct rk_buf *out);
/* The peer has rejected this node as a duplicate. `evidence` is what it has encoded. This
 * can be fatal. */
void rk_host_duplicate_receive(struct rk_host *host, const struct rk_host_hello *from,
                               struct rk_slice evidence);

/* --- Hello
 *
 * The first frame on a connection is the hello:
 *
 * Type | Field:
 * - u32 | Magic, `0x4c504b52` ("RKPL")
 * - u8 | Version, 1
 * - u8 | Link
 * - blob | Configured cluster name, which may be empty
 * - blob | Sender's name
 * - blob | Receiver's name
 * - blob | Sender's `--engine`
 * - u64, u64 | Sender's cluster ID if the receiver is a member of it, and otherwise 0.
 * - u64 | Sender's process ID (host/node/incumbent.h).
 *
 * The receiver sends nothing on this connection but its response: `u8 code, blob text,
 * u64 process ID`. All that follows the text is sent only in response to a valid hello.
 *
 * Code | Meaning:
 * - 0 | Accepted. The sender may now send frames. The connection replaces any other of
 *   that peer and link.
 * - 2 | Pending. A second response follows.
 * - 3 | Rejected as a duplicate. The member's `u64 disk ID, varint log position` follow.
 * - Any other | Rejected. The text gives the reason.
 *
 * The magic and version have the same offsets in every version. A hello with another
 * version, or without a process ID (docs/internals/formats.md), is rejected.
 *
 * A rejected hello with another cluster's ID is a *claim*, and so is a frame of another
 * cluster with a number in `to`. A cluster of one stops serving
 * (docs/operations/running-nodes.md) while claims keep arriving. */

#endif
