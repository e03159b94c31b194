/* Memory and disk that fill: the fullest member that is up decides what is taken. */
#include "host/driver/host_internal.h"
#include "host/shard/shard_internal.h"
#include "cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct cluster *cluster;

static int setup(void **state)
{
    (void)state;
    cluster = cluster_new((struct cluster_options){.nodes = 3, .groups = 3});
    cluster_settle(cluster, 5000);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_free(cluster);
    return 0;
}

/* Others hear of it within a step or two. */
static void set_level(uint32_t node, enum rk_host_room room, enum rk_host_level level)
{
    rk_host_set_level(cluster->nodes[node].host, room, level);
    cluster_run(cluster, 20);
}

static const struct rk_reply *publish(uint32_t node, uint32_t topic)
{
    char text[64];
    snprintf(text, sizeof(text), "{\"topic\":\"t%u\",\"data\":1}", topic);
    return cluster_ask(cluster, node, RK_OP_QUEUE_PUBLISH, text);
}

/* Topics of all groups, so that every node leads some of them. */
static void all_publish(enum rk_status status)
{
    for (uint32_t topic = 0; topic < 12; topic++)
        assert_int_equal(publish(topic % 3, topic)->status, status);
}

static enum rk_status acquire(const char *resource)
{
    char text[96];
    snprintf(text, sizeof(text), "{\"resource\":\"%s\",\"owner\":\"o\"}", resource);
    return cluster_ask(cluster, 0, RK_OP_LOCK_ACQUIRE, text)->status;
}

static void test_one_full_member_stops_all_producers(void **state)
{
    (void)state;
    all_publish(RK_OK);
    for (uint32_t node = 0; node < 3; node++) {
        char named[32];
        set_level(node, RK_ROOM_MEMORY, RK_LEVEL_HIGH);
        all_publish(RK_EFULL);
        const struct rk_reply *reply = publish((node + 1) % 3, 1);
        snprintf(named, sizeof(named), "node n%u is near", node + 1);
        assert_non_null(strstr(reply->text, named));
        assert_non_null(strstr(reply->text, "memory-bytes"));
        assert_int_equal(reply->outcome, RK_OUTCOME_NOT_DONE);
        assert_true(reply->retry_after_ms > 0);
        set_level(node, RK_ROOM_MEMORY, RK_LEVEL_CALM);
        all_publish(RK_OK);
    }
}

/* A full disk looks the same, but for the bound that is named. */
static void test_disk_and_memory(void **state)
{
    (void)state;
    set_level(2, RK_ROOM_DISK, RK_LEVEL_FULL);
    all_publish(RK_EFULL);
    assert_non_null(
        strstr(publish(0, 1)->text, "node n3 is low on disk space (--disk-reserve-bytes"));
    set_level(2, RK_ROOM_MEMORY, RK_LEVEL_FULL);
    set_level(2, RK_ROOM_DISK, RK_LEVEL_CALM);
    all_publish(RK_EFULL);
    set_level(2, RK_ROOM_MEMORY, RK_LEVEL_CALM);
    all_publish(RK_OK);
}

/* Locks go on while messages stand at the bound; what frees room goes on always. */
static void test_what_goes_on(void **state)
{
    (void)state;
    all_publish(RK_OK);
    assert_int_equal(acquire("before"), RK_OK);
    set_level(1, RK_ROOM_MEMORY, RK_LEVEL_HIGH);
    assert_int_equal(acquire("high"), RK_OK);
    assert_int_equal(
        cluster_ask(cluster, 0, RK_OP_CACHE_PUT, "{\"k\":\"a\",\"v\":1}")->status,
        RK_EFULL);
    set_level(1, RK_ROOM_MEMORY, RK_LEVEL_FULL);
    assert_int_equal(acquire("full"), RK_EFULL);
    assert_int_equal(cluster_ask(cluster, 0, RK_OP_LOCK_RELEASE,
                                 "{\"resource\":\"high\",\"owner\":\"o\"}")
                         ->status,
                     RK_OK);
    for (uint32_t topic = 0; topic < 12; topic++) {
        char text[256];
        snprintf(text, sizeof(text), "{\"topic\":\"t%u\"}", topic);
        const struct rk_reply *reply =
            cluster_ask(cluster, topic % 3, RK_OP_QUEUE_CONSUME, text);
        assert_int_equal(reply->status, RK_OK);
        assert_int_equal(reply->message_count, 1);
        snprintf(text, sizeof(text), "{\"id\":\"%.*s\"}", (int)reply->messages[0].id.size,
                 (const char *)reply->messages[0].id.data);
        assert_int_equal(cluster_ask(cluster, 0, RK_OP_QUEUE_ACK, text)->status, RK_OK);
    }
}

