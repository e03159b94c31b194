/* Random histories of job sets in one topic, checked against a model of each job.
 *
 * The model sees which jobs are in the topic, and knows why a job has left. After every
 * step it predicts each set's state, counts and results, and the next steps that were
 * published. */
#include "../../unit/state/backlog/cold_bench.h"

#include "api/jobset.h"
#include "base/random.h"
#include "support/jobset_check.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    STEPS = 400,
    SEEDS = 60,
    QUEUED_MAX = 8,
    RECENT_SETS = 3,
    RECENT_JOBS = 10,
    TTL_MS = 86400000
};

/* What the histories must reach. */
enum fate {
    REDELIVERED,
    ACKED_LATE,
    SNOOZED,
    DELETED,
    EXPIRED,
    PURGED,
    SPILLED,
    KILLED,
    REDRIVEN,
    LETTER_ACKED,
    FOLLOWED_UP,
    SET_CANCELLED,
    SET_EXPIRED,
    LATE_SUCCESS,
    FATES
};

struct set {
    enum rk_jobset_state state;
    uint32_t counts[RK_ENDINGS], total, added;
    bool is_due[RK_JOBSET_STEPS];
    uint32_t published[RK_JOBSET_STEPS];
};

struct job {
    struct set *set;
    enum rk_ending ending;
    int32_t index;
    uint32_t result_size;
    bool expires; /* before its first delivery */
    id_text id, delivery;
};

struct model {
    struct cold_bench cold;
    struct bench *bench; /* that of `cold` */
    struct rk_random random;
    const char *dead;
    uint32_t *fates;
    struct set sets[STEPS + 1];
    struct job jobs[STEPS];
    uint32_t set_count, job_count, queued;
};

static uint32_t pick(struct model *model, uint32_t bound)
{
    return (uint32_t)rk_random_below(&model->random, bound);
}

static uint32_t pick_recent(struct model *model, uint32_t count, uint32_t recent)
{
    return count - 1 - pick(model, count < recent ? count : recent);
}

static uint32_t number_of(struct rk_slice data)
{
    char text[16];
    (void)snprintf(text, sizeof(text), "%.*s", (int)data.size, (const char *)data.data);
    return (uint32_t)strtoul(text, NULL, 10);
}

static bool is_stopped(const struct set *set)
{
    return set->state == RK_JOBSET_CANCELLED || set->state == RK_JOBSET_EXPIRED;
}

static void move(struct job *job, enum rk_ending ending)
{
    job->set->counts[job->ending]--;
    job->set->counts[ending]++;
    job->ending = ending;
}

static void join(struct model *model, struct job job)
{
    job.set->total++;
    job.set->counts[RK_ENDING_NONE]++;
    model->jobs[model->job_count++] = job;
}

static const struct rk_reply *on_set(struct model *model, enum rk_op op,
                                     const struct set *set)
{
    return q_json(model->bench, op, "{'topic':'t','name':'%td'}", set - model->sets);
}

/* --- checks */

static void check_results(struct model *model, const struct set *set)
{
    static const char *const names[RK_ENDINGS] = {[RK_ENDING_DONE] = "done",
                                                  [RK_ENDING_DEAD] = "dead",
                                                  [RK_ENDING_REMOVED] = "removed"};
    const struct rk_reply *reply = on_set(model, RK_OP_JOBSET_RESULTS, set);
    assert_int_equal(reply->member_count, set->total - set->counts[RK_ENDING_NONE]);
    for (uint32_t i = 0, at = 0; i < model->job_count; i++) {
        const struct job *job = &model->jobs[i];
        if (job->set != set || job->ending == RK_ENDING_NONE) continue;
        const struct rk_member_line *line = &reply->members[at++];
        assert_true(is_text(line->state, names[job->ending]));
        assert_true(is_text(line->id, job->id));
        assert_int_equal(line->index, job->index);
        assert_int_equal(line->result.bytes.size, job->result_size);
    }
}

