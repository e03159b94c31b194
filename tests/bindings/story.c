/* The same story as story.py and story.lua, line for line. Arguments: endpoints, a suffix
 * for names. Where it prints "now ..." it waits for a line on stdin: the test has done
 * that.
 */
#include <rukun.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static rukun_error err;
static rukun_client *client;
static const char *suffix;

static void must(rukun_status status)
{
    if (status == RUKUN_OK) return;
    fprintf(stderr, "%s: %s\n", rukun_status_name(status), err.message);
    exit(1);
}

static const char *name_of(const char *prefix)
{
    static char names[8][512];
    static unsigned next;
    char *name = names[next++ % 8];
    (void)snprintf(name, sizeof(names[0]), "%s%s", prefix, suffix);
    return name;
}

static const char *state(const rukun_lock *lock)
{
    static const char *const names[] = {"safe", "jeopardy", "lost", "released"};
    return names[rukun_lock_state_now(lock)];
}

static rukun_lock_opts opts_with(uint64_t wait_ms)
{
    rukun_lock_opts opts;
    rukun_lock_opts_init(&opts);
    opts.wait_ms = wait_ms;
    return opts;
}

static rukun_lock *take(const char *name, const rukun_lock_opts *opts)
{
    rukun_lock *lock = NULL;
    must(rukun_lock_acquire(&lock, client, name, opts, &err));
    return lock;
}

static const char *refusal(const char *name, const rukun_lock_opts *opts)
{
    rukun_lock *lock = NULL;
    return rukun_status_name(rukun_lock_acquire(&lock, client, name, opts, &err));
}

static void until(const char *what)
{
    printf("now %s\n", what);
    (void)fflush(stdout);
    while (getchar() != '\n') {
    }
}

static void semaphores(void)
{
    /* A semaphore: two have it together, a third when one of them gives it back. */
    rukun_lock_opts opts = opts_with(5000), at_once = opts_with(0);
    opts.limit = at_once.limit = 2;
    rukun_lock *permit = take(name_of("permits/"), &opts);
    rukun_lock *other = take(name_of("permits/"), &opts);
    printf("third permit: %s\n", refusal(name_of("permits/"), &at_once));
    must(rukun_lock_release(permit, &err));
    rukun_lock_free(permit);
    permit = take(name_of("permits/"), &opts);
    printf("after a release: %s\n", state(permit));
    rukun_lock_free(permit);
    rukun_lock_free(other);
}

static void several(void)
{
    /* Several locks at once, one of them shared, under one fence. */
    rukun_lock_opts opts = opts_with(5000), at_once = opts_with(0);
    const rukun_resource resources[] = {{name_of("b/"), RUKUN_EXCLUSIVE},
                                        {name_of("a/"), RUKUN_EXCLUSIVE},
                                        {name_of("c/"), RUKUN_SHARED}};
    rukun_lock *both = NULL;
    must(rukun_lock_acquire_many(&both, client, resources, 3, &opts, &err));
    printf("one of them: %s\n", refusal(name_of("a/"), &at_once));
    at_once.mode = RUKUN_SHARED;
    rukun_lock *reader = take(name_of("c/"), &at_once);
    printf("the shared one: %s\n", state(reader));
    must(rukun_lock_release(both, &err));
    at_once.mode = RUKUN_EXCLUSIVE;
    rukun_lock *one = take(name_of("a/"), &at_once);
    printf("all are free: %s\n", state(one));
    rukun_lock_free(one);
    rukun_lock_free(both);
    rukun_lock_free(reader);
}

static void reentrant(void)
{
    /* A thread takes again what it holds. */
    rukun_lock_opts opts = opts_with(5000), at_once = opts_with(0);
    opts.reentrant = 1;
    rukun_lock *outer = take(name_of("again/"), &opts);
    rukun_lock *inner = take(name_of("again/"), &opts);
    must(rukun_lock_release(outer, &err));
    printf("released once: %s\n", refusal(name_of("again/"), &at_once));
    must(rukun_lock_release(inner, &err));
    rukun_lock *after = take(name_of("again/"), &at_once);
    printf("released twice: %s\n", state(after));
    rukun_lock_free(outer);
    rukun_lock_free(inner);
    rukun_lock_free(after);
}

static void leased(void)
{
    /* A lease of its own is longer when that is asked for. */
    rukun_lock_opts opts = opts_with(5000);
    opts.lease_ms = 2000;
    rukun_lock *lock = take(name_of("leased/"), &opts);
    must(rukun_lock_extend(lock, 60000, &err));
    printf("extended: %s\n", rukun_lock_left_ms(lock) > 30000 ? "yes" : "no");
    rukun_lock_free(lock);
}

static void hear(void *context, const rukun_lock *lock)
{
    if (rukun_lock_fence(lock) != 0) *(_Atomic int *)context = 1;
}

static void lost(void)
{
    /* The holder hears that its lock was taken away. */
    _Atomic int heard = 0;
    rukun_lock_opts opts = opts_with(5000);
    opts.on_lost = hear;
    opts.context = (void *)&heard;
    rukun_lock *lock = take(name_of("broken/"), &opts);
    char request[600];
    (void)snprintf(request, sizeof(request), "{\"resource\":\"%s\"}", name_of("broken/"));
    rukun_text *answer = NULL;
    must(rukun_call(&answer, client, "lock.break", request, &err));
    rukun_text_free(answer);
    for (int i = 0; i < 1000 && !heard; i++)
        (void)nanosleep(&(struct timespec){0, 10000000}, NULL);
    printf("lost: %s %s\n", heard ? "told" : "not told", state(lock));
    rukun_lock_free(lock);
}

