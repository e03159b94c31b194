/* Health, and the check that keeps membership commands and stops from costing the majority.
 */
#include "load.h"

#include "host/driver/host_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { NOTICE_MS = 3500 }; /* after which every node knows of a fault */

/* n1 leads every group. */
static void begin(struct load *load, uint32_t nodes)
{
    load_open(load, nodes, 16384);
    load_ask(load, 0, RK_OP_CLUSTER_TRANSFER, "{\"to\":\"n1\"}");
    load_run(load, 300);
}

static uint64_t start(struct load *load, enum rk_op op, const char *name)
{
    char text[96];
    snprintf(text, sizeof(text), "{\"name\":\"%s\"%s}", name,
             op == RK_OP_CLUSTER_ADD ? ",\"peer\":\"127.0.0.1:7600\"" : "");
    return cluster_call(load->cluster, 0, op, text);
}

/* reason: a part of the rejection; NULL: the command is accepted. */
static void finish(struct load *load, uint64_t call, const char *reason)
{
    const struct rk_reply *reply = cluster_answer(load->cluster, call, 15000);
    if (reason == NULL ? reply->status != RK_OK
                       : reply->status != RK_EINVAL || strstr(reply->text, reason) == NULL)
        fail_msg("expected \"%s\", got %s \"%s\"", reason != NULL ? reason : "ok",
                 rk_status_text(reply->status), reply->text);
}

static void expect(struct load *load, enum rk_op op, const char *name, const char *reason)
{
    finish(load, start(load, op, name), reason);
}

static void expect_service(struct load *load)
{
    load_forget(load);
    uint32_t done = load->done;
    load_run(load, 2000);
    assert_true(load->done > done + 50);
}

static void expect_health(struct load *load, uint32_t asked, const char *name,
                          const char *health, bool is_up)
{
    struct rk_host_status status = cluster_status(load->cluster, asked);
    assert_string_equal(cluster_node(&status, name)->health, health);
    assert_int_equal(cluster_node(&status, name)->is_up, is_up);
}

/* One letter per member: y if it can be stopped, otherwise n. */
static void expect_stops(struct load *load, uint32_t asked, const char *expected)
{
    char why[RK_HOST_PROBLEM_SIZE], found[CLUSTER_NODES_MAX + 1] = "";
    for (uint32_t i = 0; i < cluster_status(load->cluster, asked).node_count; i++)
        found[i] = rk_host_can_stop(load->cluster->nodes[asked].host, i, why) ? 'y' : 'n';
    assert_string_equal(found, expected);
}

/* --- faults of n3 -------------------------------------------------------------------- */

static void kill_n3(struct load *load)
{
    cluster_kill(load->cluster, 2, RK_MEMFS_CRASH_KEEP_ALL);
    load_forget(load);
}

static void wipe_n3(struct load *load)
{
    kill_n3(load);
    cluster_wipe(load->cluster, 2);
    cluster_start(load->cluster, 2);
}

/* These cuts close no link. */
static void deafen_n3(struct load *load)
{
    load->cluster->cut[0][2] = load->cluster->cut[1][2] = true;
}

static void mute_n3(struct load *load)
{
    load->cluster->cut[2][0] = load->cluster->cut[2][1] = true;
}

static void hang_n3(struct load *load)
{
    struct node *node = &load->cluster->nodes[2];
    while (node->batch == NULL)
        load_run(load, 1);
    node->batch_done_ms = UINT64_MAX;
}

static void fill_n3(struct load *load)
{
    rk_host_set_level(load->cluster->nodes[2].host, RK_ROOM_DISK, RK_LEVEL_FULL);
    load_run(load, 6000);
}

static void lose_snapshots(struct cluster *cluster, struct packet *packet)
{
    (void)cluster;
    if (packet->link == RK_LINK_SNAPSHOT) rk_buf_reset(&packet->bytes);
}

/* It is current in group 0, and waits for snapshots of the data groups. */
static void outrun_n3(struct load *load)
{
    kill_n3(load);
    load_run(load, 6000);
    load->cluster->spoil = lose_snapshots;
    cluster_start(load->cluster, 2);
}

