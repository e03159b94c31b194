/* endings.c - a thread that is cancelled or exits leaves nothing held.
 *
 *     client_endings ENDPOINTS */
#include "check.h"

#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <unistd.h>

static rukun_client *client, *other;
static sem_t started;

static pthread_t start(void *(*function)(void *), const char *name)
{
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, function, (void *)(uintptr_t)name) == 0);
    return thread;
}

static void cancel(pthread_t thread)
{
    void *result = NULL;
    CHECK(pthread_cancel(thread) == 0 && pthread_join(thread, &result) == 0);
    CHECK(result == PTHREAD_CANCELED);
}

static rukun_status end_thread(const char *name)
{
    CHECK(sem_post(&started) == 0);
    if (strstr(name, "exit") != NULL) pthread_exit(NULL);
    /* After a cancellation in a blocking call, TSan no longer sees the thread's mutexes. */
    for (;;) {
        pthread_testcancel();
        (void)sched_yield();
    }
}

static rukun_status handle(rukun_work *work, void *name, rukun_error *err)
{
    (void)work;
    (void)err;
    return end_thread(name);
}

static void *work(void *topic)
{
    CHECK(rukun_queue_run(client, topic, handle, topic, NULL, NULL) == RUKUN_OK);
    return NULL;
}

static void await_end(pthread_t thread, const char *name)
{
    CHECK(sem_wait(&started) == 0);
    if (strstr(name, "exit") != NULL)
        CHECK(pthread_join(thread, NULL) == 0);
    else
        cancel(thread);
}

static void test_a_handler(const char *topic)
{
    publish_job(other, topic, "1");
    await_end(start(work, topic), topic);
    take_job(other, topic, 1, "its thread ended");
}

/* One member of the pool polls, and two wait for it. */
static void test_idle_workers(void)
{
    pthread_t threads[3];
    publish_job(other, "idle/exit", "1");
    take_job(other, "idle/exit", 0, NULL);
    for (int i = 0; i < 3; i++)
        threads[i] = start(work, "idle/exit");
    cancel(threads[0]);
    cancel(threads[2]);
    publish_job(other, "idle/exit", "2");
    await_end(threads[1], "idle/exit");
    take_job(other, "idle/exit", 1, "its thread ended");
}

static rukun_status compute(rukun_filling *filling, void *name, rukun_error *err)
{
    (void)filling;
    (void)err;
    return end_thread(name);
}

static void *fill(void *key)
{
    rukun_value *value = NULL;
    rukun_fill_opts opts;
    rukun_fill_opts_init(&opts);
    opts.wait_ms = 60000;
    CHECK(rukun_cache_fill(&value, client, NULL, key, compute, key, &opts, NULL) ==
          RUKUN_OK);
    return NULL;
}

static void test_a_filler(const char *key)
{
    await_end(start(fill, key), key);
    await_fill_token(other, key);
}

static void *acquire(void *resource)
{
    rukun_lock *lock = NULL;
    CHECK(rukun_lock_acquire(&lock, client, resource, NULL, NULL) == RUKUN_OK);
    return lock;
}

static void test_a_lock_waiter(void)
{
    static const char request[] = "{\"resource\":\"ledger\"}";
    rukun_lock *lock = NULL;
    CHECK(rukun_lock_acquire(&lock, other, "ledger", NULL, NULL) == RUKUN_OK);
    pthread_t thread = start(acquire, "ledger");
    await_text(other, "lock.info", request, "\"waiters\":[{", 1);
    cancel(thread);
    await_text(other, "lock.info", request, "\"waiters\":[{", 0);
    rukun_lock_free(lock);
    rukun_lock_free(acquire((void *)(uintptr_t) "ledger"));
}

static void *put_forever(void *key)
{
    rukun_message value = rukun_message_raw("value");
    for (int count = 0;; count++) {
        CHECK(rukun_cache_put(client, NULL, key, &value, NULL, NULL, NULL) == RUKUN_OK);
        if (count == 0) CHECK(sem_post(&started) == 0);
    }
    return NULL;
}

static void *consume_forever(void *topic)
{
    rukun_deliveries *jobs = NULL;
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = RUKUN_WAIT_FOREVER;
    CHECK(sem_post(&started) == 0);
    CHECK(rukun_queue_consume(&jobs, client, topic, &opts, NULL) == RUKUN_OK);
    return jobs;
}

/* A lone caller runs the event loop itself, so the cancellations arrive all over it. */
static void test_lone_callers(void)
{
    for (int i = 0; i < 50; i++)
        await_end(start(put_forever, "key"), "key");
    await_end(start(consume_forever, "consumed"), "consumed");
    publish_job(client, "consumed", "1");
    take_job(client, "consumed", 0, NULL);
}

int main(int argc, char **argv)
{
    CHECK(argc == 2 && sem_init(&started, 0, 0) == 0);
    client = open_client(argv[1]);
    other = open_client(argv[1]);
    test_a_handler("handler/exit");
    test_a_handler("handler/cancel");
    test_idle_workers();
    test_a_filler("filler/exit");
    test_a_filler("filler/cancel");
    test_a_lock_waiter();
    test_lone_callers();
    rukun_client_drain(client);
    CHECK(rukun_client_drain_wait(client, NULL) == RUKUN_OK);
    rukun_client_free(client);
    rukun_client_free(other);
    return 0;
}
