/* How long clients and answers are remembered from machine version 2 on. */
#include "world.h"

#include "state/kernel/object.h"

#include <stdio.h>

enum { DEADLINE_MS = 10000, LIFE_MS = DEADLINE_MS + RK_RETRY_MARGIN_MS };

static struct world *open_2(void)
{
    struct world *world = world_open();
    world_raise(world, 2);
    return world;
}

static const struct rk_reply *send(struct world *world, const char *client, uint64_t seq,
                                   struct rk_request request)
{
    world->deadline_ms = world->now + DEADLINE_MS;
    const struct said *said = world_send(world, client, seq, &request);
    assert_false(said->is_pending);
    return &said->reply;
}

static struct rk_request acquire(const char *resource, uint64_t wait_ms)
{
    return ask_acquire(resource, "o", RK_MODE_EXCLUSIVE, wait_ms);
}

static struct rk_request release(const char *resource)
{
    return ask_named(RK_OP_LOCK_RELEASE, resource, "o", 0);
}

static uint64_t count(const struct world *world)
{
    return rk_machine_object_count(world->machine);
}

static void test_a_client_goes_when_none_of_its_requests_can_come(void **state)
{
    (void)state;
    struct world *world = open_2();
    send(world, "c", 1, acquire("r", 0));
    assert_true(send(world, "c", 2, release("r"))->released);
    assert_int_equal(count(world), 3);
    world_pass(world, LIFE_MS - 1);
    assert_true(send(world, "c", 2, release("r"))->released); /* its answer, once more */
    assert_int_equal(count(world), 3);
    world_pass(world, LIFE_MS - 1);
    assert_int_equal(count(world), 2); /* the first one was over */
    world_pass(world, 1);
    assert_int_equal(count(world), 0);
    world_close(world);
}

static void test_a_late_request_finds_nobody_and_is_dropped(void **state)
{
    (void)state;
    struct world *world = open_2();
    struct rk_request request = release("r");
    send(world, "c", 1, request);
    uint64_t deadline_ms = world->deadline_ms;
    world_pass(world, LIFE_MS);
    assert_int_equal(count(world), 0);
    world->deadline_ms = deadline_ms;
    assert_int_equal(world_send(world, "c", 1, &request)->reply.status, RK_ECANCELLED);
    /* None has more time than the longest deadline, whatever its command says. */
    world->deadline_ms = 0;
    assert_int_equal(world_send(world, "c", 2, &request)->reply.status, RK_ENOTOWNER);
    assert_int_equal(count(world), 2);
    world_pass(world, RK_DEADLINE_MAX_MS + RK_RETRY_MARGIN_MS);
    assert_int_equal(count(world), 0);
    world_close(world);
}

/* A client that never says what it has got: its answers go all the same. */
static void test_unacknowledged_answers_go(void **state)
{
    (void)state;
    struct world *world = open_2();
    uint64_t most = 0;
    world->restore_each = 100;
    for (uint64_t seq = 1; seq <= 3000; seq++) {
        world->ear.said_count = world->twin_ear.said_count = 0;
        world_pass(world, 1000);
        send(world, "c", seq, release("r"));
        if (count(world) > most) most = count(world);
    }
    assert_in_range(most, LIFE_MS / 1000, 3 * LIFE_MS / 1000);
    world_pass(world, 2 * LIFE_MS);
    assert_int_equal(count(world), 0);
    world_close(world);
}

static void test_a_key_is_kept_for_an_hour_from_its_last_use(void **state)
{
    (void)state;
    struct world *world = open_2();
    world->is_kept = true;
    uint64_t fence = send(world, "key:a", 1, acquire("r", 0))->fence;
    world_pass(world, RK_KEY_MS - 1);
    assert_int_equal(send(world, "key:a", 1, acquire("r", 0))->fence, fence);
    world_pass(world, RK_KEY_MS - 1);
    assert_int_equal(send(world, "key:a", 1, acquire("r", 0))->fence, fence);
    world_pass(world, RK_KEY_MS);
    assert_int_equal(count(world), 0);
    world_close(world);
}

