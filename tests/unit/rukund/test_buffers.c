#include "rukund/net/buffers.h"

#include "base/random.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>

#include <sys/socket.h>
#include <unistd.h>

enum { CLIENTS = 12, MB = 1 << 20, LIMIT = 10 * MB };

static struct rk_buffers buffers;
static struct client {
    struct rk_account account;
    int ends[2];
    int resumed;
} clients[CLIENTS];

static void on_resume(struct rk_account *account)
{
    assert_false(account->is_waiting);
    RK_CONTAINER(account, struct client, account)->resumed++;
}

static void client_open(struct client *client)
{
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, client->ends), 0);
    rk_account_init(&client->account, &buffers, client->ends[0]);
    client->account.resume = on_resume;
    client->resumed = 0;
}

static void client_close(struct client *client)
{
    rk_account_fini(&client->account);
    (void)close(client->ends[0]);
    (void)close(client->ends[1]);
}

static int set_up(void **state)
{
    (void)state;
    rk_buffers_init(&buffers);
    buffers.limit = LIMIT;
    for (int i = 0; i < CLIENTS; i++)
        client_open(&clients[i]);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < CLIENTS; i++)
        client_close(&clients[i]);
    assert_int_equal(buffers.size, 0);
    assert_int_equal(buffers.reader_count, 0);
    assert_true(rk_list_is_empty(&buffers.accounts) && rk_list_is_empty(&buffers.line));
    return 0;
}

static bool is_cut(int client)
{
    char byte;
    return recv(clients[client].ends[1], &byte, 1, MSG_DONTWAIT) == 0;
}

static bool brings(int client, uint64_t size)
{
    rk_account_set(&clients[client].account, size, true);
    return rk_account_may_read(&clients[client].account, size);
}

static void test_who_was_still_longest_goes_first(void **state)
{
    (void)state;
    rk_account_set(&clients[0].account, RK_BUFFERS_SMALL, true);
    for (int i = 1; i <= 3; i++)
        rk_account_set(&clients[i].account, (uint64_t)3 * MB, true);
    rk_buffers_run(&buffers, 1);
    assert_int_equal(buffers.cut_count, 0);
    rk_account_set(&clients[1].account, (uint64_t)3 * MB, true);
    rk_account_set(&clients[2].account, (uint64_t)5 * MB, false); /* more waits for it */
    rk_buffers_run(&buffers, 2);
    assert_true(is_cut(2) && !is_cut(0) && !is_cut(1) && !is_cut(3));
    rk_account_set(&clients[2].account, (uint64_t)5 * MB, true);
    assert_int_equal(buffers.size, 6 * MB);
}

static void test_large_requests_take_turns(void **state)
{
    (void)state;
    assert_true(brings(0, LIMIT / 4));
    rk_account_set(&clients[1].account, MB / 8, true);
    assert_true(rk_account_may_read(&clients[1].account, RK_BUFFERS_REQUEST - 1));
    for (int i = 2; i < CLIENTS; i++)
        assert_false(brings(i, RK_BUFFERS_REQUEST));
    rk_buffers_run(&buffers, 1);
    for (int i = 2; i < CLIENTS; i++)
        assert_int_equal(clients[i].resumed, i < 2 + RK_BUFFERS_READERS);
    assert_true(brings(2, MB));
    rk_account_has_read(&clients[2].account);
    rk_buffers_run(&buffers, 2);
    assert_true(clients[6].resumed == 1 && clients[7].resumed == 0);
    assert_false(brings(2, MB)); /* its next one */

    /* Slow ones read on, and others are let in beside them. */
    rk_buffers_run(&buffers, 1 + RK_BUFFERS_READ_US);
    assert_true(clients[9].resumed == 1 && clients[10].resumed == 0);
    assert_true(brings(3, MB));

    rk_account_set(&clients[0].account, 0, true);
    buffers.under_way = LIMIT / 8 + 1;
    rk_account_set(&clients[3].account, 0, true);
    rk_buffers_run(&buffers, 1 + RK_BUFFERS_READ_US);
    assert_int_equal(clients[10].resumed, 0);
    buffers.under_way = 0;
    rk_buffers_run(&buffers, 1 + RK_BUFFERS_READ_US);
    assert_true(clients[11].resumed == 1 && clients[2].resumed == 2);
    assert_int_equal(buffers.cut_count, 0);
}