static void check_set(struct model *model, struct set *set)
{
    if (set->state != RK_JOBSET_OPEN && !is_stopped(set))
        set->state =
            set->counts[RK_ENDING_NONE] != 0 ? RK_JOBSET_RUNNING : RK_JOBSET_COMPLETE;
    if (set->state == RK_JOBSET_COMPLETE && !set->is_due[RK_ON_SUCCESS]) {
        set->is_due[RK_ON_SUCCESS] = set->counts[RK_ENDING_DONE] == set->total;
        model->fates[LATE_SUCCESS] +=
            set->is_due[RK_ON_SUCCESS] && set->is_due[RK_ON_COMPLETE];
        set->is_due[RK_ON_COMPLETE] = true;
    }
    assert_int_equal(set->published[RK_ON_COMPLETE], set->is_due[RK_ON_COMPLETE]);
    assert_int_equal(set->published[RK_ON_SUCCESS], set->is_due[RK_ON_SUCCESS]);
    assert_int_equal(set->published[RK_ON_ABORT], is_stopped(set));
    const struct rk_jobset_line *line = on_set(model, RK_OP_JOBSET_INFO, set)->jobset;
    assert_int_equal(line->total, line->pending + line->done + line->dead + line->removed);
    assert_int_equal(line->pending, set->counts[RK_ENDING_NONE]);
    assert_int_equal(line->done, set->counts[RK_ENDING_DONE]);
    assert_int_equal(line->dead, set->counts[RK_ENDING_DEAD]);
    assert_int_equal(line->removed, set->counts[RK_ENDING_REMOVED]);
    assert_true(rk_slice_is_equal(line->state, rk_jobset_state_text(set->state)));
    check_results(model, set);
}

static void collect_steps(struct model *model)
{
    while (q_relay(model->bench, "t", "next")) {
        const struct rk_reply *reply = q_consume(model->bench, "next", RK_BATCH_MAX);
        for (uint32_t i = 0; i < reply->message_count; i++) {
            uint32_t number = number_of(reply->messages[i].message.bytes);
            model->sets[number / RK_JOBSET_STEPS].published[number % RK_JOBSET_STEPS]++;
        }
        assert_int_equal(q_simple(model->bench, RK_OP_QUEUE_PURGE, "next"), RK_OK);
    }
}

/* `cause` is why a pending job may have left in this step: FATES if none may. */
static void observe(struct model *model, enum fate cause)
{
    bool is_there[STEPS] = {false};
    bench_pass(model->bench, 0);
    const struct rk_reply *reply =
        q_json(model->bench, RK_OP_QUEUE_PEEK, "{'topic':'t','limit':100}");
    model->queued = reply->message_count;
    for (uint32_t i = 0; i < reply->message_count; i++) {
        struct job *job = &model->jobs[number_of(reply->messages[i].message.bytes)];
        is_there[job - model->jobs] = true;
        assert_true(job->ending == RK_ENDING_DEAD ||
                    (job->ending == RK_ENDING_NONE && !is_stopped(job->set)));
        if (is_stopped(job->set)) continue;
        q_keep(job->id, reply->messages[i].message_id);
        model->fates[REDRIVEN] += job->ending == RK_ENDING_DEAD;
        move(job, RK_ENDING_NONE);
    }
    for (uint32_t i = 0; i < model->job_count; i++) {
        struct job *job = &model->jobs[i];
        if (is_there[i] || job->ending != RK_ENDING_NONE) continue;
        enum fate fate = cause == KILLED && job->expires ? EXPIRED : cause;
        assert_int_not_equal(fate, FATES);
        assert_int_equal(fate == SET_CANCELLED || fate == SET_EXPIRED,
                         is_stopped(job->set));
        model->fates[fate]++;
        move(job, fate == KILLED ? RK_ENDING_DEAD : RK_ENDING_REMOVED);
    }
    collect_steps(model);
    for (uint32_t i = 0; i < model->set_count; i++)
        check_set(model, &model->sets[i]);
    assert_null(jobsets_problem(model->bench->machine));
}

/* --- steps; each returns the cause for `observe` */