/* Nobody waits for one that is down, and one that comes back tells anew. */
static void test_a_member_that_is_down(void **state)
{
    (void)state;
    set_level(2, RK_ROOM_MEMORY, RK_LEVEL_HIGH);
    all_publish(RK_EFULL);
    cluster_kill(cluster, 2, RK_MEMFS_CRASH_LOSE_ALL);
    cluster_run(cluster, 1500);
    cluster_settle(cluster, 5000);
    for (uint32_t topic = 0; topic < 12; topic++)
        assert_int_equal(publish(topic % 2, topic)->status, RK_OK);
    cluster_start(cluster, 2);
    cluster_settle(cluster, 5000);
    all_publish(RK_OK);
    set_level(2, RK_ROOM_MEMORY, RK_LEVEL_HIGH);
    all_publish(RK_EFULL);
}

/* One that was away when it was told hears it when it comes. */
static void test_told_to_who_comes(void **state)
{
    (void)state;
    cluster_kill(cluster, 0, RK_MEMFS_CRASH_LOSE_ALL);
    cluster_run(cluster, 1500);
    set_level(1, RK_ROOM_MEMORY, RK_LEVEL_HIGH);
    cluster_start(cluster, 0);
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 10000); /* leaders go back to where they are dealt to */
    all_publish(RK_EFULL);
}

static struct rk_cache_stats stats_of_caches(void)
{
    return *cluster_ask(cluster, 0, RK_OP_CACHE_STATS, "{}")->cache_stats;
}

/* The one that is fullest decides, and a calm one not. */
static void test_caches_give_way(void **state)
{
    (void)state;
    enum { VALUE = 4000, COUNT = 500 };
    uint64_t figures[RK_FIGURE_COUNT] = {0};
    char text[VALUE + 64], value[VALUE + 1];
    memset(value, 'v', VALUE);
    value[VALUE] = '\0';
    for (int i = 0; i < COUNT; i++) {
        snprintf(text, sizeof(text), "{\"k\":\"k%d\",\"v\":\"%s\"}", i, value);
        assert_int_equal(cluster_ask(cluster, i % 3, RK_OP_CACHE_PUT, text)->status, RK_OK);
    }
    figures[RK_FIGURE_MEMORY_BOUND] = 4000000;
    figures[RK_FIGURE_MEMORY_USED] = 2800000;
    rk_host_set_figures(cluster->nodes[1].host, figures);
    cluster_run(cluster, 5000);
    assert_int_equal(stats_of_caches().entries, COUNT);

    figures[RK_FIGURE_MEMORY_USED] = 3000000;
    rk_host_set_figures(cluster->nodes[1].host, figures);
    cluster_run(cluster, 60000);
    struct rk_cache_stats stats = stats_of_caches();
    assert_int_equal(stats.entries + stats.evicted, COUNT);
    assert_in_range(stats.bytes, 1, 4000000 / 64);
}

static void test_levels_do_not_flap(void **state)
{
    (void)state;
    enum rk_host_level level = RK_LEVEL_CALM;
    const struct {
        uint64_t used;
        enum rk_host_level level;
    } steps[] = {
        {0, RK_LEVEL_CALM},   {799, RK_LEVEL_CALM}, {800, RK_LEVEL_HIGH},
        {751, RK_LEVEL_HIGH}, {749, RK_LEVEL_CALM}, {799, RK_LEVEL_CALM},
        {899, RK_LEVEL_HIGH}, {900, RK_LEVEL_FULL}, {851, RK_LEVEL_FULL},
        {849, RK_LEVEL_HIGH}, {899, RK_LEVEL_HIGH}, {5000, RK_LEVEL_FULL},
        {749, RK_LEVEL_CALM},
    };
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        level = rk_host_level_of(level, steps[i].used, 1000);
        assert_int_equal(level, steps[i].level);
    }
}

