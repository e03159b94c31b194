/* rukun/fill.h - cached functions. Part of rukun.h, which is the one to include. */
#ifndef RUKUN_FILL_H
#define RUKUN_FILL_H

#include "../rukun.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct rukun_filling rukun_filling;

/* Computes a value, and passes it to rukun_filling_set. RUKUN_OK without a value means that
 * there is none, as for a deleted row: nothing is cached, and a stale entry is deleted. Any
 * other status is a failure, which `err` can describe. `err` is initialized and never NULL.
 */
typedef rukun_status (*rukun_filler)(rukun_filling *filling, void *context,
                                     rukun_error *err);

/* Copies the value. RUKUN_EINVAL: it is not what its encoding says.  RUKUN_ENOMEM. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_filling_set(rukun_filling *filling,
                                                          const rukun_message *value,
                                                          rukun_error *err);

typedef struct rukun_fill_opts {
    uint32_t struct_size;
    uint64_t ttl_ms; /* how long the value is fresh; 0: the cache's TTL */
    /* For this time after ttl_ms, other callers get the old value while one refreshes it.
     */
    uint64_t stale_ms;
    /* For this time after ttl_ms, callers get the old value if the filler fails or hangs.
     * It then runs at most once per second in the whole cluster. The key can have at most
     * 485 bytes. */
    uint64_t stale_if_error_ms;
    uint64_t wait_ms; /* 30000; after this time, one waiter runs its filler too */
    /* Receives an error of the cache, and the call then returns the filler's value instead
     * of failing. It also receives a failure of the filler that the old value covers for,
     * which otherwise goes to stderr. May be NULL. */
    void (*on_error)(void *context, const rukun_error *err);
    const rukun_member *later; /* set by _init: what follows, for older libraries */
    /* As in rukun_put_opts. If one is invalidated while the filler runs, it runs again. */
    const char *const *tags;
} rukun_fill_opts;

static inline void rukun_fill_opts_init(rukun_fill_opts *opts)
{
    static const rukun_member later[] = {{"tags", offsetof(rukun_fill_opts, tags)},
                                         {NULL, 0}};
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
    opts->later = later;
    opts->wait_ms = 30000;
}

/* Returns the cached value, or calls the filler in this thread and caches its value. On a
 * miss, one caller in the cluster runs its filler while the others wait. If that fails,
 * only its caller gets the filler's status, and the next one runs its own.
 *
 * If the key is written, deleted or invalidated meanwhile, the filler runs again. After 4
 * runs, the call returns the last value without caching it. *out has the entry's version,
 * or one that no entry has if it was not cached. *out is NULL if the filler has set no
 * value. `context` is passed to both callbacks.
 *
 * If the filler throws an exception or its thread ends, the next caller runs its own. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_cache_fill(
    rukun_value **out, rukun_client *client, const char *cache, const char *key,
    rukun_filler filler, void *context, const rukun_fill_opts *opts, rukun_error *err);

#ifdef __cplusplus
}
#endif
#endif
