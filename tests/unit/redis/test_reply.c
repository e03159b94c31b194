#include "redis/client/reply.h"

#include "base/alloc.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

/* Known answers of CLUSTER KEYSLOT. */
static void test_slots(void **state)
{
    (void)state;
    static const struct {
        const char *key;
        uint32_t slot;
    } cases[] = {
        {"123456789", 0x31c3},   {"foo", 12182},
        {"bar", 5061},           {"", 0},
        {"{foo}", 12182},        {"{foo}bar", 12182},
        {"x{foo}{bar}", 12182},  {"foo{}{bar}", 8363},
        {"{}foo", 9500},         {"foo{bar", 15278},
        {"foo{{bar}}zap", 4015},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_int_equal(rk_redis_slot(rk_slice_of_string(cases[i].key)), cases[i].slot);
}

/* Writes the reply as text, so that trees can be compared. */
static void print(struct rk_buf *out, const struct redisReply *reply)
{
    switch (reply->type) {
    case REDIS_REPLY_INTEGER: rk_buf_printf(out, "%lld", reply->integer); break;
    case REDIS_REPLY_NIL: rk_buf_printf(out, "nil"); break;
    case REDIS_REPLY_STATUS: rk_buf_printf(out, "+%s", reply->str); break;
    case REDIS_REPLY_ERROR: rk_buf_printf(out, "-%s", reply->str); break;
    case REDIS_REPLY_STRING: rk_buf_printf(out, "'%s'", reply->str); break;
    case REDIS_REPLY_ARRAY:
        rk_buf_printf(out, "[");
        for (size_t i = 0; i < reply->elements; i++) {
            if (i > 0) rk_buf_printf(out, " ");
            print(out, reply->element[i]);
        }
        rk_buf_printf(out, "]");
        break;
    default: fail_msg("type %d", reply->type);
    }
}

static const char many[] = "+OK\r\n:1234567890123456789\r\n+99999999999\r\n$5\r\nhello\r\n$"
                           "0\r\n\r\n$-1\r\n*-1\r\n*0\r\n"
                           "-ERR bad\r\n*3\r\n*2\r\n:1\r\n$1\r\nx\r\n$-1\r\n*1\r\n+y\r\n";
static const char many_printed[] =
    "+OK\n1234567890123456789\n+99999999999\n'hello'\n''\nnil\nnil\n[]\n-ERR bad\n"
    "[[1 'x'] nil [+y]]\n";

static enum rk_status read_all(struct rk_buf *out, struct rk_redis_reader *reader)
{
    const struct redisReply *reply;
    enum rk_status status;
    while ((status = rk_redis_reader_next(reader, &reply)) == RK_OK && reply != NULL) {
        print(out, reply);
        rk_buf_printf(out, "\n");
    }
    return status;
}

/* Any cut of the bytes gives the same replies. */
static void test_split(void **state)
{
    (void)state;
    for (size_t step = 1; step < sizeof(many); step++) {
        struct rk_redis_reader reader;
        struct rk_buf out;
        rk_buf_init(&out);
        assert_int_equal(rk_redis_reader_init(&reader, 1 << 20), RK_OK);
        for (size_t at = 0; at < sizeof(many) - 1; at += step) {
            size_t left = sizeof(many) - 1 - at;
            assert_int_equal(
                rk_redis_reader_feed(&reader,
                                     rk_slice_of(many + at, left < step ? left : step)),
                RK_OK);
            assert_int_equal(read_all(&out, &reader), RK_OK);
        }
        rk_buf_u8(&out, 0);
        assert_string_equal((char *)out.data, many_printed);
        rk_buf_fini(&out);
        rk_redis_reader_fini(&reader);
        rk_redis_reader_fini(&reader);
    }
}

static enum rk_status status_of(const char *text, size_t size, size_t reply_max)
{
    struct rk_redis_reader reader;
    struct rk_buf out;
    enum rk_status status = RK_OK;
    rk_buf_init(&out);
    assert_int_equal(rk_redis_reader_init(&reader, reply_max), RK_OK);
    for (size_t at = 0; at < size && status == RK_OK; at += RK_REDIS_FEED_MAX) {
        size_t left = size - at < RK_REDIS_FEED_MAX ? size - at : RK_REDIS_FEED_MAX;
        status = rk_redis_reader_feed(&reader, rk_slice_of(text + at, left));
        if (status == RK_OK) status = read_all(&out, &reader);
    }
    rk_buf_fini(&out);
    rk_redis_reader_fini(&reader);
    return status;
}

static void test_hostile(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum rk_status status;
    } cases[] = {
        {"HTTP/1.1 400 Bad Request\r\n", RK_EPROTO},
        {"\r\n", RK_EPROTO},
        {"$x\r\n", RK_EPROTO},
        {"$-2\r\n", RK_EPROTO},
        {":1x\r\n", RK_EPROTO},
        {":99999999999999999999\r\n", RK_EPROTO},
        {"*-2\r\n", RK_EPROTO},
        {"$2000000\r\n", RK_ESIZE},
        {"$9223372036854775807\r\n", RK_ESIZE},
        {"*1\r\n$2000000\r\nx", RK_ESIZE},
        {"$1000000\r\n", RK_OK}, /* within the bound: waits for it */
        {"$20000", RK_OK},       /* not all of the head */
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_int_equal(status_of(cases[i].text, strlen(cases[i].text), 1 << 20),
                         cases[i].status);
    /* hiredis 0.14 and 1.x bound it differently; both end it. */
    assert_int_not_equal(status_of("*2147483647\r\n", 13, 1 << 20), RK_OK);
    assert_int_not_equal(status_of("*4294967297\r\n", 13, 1 << 20), RK_OK);
}

/* An array of arrays, each header promising much: a few bytes must not take gigabytes. */
static void test_amplified(void **state)
{
    (void)state;
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    rk_buf_append_string(&bytes, "*100000\r\n");
    for (int i = 0; i < 1000; i++)
        rk_buf_append_string(&bytes, "*100000\r\n");
    assert_int_not_equal(status_of((char *)bytes.data, bytes.size, 1 << 20), RK_OK);
    /* Depth without end. */
    rk_buf_reset(&bytes);
    for (int i = 0; i < 100000; i++)
        rk_buf_append_string(&bytes, "*1\r\n");
    assert_int_not_equal(status_of((char *)bytes.data, bytes.size, 1 << 20), RK_OK);
    /* A line that does not end. */
    rk_buf_reset(&bytes);
    rk_buf_append_string(&bytes, "+");
    for (int i = 0; i < 100000; i++)
        rk_buf_append_string(&bytes, "abcdefghijklmnopqrstuvwxyz");
    assert_int_equal(status_of((char *)bytes.data, bytes.size, 1 << 20), RK_ESIZE);
    /* Many small elements, above the bound together. */
    rk_buf_reset(&bytes);
    rk_buf_append_string(&bytes, "*60000\r\n");
    for (int i = 0; i < 60000; i++)
        rk_buf_append_string(&bytes, ":1\r\n");
    assert_int_equal(status_of((char *)bytes.data, bytes.size, 1 << 20), RK_ESIZE);
    assert_int_equal(status_of((char *)bytes.data, bytes.size, 8 << 20), RK_OK);
    rk_buf_fini(&bytes);
}

static void test_kept(void **state)
{
    (void)state;
    struct rk_redis_reader reader;
    const struct redisReply *first, *second;
    assert_int_equal(rk_redis_reader_init(&reader, 1 << 20), RK_OK);
    assert_int_equal(
        rk_redis_reader_feed(&reader, RK_SLICE_LITERAL("$3\r\none\r\n$3\r\ntwo\r\n")),
        RK_OK);
    assert_int_equal(rk_redis_reader_next(&reader, &first), RK_OK);
    struct rk_arena kept = rk_redis_reader_keep(&reader);
    assert_int_equal(rk_redis_reader_next(&reader, &second), RK_OK);
    assert_string_equal(first->str, "one");
    assert_string_equal(second->str, "two");
    rk_arena_fini(&kept);
    rk_redis_reader_fini(&reader);
}

static void test_without_memory(void **state)
{
    (void)state;
    for (int64_t after = 0;; after++) {
        struct rk_redis_reader reader;
        struct rk_buf out;
        rk_buf_init(&out);
        assert_int_equal(rk_redis_reader_init(&reader, 1 << 20), RK_OK);
        assert_int_equal(rk_redis_reader_feed(
                             &reader, RK_SLICE_LITERAL("*2\r\n$1\r\nx\r\n*1\r\n:1\r\n")),
                         RK_OK);
        const struct redisReply *reply = NULL;
        rk_alloc_fail(after, 1);
        enum rk_status status = rk_redis_reader_next(&reader, &reply);
        rk_alloc_fail(-1, 0);
        if (status == RK_OK) {
            assert_non_null(reply);
            assert_true(after > 0);
            rk_redis_reader_fini(&reader);
            return;
        }
        assert_int_equal(status, RK_ENOMEM);
        rk_redis_reader_fini(&reader);
    }
}

/* ---- errors ------------------------------------------------------------------------- */

static void test_verdicts(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        enum rk_redis_verdict verdict;
        enum rk_status status;
    } cases[] = {
        {"LOADING Redis is loading the dataset in memory", RK_REDIS_AGAIN, RK_EUNAVAILABLE},
        {"BUSY Redis is busy running a script.", RK_REDIS_AGAIN, RK_EUNAVAILABLE},
        {"TRYAGAIN Multiple keys request during rehashing of slot", RK_REDIS_AGAIN,
         RK_EUNAVAILABLE},
        {"MISCONF Redis is configured to save RDB snapshots", RK_REDIS_AGAIN,
         RK_EUNAVAILABLE},
        {"NOREPLICAS Not enough good replicas to write.", RK_REDIS_AGAIN, RK_EUNAVAILABLE},
        {"READONLY You can't write against a read only replica.", RK_REDIS_LEAVE,
         RK_EUNAVAILABLE},
        {"MASTERDOWN Link with MASTER is down", RK_REDIS_LEAVE, RK_EUNAVAILABLE},
        {"NOAUTH Authentication required.", RK_REDIS_LEAVE, RK_EUNAVAILABLE},
        {"WRONGPASS invalid username-password pair", RK_REDIS_LEAVE, RK_EUNAVAILABLE},
        {"CLUSTERDOWN The cluster is down", RK_REDIS_REFRESH, RK_EUNAVAILABLE},
        {"MOVED 1 127.0.0.1:1", RK_REDIS_MOVED, RK_EUNAVAILABLE},
        {"ASK 1 127.0.0.1:1", RK_REDIS_ASK, RK_EUNAVAILABLE},
        {"NOSCRIPT No matching script. Please use EVAL.", RK_REDIS_NOSCRIPT,
         RK_EUNAVAILABLE},
        {"OOM command not allowed when used memory > 'maxmemory'.", RK_REDIS_ANSWER,
         RK_EFULL},
        {"OOM", RK_REDIS_ANSWER, RK_EFULL},
        {"NOPERM this user has no permissions", RK_REDIS_ANSWER, RK_EDENIED},
        {"WRONGTYPE Operation against a key", RK_REDIS_ANSWER, RK_EIO},
        {"ERR unknown command", RK_REDIS_ANSWER, RK_EIO},
        {"ERR string exceeds maximum allowed size (proto-max-bulk-len)", RK_REDIS_ANSWER,
         RK_ESIZE},
        {"BUSYKEY Target key name already exists.", RK_REDIS_ANSWER, RK_EIO},
        {"OOMPH", RK_REDIS_ANSWER, RK_EIO},
        {"CROSSSLOT Keys in request don't hash to the same slot", RK_REDIS_ANSWER, RK_EIO},
        {"", RK_REDIS_ANSWER, RK_EIO},
        /* Scripts before 7.0. */
        {"ERR Error running script (call to f_12): @user_script:1: -OOM command not "
         "allowed",
         RK_REDIS_ANSWER, RK_EFULL},
        {"ERR Error running script (call to f_12): @user_script:1: @user_script: 1: "
         "-READONLY "
         "You can't write",
         RK_REDIS_LEAVE, RK_EUNAVAILABLE},
        {"ERR Error running script (call to f_12): @user_script:3: MISCONF Redis is",
         RK_REDIS_AGAIN, RK_EUNAVAILABLE},
        {"ERR Error running script (call to f_12): @user_script:1: user_script:1: oops",
         RK_REDIS_ANSWER, RK_EIO},
        {"ERR Error running script", RK_REDIS_ANSWER, RK_EIO},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        enum rk_status status = RK_OK;
        enum rk_redis_verdict verdict =
            rk_redis_judge(rk_slice_of_string(cases[i].text), &status);
        if (verdict != cases[i].verdict || status != cases[i].status)
            fail_msg("%s: verdict %d, status %d", cases[i].text, (int)verdict, (int)status);
    }
}

