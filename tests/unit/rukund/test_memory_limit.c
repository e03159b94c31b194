/* Which limit of memory a process has, by the files that the kernel shows. */
#include "rukund/sys/memory_limit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { FILES_MAX = 8 };

struct given {
    const char *groups, *mounts;
    struct {
        const char *path, *text;
    } files[FILES_MAX];
    uint64_t limit;
};

#define V1 "36 32 0:33 / /cg/memory rw - cgroup cgroup rw,memory\n"
#define V2 "30 23 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"

static const struct given givens[] = {
    {"", "", {{0}}, UINT64_MAX},
    /* Version 2: the process's own, and what is around it. */
    {"0::/a/b\n", V2, {{"/cg/a/b/memory.max", "700\n"}}, 700},
    {"0::/a/b\n", V2, {{"/cg/a/b/memory.max", "max\n"}}, UINT64_MAX},
    {"0::/a/b\n",
     V2,
     {{"/cg/a/b/memory.max", "700\n"}, {"/cg/a/memory.max", "600\n"}},
     600},
    {"0::/a/b\n",
     V2,
     {{"/cg/a/b/memory.max", "700\n"}, {"/cg/a/b/memory.high", "500\n"}},
     500},
    {"0::/a\n", V2, {{"/cg/memory.max", "400\n"}, {"/cg/a/memory.max", "max\n"}}, 400},
    /* A container that sees its group as the root. */
    {"0::/\n", V2, {{"/cg/memory.max", "300\n"}}, 300},
    /* Version 1, also where the container is told the path outside. */
    {"5:cpu,memory:/a\n3:cpuset:/c\n0::/\n",
     V1 V2,
     {{"/cg/memory/a/memory.limit_in_bytes", "200\n"}},
     200},
    {"5:cpu:/a\n4:memory:/docker/x\n",
     "36 32 0:33 /docker/x /cg/memory ro - cgroup cgroup rw,memory\n",
     {{"/cg/memory/memory.limit_in_bytes", "100\n"}},
     100},
    /* Version 1: a parent that is mounted, and one above the mount. */
    {"4:memory:/a/b\n",
     V1,
     {{"/cg/memory/a/b/memory.limit_in_bytes", "9223372036854771712\n"},
      {"/cg/memory/a/memory.limit_in_bytes", "90\n"}},
     90},
    {"4:memory:/ecs/task/x\n",
     "36 32 0:33 /ecs/task/x /cg/memory ro - cgroup cgroup rw,memory\n",
     {{"/cg/memory/memory.limit_in_bytes", "9223372036854771712\n"},
      {"/cg/memory/memory.stat",
       "rss 5\nhierarchical_memory_limit 80\nhierarchical_memsw_limit 70\n"}},
     80},
    /* The kernel escapes spaces and backslashes in mountinfo, but not in the group. */
    {"0::/a b/c\n",
     "30 23 0:26 /a\\040b /my\\040c\\134g rw - cgroup2 cgroup2 rw\n",
     {{"/my c\\g/c/memory.max", "70\n"}},
     70},
    /* The first mount shows another group, whose name is even a prefix of this one. */
    {"0::/ab/c\n",
     "29 23 0:26 /a /other rw - cgroup2 cgroup2 rw\n" V2,
     {{"/other/memory.max", "10\n"}, {"/cg/ab/c/memory.max", "60\n"}},
     60},
    /* A later mount shows more of the parents. */
    {"0::/a/b\n",
     "29 23 0:26 /a/b /own rw - cgroup2 cgroup2 rw\n" V2,
     {{"/own/memory.max", "60\n"}, {"/cg/a/memory.max", "50\n"}},
     50},
    /* No mount contains the group: the first one is taken for it. */
    {"0::/x\n",
     "29 23 0:26 /docker/y /cg rw - cgroup2 cgroup2 rw\n",
     {{"/cg/memory.max", "40\n"}},
     40},
};

static void put(const char *root, const char *path, const char *text)
{
    char full[512];
    (void)snprintf(full, sizeof(full), "%s%s", root, path);
    for (char *at = strchr(full + strlen(root) + 1, '/'); at != NULL;
         at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(full, 0700);
        *at = '/';
    }
    FILE *file = fopen(full, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void removed(const char *root, const char *path)
{
    char full[512];
    (void)snprintf(full, sizeof(full), "%s%s", root, path);
    assert_int_equal(remove(full), 0);
    for (char *at = strrchr(full, '/'); at != NULL && at > full + strlen(root);
         at = strrchr(full, '/')) {
        *at = '\0';
        if (rmdir(full) != 0) return; /* others are in it */
    }
}

static void test_groups(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(givens) / sizeof(givens[0]); i++) {
        const struct given *given = &givens[i];
        char root[] = "/tmp/rukun-memory-XXXXXX";
        assert_non_null(mkdtemp(root));
        put(root, "/proc/self/cgroup", given->groups);
        put(root, "/proc/self/mountinfo", given->mounts);
        for (int k = 0; k < FILES_MAX && given->files[k].path != NULL; k++)
            put(root, given->files[k].path, given->files[k].text);
        uint64_t limit = rk_memory_group_limit(root);
        removed(root, "/proc/self/cgroup");
        removed(root, "/proc/self/mountinfo");
        for (int k = 0; k < FILES_MAX && given->files[k].path != NULL; k++)
            removed(root, given->files[k].path);
        (void)rmdir(root);
        if (limit != given->limit) fail_msg("row %zu: %llu", i, (unsigned long long)limit);
    }
}

static void test_the_limit_is_unknown_without_file_descriptors(void **state)
{
    (void)state;
    struct rlimit former;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &former), 0);
    const struct rlimit none = {0, former.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    uint64_t limit = rk_memory_group_limit("");
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &former), 0);
    assert_int_equal(limit, 0);
}

static void test_machine(void **state)
{
    (void)state;
    uint64_t size = rk_memory_machine_size();
    assert_true(size > 64 << 20 && size < UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_groups),
        cmocka_unit_test(test_the_limit_is_unknown_without_file_descriptors),
        cmocka_unit_test(test_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
