/* The timers of the node's index of cache keys, against a fake Redis. */
#include "client_world.h"

#include "redis/caches/caches_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>
#include <event2/event.h>

enum { LIFETIME_MS = 600000, BARRIER_TIMEOUT_MS = 3000 };

struct node {
    struct world world;
    struct rk_redis_caches *caches;
    struct fake_link *listener;
    bool has_expired; /* the only entry */
    bool loses_barriers;
    uint32_t scans, barriers, deletes, requests, replies, ups;
};

static void deliver(struct node *node, const char *message)
{
    char push[256];
    (void)snprintf(push, sizeof(push),
                   "*3\r\n$7\r\nmessage\r\n$13\r\ncache:cluster\r\n$%zu\r\n%s\r\n",
                   strlen(message), message);
    fake_write(node->listener, push);
}

static void answer(struct fake_link *link, const char *text)
{
    struct node *node = RK_CONTAINER(link->fake->context, struct node, world);
    const char *barrier = strstr(text, "{\"op\":\"barrier\"");
    if (strncmp(text, "SUBSCRIBE ", 10) == 0) {
        node->listener = link;
        fake_write(link, "*3\r\n$9\r\nsubscribe\r\n$13\r\ncache:cluster\r\n:1\r\n");
    } else if (strncmp(text, "SCAN ", 5) == 0) {
        node->scans++;
        fake_write(link, node->has_expired ? "*2\r\n$1\r\n0\r\n*0\r\n"
                                           : "*2\r\n$1\r\n0\r\n*1\r\n$9\r\ncache:{k}\r\n");
    } else if (strncmp(text, "PUBLISH cache:cluster ", 22) == 0) {
        fake_write(link, ":1\r\n");
        deliver(node, text + 22);
    } else if (barrier != NULL) {
        node->barriers++;
        fake_write(link, ":0\r\n");
        if (!node->loses_barriers) deliver(node, barrier);
    } else if (strstr(text, "cache:{k}:fill") != NULL) {
        node->deletes++;
        fake_write(link, "*3\r\n$2\r\nok\r\n:5\r\n:1\r\n");
    } else {
        fake_write(link, "*0\r\n");
    }
}

static void on_reply(void *context, uint64_t number, const struct rk_reply *reply)
{
    (void)number;
    assert_int_equal(reply->status, RK_OK);
    ((struct node *)context)->replies++;
}

static void on_log(void *context, enum rk_redis_level level, const char *text)
{
    (void)context;
    (void)level;
    (void)text;
}

static void on_hears(void *context, bool is_up)
{
    ((struct node *)context)->ups += is_up;
}

static bool is_not(void *context)
{
    return context == NULL;
}

static uint32_t group_of(void *context, struct rk_slice key)
{
    (void)context;
    (void)key;
    return 1;
}

static int node_init(void **state)
{
    static struct node node;
    memset(&node, 0, sizeof(node));
    world_init(&node.world, "redis", "", answer);
    const struct rk_redis_caches_options options = {
        .struct_size = sizeof(options),
        .base = node.world.base,
        .redis = node.world.redis,
        .prefix = "",
        .node = "n",
        .index_bytes = 1 << 20,
        .io = {.context = &node,
               .reply = on_reply,
               .group = group_of,
               .leads = is_not,
               .log = on_log,
               .hears = on_hears},
    };
    assert_int_equal(rk_redis_caches_new(&node.caches, &options), RK_OK);
    turn_until(&node.world, &node.ups, 1);
    turn_until(&node.world, &node.world.servers, 1);
    rk_redis_caches_history(node.caches, 7);
    while (!node.caches->is_live)
        assert_int_equal(event_base_loop(node.world.base, EVLOOP_ONCE), 0);
    *state = &node;
    return 0;
}

static int node_fini(void **state)
{
    struct node *node = *state;
    rk_redis_caches_free(node->caches);
    world_fini(&node->world);
    return 0;
}

static void invalidate_begin(struct node *node)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_CACHE_INVALIDATE);
    rk_redis_caches_call(node->caches, ++node->requests, &request, 20000);
}

static void invalidate(struct node *node)
{
    invalidate_begin(node);
    turn_until(&node->world, &node->replies, node->requests);
}

static void let_pass(struct node *node, uint64_t time_ms)
{
    rk_caches_index_run(node->caches, rk_redis_caches_now() + time_ms);
}

/* The second request loads it. The counters then start from 0. */
static void load(struct node *node)
{
    invalidate(node);
    assert_int_equal(rk_caches_index_size(node->caches), 0);
    invalidate(node);
    assert_int_not_equal(rk_caches_index_size(node->caches), 0);
    while (node->caches->index.barrier.open_count != 0)
        assert_int_equal(event_base_loop(node->world.base, EVLOOP_ONCE), 0);
    node->scans = node->barriers = node->deletes = 0;
}

static void test_an_unused_index_is_freed(void **state)
{
    struct node *node = *state;
    load(node);
    let_pass(node, LIFETIME_MS / 2);
    assert_int_not_equal(rk_caches_index_size(node->caches), 0);
    let_pass(node, LIFETIME_MS);
    assert_int_equal(rk_caches_index_size(node->caches), 0);
}

static void test_an_index_in_use_is_replaced_without_its_expired_keys(void **state)
{
    struct node *node = *state;
    load(node);
    invalidate(node);
    assert_int_equal(node->scans, 0);
    assert_int_equal(node->deletes, 1);
    node->has_expired = true;
    let_pass(node, LIFETIME_MS);
    turn_until(&node->world, &node->scans, 1);
    invalidate(node);
    assert_int_equal(node->scans, 1);
    assert_int_equal(node->deletes, 1);
}

static void test_requests_share_a_scan_if_their_barrier_is_lost(void **state)
{
    struct node *node = *state;
    load(node);
    node->loses_barriers = true;
    for (int i = 0; i < 10; i++)
        invalidate_begin(node);
    turn_until(&node->world, &node->barriers, 1);
    assert_int_equal(node->deletes, 0);
    let_pass(node, BARRIER_TIMEOUT_MS);
    turn_until(&node->world, &node->replies, node->requests);
    assert_true(node->scans <= 2); /* one of them may have lost its patience */
    assert_int_equal(node->deletes, 10);
}

static void test_a_request_scans_if_its_barrier_is_late(void **state)
{
    struct node *node = *state;
    load(node);
    node->loses_barriers = true;
    invalidate_begin(node);
    turn_until(&node->world, &node->replies, node->requests);
    assert_int_equal(node->scans, 1);
    assert_int_equal(node->deletes, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, node_init, node_fini)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_an_unused_index_is_freed),
        TEST(test_an_index_in_use_is_replaced_without_its_expired_keys),
        TEST(test_requests_share_a_scan_if_their_barrier_is_lost),
        TEST(test_a_request_scans_if_its_barrier_is_late),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