static void upgraded(uint64_t *before)
{
    /* A shared lock becomes exclusive when the other reader is gone; of two who want it so
     * one fails. */
    rukun_lock_opts opts = opts_with(5000);
    opts.mode = RUKUN_SHARED;
    rukun_lock *first = take(name_of("up/"), &opts), *second = take(name_of("up/"), &opts);
    *before = rukun_lock_fence(first);
    const char *why = rukun_status_name(rukun_lock_upgrade(first, 100, &err));
    printf("two readers: %s %s\n", why, state(first));
    must(rukun_lock_release(second, &err));
    must(rukun_lock_upgrade(first, 5000, &err));
    printf("alone: %s\n",
           rukun_lock_fence(first) > *before ? "a new fence" : "the old fence");
    must(rukun_lock_release(first, &err));
    rukun_lock_free(first);
    rukun_lock_free(second);
}

static rukun_deliveries *next_job(const char *topic)
{
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.wait_ms = 5000;
    rukun_deliveries *taken = NULL;
    must(rukun_queue_consume(&taken, client, topic, &opts, &err));
    return taken;
}

static void jobs(uint64_t before)
{
    /* A message with headers, a unique key and a fence; it is released, and rejected with a
     * reason. */
    const char *topic = name_of("jobs/");
    const rukun_header headers[] = {{"trace", "ab"}, {NULL, NULL}};
    rukun_message message = {"1", 1, RUKUN_JSON};
    char first_id[RUKUN_ID_SIZE], again[RUKUN_ID_SIZE];
    rukun_publish_opts opts;
    rukun_publish_opts_init(&opts);
    opts.headers = headers;
    opts.unique = "one";
    opts.fence = before;
    must(rukun_queue_publish(client, topic, &message, &opts, first_id, &err));
    rukun_publish_opts_init(&opts);
    opts.unique = "one";
    must(rukun_queue_publish(client, topic, &message, &opts, again, &err));
    printf("unique: %s\n", strcmp(first_id, again) == 0 ? "same" : "other");
    rukun_publish_opts_init(&opts);
    opts.fence = before - 1;
    printf("old fence: %s\n", rukun_status_name(rukun_queue_publish(client, topic, &message,
                                                                    &opts, NULL, &err)));
    rukun_deliveries *job = next_job(topic);
    must(rukun_queue_return(client, rukun_delivery_id(job, 0), &err));
    rukun_deliveries_free(job);
    job = next_job(topic);
    printf("headers: %s\n", rukun_delivery_header_value(job, 0, 0));
    must(rukun_queue_reject(client, rukun_delivery_id(job, 0), "no such address", &err));
    rukun_deliveries_free(job);
    char request[600];
    (void)snprintf(request, sizeof(request), "{\"topic\":\"%s\"}", topic);
    rukun_text *stats = NULL;
    must(rukun_call(&stats, client, "queue.stats", request, &err));
    const char *dead = strstr(rukun_text_data(stats), "\"dead\":");
    printf("delivered: %.1s dead\n", dead != NULL ? dead + 7 : "?");
    rukun_text_free(stats);
}

static void elected(void)
{
    /* An election, and a hand-over to one who came late. */
    rukun_lock_opts opts = opts_with(5000);
    rukun_lock *lead = NULL;
    char leader[RUKUN_LEADER_SIZE];
    must(rukun_election_campaign(&lead, client, name_of("boss/"), "one", &opts, &err));
    must(rukun_election_leader(client, name_of("boss/"), leader, NULL, &err));
    printf("leader: %s\n", leader);
    const char *why = rukun_status_name(rukun_election_resign(lead, "nobody", &err));
    printf("no heir: %s %s\n", why, state(lead));
    must(rukun_election_resign(lead, NULL, &err));
    printf("resigned: %s\n", state(lead));
    rukun_lock_free(lead);
}

static void frozen(void)
{
    /* The leader stands still: the others go on without it. */
    rukun_lock_opts opts = opts_with(5000);
    until("freeze the leader");
    rukun_lock *lock = take(name_of("else/"), &opts);
    printf("while it stands still: %s\n", state(lock));
    rukun_lock_free(lock);
    until("let it go on");
}

static void kept(void)
{
    /* The leader is killed: who holds a lock keeps it, under the same fence. */
    rukun_lock_opts opts = opts_with(5000), at_once = opts_with(0);
    rukun_lock *lock = take(name_of("kept/"), &opts);
    until("kill the leader");
    const char *why = refusal(name_of("kept/"), &at_once);
    printf("after the leader's end: %s %s\n", why, state(lock));
    must(rukun_lock_release(lock, &err));
    printf("released: %s\n", state(lock));
    rukun_lock_free(lock);
}

int main(int count, char **words)
{
    if (count != 3) return 2;
    suffix = words[2];
    rukun_error_init(&err);
    rukun_options options;
    rukun_options_init(&options);
    options.endpoints = words[1];
    options.name = "story";
    options.session_ttl_ms = 20000; /* no lock is in jeopardy during a failover */
    must(rukun_client_open(&client, &options, &err));
    semaphores();
    several();
    reentrant();
    leased();
    lost();
    uint64_t before = 0;
    upgraded(&before);
    jobs(before);
    elected();
    frozen();
    kept();
    rukun_client_free(client);
    return 0;
}
