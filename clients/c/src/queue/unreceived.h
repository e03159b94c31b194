/* unreceived.h - recovers the deliveries of a consume that has ended without a response.
 *
 * The request is repeated in the background under the same ID until the cluster responds.
 * An equal consume waits for that and gets the deliveries. Without one, they are requeued.
 * All functions but the first belong to the I/O thread. */
#ifndef RUKUN_QUEUE_UNRECEIVED_H
#define RUKUN_QUEUE_UNRECEIVED_H

#include "call/call.h"

struct rk_unreceived {
    /* Cancelled on a link that has been silent since. The node requeues their deliveries,
     * so they are repeated only if the link fails. */
    struct rk_list cancelled;
    struct rk_list repeating;
};

void rk_unreceived_init(struct rk_unreceived *unreceived);
/* Takes over the request of a call that is ending, if it may have delivered messages. */
void rk_unreceived_adopt(struct rk_call *call);
/* Whether the call must stay queued until an equal request is resolved. */
bool rk_unreceived_holds_back(struct rk_call *call);
void rk_unreceived_closed(const struct rk_link *link);
void rk_unreceived_tick(struct rukun_client *client);
#endif
