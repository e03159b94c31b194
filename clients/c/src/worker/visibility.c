/* visibility.c - reads and caches the visibility timeouts of a worker's topics. */
#include "worker/visibility.h"

#include "worker/worker.h"

#include <string.h>

enum {
    DEFAULT_MS = 30000,
    CACHE_MS = 10000,
    SLOW_TOPIC_MS = 2000, /* how long the other topics wait for the response about one */
};

static enum rk_status read_timeout(uint64_t *out_ms, rukun_client *client,
                                   const char *topic, bool is_brief, rukun_error *err)
{
    struct rk_request request;
    struct rk_reply reply;
    struct rk_call *call = NULL;
    rk_request_about(&request, RK_OP_QUEUE_INFO, topic);
    uint64_t deadline_ms = rk_deadline_ms(client);
    uint64_t before_ms =
        rukun_deadline_use(is_brief ? rk_sooner(deadline_ms, SLOW_TOPIC_MS) : deadline_ms);
    enum rk_status status = rk_call_new(&call, client, &request, 0, err);
    (void)rukun_deadline_use(before_ms);
    if (status != RK_OK) return status;
    struct rk_arena arena;
    rk_arena_init(&arena);
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        *out_ms = reply.topic_stats != NULL ? reply.topic_stats->settings.visibility_ms : 0;
        rk_call_free(call);
    } else if (status == RK_ENOENT) {
        *out_ms = 0;
        status = RK_OK;
    }
    rk_arena_fini(&arena);
    return status;
}

enum rk_status rk_visibility_shortest(uint64_t *out_ms, struct rk_visibility *cache,
                                      rukun_client *client, const char *const *topics,
                                      rukun_error *err)
{
    bool has_several = topics[1] != NULL, has_outage = false;
    uint64_t shortest_ms = UINT64_MAX;
    for (size_t i = 0; i < RK_CONSUME_TOPICS_MAX && topics[i] != NULL; i++) {
        struct rk_topic_visibility *known = &cache->topics[i];
        if (!has_outage && !known->is_skipped && rk_now_ms() >= known->expires_ms) {
            enum rk_status status =
                read_timeout(&known->timeout_ms, client, topics[i], has_several, err);
            has_outage = has_several && rk_status_is_outage(status);
            if (status != RK_OK && !has_outage) return status;
            known->expires_ms = rk_now_ms() + CACHE_MS;
        }
        known->is_skipped = has_several;
        shortest_ms =
            rk_sooner(shortest_ms, known->timeout_ms != 0 ? known->timeout_ms : DEFAULT_MS);
    }
    *out_ms = shortest_ms;
    return RK_OK;
}

void rk_visibility_note(struct rk_visibility *cache, const char *const *topics,
                        const rukun_deliveries *deliveries)
{
    uint64_t now = rk_now_ms();
    size_t count = rukun_deliveries_count(deliveries);
    for (size_t i = 0; i < RK_CONSUME_TOPICS_MAX && topics[i] != NULL; i++) {
        struct rk_topic_visibility *known = &cache->topics[i];
        if (now < known->expires_ms) continue;
        for (size_t at = 0; known->is_skipped && at < count; at++)
            known->is_skipped =
                strcmp(rukun_delivery_topic(deliveries, at), topics[i]) != 0;
    }
}
