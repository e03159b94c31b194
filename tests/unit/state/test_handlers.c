/* The state machine implements exactly what operations.def claims for it. */
#include "world.h"

#include "state/kernel/object.h"

static void test_rows_match_handlers(void **state)
{
    (void)state;
    struct rk_machine_options options = {.struct_size = sizeof(options)};
    struct rk_machine *machine = NULL;
    assert_int_equal(rk_machine_new(&machine, &options), RK_OK);
    for (int op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        const struct rk_op_handler *handler = machine->handlers[op];
        if (info == NULL) continue;
        if (op == RK_OP_LIMIT_TAKE) { /* the leader proposes those of slow limiters */
            assert_true(handler->apply != NULL && handler->query == NULL);
            continue;
        }
        if ((handler != NULL) != (info->embedded == RK_EMBEDDED_MACHINE))
            fail_msg("%s: its row and the handlers in core/state disagree", info->name);
        if (handler == NULL) continue;
        assert_int_equal(handler->apply != NULL, info->is_write);
        assert_int_equal(handler->query != NULL, !info->is_write);
    }
    rk_machine_free(machine);
}

/* The server has no handler table for these, so each one is wired by hand and listed here.
 */
static void test_operations_outside_the_machine(void **state)
{
    (void)state;
    for (int op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        bool is_wired = op == RK_OP_SESSION_KEEPALIVE || op == RK_OP_CLUSTER_TRANSFER ||
                        op == RK_OP_CLUSTER_INFO || op == RK_OP_QUEUE_CONSUMERS ||
                        op == RK_OP_CONSUMERS_REPORT || op == RK_OP_QUEUE_HISTORY ||
                        op == RK_OP_CACHE_HISTORY || op == RK_OP_QUEUE_FIND ||
                        op == RK_OP_CACHE_LIST || op == RK_OP_CACHE_FIND ||
                        op == RK_OP_SCHEDULE_RUN || op == RK_OP_LIMIT_TAKE ||
                        op == RK_OP_TOKEN_ACCESS_KEY || op == RK_OP_TOPIC_WATCH ||
                        op == RK_OP_QUEUE_WATCH;
        assert_int_equal(info != NULL && info->embedded == RK_EMBEDDED_NODE, is_wired);
    }
}

static void test_versions_exist(void **state)
{
    (void)state;
    for (int op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        if (info == NULL) continue;
        assert_in_range(info->version, 1, RK_MACHINE_VERSION);
        for (uint32_t i = 0; i < info->rule_count; i++)
            assert_in_range(info->rules[i].version, 0, RK_MACHINE_VERSION);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rows_match_handlers),
        cmocka_unit_test(test_operations_outside_the_machine),
        cmocka_unit_test(test_versions_exist),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
