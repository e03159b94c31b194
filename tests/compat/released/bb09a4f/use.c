/* The functions and options that librukun gained up to bb09a4f, used as programs use them.
 *
 *     cc use.c -lrukun -o use && ./use        at RUKUN_ENDPOINTS
 *
 * It is to compile with the headers of now, and, compiled with -Iinclude, to run with the
 * library of now. Options stand before a guard, which a library with larger structs must
 * neither read as options nor write to. */
#include <rukun.h>
#include <rukun/async.h>

#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PATIENCE_MS = 60000, PAUSE_MS = 10 };

#define CHECK(is_so)       check(#is_so, __LINE__, is_so)
#define DONE(call)         CHECK((call) == RUKUN_OK)
#define SAME(text, wanted) CHECK(is_same(text, wanted))
#define GUARDED(type, name)                                                                \
    struct {                                                                               \
        type it;                                                                           \
        unsigned char guard[128];                                                          \
    }(name);                                                                               \
    memset(&(name), 0xA5, sizeof(name))
#define SOON(is_so)                                                                        \
    do {                                                                                   \
        int is_true = 0;                                                                   \
        for (int ms = 0; ms < PATIENCE_MS && !(is_true = (is_so)); ms += PAUSE_MS)         \
            (void)poll(NULL, 0, PAUSE_MS);                                                 \
        check(#is_so, __LINE__, is_true);                                                  \
    } while (0)

static rukun_error err;
static rukun_client *client, *other;
static rukun_completions *queue;
static int count, broken;
static char stem[64];
static const rukun_message one = {"1", 1, RUKUN_JSON}, two = {"2", 1, RUKUN_JSON};

static int check(const char *what, int line, int is_so)
{
    count++;
    if (is_so) return 1;
    broken++;
    printf("BROKEN use.c:%d %s (last error: %s: %s)\n", line, what,
           rukun_status_name(err.code), err.message);
    (void)fflush(stdout);
    return 0;
}

static int is_same(const char *text, const char *wanted)
{
    return text != NULL && strcmp(text, wanted) == 0;
}

static const char *name(const char *text)
{
    static char names[8][256];
    static unsigned next;
    char *out = names[next++ % 8];
    (void)snprintf(out, sizeof(names[0]), "%s/%s", stem, text);
    return out;
}

/* Whether the answer of an operation for one name has that part. */
static int answers(const char *operation, const char *field, const char *text,
                   const char *part)
{
    char request[512];
    rukun_text *answer = NULL;
    (void)snprintf(request, sizeof(request), "{\"%s\":\"%s\"}", field, text);
    if (rukun_call(&answer, other, operation, request, &err) != RUKUN_OK) return 0;
    int has = strstr(rukun_text_data(answer), part) != NULL;
    rukun_text_free(answer);
    return has;
}

static void note_loss(void *context, const rukun_lock *lock)
{
    atomic_store((_Atomic uint64_t *)context, rukun_lock_fence(lock));
}

static void locks(void)
{
    rukun_lock *a = NULL, *b = NULL, *c = NULL;
    GUARDED(rukun_lock_opts, opts);
    rukun_lock_opts_init(&opts.it);
    opts.it.wait_ms = 0;
    opts.it.limit = 2;
    DONE(rukun_lock_acquire(&a, client, name("permits"), &opts.it, &err));
    DONE(rukun_lock_acquire(&b, other, name("permits"), &opts.it, &err));
    CHECK(rukun_lock_acquire(&c, other, name("permits"), &opts.it, &err) == RUKUN_EHELD);
    rukun_lock_free(a);
    rukun_lock_free(b);

    opts.it.limit = 0;
    opts.it.reentrant = 1;
    DONE(rukun_lock_acquire(&a, client, name("again"), &opts.it, &err));
    DONE(rukun_lock_acquire(&b, client, name("again"), &opts.it, &err));
    DONE(rukun_lock_release(b, &err));
    CHECK(rukun_lock_acquire(&c, other, name("again"), &opts.it, &err) == RUKUN_EHELD);
    rukun_lock_free(a);
    rukun_lock_free(b);

    opts.it.reentrant = 0;
    const rukun_resource both[] = {{name("in"), RUKUN_EXCLUSIVE},
                                   {name("out"), RUKUN_SHARED}};
    DONE(rukun_lock_acquire_many(&a, client, both, 2, &opts.it, &err));
    opts.it.mode = RUKUN_SHARED;
    CHECK(rukun_lock_acquire(&c, other, name("in"), &opts.it, &err) == RUKUN_EHELD);
    DONE(rukun_lock_acquire(&b, other, name("out"), &opts.it, &err));
    uint64_t fence = rukun_lock_fence(b);
    CHECK(rukun_lock_upgrade(b, 0, &err) == RUKUN_EHELD);
    DONE(rukun_lock_release(a, &err));
    DONE(rukun_lock_upgrade(b, PATIENCE_MS, &err));
    CHECK(rukun_lock_fence(b) > fence);
    rukun_lock_free(a);
    rukun_lock_free(b);

    _Atomic uint64_t lost = 0;
    rukun_lock_opts_init(&opts.it);
    opts.it.lease_ms = 60000;
    opts.it.on_lost = note_loss;
    opts.it.context = (void *)&lost;
    DONE(rukun_lock_acquire(&a, client, name("lost"), &opts.it, &err));
    DONE(rukun_lock_extend(a, 600000, &err));
    CHECK(rukun_lock_left_ms(a) > 60000);
    CHECK(answers("lock.break", "resource", name("lost"), "true"));
    SOON(atomic_load(&lost) == rukun_lock_fence(a));
    CHECK(rukun_lock_check(a, &err) == RUKUN_ELOST);
    rukun_lock_free(a);
}

static void elections(void)
{
    rukun_lock *leadership = NULL;
    char leader[RUKUN_LEADER_SIZE] = "";
    uint64_t fence = 0;
    CHECK(rukun_election_leader(other, stem, leader, &fence, &err) == RUKUN_ENOENT);
    DONE(rukun_election_campaign(&leadership, client, stem, "a:80", NULL, &err));
    DONE(rukun_election_leader(other, stem, leader, &fence, &err));
    CHECK(is_same(leader, "a:80") && fence == rukun_lock_fence(leadership));
    DONE(rukun_election_observe(other, stem, 0, PATIENCE_MS, leader, NULL, &err));
    CHECK(rukun_election_observe(other, stem, fence, 1, NULL, NULL, &err) ==
          RUKUN_ETIMEOUT);
    CHECK(rukun_election_resign(leadership, "nobody", &err) == RUKUN_ENOENT);
    DONE(rukun_election_resign(leadership, NULL, &err));
    CHECK(rukun_election_leader(other, stem, NULL, NULL, &err) == RUKUN_ENOENT);
    rukun_lock_free(leadership);
}

static void queues(void)
{
    char id[RUKUN_ID_SIZE] = "", again[RUKUN_ID_SIZE] = "";
    const rukun_header headers[] = {{"trace", "ab"}, {NULL, NULL}};
    rukun_deliveries *got = NULL;
    GUARDED(rukun_publish_opts, opts);
    GUARDED(rukun_consume_opts, take);
    rukun_consume_opts_init(&take.it);
    rukun_publish_opts_init(&opts.it);
    opts.it.headers = headers;
    opts.it.unique = "u";
    opts.it.unique_scope = RUKUN_UNIQUE_WINDOW;
    opts.it.fence = 10;
    opts.it.fence_name = stem;
    DONE(rukun_queue_publish(client, stem, &one, &opts.it, id, &err));
    DONE(rukun_queue_publish(client, stem, &two, &opts.it, again, &err));
    SAME(again, id);
    opts.it.unique = NULL;
    opts.it.deliver_at_ms = 4102444800000;
    DONE(rukun_queue_publish(client, stem, &two, &opts.it, again, &err));
    CHECK(answers("queue.job", "id", again, "\"delayed\""));
    opts.it.fence = 9;
    CHECK(rukun_queue_publish(client, stem, &two, &opts.it, NULL, &err) == RUKUN_EFENCE);

    DONE(rukun_queue_consume(&got, client, stem, &take.it, &err));
    if (!CHECK(rukun_deliveries_count(got) == 1)) return;
    SAME(rukun_delivery_header_name(got, 0, 0), "trace");
    SAME(rukun_delivery_header_value(got, 0, 0), "ab");
    CHECK(rukun_delivery_header_name(got, 0, 1) == NULL);
    DONE(rukun_queue_return(client, rukun_delivery_id(got, 0), &err));
    rukun_deliveries_free(got);
    DONE(rukun_queue_consume(&got, client, stem, &take.it, &err));
    if (!CHECK(rukun_deliveries_count(got) == 1)) return;
    DONE(rukun_queue_reject(client, rukun_delivery_id(got, 0), "never", &err));
    CHECK(answers("queue.job", "id", id, "\"never\""));
    rukun_deliveries_free(got);

    const rukun_message wrong = {"{", 1, RUKUN_JSON};
    DONE(rukun_message_check(&one, &err));
    CHECK(rukun_message_check(&wrong, &err) == RUKUN_EINVAL);
    CHECK(rukun_deadline_use(5000) == 0 && rukun_deadline_use(0) == 5000);
}

/* The call that was started has ended with that status; the caller frees it. */
static rukun_pending *ended(int line, rukun_status started, rukun_status wanted)
{
    struct pollfd fd = {rukun_completions_fd(queue), POLLIN, 0};
    rukun_pending *pending = NULL;
    while (started == RUKUN_OK && (pending = rukun_completions_next(queue)) == NULL)
        if (poll(&fd, 1, PATIENCE_MS) <= 0) break;
    if (!check("a call that was started ends as it should", line,
               pending != NULL && rukun_pending_result(pending, &err) == wanted &&
                   rukun_pending_context(pending) == stem))
        _exit(1);
    return pending;
}

#define TO           queue, stem, &err
#define ENDED(start) (rukun_pending_free(last), last = ended(__LINE__, start, RUKUN_OK))

static int is_value(rukun_value *value, const char *text)
{
    size_t size = 0;
    const void *data = value != NULL ? rukun_value_data(value, &size) : NULL;
    int is_so = data != NULL && size == strlen(text) && memcmp(data, text, size) == 0;
    rukun_value_free(value);
    return is_so;
}

static int is_near(rukun_near *near, const char *text)
{
    rukun_value *value = NULL, *copy = NULL;
    return rukun_near_get(&value, near, "k", &err) == RUKUN_OK && is_value(value, text) &&
           rukun_near_find(&copy, near, "k") && is_value(copy, text);
}

static void near_caches(void)
{
    rukun_near *near = NULL;
    rukun_value *value = NULL;
    rukun_pending *last = NULL;
    size_t places = 0;
    GUARDED(rukun_near_opts, opts);
    GUARDED(rukun_put_opts, put);
    GUARDED(rukun_near_stats, stats);
    rukun_near_opts_init(&opts.it);
    rukun_put_opts_init(&put.it);
    opts.it.bytes_max = 1 << 20;
    opts.it.stale_ms = 5000;
    if (!DONE(rukun_near_open(&near, client, stem, &opts.it, &err))) return;
    DONE(rukun_cache_put(other, stem, "k", &one, &put.it, NULL, &err));
    SOON(is_near(near, "1"));
    const volatile uint64_t *board = rukun_near_board(near, &places);
    size_t place = rukun_near_place(near, "k");
    if (!CHECK(board != NULL && place > 0 && place < places)) return;
    uint64_t mark = board[place];
    DONE(rukun_cache_put(other, stem, "k", &two, NULL, NULL, &err));
    SOON(is_near(near, "2"));
    CHECK(board[place] > mark);
    DONE(rukun_near_get(&value, near, "k", &err));
    CHECK(value != NULL && rukun_value_until(value) == UINT64_MAX);
    rukun_value_free(value);
    CHECK(is_value(rukun_pending_value(ENDED(rukun_near_get_start(NULL, near, "k", TO))),
                   "2"));
    stats.it.struct_size = sizeof(stats.it);
    rukun_near_stats_take(near, &stats.it);
    CHECK(stats.it.entries <= 1 && stats.it.hits > 0 && stats.it.misses > 0);
    CHECK(stats.guard[0] == 0xA5 && stats.guard[7] == 0xA5);
    rukun_pending_free(last);
    rukun_near_free(near);
}

static void without_blocking(void)
{
    rukun_pending *last = NULL, *waiting = NULL;
    const char *topic = name("later");
    const rukun_message both[] = {one, two};
    const rukun_resource many[] = {{"later/a", RUKUN_SHARED}, {"later/b", RUKUN_SHARED}};
    rukun_consume_opts take;
    rukun_consume_opts_init(&take);
    take.max = 3;

    rukun_lock *lock =
        rukun_pending_lock(ENDED(rukun_lock_acquire_start(NULL, client, topic, NULL, TO)));
    CHECK(lock != NULL && rukun_lock_fence(lock) > 0);
    rukun_status started = rukun_lock_acquire_start(&waiting, other, topic, NULL, TO);
    rukun_pending_cancel(waiting);
    rukun_pending_free(ended(__LINE__, started, RUKUN_ECANCELLED));
    ENDED(rukun_lock_release_start(NULL, lock, TO));
    rukun_lock_free(lock);
    ENDED(rukun_lock_acquire_many_start(NULL, client, many, 2, NULL, TO));

    ENDED(rukun_queue_publish_start(NULL, client, topic, &one, NULL, TO));
    CHECK(rukun_pending_id(last, 0)[0] != '\0' && rukun_pending_id(last, 1)[0] == '\0');
    ENDED(rukun_queue_publish_many_start(NULL, client, topic, both, 2, NULL, TO));
    CHECK(rukun_pending_id(last, 1)[0] != '\0');
    ENDED(rukun_queue_consume_start(NULL, client, topic, &take, TO));
    rukun_deliveries *got = rukun_pending_deliveries(last);
    if (!CHECK(got != NULL && rukun_deliveries_count(got) == 3)) return;
    ENDED(rukun_queue_extend_start(NULL, client, rukun_delivery_id(got, 0), 60000, TO));
    ENDED(rukun_queue_ack_start(NULL, client, rukun_delivery_id(got, 0), TO));
    ENDED(rukun_queue_nack_start(NULL, client, rukun_delivery_id(got, 1), 0, TO));
    rukun_deliveries_free(got);

    CHECK(rukun_pending_number(
              ENDED(rukun_cache_put_start(NULL, client, stem, "n", &two, NULL, TO))) > 0);
    CHECK(rukun_pending_number(
              ENDED(rukun_cache_add_start(NULL, client, stem, "n", 5, 0, 0, TO))) == 7);
    ENDED(rukun_cache_get_start(NULL, client, stem, "n", TO));
    CHECK(is_value(rukun_pending_value(last), "7"));
    CHECK(rukun_pending_number(
              ENDED(rukun_cache_delete_start(NULL, client, stem, "n", 0, TO))) == 1);
    rukun_text *text =
        rukun_pending_text(ENDED(rukun_call_start(NULL, client, "queue.top", "{}", TO)));
    CHECK(text != NULL && strstr(rukun_text_data(text), "\"topics\"") != NULL);
    rukun_text_free(text);
    rukun_pending_free(last);
}

int main(void)
{
    rukun_client *none = NULL;
    GUARDED(rukun_options, opts);
    rukun_error_init(&err);
    (void)snprintf(stem, sizeof(stem), "c-%d-%lld", (int)getpid(), (long long)time(NULL));
    rukun_options_init(&opts.it);
    if (!DONE(rukun_client_open(&client, &opts.it, &err)) ||
        !DONE(rukun_client_open(&other, NULL, &err)) ||
        !DONE(rukun_completions_new(&queue, &err)))
        return 1;
    opts.it.ca = "/no/such/authority.pem";
    CHECK(rukun_client_open(&none, &opts.it, &err) != RUKUN_OK);
    locks();
    elections();
    queues();
    near_caches();
    without_blocking();
    rukun_completions_free(queue);
    rukun_client_free(other);
    rukun_client_free(client);
    printf("%d checks, %d broken\n", count, broken);
    return broken != 0;
}