static void test_redirects(void **state)
{
    (void)state;
    char host[RK_REDIS_HOST_MAX + 1];
    uint32_t slot;
    uint16_t port;
    assert_int_equal(rk_redis_read_redirect(RK_SLICE_LITERAL("MOVED 3999 127.0.0.1:6381"),
                                            &slot, host, &port),
                     RK_OK);
    assert_int_equal(slot, 3999);
    assert_string_equal(host, "127.0.0.1");
    assert_int_equal(port, 6381);
    assert_int_equal(
        rk_redis_read_redirect(RK_SLICE_LITERAL("ASK 0 ::1:7000"), &slot, host, &port),
        RK_OK);
    assert_string_equal(host, "::1");
    assert_int_equal(
        rk_redis_read_redirect(RK_SLICE_LITERAL("ASK 16383 :7000"), &slot, host, &port),
        RK_OK);
    assert_string_equal(host, "");
    static const char *const bad[] = {
        "MOVED",        "MOVED 1",      "MOVED x a:1",  "MOVED 16384 a:1",
        "MOVED 1 a",    "MOVED 1 a:",   "MOVED 1 a:0",  "MOVED 1 a:65536",
        "MOVED 1 a:-1", "MOVED -1 a:1", "MOVED  1 a:1", "MOVED 1 a:1x"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        assert_int_equal(
            rk_redis_read_redirect(rk_slice_of_string(bad[i]), &slot, host, &port),
            RK_EPROTO);
    char long_text[400];
    (void)snprintf(long_text, sizeof(long_text), "MOVED 1 %0256d:1", 0);
    assert_int_equal(
        rk_redis_read_redirect(rk_slice_of_string(long_text), &slot, host, &port),
        RK_EPROTO);
}

static void test_info(void **state)
{
    (void)state;
    struct rk_redis_server server = {.address = "kept"};
    bool is_replica = true, is_loading = true;
    rk_redis_read_info(
        &server,
        RK_SLICE_LITERAL(
            "# Server\r\nredis_version:7.0.15\r\nrun_id:abc\r\nxrun_id:no\r\n"
            "loading:0\r\nmaxmemory:1048576\r\nmaxmemory_policy:allkeys-lru\r\n"
            "role:master\r\nconnected_slaves:2\r\nmaster_replid:def\r\n"
            "aof_enabled:1\r\n"),
        &is_replica, &is_loading);
    assert_string_equal(server.address, "kept");
    assert_string_equal(server.run_id, "abc");
    assert_string_equal(server.replid, "def");
    assert_string_equal(server.version, "7.0.15");
    assert_string_equal(server.policy, "allkeys-lru");
    assert_int_equal(server.maxmemory, 1048576);
    assert_int_equal(server.replicas, 2);
    assert_true(server.is_aof);
    assert_false(server.is_valkey || is_replica || is_loading);
    rk_redis_read_info(&server,
                       RK_SLICE_LITERAL("valkey_version:8.0.1\nredis_version:7.2.4\n"
                                        "role:slave\nloading:1\nrun_id:"),
                       &is_replica, &is_loading);
    assert_string_equal(server.version, "8.0.1");
    assert_true(server.is_valkey && is_replica && is_loading);
    assert_string_equal(server.run_id, "");
    assert_string_equal(server.policy, "");
    rk_redis_read_info(&server, RK_SLICE_EMPTY, &is_replica, &is_loading);
    assert_false(is_replica);
}

static void test_script_name(void **state)
{
    (void)state;
    struct rk_redis_script script = {.text = "return 1", .size = 8};
    rk_redis_script_init(&script);
    assert_string_equal(script.sha, "e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_slots),    cmocka_unit_test(test_split),
        cmocka_unit_test(test_hostile),  cmocka_unit_test(test_amplified),
        cmocka_unit_test(test_kept),     cmocka_unit_test(test_without_memory),
        cmocka_unit_test(test_verdicts), cmocka_unit_test(test_redirects),
        cmocka_unit_test(test_info),     cmocka_unit_test(test_script_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
