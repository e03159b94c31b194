/* Random submits by key, in sets that are also repaired, abandoned and evicted.
 *
 * Each submit sends a random selection of the keys in a random order, and may stop after
 * any batch. Every key must run and count once, and every due step must arrive once. */
#include "../../unit/state/backlog/cold_bench.h"

#include "api/jobset.h"
#include "base/random.h"
#include "support/jobset_check.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SEEDS = 12,
    SETS = 120,
    KEYS = 12,
    RECENT_SETS = 3,
    REPAIRED = 1000000, /* is added to the data of a job */
    TTL_MS = 3600000,
};

/* What the histories must reach. */
enum fate { RESUMED, DUPLICATE, REPAIR, CANCELLED, EXPIRED, SHRUNK, EVICTED, FATES };

struct set {
    enum rk_jobset_state state;           /* RK_JOBSET_RUNNING once it is sealed */
    uint32_t added, done, dead, repaired; /* one bit for each key */
    bool is_due[RK_JOBSET_STEPS], is_evicted;
    uint32_t arrived[RK_JOBSET_STEPS];
    id_text ids[KEYS];
};

struct model {
    struct cold_bench cold;
    struct bench *bench; /* that of `cold` */
    struct rk_random random;
    const char *dead;
    uint32_t *fates;
    struct set sets[SETS];
    uint32_t set_count;
};

static uint32_t pick(struct model *model, uint32_t bound)
{
    return (uint32_t)rk_random_below(&model->random, bound);
}

static uint32_t number_of(struct rk_slice data)
{
    char text[16];
    (void)snprintf(text, sizeof(text), "%.*s", (int)data.size, (const char *)data.data);
    return (uint32_t)strtoul(text, NULL, 10);
}

static uint32_t count_of(uint32_t bits)
{
    return (uint32_t)__builtin_popcount(bits);
}

static const struct rk_reply *on_set(struct model *model, enum rk_op op, uint32_t at)
{
    return q_json(model->bench, op, "{'topic':'t','name':'%u'}", at);
}

static void note_due_steps(struct set *set)
{
    set->is_due[RK_ON_ABORT] = set->state >= RK_JOBSET_CANCELLED;
    if (set->state != RK_JOBSET_RUNNING) return;
    set->is_due[RK_ON_COMPLETE] |= (set->done | set->dead) == set->added;
    set->is_due[RK_ON_SUCCESS] |= set->done == set->added;
}

/* --- actions */

static void open_set(struct model *model)
{
    uint32_t at = model->set_count++, first = at * RK_JOBSET_STEPS;
    assert_true(q_json(model->bench, RK_OP_JOBSET_OPEN,
                       "{'topic':'t','name':'%u','ttl_ms':%d,'keep_ms':31536000000,"
                       "'on_complete':{'topic':'next','data':%u},"
                       "'on_success':{'topic':'next','data':%u},"
                       "'on_abort':{'topic':'next','data':%u}}",
                       at, TTL_MS, first + RK_ON_COMPLETE, first + RK_ON_SUCCESS,
                       first + RK_ON_ABORT)
                    ->jobset->keyed);
}

static void add_pair(struct model *model, uint32_t at, const uint32_t keys[2])
{
    struct set *set = &model->sets[at];
    const struct rk_reply *reply =
        q_json(model->bench, RK_OP_QUEUE_PUBLISH,
               "{'topic':'t','jobset':'%u','jobset_keys':['k%u','k%u'],"
               "'report_duplicates':true,'messages':[{'data':%u},{'data':%u}]}",
               at, keys[0], keys[1], at * KEYS + keys[0], at * KEYS + keys[1]);
    assert_int_equal(reply->status, RK_OK);
    for (uint32_t i = 0; i < 2; i++) {
        bool is_known = (set->added & 1u << keys[i]) != 0;
        model->fates[DUPLICATE] += is_known;
        if (is_known) assert_true(is_text(reply->ids.items[i], set->ids[keys[i]]));
        q_keep(set->ids[keys[i]], reply->ids.items[i]);
        set->added |= 1u << keys[i];
    }
    assert_int_equal(reply->count, count_of(set->added));
}

