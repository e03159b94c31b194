/* The properties of released operations are fixed: logs, roles and older nodes depend on
 * them. released_operations.txt has one line for each, as describe() prints it. */
#include "body.h"

#include "api/request_parts.h"
#include "api/rights.h"

#ifndef RELEASED_VERSION /* of the last row in tests/compat/released/releases.txt */
#error "RELEASED_VERSION must be the state machine version of the last release"
#endif

static bool role_allows(const char *role, enum rk_op op)
{
    struct rk_rights rights = {.rule_count = 0};
    assert_true(rk_rights_builtin(&rights, rk_slice_of_string(role)));
    return rk_rights_have(rights.all, op);
}

static bool rule_implies(const char *rule, enum rk_op op)
{
    struct rk_rights rights = {.rule_count = 0};
    assert_int_equal(rk_rights_add(&rights, rk_slice_of_string(rule), NULL), RK_OK);
    bool is_allowed = rk_rights_have(rights.all, op);
    rk_rights_fini(&rights);
    return is_allowed;
}

static void set_text(struct rk_request *request, enum rk_field field, const char *text)
{
    struct rk_slice slice = rk_slice_of_string(text);
    memcpy((uint8_t *)request + rk_field_info(field)->offset, &slice, sizeof(slice));
}

/* The first field whose value satisfies a rule with a prefix, or NULL. */
static const char *checked_name(const struct rk_op_info *info)
{
    static const enum rk_field fields[] = {RK_FIELD_RESOURCE, RK_FIELD_TOPIC, RK_FIELD_KEY,
                                           RK_FIELD_PREFIX};
    struct rk_rights rights = {.rule_count = 0};
    const char *name = info->names == RK_NAMES_IDS ? "ids" : NULL;
    assert_int_equal(rk_rights_add(&rights, RK_SLICE_LITERAL("* a"), NULL), RK_OK);
    for (size_t i = 0; i < 4 && name == NULL; i++) {
        struct rk_request request;
        rk_request_init(&request, info->op);
        set_text(&request, fields[i], "a");
        if (rk_rights_cover_request(&rights, &request, NULL, NULL))
            name = rk_field_info(fields[i])->name;
    }
    rk_rights_fini(&rights);
    return name;
}

static void describe_fields(struct rk_buf *out, const struct rk_op_info *info)
{
    for (uint32_t i = 0; i < info->rule_count; i++) {
        const struct rk_field_rule *rule = &info->rules[i];
        struct rk_request request;
        const char *rejected;
        if (!rk_field_is_tracked(rule->field) ||
            (rule->version > RELEASED_VERSION && !rule->is_zero_new))
            continue;
        rk_request_init(&request, info->op);
        rk_fields_add(request.given, rule->field);
        if (rule->field == RK_FIELD_POLICY) set_text(&request, RK_FIELD_POLICY, "lru");
        if (rule->field == RK_FIELD_DELIVERIES_MAX) request.deliveries_max = 1;
        if (rule->field == RK_FIELD_VISIBILITY_MS) request.visibility_ms = 100;
        rk_buf_printf(out, " %s=%d", rk_rule_info(rule)->name, rule->field);
        if (rk_request_version(&request) != info->version)
            rk_buf_printf(out, ",v%u", rk_request_version(&request));
        if (rk_redis_refusal(&request, &rejected) != NULL) rk_buf_printf(out, ",embedded");
    }
}

static void describe(struct rk_buf *out, const struct rk_op_info *info)
{
    static const char *const effects[] = {"read", "leader", "write", "grows", "stores"};
    static const char *const routes[] = {"none", "zero", "topic", "id",
                                         "key",  "name", "all"};
    static const char *const on_redis[] = {"same",   "same",   "locks", "queues",
                                           "queues", "queues", "caches"};
    static const char *const pools[] = {"", " audit=data", " audit=security"};
    static const char *const roles[] = {"admin", "app", "observer"};
    struct rk_request request;
    rk_request_init(&request, info->op);
    rk_buf_printf(out, "%d %s v%u %s route=%s redis=%s%s", info->op, info->name,
                  rk_request_version(&request), effects[info->effect], routes[info->group],
                  on_redis[info->redis], pools[info->audit]);
    if (info->is_internal) rk_buf_printf(out, " internal");
    if (info->role == RK_ROLE_CREDENTIALS) rk_buf_printf(out, " credentials");
    if (info->rate == RK_RATE_EXEMPT) rk_buf_printf(out, " exempt");
    for (size_t i = 0; i < 3; i++)
        if (role_allows(roles[i], info->op)) rk_buf_printf(out, " %s", roles[i]);
    if (rule_implies("lock.acquire a", info->op)) rk_buf_printf(out, " holder");
    if (rule_implies("cache.get a", info->op)) rk_buf_printf(out, " anyone");
    if (checked_name(info) != NULL) rk_buf_printf(out, " names=%s", checked_name(info));
    rk_buf_printf(out, " |");
    describe_fields(out, info);
    rk_buf_append(out, "\n", 2);
}

static void test_released_operations_are_unchanged(void **state)
{
    (void)state;
    bool is_released[RK_OP_MAX] = {false};
    char line[512];
    FILE *file = fopen(RK_TEST_DIR "/released_operations.txt", "r");
    assert_non_null(file);
    while (fgets(line, sizeof(line), file) != NULL) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)strtol(line, NULL, 10));
        struct rk_buf text;
        assert_non_null(info);
        rk_buf_init(&text);
        describe(&text, info);
        assert_string_equal((const char *)text.data, line);
        rk_buf_fini(&text);
        is_released[info->op] = true;
    }
    assert_int_equal(fclose(file), 0);
    /* An older node cannot apply a new operation, run it for a peer, or audit it. */
    for (int op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        if (info != NULL && !is_released[op] && info->version <= RELEASED_VERSION &&
            (info->group != RK_GROUP_NONE || info->is_write || info->is_noted))
            fail_msg("%s needs a machine version above %d", info->name, RELEASED_VERSION);
    }
}

static void test_policy_none_is_newer_than_its_field(void **state)
{
    (void)state;
    struct rk_request request;
    const char *field;
    rk_request_init(&request, RK_OP_CACHE_CONFIGURE);
    request.policy = RK_SLICE_LITERAL("none");
    assert_int_equal(rk_request_version(&request), 7);
    assert_null(rk_redis_refusal(&request, &field));
}

/* Defaults are logged too, so any other default would put the field into every request. */
static void test_later_fields_are_optional_and_default_to_zero(void **state)
{
    (void)state;
    body_each_op(info)
    {
        for (uint32_t i = 0; i < info->rule_count; i++) {
            const struct rk_field_rule *rule = &info->rules[i];
            if (rule->version == 0 || rule->is_zero_new) continue;
            assert_true(rule->version >= info->version);
            assert_true(rk_field_is_tracked(rule->field) ||
                        rk_field_owner(rule->field) == RK_OWNER_MESSAGE);
            assert_int_equal(rule->flags & RK_RULE_REQUIRED, 0);
            assert_int_equal(rule->fallback, 0);
        }
    }
}

/* Only for the build of a release. */
static void print_operations(void)
{
    for (int op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        struct rk_buf text;
        if (info == NULL) continue;
        rk_buf_init(&text);
        describe(&text, info);
        (void)fputs((const char *)text.data, stdout);
        rk_buf_fini(&text);
    }
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--print") == 0) {
        print_operations();
        return 0;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_released_operations_are_unchanged),
        cmocka_unit_test(test_policy_none_is_newer_than_its_field),
        cmocka_unit_test(test_later_fields_are_optional_and_default_to_zero),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