static void test_an_acknowledged_key_leaves_nothing(void **state)
{
    (void)state;
    struct world *world = open_2();
    struct rk_request request = release("r");
    world->is_kept = true;
    send(world, "c", 1, request);
    world_pass(world, 2 * LIFE_MS); /* only the key holds it now */
    world->first = 2;
    world->deadline_ms = world->now - 1;
    assert_int_equal(world_send(world, "c", 2, &request)->reply.status, RK_ECANCELLED);
    world_pass(world, LIFE_MS);
    assert_int_equal(count(world), 0);
    world_close(world);
}

static void test_a_wait_is_kept_and_then_its_answer(void **state)
{
    (void)state;
    struct world *world = open_2();
    struct rk_request wait = ask_acquire("r", "p", RK_MODE_EXCLUSIVE, 500000);
    send(world, "a", 1, acquire("r", 0));
    world->deadline_ms = world->now + 510000;
    assert_true(world_send(world, "b", 1, &wait)->is_pending);
    world->is_kept = true;
    assert_true(world_send(world, "key:b", 1, &wait)->is_pending);
    world->is_kept = false;
    world_pass(world, 20000);
    assert_true(send(world, "a", 2, release("r"))->released);
    assert_true(world_said(world, "b", 1, 0)->reply.granted);
    world_pass(world, RK_RETRY_MARGIN_MS - 1);
    assert_true(send(world, "b", 1, wait)->granted);
    world_pass(world, 500000 + 2 * LIFE_MS); /* and its lease is over */
    assert_int_equal(count(world), 2);       /* the other one, whose key is kept */
    assert_true(send(world, "key:b", 1, wait)->granted);
    world_pass(world, RK_KEY_MS);
    assert_int_equal(count(world), 0);
    world_close(world);
}

static void test_a_client_that_closes_takes_its_record_along(void **state)
{
    (void)state;
    struct world *world = open_2();
    struct rk_request close = ask(RK_OP_CALL_CLOSE);
    close.target_client = text("c");
    RK_SET(&close, TARGET_CLIENT);
    for (uint64_t seq = 1; seq <= 40; seq++)
        send(world, "c", seq, release("r"));
    world_send(world, NULL, 0, &close);
    /* It was asked at another node, too, and comes from there now. */
    assert_int_equal(send(world, "c", 40, acquire("r", 0))->status, RK_EGONE);
    world_send(world, NULL, 0, &close);
    world_pass(world, RK_CLOSED_MS);
    world_pass(world, 1000);
    assert_int_equal(count(world), 0);
    world_send(world, NULL, 0, &close);
    assert_int_equal(count(world), 0);
    world_close(world);
}

static void test_only_what_grows_is_refused(void **state)
{
    (void)state;
    struct world *world = open_2();
    world->restore_each = 0;
    struct rk_request session = ask(RK_OP_SESSION_CLOSE);
    session.session = text(world_session(world, "s", 60000));
    RK_SET(&session, SESSION);
    send(world, "c", 1, acquire("r", 0));
    world->machine->dedup_bytes += RK_DEDUP_MAX;
    world->twin->dedup_bytes += RK_DEDUP_MAX;
    const struct rk_reply *reply = send(world, "d", 1, acquire("other", 0));
    assert_int_equal(reply->status, RK_EBUSY);
    assert_int_equal(reply->outcome, RK_OUTCOME_NOT_DONE);
    assert_true(reply->retry_after_ms > 0);
    assert_true(send(world, "e", 1, ask_named(RK_OP_LOCK_RENEW, "r", "o", 0))->renewed);
    assert_true(send(world, "f", 1, ask_cancel("who", 7))->cancelled);
    assert_true(send(world, "g", 1, session)->closed);
    assert_true(send(world, "h", 1, release("r"))->released);
    world->machine->dedup_bytes -= RK_DEDUP_MAX;
    world->twin->dedup_bytes -= RK_DEDUP_MAX;
    assert_true(send(world, "d", 1, acquire("other", 0))->granted);
    world_close(world);
}

static void last_reply(void *context, struct rk_slice client, uint64_t seq,
                       const struct rk_reply *reply)
{
    (void)client;
    (void)seq;
    *(struct rk_reply *)context = *reply;
}

