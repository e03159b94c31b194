/* scan.h - the scope "data" of a diagnosis: quotas, schedules, locks, topics and others.
 *
 * A scan asks its owner for ordinary read requests, one at a time. The owner makes them
 * with the caller's token, so a scan sees only what that token may see. It keeps no page,
 * and a bounded number of findings. */
#ifndef RK_DIAGNOSIS_SCAN_H
#define RK_DIAGNOSIS_SCAN_H

#include "api/api.h"
#include "diagnosis/diagnosis.h"

enum {
    RK_SCAN_REQUEST_MS = 3000, /* the owner fails a request that takes longer */
    RK_SCAN_QUICK_MS = 5000,
    RK_SCAN_FULL_MS = 30000,
};

struct rk_scan;

/* The jobs that earlier scans found at the head of a waiting ordering group, one for each
 * topic. No engine stores when a job was delivered, so only these show that a group
 * advances. */
struct rk_group_heads { /* zeroed */
    struct rk_group_head {
        uint64_t topic, job;          /* hashes */
        uint64_t seen_ms, changed_ms; /* the second is 0 if no change was seen */
    } items[256];
};

struct rk_scan_options {
    const json_t *cluster; /* borrowed during rk_scan_new */
    bool has_quorum;
    bool is_full;         /* reads lists to their end, and may take RK_SCAN_FULL_MS */
    bool has_small_pages; /* so that the scan hardly delays other requests */
    bool has_tokens; /* the owner may list tokens; otherwise they are not its concern */
    uint64_t now_ms;
    uint64_t wall_ms;             /* Unix time; only with has_tokens or heads */
    struct rk_group_heads *heads; /* shared by all scans; NULL: groups are not checked */
    /* Of a Redis in which failing messages can exceed maxmemory; else the limit is 0. */
    uint64_t redis_used_size, redis_max_size;
    bool is_redis_full; /* a master rejects cache writes */
    /* Whether a topic is the dead_topic of another.
     * NULL: that is unknown. */
    bool (*is_dead_topic)(void *context, struct rk_slice topic);
    /* For an owner that may list only some caches: the first prefix of its permissions
     * that sorts after `previous` and does not start with it. Empty if there is none. It is
     * borrowed. NULL: the owner lists all caches. */
    struct rk_slice (*next_cache_prefix)(void *context, struct rk_slice previous);
    void *context;
};

/* The scan adds to `diagnosis`, which must outlive it. NULL: out of memory. */
struct rk_scan *rk_scan_new(struct rk_diagnosis *diagnosis,
                            const struct rk_scan_options *options);
void rk_scan_free(struct rk_scan *scan); /* NULL is fine */
/* The request to make, which borrows from the scan until rk_scan_take. It stays the same
 * until then, unless time runs out. False: the scan has ended; do not call this again. */
bool rk_scan_next(struct rk_request *out, struct rk_scan *scan, uint64_t now_ms);
/* The response to that request, or its error. */
void rk_scan_take(struct rk_scan *scan, const struct rk_reply *reply);
/* Records that a topic sends its dead letters where the token cannot count them. */
void rk_scan_hide_dead_topic(struct rk_scan *scan, struct rk_slice source);
/* The number of dead letters, once the scan has ended. False: it missed some topics. */
bool rk_scan_dead_letters(uint64_t *out, const struct rk_scan *scan);
/* Has as its keys the topics that hold dead letters although no topic names them as its
 * dead_topic anymore. Borrowed; NULL without memory. */
json_t *rk_scan_former_dead_topics(const struct rk_scan *scan);
#endif