static void corrupt(struct load *load, uint32_t at)
{
    struct rk_node *node = load->cluster->nodes[at].host->node;
    rk_node_self(node)->is_damaged = true;
    rk_node_tell(node);
    load_run(load, 10);
}

static void corrupt_n3(struct load *load)
{
    corrupt(load, 2);
}

/* Each command comes in the instant after the fault, before any timeout could reveal it. */
static void test_a_wrong_name_is_rejected_and_the_right_one_accepted(void **state)
{
    static const struct {
        void (*inflict)(struct load *load);
        const char *health, *reason;
        bool is_up;
    } faults[] = {
        {kill_n3, "down", "(1 of 3): node n3 is down; start it, or if its data", false},
        {wipe_n3, "empty", "n3 has lost its data; run: rukun cluster replace n3", false},
        {deafen_n3, "one_way", "node n3 is ", false},
        {mute_n3, "down", "node n3 is down", false},
        {hang_n3, "disk_hung", "node n3 cannot write because its disk hangs", true},
        {fill_n3, "paused", "node n3 has stopped replicating", true},
        {outrun_n3, "behind", "node n3 is not up to date", true},
        {corrupt_n3, "corrupt", "node n3 has corrupt data", true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
        struct load load;
        begin(&load, 3);
        expect_stops(&load, 1, "yyy");
        faults[i].inflict(&load);
        expect(&load, RK_OP_CLUSTER_REPLACE, "n2", faults[i].reason);
        expect(&load, RK_OP_CLUSTER_REMOVE, "n2", "not form a majority (1 of 2): node n3");
        expect(&load, RK_OP_CLUSTER_REPLACE, "n1", "not form a majority (1 of 3): node n3");
        for (uint32_t asked = 0; asked < 2; asked++) {
            expect_health(&load, asked, "n3", faults[i].health, faults[i].is_up);
            expect_health(&load, asked, "n2", "ok", true);
            expect_stops(&load, asked, "nny");
        }
        expect(&load, RK_OP_CLUSTER_REPLACE, "n3", NULL);
        wipe_n3(&load);
        load.cluster->spoil = NULL;
        memset(load.cluster->cut, 0, sizeof(load.cluster->cut));
        load_wait_members(&load, 0, 3);
        load_run(&load, NOTICE_MS);
        expect_stops(&load, 1, "yyy");
        load_close(&load);
    }
}

/* Followers hear from each other only once per second. */
static void test_a_healthy_cluster_always_looks_healthy(void **state)
{
    struct load load;
    (void)state;
    begin(&load, 3);
    for (uint32_t ms = 0; ms < 4000; ms++) {
        load_run(&load, 1);
        expect_health(&load, 1, "n3", "ok", true);
        expect_stops(&load, 1, "yyy");
    }
    load_close(&load);
}

static void test_the_leader_is_needed_between_two_followers(void **state)
{
    struct load load;
    (void)state;
    begin(&load, 3);
    cluster_cut(load.cluster, 1, 2, true);
    load_run(&load, NOTICE_MS);
    expect_health(&load, 0, "n2", "partitioned", true);
    expect_stops(&load, 0, "nyy");
    expect(&load, RK_OP_CLUSTER_REPLACE, "n1", "n2 cannot exchange messages with node n3");
    expect(&load, RK_OP_CLUSTER_REMOVE, "n1", "n2 cannot exchange messages with node n3");
    cluster_cut(load.cluster, 1, 2, false);
    load_run(&load, NOTICE_MS);
    expect_stops(&load, 0, "yyy");
    load_close(&load);
}

static void test_each_number_of_voters(void **state)
{
    static const struct {
        uint32_t voters, down;        /* the last ones */
        bool may_replace, may_remove; /* n2, which works */
    } cases[] = {
        {2, 0, false, true}, {3, 0, true, true}, {4, 0, true, true},
        {4, 1, false, true}, {5, 1, true, true}, {5, 2, false, false},
    };
    (void)state;
    for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(cases[0]); i++) {
        struct load load;
        bool is_removal = i % 2 == 1;
        bool is_allowed = is_removal ? cases[i / 2].may_remove : cases[i / 2].may_replace;
        begin(&load, cases[i / 2].voters);
        for (uint32_t k = 1; k <= cases[i / 2].down; k++)
            cluster_kill(load.cluster, cases[i / 2].voters - k, RK_MEMFS_CRASH_KEEP_ALL);
        expect(&load, is_removal ? RK_OP_CLUSTER_REMOVE : RK_OP_CLUSTER_REPLACE, "n2",
               is_allowed ? NULL : "would not form a majority");
        load_run(&load, 2000);
        expect_service(&load);
        cluster_free(load.cluster);
    }
}

