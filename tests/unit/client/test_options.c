#include "shared/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The options of a client as a later header has them. */
struct later_options {
    rukun_options known;
    uint64_t patience_ms;
    const char *colour;
};

static const rukun_member later_members[] = {
    {"patience_ms", offsetof(struct later_options, patience_ms)},
    {"colour", offsetof(struct later_options, colour)},
    {NULL, 0},
};

static struct later_options later_init(void)
{
    struct later_options opts = {.known = {.struct_size = sizeof(opts)}};
    opts.known.later = later_members;
    opts.known.session_ttl_ms = 5000;
    return opts;
}

static void take(const void *opts, rukun_options *out, rukun_error *err,
                 enum rk_status wanted)
{
    rukun_options_init(out);
    rukun_error_init(err);
    assert_int_equal(RK_OPTIONS_TAKE(out, opts, "options", err), wanted);
}

static void unknown_options_are_named(void **state)
{
    (void)state;
    rukun_options own;
    rukun_error err;
    struct later_options opts = later_init();
    take(&opts, &own, &err, RK_OK); /* nothing new is set: the program runs */
    assert_int_equal(own.session_ttl_ms, 5000);
    assert_int_equal(own.struct_size, sizeof(own));
    opts.patience_ms = (uint64_t)1 << 63;
    take(&opts, &own, &err, RK_EUNSUPPORTED);
    assert_string_equal(err.field, "patience_ms");
    assert_non_null(strstr(err.message, "does not support patience_ms"));
    opts.patience_ms = 0;
    opts.colour = "red";
    rukun_client *client = NULL;
    assert_int_equal(rukun_client_open(&client, &opts.known, &err), RUKUN_EUNSUPPORTED);
    assert_string_equal(err.field, "colour");
    assert_null(client);
    opts.known.later = NULL;
    take(&opts, &own, &err, RK_EUNSUPPORTED);
    assert_string_equal(err.field, "");
}

static void smaller_structs_leave_the_defaults(void **state)
{
    (void)state;
    rukun_options own;
    rukun_error err;
    uint8_t old[offsetof(rukun_options, later)];
    rukun_options now;
    rukun_options_init(&now);
    now.struct_size = sizeof(old);
    now.deadline_ms = 77;
    memcpy(old, &now, sizeof(old));
    take(old, &own, &err, RK_OK);
    assert_int_equal(own.deadline_ms, 77);
    assert_non_null(own.later);
    take(NULL, &own, &err, RK_OK);
    assert_int_equal(own.deadline_ms, 10000);
}

static void what_was_not_begun_is_refused(void **state)
{
    (void)state;
    rukun_options own, opts;
    rukun_error err;
    memset(&opts, 0, sizeof(opts));
    take(&opts, &own, &err, RK_EINVAL);
    assert_non_null(strstr(err.message, "_init"));
    opts.struct_size = UINT32_MAX;
    take(&opts, &own, &err, RK_EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unknown_options_are_named),
        cmocka_unit_test(smaller_structs_leave_the_defaults),
        cmocka_unit_test(what_was_not_begun_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
