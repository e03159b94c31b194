#include "rukund/sys/memory_limit.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PATH_SIZE = 4096, LINE_SIZE = 8192, FIELDS_MAX = 64 };

/* A mount of a cgroup hierarchy: its path, and the group that is visible there. */
struct mount {
    const char *path, *group;
};

static uint64_t parse_limit(const char *text)
{
    if (text[0] < '0' || text[0] > '9') return UINT64_MAX; /* "max" */
    errno = 0;
    uint64_t limit = strtoull(text, NULL, 10);
    return errno == 0 ? limit : UINT64_MAX;
}

/* The result for a file that did not open. A temporary failure must not lift the limit. */
static uint64_t unread_limit(void)
{
    return errno == EMFILE || errno == ENFILE || errno == ENOMEM ? 0 : UINT64_MAX;
}

static FILE *open_in(const char *folder, const char *name)
{
    char path[PATH_SIZE];
    int size = snprintf(path, sizeof(path), "%s/%s", folder, name);
    if (size > 0 && (size_t)size < sizeof(path)) return fopen(path, "re");
    errno = ENAMETOOLONG;
    return NULL;
}

static uint64_t read_limit(const char *folder, const char *name)
{
    char text[64];
    FILE *file = open_in(folder, name);
    if (file == NULL) return unread_limit();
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
    if (file == NULL) return unread_limit();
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

/* mountinfo writes a space, tab, newline or backslash in a path as three octal digits. */
static const char *unescape(char *path)
{
    char *out = path;
    for (const char *at = path; *at != '\0'; out++) {
        bool is_escape = at[0] == '\\' && strspn(at + 1, "01234567") >= 3;
        *out = is_escape ? (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'))
                         : at[0];
        at += is_escape ? 4 : 1;
    }
    *out = '\0';
    return path;
}

/* "36 35 98:0 /root /mount options ... - type source options": the last three follow a
 * lone "-", since there is any number of fields before it. False: the line is not a mount
 * of this version's memory controller. *out points into the line. */
static bool mount_parse(struct mount *out, char *line, bool is_two)
{
    char *fields[FIELDS_MAX], *rest = NULL;
    int count = 0, end = 0;
    for (char *field = strtok_r(line, " \n", &rest); field != NULL && count < FIELDS_MAX;
         field = strtok_r(NULL, " \n", &rest))
        fields[count++] = field;
    while (end < count && strcmp(fields[end], "-") != 0)
        end++;
    if (end < 6 || end + 3 >= count) return false;
    if (strcmp(fields[end + 1], is_two ? "cgroup2" : "cgroup") != 0) return false;
    *out = (struct mount){.path = unescape(fields[4]), .group = unescape(fields[3])};
    return is_two || has_word(fields[end + 3], "memory");
}

/* The path of a group below the mount. NULL: the mount does not contain it. */
static const char *path_below(const struct mount *mount, const char *group)
{
    size_t size = strcmp(mount->group, "/") == 0 ? 0 : strlen(mount->group);
    if (strncmp(group, mount->group, size) != 0) return NULL;
    return group[size] == '\0' || group[size] == '/' ? group + size : NULL;
}

/* From the process's group up to the one that is mounted: each limits all below it. */
static uint64_t lowest(const char *root, const struct mount *mount, const char *below,
                       bool is_two)
{
    char path[PATH_SIZE + 2 * LINE_SIZE];
    (void)snprintf(path, sizeof(path), "%s%s%s", root, mount->path, below);
    size_t top = strlen(root) + strlen(mount->path);
    uint64_t limit = UINT64_MAX, inherited = UINT64_MAX;
    for (;;) {
        uint64_t own = read_limit(path, is_two ? "memory.max" : "memory.limit_in_bytes");
        /* Above memory.high the kernel throttles the process until it hardly runs. */
        uint64_t high = is_two ? read_limit(path, "memory.high") : UINT64_MAX;
        /* One memory.stat is enough, and those of large groups are slow to compute. */
        if (!is_two && inherited == UINT64_MAX) inherited = read_inherited_limit(path);
        if (inherited < limit) limit = inherited;
        if (own < limit) limit = own;
        if (high < limit) limit = high;
        char *slash = strrchr(path, '/');
        if (slash == NULL || (size_t)(slash - path) < top) return limit;
        *slash = '\0';
    }
}

/* The lowest limit in all mounts that contain the group. A container may be told a path
 * from outside, which none contains. Its own group is then that of the first mount. */
static uint64_t group_limit(const char *root, const char *group, bool is_two)
{
    char path[PATH_SIZE], line[LINE_SIZE];
    uint64_t limit = UINT64_MAX, first = UINT64_MAX;
    bool is_first = true, is_contained = false;
    (void)snprintf(path, sizeof(path), "%s/proc/self/mountinfo", root);
    FILE *file = fopen(path, "re");
    if (file == NULL) return unread_limit();
    while (fgets(line, sizeof(line), file) != NULL) {
        struct mount mount;
        if (!mount_parse(&mount, line, is_two)) continue;
        const char *below = path_below(&mount, group);
        if (is_first && below == NULL) first = lowest(root, &mount, "", is_two);
        is_first = false;
        if (below == NULL) continue;
        is_contained = true;
        uint64_t own = lowest(root, &mount, below, is_two);
        if (own < limit) limit = own;
    }
    (void)fclose(file);
    return is_contained ? limit : first;
}

uint64_t rk_memory_group_limit(const char *root)
{
    char path[PATH_SIZE], line[LINE_SIZE];
    uint64_t limit = UINT64_MAX;
    (void)snprintf(path, sizeof(path), "%s/proc/self/cgroup", root);
    FILE *file = fopen(path, "re");
    if (file == NULL) return unread_limit();
    while (fgets(line, sizeof(line), file) != NULL) {
        /* "4:memory:/group", and of version 2 "0::/group". */
        char *names = strchr(line, ':');
        char *group = names == NULL ? NULL : strchr(names + 1, ':');
        if (group == NULL) continue;
        *names++ = '\0';
        *group++ = '\0';
        group[strcspn(group, "\n")] = '\0';
        bool is_two = names[0] == '\0' && strcmp(line, "0") == 0;
        if (!is_two && !has_word(names, "memory")) continue;
        uint64_t own = group_limit(root, group, is_two);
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