static void test_concurrent_commands_see_each_other(void **state)
{
    static const struct {
        enum rk_op first, second;
        const char *name, *reason; /* of the second; the first is about n3 */
    } cases[] = {
        {RK_OP_CLUSTER_REPLACE, RK_OP_CLUSTER_REPLACE, "n2", "node n3 is being replaced"},
        {RK_OP_CLUSTER_REPLACE, RK_OP_CLUSTER_REMOVE, "n2", "node n3 is being replaced"},
        {RK_OP_CLUSTER_REMOVE, RK_OP_CLUSTER_REPLACE, "n2", "(1 of 2)"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct load load;
        begin(&load, 3);
        uint64_t first = start(&load, cases[i].first, "n3");
        uint64_t second = start(&load, cases[i].second, cases[i].name);
        finish(&load, first, NULL);
        finish(&load, second, cases[i].reason);
        expect_service(&load);
        cluster_free(load.cluster);
    }
}

/* n1 is still the leader when it has applied its own replacement. */
static void test_a_replaced_leader_approves_nothing(void **state)
{
    struct load load;
    (void)state;
    begin(&load, 4);
    uint64_t first = start(&load, RK_OP_CLUSTER_REPLACE, "n1");
    uint64_t second = start(&load, RK_OP_CLUSTER_REPLACE, "n2");
    finish(&load, first, NULL);
    const struct rk_reply *reply = cluster_answer(load.cluster, second, 15000);
    assert_int_equal(reply->status, RK_EUNAVAILABLE);
    assert_int_equal(reply->outcome, RK_OUTCOME_NOT_DONE); /* it is in no log */
    load_run(&load, NOTICE_MS);
    expect_service(&load);
    cluster_free(load.cluster);
}

/* The old n2 would stop at once, although the groups need it to remove it. */
static void test_a_leaving_voter_is_not_added_again(void **state)
{
    struct load load;
    (void)state;
    begin(&load, 3);
    expect(&load, RK_OP_CLUSTER_REMOVE, "n2", NULL);
    kill_n3(&load);
    expect(&load, RK_OP_CLUSTER_ADD, "n2", "cannot add node n2");
    expect_service(&load);
    /* The pending removal does not block the repair. */
    cluster_wipe(load.cluster, 2);
    cluster_start(load.cluster, 2);
    expect(&load, RK_OP_CLUSTER_REPLACE, "n3", NULL);
    load_wait_members(&load, 0, 2);
    load_drop(&load, 1);
    load_close(&load);
}

static void test_a_lost_node_is_replaced_beside_a_corrupt_one(void **state)
{
    struct load load;
    (void)state;
    begin(&load, 3);
    corrupt(&load, 1);
    wipe_n3(&load);
    expect(&load, RK_OP_CLUSTER_REPLACE, "n2", "node n3 has lost its data");
    expect(&load, RK_OP_CLUSTER_REPLACE, "n3", NULL);
    load_wait_members(&load, 0, 3);
    expect(&load, RK_OP_CLUSTER_REPLACE, "n2", NULL);
    expect_service(&load);
    cluster_free(load.cluster);
}

static void test_a_repair_during_an_election(void **state)
{
    struct load load;
    (void)state;
    begin(&load, 3);
    load_ask(&load, 0, RK_OP_CLUSTER_TRANSFER, "{\"to\":\"n3\"}");
    wipe_n3(&load);
    expect(&load, RK_OP_CLUSTER_REPLACE, "n3", NULL);
    load_wait_members(&load, 0, 3);
    load_close(&load);
}

static void test_a_joining_node_allows_no_unsafe_stop(void **state)
{
    (void)state;
    struct load load;
    char why[RK_HOST_PROBLEM_SIZE];
    begin(&load, 1); /* the joiner starts from this configuration */
    expect(&load, RK_OP_CLUSTER_ADD, "n2", NULL);
    cluster_grow(load.cluster);
    load_run(&load, 1000);
    expect(&load, RK_OP_CLUSTER_PROMOTE, "n2", NULL);
    load_wait_members(&load, 0, 2);
    expect(&load, RK_OP_CLUSTER_ADD, "n3", NULL);
    uint32_t joiner = cluster_grow(load.cluster);
    for (int i = 0; i < 3000; i++) {
        cluster_step(load.cluster);
        struct rk_host_status status = cluster_status(load.cluster, joiner);
        for (uint32_t k = 0; k < status.node_count; k++)
            if (strcmp(status.nodes[k].name, "n3") != 0)
                assert_false(rk_host_can_stop(load.cluster->nodes[joiner].host, k, why));
    }
    expect_stops(&load, joiner, "nny");
    load_close(&load);
}

static uint64_t delays_to_n3_ms[3]; /* by sender */

static void delay_n3(struct cluster *cluster, struct packet *packet)
{
    if (packet->to == 2) packet->due_ms = cluster->now_ms + delays_to_n3_ms[packet->from];
}

static void idle(struct load *load, uint64_t span_ms)
{
    for (uint64_t end = load->cluster->now_ms + span_ms; load->cluster->now_ms < end;)
        cluster_step(load->cluster);
}

/* In an idle cluster, n3 has every entry however slow its links are. */
static void test_a_link_that_is_too_slow_for_an_election_does_not_count(void **state)
{
    static const struct {
        uint64_t from_n1_ms, from_n2_ms;
        const char *n2, *n3, *stops;
    } cases[] = {
        {1200, 1200, "ok", "link_slow", "nny"},
        {0, 1200, "link_slow", "link_slow", "nyy"},
        {700, 700, "ok", "link_slow", "nny"},
        {600, 600, "ok", "ok", "yyy"},
    };
    struct load load;
    (void)state;
    begin(&load, 3);
    load.cluster->spoil = delay_n3;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        delays_to_n3_ms[0] = cases[i].from_n1_ms;
        delays_to_n3_ms[1] = cases[i].from_n2_ms;
        idle(&load, 3 * NOTICE_MS);
        expect_health(&load, 0, "n2", cases[i].n2, true);
        expect_health(&load, 0, "n3", cases[i].n3, true);
        for (uint32_t asked = 0; asked < 3; asked++)
            expect_stops(&load, asked, cases[i].stops);
        if (cases[i].stops[0] == 'n')
            expect(&load, RK_OP_CLUSTER_REMOVE, "n1", "has a slow link to node");
    }
    cluster_kill(load.cluster, 0, RK_MEMFS_CRASH_KEEP_ALL);
    load_forget(&load);
    idle(&load, 10 * NOTICE_MS);
    assert_true(cluster_status(load.cluster, 1).has_quorum);
    load.cluster->spoil = NULL;
    cluster_start(load.cluster, 0);
    idle(&load, NOTICE_MS);
    load_close(&load);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_wrong_name_is_rejected_and_the_right_one_accepted),
        cmocka_unit_test(test_a_healthy_cluster_always_looks_healthy),
        cmocka_unit_test(test_the_leader_is_needed_between_two_followers),
        cmocka_unit_test(test_a_link_that_is_too_slow_for_an_election_does_not_count),
        cmocka_unit_test(test_each_number_of_voters),
        cmocka_unit_test(test_concurrent_commands_see_each_other),
        cmocka_unit_test(test_a_replaced_leader_approves_nothing),
        cmocka_unit_test(test_a_leaving_voter_is_not_added_again),
        cmocka_unit_test(test_a_lost_node_is_replaced_beside_a_corrupt_one),
        cmocka_unit_test(test_a_joining_node_allows_no_unsafe_stop),
        cmocka_unit_test(test_a_repair_during_an_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
