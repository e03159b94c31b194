/* tree.c - the processes below this one, as /proc tells. */
#include "cli/process/tree.h"

#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PROCESSES_MAX = 1 << 16, DEPTH_MAX = 1000, ENTRIES_SIZE = 16 << 10 };

struct process {
    pid_t id;
    pid_t parent;
    bool is_stopped;
    bool is_ended; /* and not waited for yet */
};

/* Of the system call, for which the C library has no struct. */
struct entry {
    uint64_t inode;
    int64_t offset;
    uint16_t size;
    uint8_t type;
    char name[];
};

/* Sorted by id, as /proc lists them. Memory is taken only as far as it is used. */
static struct process processes[PROCESSES_MAX];
static uint32_t process_count;

/* "17 (a name (with anything)) S 16 ..." */
static bool read_process(int folder, const char *name, struct process *out)
{
    char path[64], text[512];
    size_t size = strnlen(name, 32);
    memcpy(path, name, size);
    memcpy(path + size, "/stat", sizeof("/stat"));
    int fd = openat(folder, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    ssize_t got = read(fd, text, sizeof(text) - 1);
    (void)close(fd);
    if (got <= 0) return false;
    text[got] = '\0';
    const char *at = strrchr(text, ')');
    if (at == NULL || strnlen(at, 5) < 5) return false;
    out->is_stopped = at[2] == 'T';
    out->is_ended = at[2] == 'Z' || at[2] == 'X';
    out->parent = 0;
    for (at += 4; *at >= '0' && *at <= '9'; at++)
        out->parent = out->parent * 10 + (*at - '0');
    return true;
}

static void read_entry(int folder, const char *name)
{
    pid_t id = 0;
    for (const char *at = name; *at != '\0'; at++) {
        if (*at < '0' || *at > '9') return;
        id = id * 10 + (*at - '0');
    }
    struct process *process = &processes[process_count];
    if (process_count == PROCESSES_MAX || !read_process(folder, name, process)) return;
    process->id = id;
    process_count++;
}

static void read_all(void)
{
    _Alignas(struct entry) char entries[ENTRIES_SIZE];
    process_count = 0;
    int folder = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0) return;
    for (;;) {
        long size = syscall(SYS_getdents64, folder, entries, sizeof(entries));
        if (size <= 0) break;
        for (long at = 0; at < size;) {
            const struct entry *entry = (const struct entry *)(const void *)(entries + at);
            read_entry(folder, entry->name);
            at += entry->size;
        }
    }
    (void)close(folder);
}

static const struct process *find(pid_t id)
{
    uint32_t low = 0, high = process_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (processes[middle].id == id) return &processes[middle];
        if (processes[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static bool is_below(const struct process *process, pid_t top)
{
    for (int depth = 0; process != NULL && depth < DEPTH_MAX; depth++) {
        if (process->parent == top) return true;
        process = find(process->parent);
    }
    return false;
}

void tree_signal(int number, pid_t child)
{
    pid_t self = getpid();
    read_all();
    if (process_count == 0) (void)kill(child, number);
    for (uint32_t i = 0; i < process_count; i++) {
        const struct process *process = &processes[i];
        if (process->is_ended || !is_below(process, self)) continue;
        (void)kill(process->id, number);
        if (process->is_stopped) (void)kill(process->id, SIGCONT);
    }
}
