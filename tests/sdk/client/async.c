/* async.c - many calls under way at once, in one thread.
 *
 *     client_async ENDPOINTS WAITS
 *
 * WAITS calls wait for locks that are held; a tenth of them is cancelled, then the locks
 * are released, and each of the others is to get its own, in turn. Meanwhile messages are
 * taken, and waits for them cancelled, none of which may cost a message. At the end the
 * client is closed with calls under way. Prints what was done; exit 1 and a line each for
 * what must not be. */
#include "rukun.h"
#include "rukun/async.h"

#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { LOCKS = 50, TAKES = 64, MESSAGES = 200, SECONDS_MAX = 120 };

enum kind { HOLD = 1, WAIT, RELEASE, TAKE, SETTLE, LEFT };

/* What a call is for; its context. */
struct task {
    enum kind kind;
    int lock;
    bool is_cancelled;
    rukun_pending *pending;
};

struct test {
    rukun_client *client;
    rukun_completions *queue;
    rukun_lock *held[LOCKS];
    uint64_t fences[LOCKS];
    struct task *waits;
    int granted, cancelled, open, messages, failures;
    bool is_closing;
    time_t until;
};

static void broken(struct test *test, const char *what, const char *why)
{
    test->failures++;
    fprintf(stderr, "client_async: %s: %s\n", what, why);
}

static void check(struct test *test, rukun_status status, const rukun_error *err,
                  const char *what)
{
    if (status != RUKUN_OK) broken(test, what, err->message);
}

static void release(struct test *test, rukun_lock *lock)
{
    static struct task task = {.kind = RELEASE};
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status = rukun_lock_release_start(NULL, lock, test->queue, &task, &err);
    check(test, status, &err, "release");
    if (status == RUKUN_OK) test->open++;
    rukun_lock_free(lock);
}

static void settle(struct test *test, rukun_deliveries *deliveries)
{
    static struct task task = {.kind = SETTLE};
    rukun_error err;
    rukun_error_init(&err);
    for (size_t i = 0; i < rukun_deliveries_count(deliveries); i++) {
        const char *id = rukun_delivery_id(deliveries, i);
        if (rukun_delivery_attempt(deliveries, i) != 1)
            broken(test, id, "a cancelled wait cost a delivery");
        rukun_status status =
            rukun_queue_ack_start(NULL, test->client, id, test->queue, &task, &err);
        check(test, status, &err, "ack");
        if (status == RUKUN_OK) test->open++;
        test->messages++;
    }
    rukun_deliveries_free(deliveries);
}

static void granted(struct test *test, struct task *task, rukun_lock *lock)
{
    uint64_t fence = rukun_lock_fence(lock);
    if (fence <= test->fences[task->lock])
        broken(test, rukun_lock_resource(lock), "its fence did not rise");
    test->fences[task->lock] = fence;
    if (rukun_lock_check(lock, NULL) != RUKUN_OK)
        broken(test, rukun_lock_resource(lock), "granted and not held");
    if (task->kind == HOLD) {
        test->held[task->lock] = lock;
        return;
    }
    if (task->is_cancelled) broken(test, "a cancelled wait", "it was granted");
    test->granted++;
    release(test, lock);
}

static void ended(struct test *test, rukun_pending *pending)
{
    struct task *task = rukun_pending_context(pending);
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status = rukun_pending_result(pending, &err);
    test->open--;
    if (status == RUKUN_ECANCELLED && task->is_cancelled)
        test->cancelled += task->kind == WAIT;
    else if (status != RUKUN_OK && !(status == RUKUN_ECLOSED && test->is_closing))
        broken(test, "a call", err.message);
    if (status == RUKUN_OK && (task->kind == HOLD || task->kind == WAIT))
        granted(test, task, rukun_pending_lock(pending));
    if (status == RUKUN_OK && task->kind == TAKE)
        settle(test, rukun_pending_deliveries(pending));
    task->pending = NULL;
    rukun_pending_free(pending);
}

/* Until no more than so many calls are under way. */
static void run(struct test *test, int left)
{
    struct pollfd fd = {rukun_completions_fd(test->queue), POLLIN, 0};
    while (test->open > left) {
        if (poll(&fd, 1, 1000) < 0 || time(NULL) > test->until) {
            broken(test, "time is over", "calls have not ended");
            exit(1);
        }
        rukun_pending *pending;
        while ((pending = rukun_completions_next(test->queue)) != NULL)
            ended(test, pending);
    }
}

