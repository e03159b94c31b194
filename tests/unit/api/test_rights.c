#include "body.h"

#include "api/rights.h"

static struct rk_slice text(const char *string)
{
    return rk_slice_of_string(string);
}

static struct rk_rights rights_of(const char *rules)
{
    struct rk_rights rights = {.rule_count = 0};
    for (const char *at = rules; *at != '\0';
         at += strcspn(at, ",") + (strchr(at, ',') != NULL))
        assert_int_equal(rk_rights_add(&rights, rk_slice_of(at, strcspn(at, ",")), NULL),
                         RK_OK);
    return rights;
}

static bool allows(const struct rk_rights *rights, enum rk_op op, const char *json,
                   struct rk_slice *missing)
{
    static struct rk_arena arena;
    struct rk_request request;
    struct rk_api_error error;
    rk_arena_reset(&arena);
    if (rk_request_from_json(&request, op, text(json), &arena, &error) != RK_OK)
        fail_msg("%s: %s", json, error.text);
    return rk_rights_have(rights->all, op) ||
           (rk_rights_have(rights->some, op) &&
            rk_rights_cover_request(rights, &request, &arena, missing));
}

static void test_what_is_no_rule(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "",           "lock",     "lock.",   "lock.acquir",  "lock*",
        "*.get",      "lock.*  ", "lock.* ", "zzz.*",        "call.*",
        "internal.*", "lock.*\n", "Lock.*",  "cluster.* n1", "session.open a"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        struct rk_rights rights = {.rule_count = 0};
        struct rk_api_error error = {0};
        if (rk_rights_add(&rights, text(bad[i]), &error) != RK_EINVAL)
            fail_msg("\"%s\" was taken", bad[i]);
        assert_string_equal(error.field, "rules");
        rk_rights_fini(&rights);
    }
}