/* More than find room in the ten minutes for which each is kept at least. */
static void test_where_room_is_short_the_oldest_keys_go(void **state)
{
    (void)state;
    struct world *world = open_2();
    struct rk_machine *machine = world->machine;
    struct rk_request request = release("r");
    struct rk_buf inner, outer;
    struct rk_reply reply;
    struct rk_machine_output output = {&reply, last_reply, NULL, NULL, NULL};
    rk_buf_init(&inner);
    rk_buf_init(&outer);
    rk_request_encode(&inner, &request);
    enum { EACH_MS = 5, LEAST = RK_KEY_LEAST_MS / EACH_MS, COUNT = 2 * LEAST };
    uint64_t most = 0;
    for (uint64_t i = 1; i <= COUNT; i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "key:%llu", (unsigned long long)i);
        world->now += EACH_MS;
        struct rk_command command = {.client = text(name),
                                     .seq = 1,
                                     .stamp_ms = world->now,
                                     .deadline_ms = world->now + 1,
                                     .is_kept = true,
                                     .request = rk_buf_slice(&inner)};
        rk_buf_reset(&outer);
        rk_command_encode(&outer, &command);
        assert_int_equal(
            rk_machine_apply(machine, world->index + i, rk_buf_slice(&outer), &output),
            RK_OK);
        assert_int_equal(reply.status, RK_ENOTOWNER);
        if (machine->dedup_bytes > most) most = machine->dedup_bytes;
        if (i == COUNT) {
            (void)snprintf(name, sizeof(name), "key:%u", COUNT - LEAST + 2);
            assert_true(rk_machine_remembers(machine, text(name), 1));
        }
    }
    assert_true(most > RK_DEDUP_ROOM);
    assert_false(rk_machine_remembers(machine, text("key:1"), 1));
    assert_int_equal(machine->kept.count, LEAST);
    rk_buf_fini(&inner);
    rk_buf_fini(&outer);
    world->restore_each = 0;
    rk_machine_free(world->twin);
    struct rk_buf stream;
    rk_buf_init(&stream);
    world_snapshot(machine, &stream);
    world->index += COUNT;
    world->twin = world_restore(rk_buf_slice(&stream), world->index);
    rk_buf_fini(&stream);
    assert_int_equal(world_hash(world->machine), world_hash(world->twin));
    world_close(world);
}

/* What version 1 remembered is remembered as long as it promised, and goes then. */
static void test_records_of_version_1_go_over(void **state)
{
    (void)state;
    struct world *world = world_open();
    send(world, "old", 1, acquire("r", 0));
    struct rk_request wait = ask_acquire("r", "p", RK_MODE_EXCLUSIVE, 600000);
    assert_true(world_send(world, "waits", 1, &wait)->is_pending);
    world_pass(world, 1000);
    world_raise(world, 2);
    assert_true(send(world, "old", 1, acquire("r", 0))->granted);
    world_pass(world, 20000);
    assert_true(send(world, "new", 1, release("r"))->released);
    assert_true(world_said(world, "waits", 1, 0)->reply.granted);
    world_pass(world, RK_CLIENT_IDLE_MS - 22000);
    assert_true(send(world, "old", 1, acquire("r", 0))->granted);
    assert_true(send(world, "waits", 1, wait)->granted);
    world_pass(world, RK_CLIENT_IDLE_MS);
    world_pass(world, LIFE_MS);
    assert_int_equal(count(world), 0);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_client_goes_when_none_of_its_requests_can_come),
        cmocka_unit_test(test_a_late_request_finds_nobody_and_is_dropped),
        cmocka_unit_test(test_unacknowledged_answers_go),
        cmocka_unit_test(test_a_key_is_kept_for_an_hour_from_its_last_use),
        cmocka_unit_test(test_an_acknowledged_key_leaves_nothing),
        cmocka_unit_test(test_a_wait_is_kept_and_then_its_answer),
        cmocka_unit_test(test_a_client_that_closes_takes_its_record_along),
        cmocka_unit_test(test_only_what_grows_is_refused),
        cmocka_unit_test(test_where_room_is_short_the_oldest_keys_go),
        cmocka_unit_test(test_records_of_version_1_go_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
