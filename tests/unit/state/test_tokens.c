#include "world.h"

#include "state/tokens.h"

#define ONE   "1111111111111111111111111111111111111111111111111111111111111111"
#define TWO   "2222222222222222222222222222222222222222222222222222222222222222"
#define NONE  "zz11111111111111111111111111111111111111111111111111111111111111"
#define THREE "abcdefabcdefabcdefabcdefabcdefabcdefabcdefabcdefabcdefabcdefabcd"

static enum rk_status create(struct world *world, const char *name, const char *role,
                             uint64_t ttl_ms)
{
    struct rk_request request = ask(RK_OP_TOKEN_CREATE);
    request.name = text(name);
    request.role = text(role);
    request.hash = text(ONE);
    request.ttl_ms = ttl_ms;
    const struct rk_reply *reply = world_call(world, "c", &request);
    if (reply->status == RK_OK) assert_text(reply->hash, ONE);
    return reply->status;
}

static enum rk_status rotate(struct world *world, const char *name, const char *hash,
                             uint64_t keep_ms)
{
    struct rk_request request = ask(RK_OP_TOKEN_ROTATE);
    request.name = text(name);
    request.hash = text(hash);
    request.ttl_ms = keep_ms;
    RK_SET(&request, TTL_MS);
    return world_call(world, "c", &request)->status;
}

static enum rk_status named(struct world *world, enum rk_op op, const char *name)
{
    struct rk_request request = ask(op);
    request.name = text(name);
    return world_call(world, "c", &request)->status;
}

static enum rk_status set_role(struct world *world, const char *name, const char *rule)
{
    struct rk_slice rules[2] = {text(rule), text("lock.*")};
    struct rk_request request = ask(RK_OP_ROLE_SET);
    request.name = text(name);
    request.rules = (struct rk_strings){rules, 2};
    return world_call(world, "c", &request)->status;
}

/* How many secrets are good: 0, there is no such token. */
static int secrets(const struct world *world, const char *name)
{
    struct rk_token_view view;
    if (!rk_machine_token(world->machine, text(name), &view)) return 0;
    assert_text(view.name, name);
    return view.former != NULL ? 2 : 1;
}

static void test_tokens_come_and_go(void **state)
{
    (void)state;
    struct world *world = world_open();
    assert_int_equal(create(world, "root", "admin", 0), RK_OK);
    uint64_t version = rk_machine_rights_version(world->machine);
    assert_int_equal(create(world, "root", "app", 0), RK_EEXIST);
    assert_int_equal(create(world, "a b", "app", 0), RK_ERANGE);
    assert_int_equal(create(world, "ci", "nobody", 0), RK_ENOENT);
    assert_int_equal(rk_machine_token_count(world->machine), 1);
    assert_true(rk_machine_rights_version(world->machine) == version);
    assert_int_equal(create(world, "ci", "app", 0), RK_OK);
    assert_true(rk_machine_rights_version(world->machine) != version);
    assert_int_equal(named(world, RK_OP_TOKEN_REVOKE, "ci"), RK_OK);
    assert_int_equal(named(world, RK_OP_TOKEN_REVOKE, "ci"), RK_ENOENT);
    assert_int_equal(secrets(world, "ci"), 0);
    world_close(world);
}

static void test_the_last_admin_stays(void **state)
{
    (void)state;
    struct world *world = world_open();
    assert_int_equal(create(world, "root", "admin", 0), RK_OK);
    assert_int_equal(create(world, "guest", "admin", 5000), RK_OK);
    assert_int_equal(named(world, RK_OP_TOKEN_REVOKE, "root"), RK_EINVAL);
    assert_int_equal(create(world, "other", "admin", 0), RK_OK);
    assert_int_equal(named(world, RK_OP_TOKEN_REVOKE, "root"), RK_OK);
    assert_int_equal(named(world, RK_OP_TOKEN_REVOKE, "other"), RK_EINVAL);
    assert_int_equal(world_pass(world, 5000), 1);
    assert_int_equal(secrets(world, "guest"), 0);
    assert_int_equal(secrets(world, "other"), 1);
    world_close(world);
}

