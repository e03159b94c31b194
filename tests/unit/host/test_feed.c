/* The events that a node keeps for those who are told of them. */
#include "cluster.h"

#include "base/alloc.h"
#include "host/feed.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void put(struct rk_feed *feed, uint64_t index, uint32_t ordinal)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "r%llu.%u", (unsigned long long)index, ordinal);
    struct rk_event event = {.kind = RK_EVENT_LOCK_LOST,
                             .index = index,
                             .ordinal = ordinal,
                             .resource = rk_slice_of_string(name),
                             .owner = RK_SLICE_LITERAL("o"),
                             .fence = index};
    rk_feed_put(feed, &event);
}

/* The result is valid until the next call. */
static const struct rk_event *event_at(const struct rk_feed *feed, uint64_t number)
{
    static struct rk_event event;
    return rk_feed_get(&event, feed, number) ? &event : NULL;
}

static const struct rk_event *behind(const struct rk_feed *feed, uint64_t index,
                                     uint32_t ordinal)
{
    uint64_t number = 0;
    assert_true(rk_feed_find(feed, index, ordinal, &number));
    return event_at(feed, number);
}

static void test_readers_go_on_behind_a_place(void **state)
{
    (void)state;
    struct rk_feed feed = {0};
    assert_null(behind(&feed, 3, 0));
    put(&feed, 5, 0);
    put(&feed, 5, 1);
    put(&feed, 9, 0);
    assert_true(rk_slice_is_equal(behind(&feed, 0, 0)->resource, RK_SLICE_LITERAL("r5.0")));
    assert_true(rk_slice_is_equal(behind(&feed, 5, 0)->resource, RK_SLICE_LITERAL("r5.1")));
    assert_int_equal(behind(&feed, 5, UINT32_MAX)->index, 9);
    assert_int_equal(behind(&feed, 7, UINT32_MAX)->index, 9);
    assert_null(behind(&feed, 9, 0));
    assert_null(behind(&feed, 100, 0)); /* seen at a node that is further on */
    rk_feed_fini(&feed);
}

static void test_what_is_gone_is_known_to_be_missing(void **state)
{
    (void)state;
    struct rk_feed feed = {0};
    uint64_t number = 0;
    for (uint64_t i = 1; i <= RK_FEED_EVENTS + 10; i++)
        put(&feed, i, 0);
    assert_int_equal(feed.next - feed.first, RK_FEED_EVENTS);
    assert_false(rk_feed_find(&feed, 9, UINT32_MAX, &number));
    assert_int_equal(behind(&feed, 10, 0)->index, 11);
    assert_null(event_at(&feed, 0));
    rk_feed_fini(&feed);
}

static void test_events_with_long_names_stay_within_the_memory_limit(void **state)
{
    (void)state;
    enum { MEMORY = 128 << 20, GROUPS = 9 };
    static const uint8_t name[RK_NAME_MAX];
    struct rk_event event = {.cache = rk_slice_of(name, sizeof(name)),
                             .key = rk_slice_of(name, sizeof(name))};
    struct rk_feed feed = {0};
    uint64_t number = 0;
    rk_feed_limit(&feed, MEMORY, GROUPS);
    for (event.index = 1; event.index <= RK_FEED_EVENTS; event.index++)
        rk_feed_put(&feed, &event);
    uint64_t all_groups = (feed.next - feed.first) * 2 * sizeof(name) * (GROUPS + 1);
    assert_in_range(all_groups, MEMORY / 32, MEMORY / 16);
    assert_false(rk_feed_find(&feed, 1, 0, &number));
    assert_int_equal(behind(&feed, RK_FEED_EVENTS - 1, 0)->index, RK_FEED_EVENTS);
    for (uint64_t i = 0; i < RK_FEED_EVENTS; i++)
        put(&feed, event.index + i, 0);
    assert_int_equal(feed.next - feed.first, RK_FEED_EVENTS);
    rk_feed_fini(&feed);
}

static void test_a_jump_is_seen_by_who_had_read_all(void **state)
{
    (void)state;
    struct rk_feed feed = {0};
    uint64_t number = 0;
    put(&feed, 1, 0);
    uint64_t read = feed.next;
    rk_feed_jump(&feed, 50);
    assert_true(read < feed.first);
    assert_false(rk_feed_find(&feed, 1, 0, &number));
    assert_false(rk_feed_find(&feed, 49, UINT32_MAX, &number));
    assert_null(behind(&feed, 50, UINT32_MAX));
    put(&feed, 51, 0);
    assert_int_equal(behind(&feed, 50, UINT32_MAX)->index, 51);
    rk_feed_fini(&feed);
}

static void test_without_memory_an_event_is_missing(void **state)
{
    (void)state;
    struct rk_feed feed = {0};
    uint64_t number = 0;
    put(&feed, 1, 0);
    rk_alloc_fail(0, 0);
    put(&feed, 2, 0);
    rk_alloc_fail(-1, 0);
    assert_false(rk_feed_find(&feed, 1, 0, &number));
    put(&feed, 3, 0);
    assert_int_equal(behind(&feed, 2, UINT32_MAX)->index, 3);
    rk_feed_fini(&feed);
}

