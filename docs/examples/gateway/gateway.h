/* gateway.h - publishes a device's readings in order, while it holds the device's lock.
 * It never blocks, and does not depend on any particular event loop. */
#ifndef GATEWAY_H
#define GATEWAY_H

#include <rukun.h>
#include <rukun/async.h>
#include <stdbool.h>

struct gateway {
    rukun_client *client;
    rukun_completions *completions;
    rukun_lock *lock; /* NULL until it is granted */
    int count, started, stored;
    bool is_done, has_failed;
};

/* Exits if it cannot. */
void gateway_open(struct gateway *gateway, int count);
/* Call it for each reading of the device. */
void gateway_read(struct gateway *gateway);
/* Call it when rukun_completions_fd is readable. Stop the loop once is_done is set. */
void gateway_complete(struct gateway *gateway);
/* Returns the exit status. */
int gateway_close(struct gateway *gateway);
#endif
