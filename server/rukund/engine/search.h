/* search.h - lists for people, however long they are: queue.find, cache.list, cache.find.
 *
 * The asked node answers from what it has applied. A call looks at a bounded number of
 * things; its answer has `after` while there are more. */
#ifndef RK_RUKUND_SEARCH_H
#define RK_RUKUND_SEARCH_H

#include "rukund/engine/engine.h"

/* Responds to one of these requests. False: the request is of another operation. */
bool rk_search_call(struct rk_engine *engine, uint64_t number,
                    const struct rk_request *request);
#endif
