/* Frees successful job sets for a write that a quota would reject.
 *
 * An eviction visits each topic that has sets, and shrinks the oldest ones. If that is not
 * enough, a second pass deletes sets. Each pass frees only what exceeds its reserve. */
#include "broker/quotas/quotas.h"

#include "api/jobset.h"
#include "policy/thresholds.h"
#include "state/machine.h"

enum {
    REST_MS = 1000,     /* after an eviction that has found nothing */
    PATIENCE_MS = 500,  /* for which writes wait for one that has found nothing yet */
    DEADLINE_MS = 2000, /* of each step */
};

static void finish(struct rk_quota_state *quota)
{
    struct rk_set_relief *relief = &quota->relief;
    relief->request_id = 0;
    if (relief->has_freed) {
        relief->epoch = quota->module->epoch;
        rk_gauge_want(&quota->gauges[RK_QUOTA_TOPICS]);
    } else {
        relief->rest_ms = rk_broker_now(quota->module->broker) + REST_MS;
    }
}

static void send_step(struct rk_quota_state *quota, struct rk_request *request,
                      rk_broker_done done)
{
    request->deadline_ms = DEADLINE_MS;
    quota->relief.request_id = rk_broker_send(quota->module->broker, request, done, quota);
    if (quota->relief.request_id == 0) finish(quota);
}

static struct rk_slice topic_of(const struct rk_quota_state *quota)
{
    return rk_slice_of(quota->relief.topic, quota->relief.topic_size);
}

static void on_listed(void *context, const struct rk_reply *reply);

static void find_topic(struct rk_quota_state *quota, struct rk_slice after)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_JOBSET_LIST);
    request.prefix = quota->prefix;
    request.limit = 1;
    RK_SET(&request, PREFIX);
    RK_SET(&request, LIMIT);
    if (after.size != 0) {
        request.after = after;
        RK_SET(&request, AFTER);
    }
    send_step(quota, &request, on_listed);
}

static uint64_t reserve_of(const struct rk_quota_state *quota)
{
    return quota->max.bytes / RK_SETS_KEEP_DIVISOR;
}

/* False: the pass has nothing to free. */
static bool begin_pass(struct rk_quota_state *quota, bool retain)
{
    struct rk_set_relief *relief = &quota->relief;
    uint64_t held = retain ? relief->row_bytes : relief->set_bytes;
    if (relief->wanted == 0 || held <= reserve_of(quota)) return false;
    uint64_t excess = held - reserve_of(quota);
    relief->bytes = excess < relief->wanted ? excess : relief->wanted;
    relief->retain = retain;
    relief->topic_size = 0;
    find_topic(quota, RK_SLICE_EMPTY);
    return true;
}

static void end_pass(struct rk_quota_state *quota)
{
    if (!quota->relief.retain || !begin_pass(quota, false)) finish(quota);
}

static void on_reclaimed(void *context, const struct rk_reply *reply);

static void reclaim(struct rk_quota_state *quota)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_SETS_RECLAIM);
    request.topic = topic_of(quota);
    request.number = quota->relief.bytes;
    request.retain = quota->relief.retain;
    RK_SET(&request, TOPIC);
    RK_SET(&request, NUMBER);
    send_step(quota, &request, on_reclaimed);
}

static void on_reclaimed(void *context, const struct rk_reply *reply)
{
    struct rk_quota_state *quota = context;
    struct rk_set_relief *relief = &quota->relief;
    uint64_t freed = reply->status == RK_OK ? reply->count : 0;
    uint8_t key[RK_JOBSET_KEY_MAX];
    relief->has_freed |= freed != 0;
    relief->wanted -= freed < relief->wanted ? freed : relief->wanted;
    if (reply->status != RK_OK) { /* so that no set is deleted instead of being shrunk */
        finish(quota);
    } else if (freed >= relief->bytes) {
        end_pass(quota);
    } else if (freed != 0) {
        relief->bytes -= freed;
        reclaim(quota);
    } else { /* U+10FFFF follows the names of the topic's sets */
        find_topic(quota, rk_jobset_key(key, topic_of(quota),
                                        RK_SLICE_LITERAL("\xf4\x8f\xbf\xbf")));
    }
}

static void on_listed(void *context, const struct rk_reply *reply)
{
    struct rk_quota_state *quota = context;
    struct rk_set_relief *relief = &quota->relief;
    bool is_listed = reply->status == RK_OK;
    const struct rk_slice topic =
        is_listed && reply->jobset_count != 0 ? reply->jobsets[0].topic : RK_SLICE_EMPTY;
    if (topic.size != 0 && topic.size <= RK_NAME_MAX &&
        !rk_slice_is_equal(topic, topic_of(quota))) {
        memcpy(relief->topic, topic.data, topic.size);
        relief->topic_size = topic.size;
        reclaim(quota);
    } else if (is_listed && reply->after.size != 0) {
        find_topic(quota, reply->after);
    } else if (is_listed) {
        end_pass(quota);
    } else {
        finish(quota);
    }
}

static void relieve(struct rk_quota_state *quota, uint64_t bytes)
{
    struct rk_broker *broker = quota->module->broker;
    struct rk_set_relief *relief = &quota->relief;
    uint64_t limit = quota->max.bytes, needed = rk_quota_usage(quota).bytes + bytes;
    /* A write that can never fit evicts nothing. */
    if (limit == 0 || bytes > limit || needed <= limit || relief->request_id != 0 ||
        rk_broker_now(broker) < relief->rest_ms ||
        quota->gauges[RK_QUOTA_TOPICS].epoch <= relief->epoch ||
        rk_broker_version(broker) < RK_SET_KEYS_VERSION)
        return;
    relief->wanted = needed - limit + reserve_of(quota); /* for the next writes too */
    relief->began_ms = rk_broker_now(broker);
    relief->has_freed = false;
    if (!begin_pass(quota, true)) (void)begin_pass(quota, false);
}

bool rk_quota_awaits_relief(struct rk_quota_state *quota, uint64_t bytes)
{
    const struct rk_set_relief *relief = &quota->relief;
    relieve(quota, bytes);
    if (relief->request_id == 0)
        return relief->has_freed &&
               rk_gauge_await(&quota->gauges[RK_QUOTA_TOPICS], relief->epoch);
    return relief->has_freed ||
           rk_broker_now(quota->module->broker) < relief->began_ms + PATIENCE_MS;
}
