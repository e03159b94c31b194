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
#endif
