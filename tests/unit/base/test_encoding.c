#include "base/text/encoding.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const char wanted[] = "a = \xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80\r\n";

static void expect(const char *file, size_t size, const char *text)
{
    struct rk_buf out;
    rk_buf_init(&out);
    assert_int_equal(rk_encoding_decode(&out, rk_slice_of(file, size)), RK_OK);
    assert_int_equal(out.size, strlen(text));
    assert_memory_equal(out.data, text, out.size);
    rk_buf_fini(&out);
}

static void refuses(const char *file, size_t size)
{
    struct rk_buf out;
    rk_buf_init(&out);
    assert_int_equal(rk_encoding_decode(&out, rk_slice_of(file, size)), RK_EINVAL);
    rk_buf_fini(&out);
}

/* "a = <a umlaut><euro><a face>\r\n" as each kind of editor saves it. */
static void reads_what_editors_save(void **state)
{
    static const char little[] = "\xff\xfe"
                                 "a\0 \0=\0 \0\xe4\0\xac\x20\x3d\xd8\x00\xde\r\0\n";
    static const char big[] = "\xfe\xff\0a\0 \0=\0 \0\xe4\x20\xac\xd8\x3d\xde\x00\0\r\0\n";
    char marked[64] = "\xef\xbb\xbf";
    (void)state;
    memcpy(marked + 3, wanted, sizeof(wanted));
    expect(wanted, sizeof(wanted) - 1, wanted);
    expect(marked, strlen(marked), wanted);
    expect(little, sizeof(little), wanted); /* the last zero is that of the literal */
    expect(big, sizeof(big) - 1, wanted);
    expect("", 0, "");
    expect("\xff\xfe", 2, "");
    expect("\xe4", 1, "\xe4");
}

static void refuses_what_is_damaged(void **state)
{
    (void)state;
    refuses("\xff\xfe\0\0a\0\0\0", 8);
    refuses("\xff\xfe"
            "a",
            3);
    refuses("\xff\xfe\x3d\xd8", 4);
    refuses("\xff\xfe\x3d\xd8"
            "a\0",
            6);
    refuses("\xff\xfe\x00\xde", 4);
}

static void does_not_guess_utf16(void **state)
{
    struct rk_buf out;
    (void)state;
    rk_buf_init(&out);
    assert_int_equal(rk_encoding_decode(&out, RK_SLICE_LITERAL("a\0b\0")), RK_OK);
    assert_true(rk_slice_is_equal(rk_buf_slice(&out), RK_SLICE_LITERAL("a\0b\0")));
    rk_buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_what_editors_save),
        cmocka_unit_test(refuses_what_is_damaged),
        cmocka_unit_test(does_not_guess_utf16),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