static void submit(struct model *model, uint32_t at)
{
    struct set *set = &model->sets[at];
    if (set->state != RK_JOBSET_OPEN) return;
    model->fates[RESUMED] += set->added != 0;
    for (uint32_t batches = pick(model, 4); batches > 0; batches--) {
        uint32_t keys[2];
        keys[0] = pick(model, KEYS);
        keys[1] = pick(model, KEYS);
        add_pair(model, at, keys);
    }
    if (pick(model, 2) == 0) return;
    assert_int_equal(on_set(model, RK_OP_JOBSET_SEAL, at)->status, RK_OK);
    set->state = RK_JOBSET_RUNNING;
}

static void work(struct model *model)
{
    id_text id;
    while (pick(model, 12) != 0 && q_consume(model->bench, "t", 1)->message_count != 0) {
        const struct rk_delivery_out *line = model->bench->reply.messages;
        uint32_t number = number_of(line->message.bytes);
        struct set *set = &model->sets[number % REPAIRED / KEYS];
        uint32_t key = number % REPAIRED % KEYS, bit = 1u << key;
        assert_true(set->state <= RK_JOBSET_RUNNING);
        assert_true(is_text(line->message_id, set->ids[key]));
        assert_int_equal((set->done | set->dead) & bit, 0);
        assert_int_equal(number >= REPAIRED, (set->repaired & bit) != 0);
        q_keep(id, line->id);
        bool fails = pick(model, 10) == 0;
        const struct rk_reply *reply =
            fails ? q_json(model->bench, RK_OP_QUEUE_NACK, "{'id':'%s','dead':true}", id)
                  : q_json(model->bench, RK_OP_QUEUE_ACK,
                           "{'ids':['%s'],'json_values':['%u']}", id, key);
        assert_int_equal(reply->status, RK_OK);
        *(fails ? &set->dead : &set->done) |= bit;
        note_due_steps(set);
    }
}

static void relay(struct model *model, const char *from, const char *to)
{
    while (q_relay(model->bench, from, to)) {
    }
}

static void repair(struct model *model, uint32_t at)
{
    struct set *set = &model->sets[at];
    if (set->dead == 0 || set->state > RK_JOBSET_RUNNING) return;
    uint32_t key = (uint32_t)__builtin_ctz(set->dead);
    relay(model, "t", model->dead);
    assert_int_equal(q_json(model->bench, RK_OP_QUEUE_REDRIVE,
                            "{'topic':'%s','ids':['%s'],'data':%u}", model->dead,
                            set->ids[key], REPAIRED + at * KEYS + key)
                         ->count,
                     1);
    relay(model, model->dead, "t");
    set->dead &= ~(1u << key);
    set->repaired |= 1u << key;
    model->fates[REPAIR]++;
}

static void cancel(struct model *model, uint32_t at)
{
    struct set *set = &model->sets[at];
    if (set->state > RK_JOBSET_RUNNING || set->is_due[RK_ON_SUCCESS]) return;
    assert_int_equal(on_set(model, RK_OP_JOBSET_CANCEL, at)->status, RK_OK);
    set->state = RK_JOBSET_CANCELLED;
    model->fates[CANCELLED]++;
}

static void abandon(struct model *model)
{
    bench_pass(model->bench, TTL_MS);
    for (uint32_t at = 0; at < model->set_count; at++) {
        if (model->sets[at].state != RK_JOBSET_OPEN) continue;
        model->sets[at].state = RK_JOBSET_EXPIRED;
        model->fates[EXPIRED]++;
    }
}

static void evict(struct model *model, bool retain)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_SETS_RECLAIM);
    request.number = 2000;
    request.retain = retain;
    RK_SET(&request, NUMBER);
    assert_int_equal(bench_call(model->bench, &request)->status, RK_OK);
}

