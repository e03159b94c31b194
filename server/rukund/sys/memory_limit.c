#include "rukund/sys/memory_limit.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATH_SIZE = 4096, LINE_SIZE = 8192, FIELDS_MAX = 64 };

/* A hierarchy of control groups: where it is mounted, and which of its groups stands there.
 */
struct hierarchy {
    bool is_found;
    char mount[PATH_SIZE], root[PATH_SIZE];
};

static uint64_t parse_limit(const char *text)
{
    if (text[0] < '0' || text[0] > '9') return UINT64_MAX; /* "max" */
    errno = 0;
    uint64_t limit = strtoull(text, NULL, 10);
    return errno == 0 ? limit : UINT64_MAX;
}

static FILE *open_in(const char *folder, const char *name)
{
    char path[PATH_SIZE];
    int size = snprintf(path, sizeof(path), "%s/%s", folder, name);
    return size > 0 && (size_t)size < sizeof(path) ? fopen(path, "re") : NULL;
}

static uint64_t read_limit(const char *folder, const char *name)
{
    char text[64];
    FILE *file = open_in(folder, name);
    if (file == NULL) return UINT64_MAX;
    bool has_text = fgets(text, sizeof(text), file) != NULL;
    (void)fclose(file);
    return has_text ? parse_limit(text) : UINT64_MAX;
}

/* In cgroup v1 this is the lowest limit of the group and all its ancestors, including those
 * above the mount, which a container cannot read. */
static uint64_t read_inherited_limit(const char *folder)
{
    static const char key[] = "hierarchical_memory_limit ";
    char line[128];
    uint64_t limit = UINT64_MAX;
    FILE *file = open_in(folder, "memory.stat");
    if (file == NULL) return limit;
    while (fgets(line, sizeof(line), file) != NULL)
        if (strncmp(line, key, strlen(key)) == 0) limit = parse_limit(line + strlen(key));
    (void)fclose(file);
    return limit;
}

static bool has_word(const char *words, const char *word)
{
    size_t size = strlen(word);
    for (const char *at = words; at != NULL; at = strchr(at, ',')) {
        if (*at == ',') at++;
        if (strncmp(at, word, size) == 0 && strchr(",\n", at[size]) != NULL) return true;
    }
    return false;
}

/* "36 35 98:0 /root /mount options ... - type source options": the last three stand behind
 * a lone "-", since there is any number of fields before it. */
static void mount_take(char *line, struct hierarchy *one, struct hierarchy *two)
{
    char *fields[FIELDS_MAX], *rest = NULL;
    int count = 0, end = 0;
    for (char *field = strtok_r(line, " \n", &rest); field != NULL && count < FIELDS_MAX;
         field = strtok_r(NULL, " \n", &rest))
        fields[count++] = field;
    while (end < count && strcmp(fields[end], "-") != 0)
        end++;
    if (end < 6 || end + 3 >= count) return;
    bool is_two = strcmp(fields[end + 1], "cgroup2") == 0;
    bool is_one =
        strcmp(fields[end + 1], "cgroup") == 0 && has_word(fields[end + 3], "memory");
    struct hierarchy *to = is_two ? two : one;
    if ((!is_one && !is_two) || to->is_found) return;
    to->is_found = true;
    (void)snprintf(to->root, sizeof(to->root), "%s", fields[3]);
    (void)snprintf(to->mount, sizeof(to->mount), "%s", fields[4]);
}

static void mounts_find(const char *root, struct hierarchy *one, struct hierarchy *two)
{
    char path[PATH_SIZE], line[LINE_SIZE];
    (void)snprintf(path, sizeof(path), "%s/proc/self/mountinfo", root);
    FILE *file = fopen(path, "re");
    if (file == NULL) return;
    while (fgets(line, sizeof(line), file) != NULL)
        mount_take(line, one, two);
    (void)fclose(file);
}

/* From the process's group up to the one that is mounted: each bounds all below it. */
static uint64_t lowest(const char *root, const struct hierarchy *in, const char *group,
                       bool is_two)
{
    char path[2 * PATH_SIZE + LINE_SIZE];
    size_t skip = strcmp(in->root, "/") == 0 ? 0 : strlen(in->root);
    /* A container may see its own group as the root and be told the path outside. */
    bool is_below = strncmp(group, in->root, skip) == 0;
    (void)snprintf(path, sizeof(path), "%s%s%s", root, in->mount,
                   is_below ? group + skip : "");
    size_t top = strlen(root) + strlen(in->mount);
    uint64_t limit = UINT64_MAX;
    for (;;) {
        uint64_t own = read_limit(path, is_two ? "memory.max" : "memory.limit_in_bytes");
        /* Above memory.high the kernel throttles the process until it hardly runs. */
        uint64_t other =
            is_two ? read_limit(path, "memory.high") : read_inherited_limit(path);
        if (own < limit) limit = own;
        if (other < limit) limit = other;
        char *slash = strrchr(path, '/');
        if (slash == NULL || (size_t)(slash - path) < top) return limit;
        *slash = '\0';
    }
}

uint64_t rk_memory_group_limit(const char *root)
{
    struct hierarchy one = {0}, two = {0};
    char path[PATH_SIZE], line[LINE_SIZE];
    uint64_t limit = UINT64_MAX;
    mounts_find(root, &one, &two);
    (void)snprintf(path, sizeof(path), "%s/proc/self/cgroup", root);
    FILE *file = fopen(path, "re");
    if (file == NULL) return limit;
    while (fgets(line, sizeof(line), file) != NULL) {
        /* "4:memory:/group", and of version 2 "0::/group". */
        char *names = strchr(line, ':');
        char *group = names == NULL ? NULL : strchr(names + 1, ':');
        if (group == NULL) continue;
        *names++ = '\0';
        *group++ = '\0';
        group[strcspn(group, "\n")] = '\0';
        bool is_two = names[0] == '\0' && strcmp(line, "0") == 0;
        const struct hierarchy *in = is_two ? &two : &one;
        if (!in->is_found || (!is_two && !has_word(names, "memory"))) continue;
        uint64_t own = lowest(root, in, group, is_two);
        if (own < limit) limit = own;
    }
    (void)fclose(file);
    return limit;
}

uint64_t rk_memory_machine_size(void)
{
    long pages = sysconf(_SC_PHYS_PAGES), page = sysconf(_SC_PAGESIZE);
    return pages > 0 && page > 0 ? (uint64_t)pages * (uint64_t)page : UINT64_MAX;
}
