#include "rukund/sys/memory.h"

#include "policy/admission.h"
#include "base/alloc.h"
#include "rukund/sys/heap.h"
#include "rukund/sys/memory_limit.h"

#include <event2/event.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    GROUP_PERCENT = 90, /* of a control group: sockets and page tables are in it, too */
    MACHINE_PERCENT = 50,
    LOOK_US = 10000,
    SHORT_US = 1000000,
    THREADS = 6,
    STACK_SIZE = 2 << 20,
    CREDIT_SHARE = 8, /* of the limit: the most free heap that counts as available */
    KEEP_SHARE = 64,  /* of the limit: free pages that are kept near it */
    KEEP_MAX = 16 << 20,
    RESERVE_SHARE = 32,
    RESERVE_MIN = 4 << 20,
    RESERVE_MAX = 64 << 20,
};

void rk_memory_prepare(void)
{
    rk_heap_prepare();
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) == 0) {
        if (pthread_attr_setstacksize(&attributes, STACK_SIZE) == 0)
            (void)pthread_setattr_default_np(&attributes);
        (void)pthread_attr_destroy(&attributes);
    }
    event_set_mem_functions(rk_malloc, rk_realloc, rk_free);
}

/* /proc/self/statm: pages in all, resident, of them shared, text, 0, data and stack. */
static bool held_read(const struct rk_memory *memory, uint64_t held[RK_MEMORY_KINDS])
{
    enum { TOTAL, RESIDENT, SHARED, TEXT, NOTHING, DATA, FIELDS };
    uint64_t fields[FIELDS], page = (uint64_t)sysconf(_SC_PAGESIZE);
    char text[256];
    ssize_t size = memory->statm < 0 ? -1 : pread(memory->statm, text, sizeof(text) - 1, 0);
    if (size <= 0) return false;
    text[size] = '\0';
    char *at = text;
    for (int i = 0; i < FIELDS; i++)
        fields[i] = strtoull(at, &at, 10) * page;
    held[RK_MEMORY_RESIDENT] = fields[RESIDENT] - fields[SHARED];
    held[RK_MEMORY_SPACE] = fields[TOTAL];
    held[RK_MEMORY_DATA] = fields[DATA];
    return true;
}

static uint64_t limit_of(int resource)
{
    struct rlimit limit;
    if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
        return UINT64_MAX;
    return limit.rlim_cur;
}

static uint64_t resident_limit(uint64_t configured, uint64_t group)
{
    uint64_t machine = rk_memory_machine_size();
    if (group != UINT64_MAX) group = group / 100 * GROUP_PERCENT;
    if (configured != 0) return configured < group ? configured : group;
    if (machine != UINT64_MAX) machine = machine / 100 * MACHINE_PERCENT;
    return group < machine ? group : machine;
}

static uint64_t mapped_limit(const struct rk_memory *memory)
{
    return rk_smaller(memory->limits[RK_MEMORY_SPACE], memory->limits[RK_MEMORY_DATA]);
}

bool rk_memory_set_group_limit(struct rk_memory *memory, uint64_t group_limit)
{
    uint64_t resident = resident_limit(memory->configured, group_limit);
    if (resident == 0) return false;
    memory->limits[RK_MEMORY_RESIDENT] = resident;
    uint64_t limit = rk_smaller(mapped_limit(memory), resident);
    if (limit == memory->limit) return false;
    memory->bound = memory->limit = limit;
    memory->looked_us = 0; /* The level was measured against the previous limit. */
    memory->reserve_size = (size_t)rk_smaller(memory->limit / RESERVE_SHARE, RESERVE_MAX);
    if (memory->reserve_size < RESERVE_MIN) memory->reserve_size = RESERVE_MIN;
    (void)rk_alloc_reserve(memory->reserve_size);
    return true;
}

void rk_memory_open(struct rk_memory *memory, uint64_t configured)
{
    memset(memory, 0, sizeof(*memory));
    memory->limits[RK_MEMORY_SPACE] = limit_of(RLIMIT_AS);
    memory->limits[RK_MEMORY_DATA] = limit_of(RLIMIT_DATA);
    if (mapped_limit(memory) != UINT64_MAX) rk_heap_save_address_space();
    memory->statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (held_read(memory, memory->bases)) {
        memory->bases[RK_MEMORY_SPACE] += THREADS * STACK_SIZE;
        memory->bases[RK_MEMORY_DATA] += THREADS * STACK_SIZE;
    }
    memory->configured = configured;
    uint64_t group = rk_memory_group_limit("");
    (void)rk_memory_set_group_limit(memory, group != 0 ? group : UINT64_MAX);
}

