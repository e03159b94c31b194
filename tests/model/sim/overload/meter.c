/* Measures the heap of each node. The linker sends the allocator's calls here (--wrap).
 *
 * A header before each block records its size and its node. The allocator's own sizes would
 * depend on earlier seeds, so a failure would not replay. */
#include "overload.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "state/resources.h"

#include <inttypes.h>
#include <malloc.h>

enum {
    MEASURE_US = 10000, /* as in rukund */
    TRACE_US = 250000,
    BLOCK_ALIGN = 16, /* glibc adds a word to each block and rounds up to this */
};

struct header {
    _Alignas(BLOCK_ALIGN) struct sim_node *node;
    size_t size;
    uint64_t *site_bytes; /* NULL without --verbose */
};

static bool is_enabled;
static struct sim_node *charged;

void overload_meter_enable(void)
{
    is_enabled = true;
#ifdef M_MMAP_THRESHOLD
    /* Mapping the same pages again and again would take half of a seed's time. */
    (void)mallopt(M_MMAP_THRESHOLD, 32 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, 1 << 30);
#endif
}

struct sim_node *overload_meter_charge(struct sim_node *node)
{
    struct sim_node *before = charged;
    charged = node;
    return before;
}

static struct node_usage *usage_of(const struct sim_node *node)
{
    return &node->sim->overload->nodes[node->at];
}

static uint64_t cost_of(size_t size)
{
    return (size + sizeof(size_t) + BLOCK_ALIGN - 1) / BLOCK_ALIGN * BLOCK_ALIGN;
}

static void *block_add(struct header *header, struct sim_node *node, size_t size)
{
    RK_ASSERT(header != NULL);
    *header = (struct header){node, size, NULL};
    if (node == NULL) return header + 1;
    struct node_usage *usage = usage_of(node);
    uint64_t limit = node->sim->overload->plan.memory_bytes;
    usage->heap_bytes += cost_of(size);
    if (usage->heap_bytes > usage->peak_bytes) usage->peak_bytes = usage->heap_bytes;
    if (node->sim->is_verbose) {
        header->site_bytes = sites_counter(node);
        *header->site_bytes += cost_of(size);
    }
    if (usage->heap_bytes <= limit) return header + 1;
    sites_print(node);
    sim_fail(node->sim,
             "memory: %s exceeds its limit of %" PRIu64 " bytes with a block of %zu",
             node->name, limit, size);
}

static struct header *block_remove(void *pointer)
{
    struct header *header = (struct header *)pointer - 1;
    if (header->node != NULL) usage_of(header->node)->heap_bytes -= cost_of(header->size);
    if (header->site_bytes != NULL) *header->site_bytes -= cost_of(header->size);
    return header;
}

#define WRAPPER(type, name, parameters)                                                    \
    type __real_##name parameters;                                                         \
    type __wrap_##name parameters;                                                         \
    type __wrap_##name parameters

WRAPPER(void *, rk_malloc, (size_t size))
{
    if (!is_enabled) return __real_rk_malloc(size);
    return block_add(__real_rk_malloc(sizeof(struct header) + size), charged, size);
}

WRAPPER(void *, rk_malloc_spare, (size_t size))
{
    return is_enabled ? NULL : __real_rk_malloc_spare(size);
}

WRAPPER(void *, rk_calloc, (size_t count, size_t size))
{
    if (!is_enabled) return __real_rk_calloc(count, size);
    return memset(__wrap_rk_malloc(count * size), 0, count * size);
}

WRAPPER(void *, rk_realloc, (void *pointer, size_t size))
{
    if (!is_enabled) return __real_rk_realloc(pointer, size);
    if (pointer == NULL) return __wrap_rk_malloc(size);
    struct header *header = block_remove(pointer);
    struct sim_node *node = header->node;
    return block_add(__real_rk_realloc(header, sizeof(*header) + size), node, size);
}

WRAPPER(void *, rk_realloc_array, (void *pointer, size_t count, size_t size))
{
    if (!is_enabled) return __real_rk_realloc_array(pointer, count, size);
    return __wrap_rk_realloc(pointer, count * size);
}

WRAPPER(void *, rk_memdup, (const void *data, size_t size))
{
    if (!is_enabled) return __real_rk_memdup(data, size);
    return size == 0 ? __wrap_rk_malloc(1) : memcpy(__wrap_rk_malloc(size), data, size);
}

