/* The Redis engine implements exactly what operations.def claims for it. */
#include "redis/caches/caches_internal.h"
#include "redis/queues/store_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

extern const char rk_lua_queue_admin[], rk_lua_queue_batch[];

/* A verb that is a Lua keyword needs the second form. */
static bool defines(const char *script, const char *table, const char *verb)
{
    char plain[64], quoted[64];
    (void)snprintf(plain, sizeof(plain), "\nfunction %s.%s(", table, verb);
    (void)snprintf(quoted, sizeof(quoted), "\n%s['%s']=function(", table, verb);
    return strstr(script, plain) != NULL || strstr(script, quoted) != NULL;
}

static bool is_implemented(const struct rk_op_info *info)
{
    const struct rk_redis_cache_handler *cache = &rk_redis_cache_handlers[info->op];
    bool has_handler = rk_queues_has_handler(info->op) || cache->start != NULL;
    switch (info->redis) {
    case RK_ON_REDIS_NONE: return !has_handler;
    case RK_ON_REDIS_SAME:
    case RK_ON_REDIS_LOCKS: /* Only the control group has state beside Redis. */
        if (info->embedded == RK_EMBEDDED_NODE) return !has_handler;
        return !has_handler &&
               (info->group == RK_GROUP_ZERO || info->group == RK_GROUP_NONE);
    case RK_ON_REDIS_TOPIC_SCRIPT:
        return info->group == RK_GROUP_TOPIC &&
               defines(rk_lua_queue_admin, "admin", info->verb);
    case RK_ON_REDIS_ID_SCRIPT:
        return info->group == RK_GROUP_ID &&
               defines(rk_lua_queue_batch, "settle", info->verb);
    case RK_ON_REDIS_QUEUES: return rk_queues_has_handler(info->op);
    case RK_ON_REDIS_CACHES: return cache->start != NULL && cache->done != NULL;
    }
    return false;
}

static void test_rows_match_handlers(void **state)
{
    (void)state;
    for (int op = 0; op < RK_OP_MAX; op++) {
        const struct rk_op_info *info = rk_op_info((enum rk_op)op);
        if (info != NULL && !is_implemented(info))
            fail_msg("%s: its row and the handlers in server/redis disagree", info->name);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rows_match_handlers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
