/* search.h - lists for people, however long they are: queue.find, cache.list, cache.find.
 *
 * The asked node answers from what it has applied. A call looks at a bounded number of
 * things; its answer has `after` while there are more. */
#ifndef RK_RUKUND_SEARCH_H
#define RK_RUKUND_SEARCH_H

#include "api/api.h"

struct rk_worker;

/* False: the request is none of these. The reply's texts stand in the worker's scratch. */
bool rk_search_answer(struct rk_worker *worker, const struct rk_request *request,
                      struct rk_reply *reply);
#endif