static void set_percent(uint32_t node, uint64_t percent)
{
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = percent << 20, [RK_FIGURE_MEMORY_BOUND] = 100 << 20};
    rk_host_set_figures(cluster->nodes[node].host, figures);
    cluster_run(cluster, 20);
}

static uint64_t start_put(void)
{
    return cluster_call(cluster, 0, RK_OP_CACHE_PUT, "{\"k\":\"new\",\"v\":1}");
}

/* About 3 MB. */
static void fill_caches(void)
{
    enum { VALUE = 4000, COUNT = 750 };
    char text[VALUE + 64];
    cluster_run(cluster, 2000); /* the newest machine version */
    for (int i = 0; i < COUNT; i++) {
        snprintf(text, sizeof(text), "{\"k\":\"k%d\",\"v\":\"%0*d\"}", i, VALUE, 0);
        assert_int_equal(cluster_ask(cluster, 0, RK_OP_CACHE_PUT, text)->status, RK_OK);
    }
}

static void report_use(uint64_t bound, uint64_t percent)
{
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = bound / 100 * percent, [RK_FIGURE_MEMORY_BOUND] = bound};
    rk_host_set_figures(cluster->nodes[1].host, figures);
    set_level(1, RK_ROOM_MEMORY,
              rk_host_level_of(RK_LEVEL_CALM, figures[RK_FIGURE_MEMORY_USED], bound));
}

static void test_cache_writes_wait_for_evictions(void **state)
{
    (void)state;
    fill_caches();
    report_use(4000000, 76);
    uint64_t put = start_put();
    assert_int_equal(publish(0, 0)->status, RK_OK);
    cluster_run(cluster, 50);
    assert_false(cluster_has_answer(cluster, put));
    report_use(4000000, 73);
    assert_int_equal(cluster_answer(cluster, put, 100)->status, RK_OK);
}

static void test_no_write_is_rejected_while_caches_can_evict(void **state)
{
    (void)state;
    fill_caches();
    report_use(4000000, 91);
    const uint64_t calls[] = {
        cluster_call(cluster, 0, RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"data\":1}"),
        cluster_call(cluster, 2, RK_OP_LOCK_ACQUIRE,
                     "{\"resource\":\"r\",\"owner\":\"o\"}"),
        start_put()};
    cluster_run(cluster, 300);
    report_use(4000000, 70);
    for (int i = 0; i < 3; i++)
        assert_int_equal(cluster_answer(cluster, calls[i], 100)->status, RK_OK);

    /* Memory that evictions do not free: the wait ends, and later writes do not wait. */
    report_use(4000000, 85);
    assert_int_equal(publish(0, 0)->status, RK_EFULL);
    uint64_t began_ms = cluster->now_ms;
    assert_int_equal(publish(0, 0)->status, RK_EFULL);
    assert_true(cluster->now_ms - began_ms < 50);
}

/* The write alone would take the memory from below the evictions to above the ceiling. */
static void test_a_large_write_displaces_cache_entries(void **state)
{
    (void)state;
    enum { SIZE = 200000 };
    static char text[SIZE + 64];
    fill_caches();
    uint64_t before = stats_of_caches().bytes;
    report_use(4000000, 70);
    cluster_run(cluster, 100); /* until the next check for evictions */
    snprintf(text, sizeof(text), "{\"topic\":\"t\",\"data\":\"%0*d\"}", SIZE, 0);
    uint64_t call = cluster_call(cluster, 0, RK_OP_QUEUE_PUBLISH, text);
    cluster_run(cluster, 200);
    assert_false(cluster_has_answer(cluster, call));
    assert_true(stats_of_caches().bytes < before - SIZE);
    report_use(4000000, 60);
    assert_int_equal(cluster_answer(cluster, call, 100)->status, RK_OK);
}

