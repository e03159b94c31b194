/* bookkeeping.h - the topics in which an adapter keeps records instead of jobs. */
#ifndef RK_DIAGNOSIS_BOOKKEEPING_H
#define RK_DIAGNOSIS_BOOKKEEPING_H

#include "base/bytes.h"

/* Their messages wait by design. The Celery transport may put any prefix before them. */
static inline bool rk_topic_is_bookkeeping(struct rk_slice topic)
{
    for (size_t at = 0; at < topic.size; at++) {
        struct rk_slice rest = rk_slice_of(topic.data + at, topic.size - at);
        if (rk_slice_has_prefix(rest, RK_SLICE_LITERAL("kombu.bindings.")) ||
            rk_slice_is_equal(rest, RK_SLICE_LITERAL("kombu.expiry")) ||
            rk_slice_is_equal(rest, RK_SLICE_LITERAL("kombu.parts")))
            return true;
    }
    return false;
}
#endif
