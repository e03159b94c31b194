/* Settings as people write them: each means what was meant, or is refused with its line. */
#include "base/alloc.h"
#include "rukund/config/config.h"

#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static char path[] = "/tmp/rukun-settings-XXXXXX";
static char error[RK_CONFIG_ERROR_MAX];

static enum rk_status load_file(struct rk_config *config, const char *text, size_t size)
{
    static char program[] = "rukund", flag[] = "--config";
    char *argv[] = {program, flag, path, NULL};
    char *environment[] = {NULL};
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_int_equal(fwrite(text, 1, size, file), size);
    assert_int_equal(fclose(file), 0);
    return rk_config_load(config, 3, argv, environment, error);
}

static enum rk_status load_variable(struct rk_config *config, const char *variable)
{
    static char program[] = "rukund";
    char *argv[] = {program, NULL};
    char *environment[] = {(char *)(uintptr_t)variable, NULL};
    return rk_config_load(config, 1, argv, environment, error);
}

static enum rk_status load_flag(struct rk_config *config, const char *flag)
{
    static char program[] = "rukund";
    char *argv[] = {program, (char *)(uintptr_t)flag, NULL};
    char *environment[] = {NULL};
    return rk_config_load(config, 2, argv, environment, error);
}

static void expect_text(const char *got, const char *wanted, const char *typed)
{
    if (strcmp(got, wanted) != 0) fail_msg("%s: \"%s\", not \"%s\"", typed, got, wanted);
}

static void means_what_was_meant(void **state)
{
    static const char *const same[] = {
        "data = /srv/rukun",
        "data=/srv/rukun\n",
        "\xef\xbb\xbf[rukund]\r\ndata = /srv/rukun\r\n",
        "# head\n\n[rukund] ; ours\ndata: /srv/rukun\r",
        "data = \"/srv/rukun\"",
        "data = '/srv/rukun'  # the big disk",
        "data = /srv/rukun\t# the big disk",
        "data = /srv/rukun ; the big disk",
        "  data =\t /srv/rukun \t\n  name = n1",
        "name = n1\n    data = /srv/rukun\n",
        "name = n1\rdata = /srv/rukun\r",
        "Name = n1\nDATA = /srv/rukun\n",
    };
    (void)state;
    for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++) {
        struct rk_config config;
        if (load_file(&config, same[i], strlen(same[i])) != RK_OK)
            fail_msg("%s: %s", same[i], error);
        expect_text(config.data, "/srv/rukun", same[i]);
        assert_string_equal(config.name, "n1");
        rk_config_fini(&config);
    }
}

static void keeps_what_belongs_to_a_value(void **state)
{
    static const struct {
        const char *typed, *wanted;
    } rows[] = {
        {"data = /srv/a b", "/srv/a b"},
        {"data = \"/srv/a #1; x\"", "/srv/a #1; x"},
        {"data = /srv/a#1;x", "/srv/a#1;x"},
        {"data = C:\\new\\table", "C:\\new\\table"},
        {"data = /srv/o'neil", "/srv/o'neil"},
        {"data = \"/srv/o'neil\" # his", "/srv/o'neil"},
        {"data = /srv/\xc3\xbc\xe6\x97\xa5", "/srv/\xc3\xbc\xe6\x97\xa5"},
        {"data = a=b", "a=b"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct rk_config config;
        struct rk_buf printed;
        if (load_file(&config, rows[i].typed, strlen(rows[i].typed)) != RK_OK)
            fail_msg("%s: %s", rows[i].typed, error);
        expect_text(config.data, rows[i].wanted, rows[i].typed);
        /* What is printed is a file that says the same. */
        rk_buf_init(&printed);
        rk_config_print(&printed, &config, true);
        rk_config_fini(&config);
        assert_int_equal(load_file(&config, (char *)printed.data, printed.size), RK_OK);
        expect_text(config.data, rows[i].wanted, "printed");
        rk_config_fini(&config);
        rk_buf_fini(&printed);
    }
}

static void reads_lists_of_many_lines(void **state)
{
    static const char *const same[] = {
        "peers = n1=a:1,n2=b:2,n3=c:3\n",
        "peers = n1=a:1, ; first\n        n2=b:2,\n        n3=c:3\ngroups = 9\n",
        ("[rukund]\r\n  peers =\r\n    n1=a:1,  # first\r\n\r\n    # then\r\n"
         "    n2=b:2,\r\n    n3=c:3\r\n  groups = 9\r\n"),
    };
    (void)state;
    for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++) {
        struct rk_config config;
        if (load_file(&config, same[i], strlen(same[i])) != RK_OK)
            fail_msg("%s: %s", same[i], error);
        assert_int_equal(config.node_count, 3);
        assert_string_equal(config.nodes[2].name, "n3");
        assert_string_equal(config.nodes[2].peer, "c:3");
        rk_config_fini(&config);
    }
}

static void reads_long_lines(void **state)
{
    char text[2048] = "name = n01\npeers = ";
    struct rk_config config;
    (void)state;
    for (int i = 1; i <= 7; i++)
        (void)snprintf(text + strlen(text), sizeof(text) - strlen(text),
                       "%sn%02d=rukun-%02d.depot.internal.example.org:7600",
                       i > 1 ? "," : "", i, i);
    assert_true(strlen(text) > 300);
    if (load_file(&config, text, strlen(text)) != RK_OK) fail_msg("%s", error);
    assert_int_equal(config.node_count, 7);
    rk_config_fini(&config);
}