static void test_waiting_writes_keep_their_order(void **state)
{
    (void)state;
    fill_caches();
    report_use(4000000, 76);
    uint64_t put = start_put();
    uint64_t removal = cluster_call(cluster, 0, RK_OP_CACHE_DELETE, "{\"k\":\"new\"}");
    cluster_run(cluster, 50);
    assert_false(cluster_has_answer(cluster, put));
    report_use(4000000, 50);
    assert_int_equal(cluster_answer(cluster, put, 100)->status, RK_OK);
    assert_int_equal(cluster_answer(cluster, removal, 100)->status, RK_OK);
    assert_false(cluster_ask(cluster, 0, RK_OP_CACHE_GET, "{\"k\":\"new\"}")->found);
}

static void test_a_write_that_adds_nothing_is_accepted(void **state)
{
    (void)state;
    const char *put = "{\"k\":\"a\",\"v\":1}";
    assert_int_equal(cluster_ask(cluster, 0, RK_OP_CACHE_PUT, put)->status, RK_OK);
    set_level(1, RK_ROOM_MEMORY, RK_LEVEL_FULL);
    assert_int_equal(cluster_ask(cluster, 0, RK_OP_CACHE_PUT, put)->status, RK_OK);
    assert_int_equal(cluster_answer(cluster, start_put(), 5000)->status, RK_EFULL);
}

/* key: NULL, or that of a caller whose answer is kept. */
static const struct rk_reply *consume(const char *key)
{
    struct rk_request *request = cluster_request(
        cluster, RK_OP_QUEUE_CONSUME, "{\"topic\":\"t0\",\"visibility_ms\":600000}");
    if (key != NULL) {
        request->client = rk_slice_of_string(key);
        request->seq = 1;
        request->is_kept = true;
    }
    return cluster_answer(cluster, cluster_send(cluster, 0, request), 5000);
}

static void reject(const struct rk_reply *taken)
{
    char text[256];
    snprintf(text, sizeof(text), "{\"id\":\"%.*s\",\"dead\":true,\"reason\":\"why\"}",
             (int)taken->messages[0].id.size, (const char *)taken->messages[0].id.data);
    assert_int_equal(cluster_ask(cluster, 0, RK_OP_QUEUE_NACK, text)->status, RK_OK);
}

/* As after a start with a lower bound. */
static void test_a_backlog_beyond_the_bound_can_be_taken(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++)
        assert_int_equal(publish(0, 0)->status, RK_OK);
    set_level(1, RK_ROOM_MEMORY, RK_LEVEL_FULL);
    set_percent(1, 150);
    assert_int_equal(consume("key")->message_count, 1);
    assert_int_equal(consume(NULL)->message_count, 1);
}

/* Messages in flight, of 100 KB each. */
static void fill_topic(const char *topic, int count)
{
    enum { SIZE = 100000 };
    static char text[SIZE + 64];
    for (int i = 0; i < count; i++) {
        snprintf(text, sizeof(text), "{\"topic\":\"%s\",\"data\":\"%0*d\"}", topic, SIZE,
                 0);
        assert_int_equal(cluster_ask(cluster, 0, RK_OP_QUEUE_PUBLISH, text)->status, RK_OK);
        snprintf(text, sizeof(text), "{\"topic\":\"%s\"}", topic);
        assert_int_equal(cluster_ask(cluster, 0, RK_OP_QUEUE_CONSUME, text)->message_count,
                         1);
    }
}

static void test_a_nack_loses_its_reason_rather_than_fail(void **state)
{
    (void)state;
    cluster_run(cluster, 3000); /* the newest machine version */
    fill_topic("other", 40);
    for (uint32_t percent = RK_NEAR_FULL - 1; percent <= RK_NEAR_FULL; percent++) {
        set_percent(1, 50);
        assert_int_equal(publish(0, 0)->status, RK_OK);
        set_percent(1, percent);
        reject(consume(NULL));
    }
    const struct rk_reply *dead =
        cluster_ask(cluster, 0, RK_OP_QUEUE_PEEK, "{\"topic\":\"t0\",\"dead\":true}");
    assert_int_equal(dead->message_count, 2);
    assert_int_equal(dead->messages[0].headers.count, 1);
    assert_int_equal(dead->messages[1].headers.count, 0);
}