static void test_who_waits_goes_after_the_still_and_before_who_moves(void **state)
{
    (void)state;
    assert_true(brings(0, MB));
    rk_buffers_run(&buffers, RK_BUFFERS_READ_US);
    rk_account_set(&clients[1].account, (uint64_t)9 * MB, true);
    assert_false(brings(2, MB));
    assert_false(brings(3, MB));
    rk_buffers_run(&buffers, RK_BUFFERS_READ_US + 1);
    assert_true(is_cut(0) && is_cut(3) && !is_cut(1) && !is_cut(2));
    assert_int_equal(clients[3].resumed, 1); /* so that it sees its end */
}

static void test_requests_wait_for_who_sends_but_not_for_ever(void **state)
{
    (void)state;
    rk_account_set(&clients[0].account, (uint64_t)8 * MB, true);
    assert_false(brings(1, RK_BUFFERS_REQUEST));
    assert_false(brings(2, RK_BUFFERS_REQUEST));
    rk_buffers_run(&buffers, RK_BUFFERS_STILL_US - 1);
    assert_int_equal(clients[1].resumed, 0);
    rk_account_set(&clients[0].account, (uint64_t)8 * MB, true);
    rk_buffers_run(&buffers, RK_BUFFERS_STILL_US);
    assert_true(clients[1].resumed == 1 && clients[2].resumed == 0);
    rk_account_set(&clients[0].account, 0, true);
    rk_buffers_run(&buffers, RK_BUFFERS_STILL_US);
    assert_int_equal(clients[2].resumed, 1);
}

static void test_answers_wait_for_who_reads_and_not_for_who_sleeps(void **state)
{
    (void)state;
    rk_account_set(&clients[0].account, LIMIT / 4 * 3, true);
    assert_true(rk_buffers_may_grow(&buffers));
    rk_account_set(&clients[1].account, MB, true);
    rk_buffers_run(&buffers, RK_BUFFERS_STILL_US - 1);
    assert_false(rk_buffers_may_grow(&buffers));
    rk_account_set(&clients[0].account, LIMIT / 4 * 3, true);
    rk_buffers_run(&buffers, RK_BUFFERS_STILL_US);
    assert_true(rk_buffers_may_grow(&buffers));
    rk_account_set(&clients[2].account, (uint64_t)2 * MB, true);
    assert_false(rk_buffers_may_grow(&buffers));
    rk_buffers_run(&buffers, RK_BUFFERS_STILL_US);
    assert_true(is_cut(1) && !is_cut(0) && !is_cut(2));
}

static void test_anything_in_any_order(void **state)
{
    (void)state;
    struct rk_random random;
    uint64_t now_us = 0;
    rk_random_init(&random, 1);
    for (int step = 0; step < 20000; step++) {
        int at = (int)rk_random_below(&random, CLIENTS);
        uint64_t what = rk_random_below(&random, 8), sum = 0;
        uint64_t size = rk_random_below(&random, (uint64_t)3 * MB) >> 8 * (step % 2);
        if (what < 3 && !clients[at].account.is_waiting) (void)brings(at, size);
        if (what == 3) rk_account_set(&clients[at].account, size, false);
        if (what == 4) rk_account_has_read(&clients[at].account);
        if (what == 5) client_close(&clients[at]);
        if (what == 5) client_open(&clients[at]);
        if (what < 6) continue;
        now_us += rk_random_below(&random, RK_BUFFERS_READ_US / 2);
        rk_buffers_run(&buffers, now_us);
        for (int i = 0; i < CLIENTS; i++)
            sum += clients[i].account.size;
        assert_int_equal(buffers.size, sum);
        assert_true(sum <= LIMIT && buffers.reader_count <= RK_BUFFERS_READERS);
        assert_true(rk_list_is_empty(&buffers.line) || !rk_buffers_may_grow(&buffers) ||
                    buffers.reader_count == RK_BUFFERS_READERS);
    }
    assert_true(buffers.cut_count > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_who_was_still_longest_goes_first, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_large_requests_take_turns, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            test_who_waits_goes_after_the_still_and_before_who_moves, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            test_answers_wait_for_who_reads_and_not_for_who_sleeps, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_requests_wait_for_who_sends_but_not_for_ever,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_anything_in_any_order, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