static void refuses_with_the_line(void **state)
{
    static const struct {
        const char *typed, *part;
    } rows[] = {
        {"name = n1\ndata = \"/srv", "line 2: data: the opening \" has no closing quote"},
        {"data = \"/srv\" /x", "line 1: data: unexpected text after the closing quote"},
        {"\n\ndata = \xe2\x80\x9c/srv\xe2\x80\x9d",
         "line 3: data: the value contains a typographic quote"},
        {"data = /srv\xc2\xa0", "line 1: data: the value contains a no-break space"},
        {"name\xc2\xa0= n1", "line 1: the setting name contains a no-break space"},
        {"data = /srv/\xe4", "line 1: data: the value is not valid UTF-8"},
        {"data", "line 1: expected `name = value`"},
        {"= x", "line 1: expected `name = value`"},
        {"name = n1\ngroups = 9x", "line 2: groups: must be a number"},
        {"[rukund\n", "line 1: the section header has no closing ]"},
        {"name = n1\n[rukun]\nname = n1\n", "line 3: unknown section [rukun]"},
        {"grups = 9", "line 1: unknown setting \"grups\"; did you mean \"groups\"?"},
    };
    struct rk_config config;
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_int_equal(load_file(&config, rows[i].typed, strlen(rows[i].typed)),
                         RK_EINVAL);
        if (strstr(error, rows[i].part) == NULL || strstr(error, path) != error)
            fail_msg("%s: %s", rows[i].typed, error);
        rk_config_fini(&config);
    }
    assert_int_equal(load_file(&config, "\0\0\xfe\xff\0\0\0a", 8), RK_EINVAL);
    assert_non_null(strstr(error, "save it as UTF-8"));
    rk_config_fini(&config);
    assert_int_equal(load_file(&config, "name = n1\n\0\n", 12), RK_EINVAL);
    assert_non_null(strstr(error, "NUL"));
    rk_config_fini(&config);
}

/* What a shell, Docker's --env-file, compose or a manifest leave in them. */
static void reads_variables_and_flags(void **state)
{
    struct rk_config config;
    (void)state;
    static const char *const variables[] = {
        "RUKUND_DATA=/srv/rukun",
        "RUKUND_DATA=\"/srv/rukun\"",
        "RUKUND_DATA='/srv/rukun'\r",
        "RUKUND_DATA= /srv/rukun\r\n",
        "RUKUND_DATA='/srv/rukun' # the big disk",
    };
    for (size_t i = 0; i < sizeof(variables) / sizeof(variables[0]); i++) {
        if (load_variable(&config, variables[i]) != RK_OK)
            fail_msg("%s: %s", variables[i], error);
        expect_text(config.data, "/srv/rukun", variables[i]);
        rk_config_fini(&config);
    }
    assert_int_equal(load_variable(&config, "RUKUND_DATA=/srv/rukun # disk"), RK_EINVAL);
    assert_non_null(strstr(error, "data: the value contains #"));
    rk_config_fini(&config);
    static const char *const flags[] = {"--data=/srv/a #1", "--data='/srv/a #1'",
                                        "--data=\"/srv/a #1\" "};
    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
        if (load_flag(&config, flags[i]) != RK_OK) fail_msg("%s: %s", flags[i], error);
        expect_text(config.data, "/srv/a #1", flags[i]);
        rk_config_fini(&config);
    }
}

/* The first release took quotes for a part of the folder's name. */
static void finds_data_in_a_quoted_folder(void **state)
{
    char folder[] = "/tmp/rukun-quoted-XXXXXX", before[PATH_MAX];
    struct rk_config config;
    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_non_null(getcwd(before, sizeof(before)));
    assert_int_equal(chdir(folder), 0);
    assert_int_equal(mkdir("\"node\"", 0700), 0);
    assert_int_equal(load_file(&config, "data = \"node\"", 13), RK_EINVAL);
    assert_non_null(strstr(error, "rename \"node\" to node"));
    rk_config_fini(&config);
    assert_int_equal(rename("\"node\"", "node"), 0);
    assert_int_equal(load_file(&config, "data = \"node\"", 13), RK_OK);
    assert_string_equal(config.data, "node");
    rk_config_fini(&config);
    assert_int_equal(rmdir("node"), 0);
    assert_int_equal(chdir(before), 0);
    assert_int_equal(rmdir(folder), 0);
}

static void survives_want_of_memory(void **state)
{
    static const char text[] = "data = \"/srv\"\npeers = n1=a:1,\n  n2=b:2\n";
    (void)state;
    for (int64_t after = 0; after < 1000; after++) {
        struct rk_config config;
        rk_alloc_fail(after, 1);
        enum rk_status status = load_file(&config, text, sizeof(text) - 1);
        rk_alloc_fail(-1, 0);
        rk_config_fini(&config);
        if (status == RK_OK) return;
        assert_int_equal(status, RK_ENOMEM);
    }
    fail();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(means_what_was_meant),
        cmocka_unit_test(keeps_what_belongs_to_a_value),
        cmocka_unit_test(reads_lists_of_many_lines),
        cmocka_unit_test(reads_long_lines),
        cmocka_unit_test(refuses_with_the_line),
        cmocka_unit_test(reads_variables_and_flags),
        cmocka_unit_test(finds_data_in_a_quoted_folder),
        cmocka_unit_test(survives_want_of_memory),
    };
    int fd = mkstemp(path);
    if (fd < 0) return 1;
    (void)close(fd);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    (void)unlink(path);
    return failed;
}