static enum fate do_open(struct model *model)
{
    uint32_t number = model->set_count++, first = number * RK_JOBSET_STEPS;
    assert_true(q_json(model->bench, RK_OP_JOBSET_OPEN,
                       "{'topic':'t','name':'%u','ttl_ms':%d,'keep_ms':31536000000,"
                       "'on_complete':{'topic':'next','data':%u},"
                       "'on_success':{'topic':'next','data':%u},"
                       "'on_abort':{'topic':'next','data':%u}}",
                       number, TTL_MS, first + RK_ON_COMPLETE, first + RK_ON_SUCCESS,
                       first + RK_ON_ABORT)
                    ->created);
    return FATES;
}

static enum fate do_add(struct model *model, struct set *set)
{
    static const char *const options[] = {",'delay_ms':9000,'ttl_ms':500",
                                          ",'group':'g'",
                                          ",'tenant':'a'",
                                          ",'delay_ms':200",
                                          "",
                                          "",
                                          ""};
    uint32_t option = pick(model, sizeof(options) / sizeof(*options));
    if (model->queued >= QUEUED_MAX) return FATES;
    const struct rk_reply *reply =
        q_json(model->bench, RK_OP_QUEUE_PUBLISH,
               "{'topic':'t','jobset':'%td','jobset_offset':%u,'data':%u%s}",
               set - model->sets, set->added, model->job_count, options[option]);
    assert_int_equal(reply->status, set->state == RK_JOBSET_OPEN ? RK_OK
                                    : is_stopped(set)            ? RK_EGONE
                                                                 : RK_EINVAL);
    if (reply->status == RK_OK)
        join(model, (struct job){.set = set,
                                 .index = (int32_t)set->added++,
                                 .expires = option == 0});
    return FATES;
}

static enum fate do_seal(struct model *model, struct set *set)
{
    assert_int_equal(on_set(model, RK_OP_JOBSET_SEAL, set)->status,
                     is_stopped(set) ? RK_EGONE : RK_OK);
    if (set->state == RK_JOBSET_OPEN) set->state = RK_JOBSET_RUNNING;
    return FATES;
}

static enum fate do_cancel(struct model *model, struct set *set)
{
    assert_int_equal(on_set(model, RK_OP_JOBSET_CANCEL, set)->status, RK_OK);
    if (!is_stopped(set) &&
        (set->state != RK_JOBSET_COMPLETE || set->counts[RK_ENDING_DEAD] != 0))
        set->state = RK_JOBSET_CANCELLED;
    return SET_CANCELLED;
}

static enum fate do_abandon(struct model *model)
{
    bench_pass(model->bench, 10000);
    observe(model, KILLED);
    bench_pass(model->bench, TTL_MS);
    for (uint32_t i = 0; i < model->set_count; i++)
        if (model->sets[i].state == RK_JOBSET_OPEN)
            model->sets[i].state = RK_JOBSET_EXPIRED;
    return SET_EXPIRED;
}

static enum fate do_consume(struct model *model)
{
    const struct rk_reply *reply = q_consume(model->bench, "t", 1 + pick(model, 3));
    for (uint32_t i = 0; i < reply->message_count; i++) {
        const struct rk_delivery_out *line = &reply->messages[i];
        struct job *job = &model->jobs[number_of(line->message.bytes)];
        assert_ptr_equal(&model->sets[number_of(line->jobset)], job->set);
        model->fates[REDELIVERED] += line->attempt > 1;
        q_keep(job->delivery, line->id);
    }
    return FATES;
}

static enum fate do_ack(struct model *model, struct job *job)
{
    static const int sizes[] = {1, 40, 400}; /* a set stores each in a different way */
    int size = sizes[pick(model, 3)];
    char follow_up[96] = "";
    if (pick(model, 5) == 0)
        (void)snprintf(follow_up, sizeof(follow_up),
                       ",'publish':[{'topic':'t','jobset':'%td','data':%u}]",
                       job->set - model->sets, model->job_count);
    enum rk_status status =
        q_json(model->bench, RK_OP_QUEUE_ACK, "{'id':'%s','value':'%*s'%s}", job->delivery,
               size, "", follow_up)
            ->status;
    assert_true(status == RK_OK || status == RK_EGONE || status == RK_ESTALE);
    if (status != RK_OK || is_stopped(job->set)) return KILLED;
    assert_true(job->ending == RK_ENDING_NONE || job->ending == RK_ENDING_DEAD);
    model->fates[ACKED_LATE] += job->ending == RK_ENDING_DEAD;
    model->fates[FOLLOWED_UP] += follow_up[0] != '\0';
    move(job, RK_ENDING_DONE);
    job->result_size = (uint32_t)size + 2;
    if (follow_up[0] != '\0') join(model, (struct job){.set = job->set, .index = -1});
    return KILLED; /* a timed-out job of its group may have waited for it */
}