static void ack_steps(struct model *model)
{
    id_text id;
    relay(model, "t", "next");
    while (q_consume(model->bench, "next", 1)->message_count != 0) {
        uint32_t number = number_of(model->bench->reply.messages->message.bytes);
        model->sets[number / RK_JOBSET_STEPS].arrived[number % RK_JOBSET_STEPS]++;
        q_keep(id, model->bench->reply.messages->id);
        assert_int_equal(q_ack(model->bench, id), RK_OK);
    }
    relay(model, "next", "t");
}

/* --- checks */

static void check_set(struct model *model, uint32_t at, bool has_all_steps)
{
    struct set *set = &model->sets[at];
    note_due_steps(set);
    for (int step = 0; step < RK_JOBSET_STEPS; step++)
        assert_in_range(set->arrived[step], has_all_steps && set->is_due[step],
                        set->is_due[step]);
    if (set->is_evicted) {
        if (has_all_steps)
            assert_int_equal(on_set(model, RK_OP_JOBSET_OPEN, at)->status, RK_EGONE);
        return;
    }
    const struct rk_reply *reply = on_set(model, RK_OP_JOBSET_INFO, at);
    set->is_evicted = reply->status == RK_ENOENT;
    model->fates[EVICTED] += set->is_evicted;
    if (set->is_evicted || reply->jobset->shrunk)
        assert_int_equal(set->arrived[RK_ON_SUCCESS], 1);
    if (set->is_evicted) return;
    model->fates[SHRUNK] += reply->jobset->shrunk;
    assert_int_equal(reply->jobset->total, count_of(set->added));
    assert_int_equal(reply->jobset->done, count_of(set->done));
    assert_int_equal(reply->jobset->dead, count_of(set->dead));
}

static void check(struct model *model, bool has_all_steps)
{
    bench_pass(model->bench, 0);
    for (uint32_t at = 0; at < model->set_count; at++)
        check_set(model, at, has_all_steps);
    assert_null(jobsets_problem(model->bench->machine));
}

static void step(struct model *model)
{
    uint32_t count = model->set_count, what = pick(model, 100);
    uint32_t at = count - 1 - pick(model, count < RECENT_SETS ? count : RECENT_SETS);
    if (what < 10)
        open_set(model);
    else if (what < 50)
        submit(model, at);
    else if (what < 70)
        work(model);
    else if (what < 82)
        repair(model, what < 77 ? at : pick(model, count));
    else if (what < 88 && count > SETS / 2) /* until then, no set may be evicted */
        ack_steps(model);
    else if (what < 94)
        evict(model, what < 92);
    else if (what < 96)
        (void)cold_spill(&model->cold, 1 << 20);
    else if (what < 98)
        cold_restore(&model->cold);
    else if (what < 99)
        cancel(model, at);
    else
        abandon(model);
    check(model, false);
}

static void run(const char *dead)
{
    uint32_t fates[FATES] = {0};
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct model *model = calloc(1, sizeof(*model));
        assert_non_null(model);
        cold_init(&model->cold);
        model->bench = model->cold.bench;
        model->dead = dead;
        model->fates = fates;
        rk_random_init(&model->random, seed);
        open_set(model);
        if (strcmp(dead, "t/dead") != 0) q_set_dead_topic(model->bench, dead);
        while (model->set_count < SETS)
            step(model);
        ack_steps(model);
        check(model, true);
        cold_fini(&model->cold);
        free(model);
    }
    for (int fate = 0; fate < FATES; fate++)
        if (fates[fate] == 0) fail_msg("fate %d never occurs", fate);
}

static void test_with_the_dead_letter_queue_of_the_topic(void **state)
{
    (void)state;
    run("t/dead");
}

static void test_with_a_dead_topic(void **state)
{
    (void)state;
    run("failed");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_with_the_dead_letter_queue_of_the_topic),
        cmocka_unit_test(test_with_a_dead_topic)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