/* The followers commit the entries meanwhile, so nothing else slows the leader down. */
static void test_a_leader_with_a_hung_disk_stops_proposing(void **state)
{
    (void)state;
    enum { SIZE = 20000, LIMIT = 4000000, WRITES = 60 };
    static char text[SIZE + 64];
    uint64_t call = 0;
    cluster_run(cluster, 3000);
    report_use(LIMIT, 10);
    uint32_t group = publish(0, 0)->position_group;
    struct node *leader = &cluster->nodes[cluster_leader(cluster, group)];
    snprintf(text, sizeof(text), "{\"topic\":\"t0\",\"data\":\"%0*d\"}", SIZE, 0);
    for (int i = 0; i < WRITES; i++) {
        call = cluster_call(cluster, 0, RK_OP_QUEUE_PUBLISH, text);
        for (int step = 0; step < 6; step++) {
            cluster_step(cluster);
            leader->batch_done_ms = cluster->now_ms + 2;
        }
    }
    assert_in_range(rk_shard_unwritten_bytes(leader->host->shard), LIMIT / 64, LIMIT / 16);
    assert_int_equal(cluster_answer(cluster, call, 2000)->status, RK_OK);
}

/* Each write is a batch of its own, so each extends the log's index. */
static void write_without_adding_data(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char resource[16];
        snprintf(resource, sizeof(resource), "r%u", i % 12);
        assert_int_equal(acquire(resource), RK_OK);
    }
}

static uint64_t log_entries(uint32_t node)
{
    struct rk_host_status status;
    uint64_t count = 0;
    rk_host_status(cluster->nodes[node].host, &status);
    for (uint32_t id = 0; id <= cluster->groups; id++)
        count += status.groups[id].last_index + 1 - status.groups[id].first_index;
    return count;
}

static void test_the_log_stays_short_while_memory_is_short(void **state)
{
    (void)state;
    enum { WRITES = 2000, SHARE_ENTRIES = 300 }; /* whose index fills 1/64 of the limit */
    cluster = cluster_new(
        (struct cluster_options){.nodes = 3, .groups = 3, .memory_bytes = 1 << 20});
    cluster_settle(cluster, 5000);
    set_level(0, RK_ROOM_MEMORY, RK_LEVEL_HIGH);
    for (uint32_t done = 0; done < WRITES; done += 100) {
        write_without_adding_data(100);
        assert_in_range(log_entries(0), SHARE_ENTRIES / 8, 2 * SHARE_ENTRIES);
    }
    assert_in_range(rk_host_metrics(cluster->nodes[0].host)->snapshots, 1, WRITES / 100);
    assert_true(log_entries(1) >= WRITES);
    assert_int_equal(rk_host_metrics(cluster->nodes[1].host)->snapshots, 0);

    set_level(1, RK_ROOM_MEMORY, RK_LEVEL_HIGH);
    cluster_run(cluster, 500);
    assert_true(log_entries(1) < WRITES / 2);
    assert_int_equal(rk_host_metrics(cluster->nodes[0].host)->snapshot_bytes_sent, 0);

    cluster_kill(cluster, 0, RK_MEMFS_CRASH_LOSE_ALL);
    cluster_start(cluster, 0);
    cluster_settle(cluster, 5000);
    cluster_run(cluster, 500);
    cluster_check_equal(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_one_full_member_stops_all_producers, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_disk_and_memory, setup, teardown),
        cmocka_unit_test_setup_teardown(test_what_goes_on, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_member_that_is_down, setup, teardown),
        cmocka_unit_test_setup_teardown(test_told_to_who_comes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_caches_give_way, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_leader_with_a_hung_disk_stops_proposing,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_backlog_beyond_the_bound_can_be_taken, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_cache_writes_wait_for_evictions, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_no_write_is_rejected_while_caches_can_evict,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_large_write_displaces_cache_entries, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_waiting_writes_keep_their_order, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_write_that_adds_nothing_is_accepted, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_nack_loses_its_reason_rather_than_fail,
                                        setup, teardown),
        cmocka_unit_test_teardown(test_the_log_stays_short_while_memory_is_short, teardown),
        cmocka_unit_test(test_levels_do_not_flap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
