#include "state/error_texts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static const struct rk_request no_request;

static const char *shown(const struct rk_request *request, enum rk_status status,
                         const char *field, const char *stored)
{
    static struct rk_reply reply;
    struct rk_error_context context;
    reply = (struct rk_reply){.status = status, .field = rk_slice_of_string(field)};
    (void)snprintf(reply.text, sizeof(reply.text), "%s", stored);
    rk_error_context_init(&context, request);
    rk_error_reword(&reply, &context);
    return reply.text;
}

static void test_quotes_the_request(void **state)
{
    (void)state;
    struct rk_request request = {.name = RK_SLICE_LITERAL("ci"),
                                 .role = RK_SLICE_LITERAL("$n%s")};
    assert_string_equal(
        shown(&request, RK_ENOENT, "name", "there is no such role, or it always is"),
        "role \"ci\" does not exist, or is built in and cannot be deleted");
    assert_string_equal(
        shown(&request, RK_ENOENT, "role", "there is no such role"),
        "role \"$n%s\" does not exist; create it first, or use admin, observer or app");
    /* The value of one field is never shown as that of another. */
    assert_string_equal(
        shown(&request, RK_ENOENT, "id", "there is no such message in the topic"),
        "message is not in topic \"ci\"");
}

static void test_omits_long_and_unprintable_values(void **state)
{
    (void)state;
    char name[RK_ERROR_VALUE_MAX + 1];
    memset(name, 'x', sizeof(name));
    struct rk_slice topics[] = {RK_SLICE_EMPTY, RK_SLICE_LITERAL("a\nb"),
                                rk_slice_of(name, sizeof(name))};
    for (size_t i = 0; i < sizeof(topics) / sizeof(topics[0]); i++) {
        struct rk_request request = {.topic = topics[i]};
        assert_string_equal(shown(&request, RK_ENOENT, "topic", "there is no such topic"),
                            "topic does not exist");
    }
}

static void test_names_do_not_confuse_matching(void **state)
{
    (void)state;
    assert_string_equal(
        shown(&no_request, RK_EINVAL, "resources", "$1 is named twice is named twice"),
        "resources: \"$1 is named twice\" is listed twice; list each lock once");
    assert_string_equal(
        shown(&no_request, RK_EDEADLOCK, "", "waiting closes the cycle refused -> a"),
        "deadlock detected: refused -> a");
    const char *others[] = {"rules: unknown: x is named twice", "there is no such topic x",
                            "x there is no such topic", "there are many tokens", ""};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        assert_string_equal(shown(&no_request, RK_EINVAL, "rules", others[i]), others[i]);
}

/* Prints the format with the longest values that the state machine can store. */
static void print_longest(char *out, const char *format, const char *name)
{
    for (; *format != '\0'; format++) {
        if (*format != '%') {
            *out++ = *format;
            continue;
        }
        format += strcspn(format, "dus");
        const char *value = *format == 's' ? name : "18446744073709551615";
        memcpy(out, value, strlen(value));
        out += strlen(value);
    }
    *out = '\0';
}

static void check_row(enum rk_status status, const char *field, const char *format,
                      const char *wording)
{
    char name[RK_ERROR_VALUE_MAX + 1] = "", stored[256];
    memset(name, 'x', RK_ERROR_VALUE_MAX);
    struct rk_request request = {.name = rk_slice_of_string(name),
                                 .id = rk_slice_of_string(name)};
    print_longest(stored, format, name);
    const char *text = shown(&request, status, field != NULL ? field : "", stored);
    if (wording == NULL) wording = stored;
    const char *last = strrchr(wording, '$');
    const char *tail = last != NULL ? last + 2 : wording;
    assert_in_range(strlen(text), strlen(tail), sizeof(stored) - 2);
    assert_memory_equal(text, wording, strcspn(wording, "$"));
    assert_string_equal(text + strlen(text) - strlen(tail), tail);
}

static void test_every_row_matches_and_fits(void **state)
{
    (void)state;
#define RK_ERROR_ROW(name, status, field, stored, shown)                                   \
    check_row(RK_##status, field, stored, shown);
#include "state/error_texts.def"
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_quotes_the_request),
        cmocka_unit_test(test_omits_long_and_unprintable_values),
        cmocka_unit_test(test_names_do_not_confuse_matching),
        cmocka_unit_test(test_every_row_matches_and_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
