#include "util/holds.h"

#include "api/api.h"
#include "base/hash.h"

#include <stdlib.h>

void rk_holds_init(struct rk_holds *holds)
{
    rk_list_init(&holds->due);
    for (int i = 0; i < RK_HOLDS_BUCKETS; i++)
        rk_list_init(&holds->buckets[i]);
    holds->epoch = 1;
    rk_list_init(&holds->watched);
    rk_list_init(&holds->loss_waits);
    holds->look_ms = UINT64_MAX;
}

static struct rk_list *bucket_of(struct rk_holds *holds, struct rk_slice resource)
{
    return &holds->buckets[rk_hash(resource) % RK_HOLDS_BUCKETS];
}

static bool is_early(const struct rk_holds *holds, uint64_t fence)
{
    for (int i = 0; i < RK_HOLDS_EARLY; i++)
        if (holds->early[i] == fence) return true;
    return false;
}

void rk_holds_add(struct rk_holds *holds, struct rk_hold *hold, uint64_t due_ms)
{
    if (is_early(holds, hold->fence)) {
        atomic_store(&hold->is_lost, true);
        return;
    }
    hold->epoch = hold->fence > holds->unsure_fence ? holds->epoch : 0;
    hold->due_ms = due_ms;
    rk_list_push_back(&holds->due, &hold->link);
    rk_list_push_back(bucket_of(holds, rk_slice_of_string(hold->resource)), &hold->same);
}

void rk_holds_remove(struct rk_hold *hold)
{
    rk_list_remove(&hold->link);
    rk_list_remove(&hold->same);
}

void rk_holds_drop(struct rk_holds *holds, struct rk_hold *hold)
{
    holds->look_ms = 0;
    atomic_store(&hold->is_lost, true);
    rk_holds_remove(hold);
}

void rk_holds_drop_session(struct rk_holds *holds, struct rk_slice session)
{
    rk_list_each_safe (link, &holds->due) {
        struct rk_hold *hold = RK_CONTAINER(link, struct rk_hold, link);
        if (rk_slice_is_equal(session, rk_slice_of_string(hold->session)))
            rk_holds_drop(holds, hold);
    }
}

void rk_holds_drop_all(struct rk_holds *holds)
{
    rk_list_each_safe (link, &holds->due)
        rk_holds_drop(holds, RK_CONTAINER(link, struct rk_hold, link));
    for (int i = 0; i < RK_HOLDS_EARLY; i++)
        holds->early[i] = 0;
    holds->unsure_fence = 0;
}

static void note_early(struct rk_holds *holds, uint64_t fence)
{
    uint64_t *place = &holds->early[holds->early_count++ % RK_HOLDS_EARLY];
    /* Whoever comes with a grant as old as one that is forgotten here has to ask. */
    if (*place > holds->unsure_fence) holds->unsure_fence = *place;
    *place = fence;
}

/* An owner has a lock once at a time. So with a grant all that it was granted before is
 * gone, too: those that became this one, as when a shared lock was made exclusive. What it
 * was granted since is another one, and stays. */
void rk_holds_lose(struct rk_holds *holds, struct rk_slice resource, struct rk_slice owner,
                   struct rk_slice session, uint64_t fence)
{
    struct rk_list *bucket = bucket_of(holds, resource);
    bool is_known = false;
    rk_list_each_safe (link, bucket) {
        struct rk_hold *hold = RK_CONTAINER(link, struct rk_hold, same);
        if (hold->fence > fence ||
            !rk_slice_is_equal(resource, rk_slice_of_string(hold->resource)) ||
            !rk_slice_is_equal(owner, rk_slice_of_string(hold->owner)) ||
            !rk_slice_is_equal(session, rk_slice_of_string(hold->session)))
            continue;
        is_known |= hold->fence == fence;
        rk_holds_drop(holds, hold);
    }
    if (!is_known && !is_early(holds, fence)) note_early(holds, fence);
}

static int compare_fence(const void *key, const void *line)
{
    uint64_t fence = *(const uint64_t *)key;
    uint64_t listed = ((const struct rk_result *)line)->version;
    return fence < listed ? -1 : fence > listed;
}

void rk_holds_keep(struct rk_holds *holds, struct rk_slice session,
                   const struct rk_reply *keepalive)
{
    if (keepalive->fence == 0) return;
    rk_list_each_safe (link, &holds->due) {
        struct rk_hold *hold = RK_CONTAINER(link, struct rk_hold, link);
        if (hold->fence > keepalive->fence ||
            !rk_slice_is_equal(session, rk_slice_of_string(hold->session)))
            continue;
        if (keepalive->result_count == 0 ||
            bsearch(&hold->fence, keepalive->results, keepalive->result_count,
                    sizeof(*keepalive->results), compare_fence) == NULL)
            rk_holds_drop(holds, hold);
    }
}

void rk_holds_gap(struct rk_holds *holds, uint64_t fence)
{
    holds->epoch++;
    holds->unsure_fence = fence;
    rk_list_each (link, &holds->due) {
        struct rk_hold *hold = RK_CONTAINER(link, struct rk_hold, link);
        hold->epoch = hold->fence > fence ? holds->epoch : 0;
        hold->due_ms = 0;
    }
}

void rk_holds_prolong(struct rk_holds *holds, struct rk_slice resource, uint64_t fence,
                      uint64_t now, uint64_t end_ms)
{
    rk_list_each (link, bucket_of(holds, resource)) {
        struct rk_hold *hold = RK_CONTAINER(link, struct rk_hold, same);
        /* A lock that was reported as lost stays lost. */
        if (hold->fence == fence && hold->end_ms > now && hold->end_ms < end_ms)
            hold->end_ms = end_ms < hold->end_max_ms ? end_ms : hold->end_max_ms;
    }
}

bool rk_hold_needs_renewal(const struct rk_hold *hold, uint64_t now, uint64_t soon_ms)
{
    return hold->end_ms > now && hold->end_ms < soon_ms && hold->end_ms < hold->end_max_ms;
}

struct rk_hold *rk_holds_next(struct rk_holds *holds, uint64_t now, uint64_t again_ms)
{
    struct rk_list *link;
    while ((link = rk_list_first(&holds->due)) != NULL) {
        struct rk_hold *hold = RK_CONTAINER(link, struct rk_hold, link);
        if (hold->due_ms > now) return NULL;
        hold->due_ms = again_ms;
        rk_list_remove(&hold->link);
        rk_list_push_back(&holds->due, &hold->link);
        if (!holds->is_live || !hold->is_told || hold->epoch != holds->epoch ||
            rk_hold_needs_renewal(hold, now, now + RK_HOLDS_LOOKS * (again_ms - now)))
            return hold;
    }
    return NULL;
}

void rk_holds_answer(struct rk_holds *holds, struct rk_slice resource, uint64_t fence,
                     uint64_t epoch, bool is_held)
{
    struct rk_list *bucket = bucket_of(holds, resource);
    rk_list_each_safe (link, bucket) {
        struct rk_hold *hold = RK_CONTAINER(link, struct rk_hold, same);
        if (hold->fence != fence ||
            !rk_slice_is_equal(resource, rk_slice_of_string(hold->resource)))
            continue;
        if (!is_held)
            rk_holds_drop(holds, hold);
        else if (epoch == holds->epoch)
            hold->epoch = epoch;
    }
}