void rk_memory_close(struct rk_memory *memory)
{
    (void)rk_alloc_reserve(0);
    if (memory->statm >= 0) (void)close(memory->statm);
    memory->statm = -1;
}

/* Free blocks on resident pages serve only allocations of their size. They count as
 * available, so that deleting data lifts a rejection even if it empties no page. That
 * credit shrinks to nothing as resident memory approaches the limit. */
uint64_t rk_memory_used(enum rk_memory_kind kind, uint64_t held, uint64_t needed,
                        uint64_t limit)
{
    uint64_t credit = rk_excess(held, needed) / 4 * 3;
    if (kind != RK_MEMORY_RESIDENT) return held - credit;
    credit = rk_smaller(credit, rk_excess(rk_percent(limit, RK_PAST_FULL), held));
    credit = rk_smaller(credit, rk_excess(limit, held) / 2);
    return held - rk_smaller(credit, limit / CREDIT_SHARE);
}

/* The level by one limit; the nearest one is kept for who asks. */
static enum rk_host_level weigh(struct rk_memory *memory, enum rk_memory_kind kind,
                                uint64_t held, uint64_t live)
{
    uint64_t limit = memory->limits[kind];
#ifdef RK_SANITIZED
    /* Shadow memory and quarantined blocks are resident, but are not the node's data. */
    if (kind == RK_MEMORY_RESIDENT) held = rk_smaller(held, memory->bases[kind] + live);
#endif
    uint64_t used = rk_memory_used(kind, held, memory->bases[kind] + live, limit);
    if (limit == UINT64_MAX) return RK_LEVEL_CALM;
    if (memory->bound == 0 ||
        (double)used / (double)limit > (double)memory->used / (double)memory->bound) {
        memory->used = used;
        memory->bound = limit;
    }
    return rk_host_level_of(memory->level, used, limit);
}

static void return_free_pages(const struct rk_memory *memory, uint64_t now_us,
                              const uint64_t held[RK_MEMORY_KINDS])
{
    bool is_near = false;
    for (int kind = 0; kind < RK_MEMORY_KINDS; kind++)
        is_near |= held[kind] >= rk_percent(memory->limits[kind], RK_NEAR_EVICTING);
    uint64_t keep_size = rk_smaller(memory->limit / KEEP_SHARE, KEEP_MAX);
    if (held[RK_MEMORY_RESIDENT] >=
        rk_percent(memory->limits[RK_MEMORY_RESIDENT], RK_NEAR_FULL))
        keep_size = 0;
    if (is_near) rk_heap_purge(now_us, keep_size);
    rk_heap_decay(now_us);
}

bool rk_memory_look(struct rk_memory *memory, uint64_t now_us, int64_t live)
{
    uint64_t held[RK_MEMORY_KINDS];
    enum rk_host_level level = RK_LEVEL_CALM;
    if (now_us - memory->looked_us < LOOK_US) return false;
    memory->looked_us = now_us;
    if (held_read(memory, held)) {
        memory->used = memory->bound = 0;
        for (int kind = 0; kind < RK_MEMORY_KINDS; kind++) {
            enum rk_host_level own = weigh(memory, (enum rk_memory_kind)kind, held[kind],
                                           live > 0 ? (uint64_t)live : 0);
            if (own > level) level = own;
        }
        return_free_pages(memory, now_us, held);
    }
    if (!rk_alloc_has_reserve()) {
        (void)rk_alloc_reserve(memory->reserve_size);
        memory->short_until_us = now_us + SHORT_US;
    }
    if (now_us < memory->short_until_us) level = RK_LEVEL_FULL;
    bool has_changed = level != memory->level;
    /* A few large requests could otherwise take the rest between two measurements. */
    if (has_changed) rk_heap_set_eager(level != RK_LEVEL_CALM);
    memory->level = level;
    return has_changed;
}

bool rk_memory_admits(const struct rk_memory *memory, uint64_t total, uint64_t unmeasured)
{
    return memory->bound == 0 ||
           total <= rk_waiters_share(memory->bound, memory->used + unmeasured);
}