static enum fate do_settle(struct model *model)
{
    if (model->job_count == 0) return FATES;
    struct job *job = &model->jobs[pick_recent(model, model->job_count, RECENT_JOBS)];
    uint32_t what = pick(model, 20);
    if (what == 0) {
        (void)q_json(model->bench, RK_OP_QUEUE_DELETE, "{'id':'%s'}", job->id);
        return DELETED;
    }
    if (job->delivery[0] == '\0') return FATES;
    if (what < 12) return do_ack(model, job);
    if (what < 15)
        model->fates[SNOOZED] +=
            q_json(model->bench, RK_OP_QUEUE_RETURN,
                   "{'id':'%s','delay_ms':200,'snooze':true}", job->delivery)
                ->ok;
    else
        (void)q_nack_after(model->bench, job->delivery, 0);
    return KILLED;
}

/* Only a redrive changes the sets. */
static enum fate do_letters(struct model *model)
{
    uint32_t what = pick(model, 10);
    id_text id;
    if (what == 0) {
        (void)q_simple(model->bench, RK_OP_QUEUE_PURGE, model->dead);
    } else if (what > 1) {
        (void)q_json(model->bench, RK_OP_QUEUE_REDRIVE, "{'topic':'%s','limit':3}",
                     model->dead);
    } else if (q_consume(model->bench, model->dead, 1)->message_count != 0) {
        q_keep(id, model->bench->reply.messages[0].id);
        model->fates[LETTER_ACKED] += q_ack(model->bench, id) == RK_OK;
    }
    return FATES;
}

static enum fate do_background(struct model *model)
{
    uint32_t what = pick(model, 20);
    if (what < 6)
        bench_pass(model->bench, pick(model, 500));
    else if (what < 10)
        (void)q_relay(model->bench, "t", model->dead);
    else if (what < 14)
        (void)q_relay(model->bench, model->dead, "t");
    else if (what < 19)
        model->fates[SPILLED] += cold_spill(&model->cold, 1 << 20);
    else
        cold_restore(&model->cold);
    return what < 6 ? KILLED : FATES;
}

static enum fate step(struct model *model)
{
    struct set *set = &model->sets[pick_recent(model, model->set_count, RECENT_SETS)];
    uint32_t what = pick(model, 200);
    if (what < 8) return do_open(model);
    if (what < 43) return do_add(model, set);
    if (what < 53) return do_seal(model, set);
    if (what < 78) return do_consume(model);
    if (what < 133) return do_settle(model);
    if (what < 145) return do_letters(model);
    if (what < 196) return do_background(model);
    if (what < 198) return do_cancel(model, set);
    if (what < 199) return do_abandon(model);
    assert_int_equal(q_simple(model->bench, RK_OP_QUEUE_PURGE, "t"), RK_OK);
    return PURGED;
}

static void run(const char *dead)
{
    uint32_t fates[FATES + 1] = {0};
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct model *model = calloc(1, sizeof(*model));
        assert_non_null(model);
        cold_init(&model->cold);
        model->bench = model->cold.bench;
        model->dead = dead;
        model->fates = fates;
        rk_random_init(&model->random, seed);
        assert_true(
            q_json(model->bench, RK_OP_QUEUE_CONFIGURE,
                   "{'topic':'t','visibility_ms':300,'deliveries_max':%u,'keep_ms':%u}",
                   1 + seed % 3, seed % 2 * 1000)
                ->ok);
        if (strcmp(dead, "t/dead") != 0) q_set_dead_topic(model->bench, dead);
        observe(model, do_open(model));
        for (int i = 0; i < STEPS; i++)
            observe(model, step(model));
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