static void test_two_secrets_are_good_meanwhile(void **state)
{
    (void)state;
    struct world *world = world_open();
    struct rk_token_view view;
    assert_int_equal(create(world, "root", "admin", 0), RK_OK);
    assert_int_equal(rotate(world, "root", NONE, 0), RK_EINVAL);
    assert_int_equal(rotate(world, "root", TWO, 1000), RK_OK);
    assert_true(rk_machine_token(world->machine, text("root"), &view));
    assert_int_equal(view.hash[0], 0x22);
    assert_int_equal(view.former[0], 0x11);
    assert_int_equal(view.secret, 2);
    assert_int_equal(world_pass(world, 999), 0);
    assert_int_equal(secrets(world, "root"), 2);
    assert_int_equal(world_pass(world, 1), 1);
    assert_int_equal(secrets(world, "root"), 1);
    assert_int_equal(rotate(world, "root", THREE, 0), RK_OK);
    assert_int_equal(secrets(world, "root"), 1);
    assert_true(rk_machine_token(world->machine, text("root"), &view));
    assert_int_equal(view.hash[0], 0xab);
    assert_int_equal(rotate(world, "none", TWO, 0), RK_ENOENT);
    world_close(world);
}

/* Whichever end comes first; a new secret begins a new life. */
static void test_lives(void **state)
{
    (void)state;
    struct world *world = world_open();
    assert_int_equal(create(world, "root", "admin", 0), RK_OK);
    assert_int_equal(create(world, "ci", "app", 10000), RK_OK);
    (void)world_pass(world, 6000);
    assert_int_equal(rotate(world, "ci", TWO, 3000), RK_OK);
    (void)world_pass(world, 3000);
    assert_int_equal(secrets(world, "ci"), 1);
    (void)world_pass(world, 6999);
    assert_int_equal(secrets(world, "ci"), 1);
    (void)world_pass(world, 1);
    assert_int_equal(secrets(world, "ci"), 0);
    assert_int_equal(create(world, "ci", "app", 2000), RK_OK);
    assert_int_equal(rotate(world, "ci", TWO, 50000), RK_OK);
    (void)world_pass(world, 2000);
    assert_int_equal(secrets(world, "ci"), 0);
    world_close(world);
}

/* Whether the index has moved since the last call. */
static bool has_restricted(const struct world *world, uint64_t *index)
{
    uint64_t before = *index;
    *index = rk_machine_restricted_index(world->machine);
    return *index != before;
}

static void test_changes_that_take_access_away(void **state)
{
    (void)state;
    struct world *world = world_open();
    uint64_t index = rk_machine_restricted_index(world->machine);
    assert_int_equal(create(world, "root", "admin", 0), RK_OK);
    assert_true(has_restricted(world, &index));
    assert_int_equal(set_role(world, "team", "cache.get"), RK_OK);
    assert_int_equal(set_role(world, "team", "cache.put"), RK_OK);
    assert_int_equal(create(world, "ci", "team", 0), RK_OK);
    assert_int_equal(rotate(world, "ci", TWO, 1000), RK_OK);
    assert_false(has_restricted(world, &index));
    assert_int_equal(rotate(world, "ci", THREE, 1000), RK_OK); /* ends the first secret */
    assert_true(has_restricted(world, &index));
    (void)world_pass(world, 1000);
    assert_true(has_restricted(world, &index));
    assert_int_equal(rotate(world, "ci", TWO, 0), RK_OK);
    assert_true(has_restricted(world, &index));
    assert_int_equal(set_role(world, "team", "cache.get"), RK_OK);
    assert_true(has_restricted(world, &index));
    assert_int_equal(named(world, RK_OP_TOKEN_REVOKE, "ci"), RK_OK);
    assert_true(has_restricted(world, &index));
    assert_int_equal(named(world, RK_OP_ROLE_DELETE, "team"), RK_OK);
    assert_false(has_restricted(world, &index));
    world_close(world);
}

static void test_roles(void **state)
{
    (void)state;
    struct world *world = world_open();
    struct rk_reader rules;
    assert_int_equal(create(world, "root", "admin", 0), RK_OK);
    assert_int_equal(set_role(world, "admin", "*"), RK_EINVAL);
    assert_int_equal(set_role(world, "shop", "queue.publish mail/"), RK_OK);
    assert_int_equal(create(world, "ci", "shop", 0), RK_OK);
    assert_int_equal(named(world, RK_OP_ROLE_DELETE, "shop"), RK_EINVAL);
    assert_int_equal(set_role(world, "shop", "cache.get"), RK_OK);
    assert_true(rk_machine_role(world->machine, text("shop"), &rules));
    assert_text(rk_read_blob(&rules), "cache.get");
    assert_text(rk_read_blob(&rules), "lock.*");
    assert_int_equal(rk_reader_left(&rules), 0);
    struct rk_request list = ask(RK_OP_ROLE_LIST);
    struct rk_reply reply = world_query(world, &list);
    assert_int_equal(reply.right_count, 1);
    assert_text(reply.rights[0].rules.items[0], "cache.get");
    list = ask(RK_OP_TOKEN_LIST);
    list.limit = 1;
    reply = world_query(world, &list);
    assert_int_equal(reply.right_count, 1);
    assert_text(reply.rights[0].role, "shop");
    assert_text(reply.after, "ci");
    assert_int_equal(named(world, RK_OP_TOKEN_REVOKE, "ci"), RK_OK);
    assert_int_equal(named(world, RK_OP_ROLE_DELETE, "shop"), RK_OK);
    assert_int_equal(named(world, RK_OP_ROLE_DELETE, "shop"), RK_ENOENT);
    world_close(world);
}

