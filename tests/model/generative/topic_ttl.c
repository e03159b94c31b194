/* A model of the topic's TTL: it counts from a message's due time, and a change extends the
 * messages that took it but never shortens them. The twin runs this on Redis too. */
#include "../../unit/state/backlog/cold_bench.h"

#include "base/random.h"

enum { MESSAGES_MAX = 200, SEED_COUNT = 30, EXACT_CHANGES = 8 };
#define NEVER UINT64_MAX

struct message {
    uint64_t due_ms, expires_ms;
    bool has_topic_ttl;
};

struct model {
    struct cold_bench cold;
    struct message messages[MESSAGES_MAX];
    uint32_t count;
    uint64_t now, ttl_ms;
};

static void configure(struct model *model, uint64_t ttl_ms)
{
    assert_true(q_json(model->cold.bench, RK_OP_QUEUE_CONFIGURE,
                       "{'topic':'t','ttl_ms':%d}", (int)ttl_ms)
                    ->ok);
    model->ttl_ms = ttl_ms;
    for (struct message *one = model->messages; one < model->messages + model->count;
         one++) {
        uint64_t expires_ms = ttl_ms != 0 ? one->due_ms + ttl_ms : NEVER;
        if (one->has_topic_ttl && one->expires_ms > model->now &&
            one->expires_ms < expires_ms)
            one->expires_ms = expires_ms;
    }
}

static void publish(struct model *model, struct rk_message_in in)
{
    struct message *message = &model->messages[model->count++];
    assert_int_equal(q_publish(model->cold.bench, "t", "1", in)->status, RK_OK);
    message->due_ms = model->now + in.delay_ms;
    message->has_topic_ttl = in.ttl_ms == 0 && model->ttl_ms != 0;
    message->expires_ms = in.ttl_ms != 0       ? model->now + in.ttl_ms
                          : model->ttl_ms != 0 ? message->due_ms + model->ttl_ms
                                               : NEVER;
}

/* Returns how many messages the model has left, and how many the topic has. */
static uint64_t pass(struct model *model, uint64_t ms, uint64_t *stored)
{
    uint64_t left = 0;
    bench_pass(model->cold.bench, ms);
    model->now += ms;
    for (uint32_t i = 0; i < model->count; i++)
        left += model->messages[i].expires_ms > model->now;
    const struct rk_topic_stats *stats = q_info(model->cold.bench, "t");
    *stored = stats->ready + stats->delayed + stats->in_flight;
    return left;
}

static void deliver_and_return(struct model *model)
{
    const struct rk_reply *reply =
        q_json(model->cold.bench, RK_OP_QUEUE_CONSUME, "{'topic':'t','max':1}");
    if (reply->message_count == 0) return;
    assert_true(q_json(model->cold.bench, RK_OP_QUEUE_RETURN, "{'id':'%.*s'}",
                       (int)reply->messages[0].id.size, reply->messages[0].id.data)
                    ->ok);
}

/* Beyond EXACT_CHANGES, a message may stay longer than in the model, but never shorter. */
static void run(uint64_t seed, uint32_t changes_max)
{
    static struct model model;
    struct rk_random random;
    uint32_t change_count = 0;
    rk_random_init(&random, seed);
    model = (struct model){0};
    cold_init(&model.cold);
    configure(&model, 1000);
    for (int step = 0; step < MESSAGES_MAX; step++) {
        uint64_t what = rk_random_below(&random, 20),
                 ms = 1 + rk_random_below(&random, 3000);
        if (what < 5)
            publish(&model, (struct rk_message_in){0});
        else if (what < 8)
            publish(&model, (struct rk_message_in){.delay_ms = ms});
        else if (what < 10)
            publish(&model, (struct rk_message_in){.ttl_ms = ms});
        else if (what < 12 && change_count++ < changes_max)
            configure(&model, ms % 8 == 0 ? 0 : ms);
        else if (what == 12)
            deliver_and_return(&model);
        else if (what == 13 && bench_twin() == NULL)
            (void)cold_spill(&model.cold, 1 << 20);
        else if (what == 14 && bench_twin() == NULL)
            cold_restore(&model.cold);
        uint64_t stored, left = pass(&model, rk_random_below(&random, 100), &stored);
        assert_in_range(stored, left,
                        change_count <= EXACT_CHANGES || changes_max <= EXACT_CHANGES
                            ? left
                            : model.count);
    }
    cold_fini(&model.cold);
}

static void test_messages_expire_as_in_the_model(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEED_COUNT; seed++)
        run(seed, seed % 3 == 0 ? UINT32_MAX : EXACT_CHANGES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_messages_expire_as_in_the_model)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