static void start_lock(struct test *test, struct task *task, enum kind kind, int lock)
{
    char name[32];
    rukun_error err;
    rukun_error_init(&err);
    (void)snprintf(name, sizeof(name), "async/%d", lock);
    *task = (struct task){.kind = kind, .lock = lock};
    rukun_status status = rukun_lock_acquire_start(&task->pending, test->client, name, NULL,
                                                   test->queue, task, &err);
    check(test, status, &err, "acquire");
    if (status == RUKUN_OK) test->open++;
}

static void cancel(struct task *task)
{
    task->is_cancelled = true;
    rukun_pending_cancel(task->pending);
}

static void locks(struct test *test, int waits)
{
    static struct task holds[LOCKS];
    for (int i = 0; i < LOCKS; i++)
        start_lock(test, &holds[i], HOLD, i);
    run(test, 0);
    test->waits = calloc((size_t)waits, sizeof(*test->waits));
    if (test->waits == NULL) exit(1);
    for (int i = 0; i < waits; i++)
        start_lock(test, &test->waits[i], WAIT, i % LOCKS);
    for (int i = 0; i < waits; i += 10)
        cancel(&test->waits[i]);
    run(test, waits - (waits + 9) / 10);
    for (int i = 0; i < LOCKS; i++)
        release(test, test->held[i]);
    run(test, 0);
    if (test->granted + test->cancelled != waits) broken(test, "waits", "some are missing");
}

static void start_take(struct test *test, struct task *task)
{
    rukun_error err;
    rukun_error_init(&err);
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = RUKUN_WAIT_FOREVER;
    *task = (struct task){.kind = TAKE};
    rukun_status status = rukun_queue_consume_start(&task->pending, test->client, "async",
                                                    &opts, test->queue, task, &err);
    check(test, status, &err, "consume");
    if (status == RUKUN_OK) test->open++;
}

/* Half of the waits for messages are cancelled before there are any. */
static void messages(struct test *test)
{
    static struct task takes[TAKES];
    rukun_error err;
    rukun_error_init(&err);
    for (int i = 0; i < TAKES; i++)
        start_take(test, &takes[i]);
    for (int i = 0; i < TAKES; i += 2)
        cancel(&takes[i]);
    run(test, TAKES / 2);
    static struct task publish = {.kind = SETTLE};
    for (int i = 0; i < MESSAGES; i++) {
        rukun_message message = {"1", 1, RUKUN_JSON};
        rukun_status status = rukun_queue_publish_start(
            NULL, test->client, "async", &message, NULL, test->queue, &publish, &err);
        check(test, status, &err, "publish");
        test->open++;
    }
    while (test->messages < MESSAGES) {
        run(test, test->open - 1);
        for (int i = 0; i < TAKES; i++)
            if (takes[i].pending == NULL) start_take(test, &takes[i]);
    }
    for (int i = 0; i < TAKES; i++)
        cancel(&takes[i]);
    run(test, 0);
}

int main(int count, char **arguments)
{
    if (count != 3) return 64;
    int waits = (int)strtol(arguments[2], NULL, 10);
    struct test test = {.until = time(NULL) + SECONDS_MAX};
    rukun_error err;
    rukun_error_init(&err);
    rukun_options options;
    rukun_options_init(&options);
    options.endpoints = arguments[1];
    options.session_ttl_ms = 60000;
    options.deadline_ms = 60000;
    if (rukun_client_open(&test.client, &options, &err) != RUKUN_OK ||
        rukun_completions_new(&test.queue, &err) != RUKUN_OK) {
        broken(&test, "open", err.message);
        return 1;
    }
    locks(&test, waits);
    messages(&test);
    /* One is held, others wait, and the client goes. */
    static struct task hold, left[64];
    start_lock(&test, &hold, HOLD, 0);
    run(&test, 0);
    for (int i = 0; i < 64; i++)
        start_lock(&test, &left[i], LEFT, 0);
    test.is_closing = true;
    rukun_client_close(test.client);
    run(&test, 0);
    for (int i = 0; i < 64; i++) /* refused, on the queue as all else */
        start_lock(&test, &left[i], LEFT, 0);
    rukun_lock_free(test.held[0]);
    rukun_completions_free(test.queue);
    rukun_client_free(test.client);
    free(test.waits);
    printf("{\"granted\": %d, \"cancelled\": %d, \"messages\": %d}\n", test.granted,
           test.cancelled, test.messages);
    return test.failures == 0 ? 0 : 1;
}