WRAPPER(char *, rk_strdup, (const char *text))
{
    return is_enabled ? __wrap_rk_memdup(text, strlen(text) + 1) : __real_rk_strdup(text);
}

WRAPPER(void, rk_free, (void *pointer))
{
    __real_rk_free(is_enabled && pointer != NULL ? block_remove(pointer) : pointer);
}

/* Admission reserves the growth that a machine predicts, so no entry may exceed it. */
WRAPPER(enum rk_status, rk_machine_new,
        (struct rk_machine * *out, const struct rk_machine_options *options))
{
    enum rk_status status = __real_rk_machine_new(out, options);
    if (is_enabled && status == RK_OK) rk_machine_check_growth(*out);
    return status;
}

/* --- the disk ------------------------------------------------------------------------ */

static struct rk_fs plain_fs;

#define EXEMPT(name, parameters, arguments)                                                \
    static enum rk_status exempt_##name parameters                                         \
    {                                                                                      \
        struct sim_node *node = overload_meter_charge(NULL);                               \
        enum rk_status status = plain_fs.name arguments;                                   \
        (void)overload_meter_charge(node);                                                 \
        return status;                                                                     \
    }

EXEMPT(open, (struct rk_fs * fs, struct rk_file **out, const char *path, unsigned flags),
       (fs, out, path, flags))
EXEMPT(pwrite, (struct rk_file * file, uint64_t offset, const void *data, size_t size),
       (file, offset, data, size))
EXEMPT(truncate, (struct rk_file * file, uint64_t size), (file, size))
EXEMPT(sync_dir, (struct rk_fs * fs, const char *path), (fs, path))
EXEMPT(rename, (struct rk_fs * fs, const char *from, const char *to), (fs, from, to))
EXEMPT(unlink, (struct rk_fs * fs, const char *path), (fs, path))
EXEMPT(mkdir, (struct rk_fs * fs, const char *path), (fs, path))
EXEMPT(lock, (struct rk_fs * fs, struct rk_file **out, const char *path), (fs, out, path))

void meter_exempt_disk(struct rk_fs *fs)
{
    plain_fs = *fs;
    fs->open = exempt_open;
    fs->pwrite = exempt_pwrite;
    fs->truncate = exempt_truncate;
    fs->sync_dir = exempt_sync_dir;
    fs->rename = exempt_rename;
    fs->unlink = exempt_unlink;
    fs->mkdir = exempt_mkdir;
    fs->lock = exempt_lock;
}

/* --- the node ------------------------------------------------------------------------ */

void overload_node_measure(struct sim_node *node)
{
    const struct sim *sim = node->sim;
    struct node_usage *usage = usage_of(node);
    struct rk_fs *fs = rk_memfs_fs(node->disk);
    struct rk_fs_space space;
    if (sim->now_us - usage->measured_us < MEASURE_US) return;
    if (sim->now_us / TRACE_US != usage->measured_us / TRACE_US) check_trace_usage(node);
    usage->measured_us = sim->now_us;
    uint64_t limit = sim->overload->plan.memory_bytes;
    enum rk_host_level level = rk_host_level_of(usage->level, usage->heap_bytes, limit);
    if (level != usage->level) {
        sim_say(sim, "%s: memory level %d with %" PRIu64 " bytes", node->name, (int)level,
                usage->heap_bytes);
        rk_host_set_level(node->host, RK_ROOM_MEMORY, level);
    }
    usage->level = level;
    RK_ASSERT(fs->space(fs, &space, "data") == RK_OK);
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = usage->heap_bytes,
        [RK_FIGURE_MEMORY_BOUND] = limit,
        [RK_FIGURE_DISK_FREE] = space.free_bytes,
        [RK_FIGURE_DISK_SIZE] = space.total_bytes,
    };
    rk_host_set_figures(node->host, figures);
}

void overload_node_closed(struct sim_node *node)
{
    struct node_usage *usage = usage_of(node);
    usage->level = RK_LEVEL_CALM;
    usage->measured_us = 0;
    if (usage->heap_bytes == 0) return;
    sites_print(node);
    sim_fail(node->sim, "accounts: %s leaks %" PRIu64 " bytes", node->name,
             usage->heap_bytes);
}