static void test_as_typed(void **state)
{
    static const struct {
        const char *rule, *why; /* NULL: as "queue.publish mail/" */
    } rows[] = {
        {" queue.publish   mail/", NULL},
        {"queue.publish mail/ ", NULL},
        {"queue.publish \tmail/\n", NULL},
        {"queue.publish mail/*", "without *"},
        {"queue.publish *", "without *"},
        {"queue.publish mail/, lock.* orders/", "several rules"},
        {"queue.publish mail/,lock.info", "several rules"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct rk_rights rights = {.rule_count = 0};
        struct rk_api_error error = {0};
        enum rk_status status = rk_rights_add(&rights, text(rows[i].rule), &error);
        assert_int_equal(status, rows[i].why == NULL ? RK_OK : RK_EINVAL);
        if (rows[i].why != NULL) {
            assert_non_null(strstr(error.text, rows[i].why));
        } else {
            assert_true(
                rk_rights_cover(&rights, RK_OP_QUEUE_PUBLISH, text(""), text("mail/1")));
            assert_false(
                rk_rights_cover(&rights, RK_OP_QUEUE_PUBLISH, text(""), text("mail")));
        }
        rk_rights_fini(&rights);
    }
}

/* An event that names a prefix goes only to a role that may read some key under it. */
static void test_a_cache_prefix_is_reached_from_above_and_below(void **state)
{
    static const struct {
        const char *cache, *start;
        bool is_reached;
    } rows[] = {
        {"shop", "", true},
        {"shop", "user", true},
        {"shop", "user/7/cart", true},
        {"shop", "user/8", false},
        {"shop", "order/", false},
        {"sho", "", false},
        {"default", "sh", true},
        {"default", "user/", false},
    };
    struct rk_rights rights = {.rule_count = 0};
    struct rk_api_error error = {0};
    (void)state;
    assert_int_equal(rk_rights_add(&rights, text("cache.get shop/user/7/"), &error), RK_OK);
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        assert_int_equal(rk_rights_reach_cache(&rights, RK_OP_CACHE_GET,
                                               text(rows[i].cache), text(rows[i].start)),
                         rows[i].is_reached);
    rk_rights_fini(&rights);
}

static void test_builtin_roles(void **state)
{
    (void)state;
    static const char *const names[] = {"admin", "observer", "app"};
    for (size_t i = 0; i < 3; i++) {
        struct rk_rights rights = {.rule_count = 0};
        assert_true(rk_rights_builtin(&rights, text(names[i])));
        assert_int_equal(rk_rights_have(rights.all, RK_RIGHT_METRICS), i != 2);
        assert_int_equal(rk_rights_have(rights.all, RK_RIGHT_BACKUP), i == 0);
        for (uint32_t op = 0; op < RK_OP_MAX; op++)
            if (i == 0 && rk_right_name(op) != NULL)
                assert_true(rk_rights_have(rights.all, op));
        assert_false(rk_rights_have(rights.all, RK_OP_DUE));
        rk_rights_fini(&rights);
    }
    assert_false(rk_rights_builtin(NULL, text("root")));
}

static void test_prefixes(void **state)
{
    (void)state;
    struct rk_slice name = RK_SLICE_EMPTY;
    struct rk_rights rights = rights_of("lock.* orders/,queue.publish mail,cache.* shop/");
    const struct {
        enum rk_op op;
        const char *json;
        const char *missing; /* NULL: allowed */
    } cases[] = {
        {RK_OP_LOCK_ACQUIRE, "{\"resource\":\"orders/1\",\"owner\":\"o\"}", NULL},
        {RK_OP_LOCK_ACQUIRE, "{\"resource\":\"order\",\"owner\":\"o\"}", "order"},
        {RK_OP_LOCK_ACQUIRE,
         "{\"resources\":[{\"resource\":\"orders/"
         "1\"},{\"resource\":\"x\"}],\"owner\":\"o\"}",
         "x"},
        {RK_OP_LOCK_LIST, "{\"prefix\":\"orders/2\"}", NULL},
        {RK_OP_LOCK_LIST, "{\"prefix\":\"orders\"}", "orders"},
        {RK_OP_LOCK_LIST, "{}", ""},
        {RK_OP_LOCK_CANCEL, "{\"client\":\"c\",\"seq\":1}", NULL},
        {RK_OP_SESSION_OPEN, "{}", NULL},
        {RK_OP_SESSION_LIST, "{}", ""},
        {RK_OP_CLUSTER_INFO, "{}", NULL},
        {RK_OP_CLUSTER_REMOVE, "{\"name\":\"n1\"}", ""},
        {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"mail/now\",\"data\":1}", NULL},
        {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"m\",\"data\":1}", "m"},
        {RK_OP_QUEUE_PUBLISH,
         "{\"topic\":\"mail\",\"data\":1,\"fence\":1,\"fence_name\":\"orders/1\"}",
         "orders/1"},
        {RK_OP_QUEUE_CONSUME, "{\"topic\":\"mail\"}", ""},
        {RK_OP_LOCK_TOP, "{}", ""},
        {RK_OP_CACHE_TOP, "{}", ""},
        {RK_OP_CACHE_GET, "{\"key\":\"shop/1\"}", NULL},
        {RK_OP_CACHE_GET, "{\"key\":\"shop/1\",\"cache\":\"default\"}", NULL},
        {RK_OP_CACHE_GET, "{\"key\":\"1\",\"cache\":\"shop\"}", NULL},
        {RK_OP_CACHE_GET, "{\"key\":\"1\",\"cache\":\"shops\"}", "shops/1"},
        {RK_OP_CACHE_GET, "{\"keys\":[\"shop/1\",\"2\"]}", "2"},
        {RK_OP_CACHE_GET, "{\"key\":\"shop/1\",\"cache\":\"other\"}", "other/shop/1"},
        {RK_OP_CACHE_DROP, "{\"cache\":\"shop\"}", NULL},
        {RK_OP_CACHE_INVALIDATE, "{}", ""},
        {RK_OP_CACHE_INVALIDATE, "{\"prefix\":\"shop/9\"}", NULL},
        {RK_OP_CACHE_STATS, "{}", ""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        name = RK_SLICE_LITERAL("");
        bool is_allowed = allows(&rights, cases[i].op, cases[i].json, &name);
        if (is_allowed != (cases[i].missing == NULL)) fail_msg("%s", cases[i].json);
        if (!is_allowed) assert_true(rk_slice_is_equal(name, text(cases[i].missing)));
    }
    rk_rights_fini(&rights);
}

static void test_one_role_includes_another(void **state)
{
    static const struct {
        const char *own, *other;
        bool is_included;
    } rows[] = {
        {"*", "cluster.backup,lock.* a/", true},
        {"lock.*", "lock.info,lock.acquire a/", true},
        {"lock.* a/", "lock.acquire a/b,session.open", true},
        {"lock.info a/,lock.list a", "lock.info a/1,lock.list ab", true},
        {"lock.info a/,lock.list a", "lock.info ab", false},
        {"lock.* a/", "lock.info", false},
        {"lock.* a/", "session.list", false},
        {"* a/", "cluster.backup", false},
        {"queue.* a/", "queue.peek a/b/dead", true},
        {"queue.* a/", "queue.peek a/dead", false},
        {"queue.* a/dead", "queue.peek a/dead", true},
        {"cache.* a/", "cache.get a/dead", true},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct rk_rights own = rights_of(rows[i].own), other = rights_of(rows[i].other);
        struct rk_slice prefix;
        uint32_t op;
        if (rk_rights_include(&own, &other, &op, &prefix) != rows[i].is_included)
            fail_msg("\"%s\" and \"%s\"", rows[i].own, rows[i].other);
        rk_rights_fini(&own);
        rk_rights_fini(&other);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_is_no_rule),
        cmocka_unit_test(test_as_typed),
        cmocka_unit_test(test_a_cache_prefix_is_reached_from_above_and_below),
        cmocka_unit_test(test_builtin_roles),
        cmocka_unit_test(test_prefixes),
        cmocka_unit_test(test_one_role_includes_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