static void note(struct world *world, uint32_t op, const char *token)
{
    struct rk_request request = ask(RK_OP_AUDIT);
    request.number = op;
    request.name = text(token);
    (void)world_send(world, NULL, 0, &request);
}

static void test_audit(void **state)
{
    (void)state;
    struct world *world = world_open();
    note(world, RK_OP_LOCK_BREAK, "one");
    note(world, RK_OP_QUEUE_PURGE, "two");
    note(world, RK_OP_LOCK_BREAK, "three");
    struct rk_request list = ask(RK_OP_AUDIT_LIST);
    list.limit = 2;
    struct rk_reply reply = world_query(world, &list);
    assert_int_equal(reply.note_count, 2);
    assert_text(reply.notes[0].token, "three");
    assert_text(reply.notes[1].operation, "queue.purge");
    list.after = reply.after;
    assert_true(reply.after.size > 0);
    reply = world_query(world, &list);
    assert_int_equal(reply.note_count, 1);
    assert_text(reply.notes[0].token, "one");
    assert_int_equal(reply.after.size, 0);
    list.after = RK_SLICE_EMPTY;
    list.prefix = text("lock.");
    reply = world_query(world, &list);
    assert_int_equal(reply.note_count, 2);
    assert_text(reply.notes[1].token, "one");
    world_close(world);
}

/* A bound for their number, and one for their age. */
static void test_the_audit_is_bounded(void **state)
{
    (void)state;
    struct world *world = world_open();
    world->restore_each = world->hash_each = 5000;
    struct rk_request list = ask(RK_OP_AUDIT_LIST);
    uint64_t objects = 0;
    for (int i = 0; i < RK_NOTES_MAX + 5; i++) {
        note(world, RK_OP_LOCK_BREAK, i < 6 ? "old" : "new");
        if (i == RK_NOTES_MAX - 1) objects = rk_machine_object_count(world->machine);
    }
    assert_true(rk_machine_object_count(world->machine) <= objects + 1);
    (void)world_pass(world, RK_NOTE_MS - 1);
    list.limit = 1000;
    assert_int_equal(world_query(world, &list).note_count, 1000);
    (void)world_pass(world, 1);
    assert_int_equal(world_query(world, &list).note_count, 0);
    world_close(world);
}

static uint32_t count_notes(struct world *world, const char *prefix)
{
    struct rk_request list = ask(RK_OP_AUDIT_LIST);
    list.prefix = text(prefix);
    return world_query(world, &list).note_count;
}

/* Whichever operation is repeated, and in whichever pool, it displaces only itself. */
static void test_a_flood_flushes_no_other_note(void **state)
{
    (void)state;
    struct world *world = world_open();
    world_raise(world, 6);
    world->restore_each = world->hash_each = 7000;
    note(world, RK_OP_TOKEN_CREATE, "root");
    note(world, RK_OP_TOKEN_CREATE, "root");
    note(world, RK_OP_LOCK_BREAK, "root");
    note(world, RK_OP_QUEUE_PURGE, "team");
    for (int i = 0; i < RK_NOTES_MAX + 1000; i++) {
        note(world, RK_OP_QUEUE_CONFIGURE, "team");
        note(world, RK_OP_ROLE_SET, "root");
    }
    assert_int_equal(count_notes(world, "token."), 2);
    assert_int_equal(count_notes(world, "lock."), 1);
    assert_int_equal(count_notes(world, "queue.purge"), 1);
    assert_in_range(rk_machine_object_count(world->machine), 2 * RK_NOTES_MAX,
                    2 * RK_NOTES_MAX + 10);
    world_close(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_tokens_come_and_go),
        cmocka_unit_test(test_the_last_admin_stays),
        cmocka_unit_test(test_two_secrets_are_good_meanwhile),
        cmocka_unit_test(test_lives),
        cmocka_unit_test(test_changes_that_take_access_away),
        cmocka_unit_test(test_roles),
        cmocka_unit_test(test_audit),
        cmocka_unit_test(test_the_audit_is_bounded),
        cmocka_unit_test(test_a_flood_flushes_no_other_note),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
