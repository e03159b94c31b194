/* fingerprint.h - a hash that tells a retry from another request under the same ID.
 *
 * It covers what the request does. It leaves out what a client or a proxy may change
 * between attempts: waits, the fields of the call, trace headers, the encoding of values,
 * and the order of keys in maps. Fingerprints are stored and compared across nodes, so the
 * hash of a request must never change. */
#ifndef RK_API_FINGERPRINT_H
#define RK_API_FINGERPRINT_H

#include "api/api.h"

/* The request has been checked. *out is never 0. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_request_fingerprint(uint32_t *out,
                                                    const struct rk_request *request,
                                                    struct rk_arena *arena);
#endif
