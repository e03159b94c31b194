/* rukun/limit.h - rate limiters and quotas.
 * Part of rukun.h, which is the one to include. */
#ifndef RUKUN_LIMIT_H
#define RUKUN_LIMIT_H

#include "../rukun.h"

#ifdef __cplusplus
extern "C" {
#endif

/* All callers of one limiter should pass the same rate, per_ms and burst. */
typedef struct rukun_limit_opts {
    uint32_t struct_size;
    uint64_t rate;             /* tokens per per_ms; required */
    uint64_t per_ms;           /* 1000 */
    uint64_t burst;            /* tokens that can be taken at once; 0: rate */
    uint64_t cost;             /* 1; 0 only reads the limiter */
    uint64_t wait_ms;          /* 0: do not wait; RUKUN_WAIT_FOREVER */
    const rukun_member *later; /* reserved for later versions */
} rukun_limit_opts;

static inline void rukun_limit_opts_init(rukun_limit_opts *opts)
{
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
    opts->per_ms = 1000;
    opts->cost = 1;
}

/* Like rukun_error, it never grows. */
typedef struct rukun_limit_result {
    int allowed;
    uint64_t remaining;      /* tokens */
    uint64_t retry_after_ms; /* after a denial: until there are enough tokens */
} rukun_limit_result;

/* Takes opts->cost tokens. A denial is RUKUN_OK with result->allowed set to 0.
 * With wait_ms, the client asks again when there should be enough tokens. It returns the
 * denial as soon as that time is beyond wait_ms. Waiting callers are served in no order.
 * A retry after a lost response is charged once, unless the leader has changed. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_limit_take(rukun_client *client,
                                                         const char *name,
                                                         const rukun_limit_opts *opts,
                                                         rukun_limit_result *result,
                                                         rukun_error *err);

/* --- quotas */

/* 0 means no limit. */
typedef struct rukun_quota_opts {
    uint32_t struct_size;
    uint64_t bytes_max;
    uint64_t objects_max;
    const rukun_member *later; /* reserved for later versions */
} rukun_quota_opts;

static inline void rukun_quota_opts_init(rukun_quota_opts *opts)
{
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
}

/* Limits what all topics, caches and locks whose names start with `prefix` may hold. It
 * replaces the prefix's previous quota. Only admins may set and delete quotas. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_quota_set(rukun_client *client,
                                                        const char *prefix,
                                                        const rukun_quota_opts *opts,
                                                        rukun_error *err);
/* *deleted (may be NULL): whether the quota existed. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_quota_delete(rukun_client *client,
                                                           const char *prefix, int *deleted,
                                                           rukun_error *err);

typedef struct rukun_quota {
    const char *prefix;
    uint64_t bytes_max;
    uint64_t objects_max;
    uint64_t bytes; /* in use */
    uint64_t objects;
} rukun_quota;

/* prefix: NULL for all quotas. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_quota_list(rukun_list **out,
                                                         rukun_client *client,
                                                         const char *prefix,
                                                         const rukun_list_opts *opts,
                                                         rukun_error *err);
RUKUN_API const rukun_quota *rukun_list_quota(const rukun_list *list, size_t index);

#ifdef __cplusplus
}
#endif
#endif