/* Two rounds with different sizes, so that records are both reused and replaced. */
static void test_events_keep_all_fields_when_records_are_reused(void **state)
{
    (void)state;
    static const uint8_t text[128] = "the quick brown fox jumps over the lazy dog";
    struct rk_feed feed = {0};
    for (uint32_t i = 0; i < 2 * RK_FEED_EVENTS; i++) {
        const struct rk_event in = {.kind = RK_EVENT_INVALIDATE,
                                    .index = i + 1,
                                    .ordinal = i + 2,
                                    .fence = i + 3,
                                    .version = i + 4,
                                    .is_stored = i % 3 == 0,
                                    .owner = {text, i % 5},
                                    .session = {text + 1, 2},
                                    .resource = {text + 2, 3},
                                    .topic = {text + 3, 4},
                                    .cache = {text + 4, 5},
                                    .key = {text + 5, i % 101},
                                    .prefix = {text + 6, i % 7}};
        rk_feed_put(&feed, &in);
        const struct rk_event *out = event_at(&feed, i);
        assert_true(out->kind == in.kind && out->is_stored == in.is_stored);
        assert_true(out->index == in.index && out->ordinal == in.ordinal);
        assert_true(out->fence == in.fence && out->version == in.version);
        assert_true(rk_slice_is_equal(out->owner, in.owner));
        assert_true(rk_slice_is_equal(out->session, in.session));
        assert_true(rk_slice_is_equal(out->resource, in.resource));
        assert_true(rk_slice_is_equal(out->topic, in.topic));
        assert_true(rk_slice_is_equal(out->cache, in.cache));
        assert_true(rk_slice_is_equal(out->key, in.key));
        assert_true(rk_slice_is_equal(out->prefix, in.prefix));
    }
    rk_feed_fini(&feed);
}

static void lose(struct cluster *cluster, uint32_t node, const char *name)
{
    char text[128];
    (void)snprintf(text, sizeof(text), "{\"resource\":\"%s\",\"owner\":\"o\"}", name);
    assert_true(cluster_ask(cluster, node, RK_OP_LOCK_ACQUIRE, text)->granted);
    (void)snprintf(text, sizeof(text), "{\"resource\":\"%s\"}", name);
    assert_true(cluster_ask(cluster, node, RK_OP_LOCK_BREAK, text)->released);
}

/* Each node tells the same, also one that was away; one that came by a snapshot knows that
 * it missed something. */
static void test_all_nodes_have_the_same_events(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(
        (struct cluster_options){.nodes = 3, .groups = 1, .snapshot_bytes = 20000});
    char name[32];
    uint64_t number = 0;
    cluster_settle(cluster, 3000);
    uint32_t away = ((uint32_t)cluster_leader(cluster, 0) + 1) % 3;
    uint32_t leader = (uint32_t)cluster_leader(cluster, 0);
    lose(cluster, leader, "first");
    cluster_run(cluster, 300);
    const struct rk_event *first =
        event_at(rk_host_feed(cluster->nodes[leader].host, 0),
                 rk_host_feed(cluster->nodes[leader].host, 0)->first);
    uint64_t index = first->index, fence = first->fence;
    for (uint32_t i = 0; i < 3; i++) {
        const struct rk_feed *feed = rk_host_feed(cluster->nodes[i].host, 0);
        assert_int_equal(feed->next - feed->first, 1);
        const struct rk_event *event = event_at(feed, feed->first);
        assert_int_equal(event->index, index);
        assert_int_equal(event->fence, fence);
        assert_true(rk_slice_is_equal(event->resource, RK_SLICE_LITERAL("first")));
    }
    cluster_kill(cluster, away, RK_MEMFS_CRASH_KEEP_ALL);
    for (uint32_t i = 0; i < 400; i++) {
        (void)snprintf(name, sizeof(name), "r%u", i);
        lose(cluster, leader, name);
    }
    cluster_start(cluster, away);
    cluster_settle(cluster, 10000);
    cluster_run(cluster, 3000);
    const struct rk_feed *late = rk_host_feed(cluster->nodes[away].host, 0);
    assert_false(rk_feed_find(late, index, 0, &number));
    assert_true(
        rk_feed_find(rk_host_feed(cluster->nodes[leader].host, 0), index, 0, &number));
    lose(cluster, leader, "last");
    cluster_run(cluster, 300);
    assert_true(rk_slice_is_equal(event_at(late, late->next - 1)->resource,
                                  RK_SLICE_LITERAL("last")));
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_readers_go_on_behind_a_place),
        cmocka_unit_test(test_what_is_gone_is_known_to_be_missing),
        cmocka_unit_test(test_events_with_long_names_stay_within_the_memory_limit),
        cmocka_unit_test(test_a_jump_is_seen_by_who_had_read_all),
        cmocka_unit_test(test_events_keep_all_fields_when_records_are_reused),
        cmocka_unit_test(test_without_memory_an_event_is_missing),
        cmocka_unit_test(test_all_nodes_have_the_same_events),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
