#include "host/loop/loop.h"

#include "storage/wal/wal_end.h"

#include <stdarg.h>
#include <stdio.h>

void rk_loop_init(struct rk_loop *loop, const struct rk_host_io *io, uint64_t seed)
{
    loop->io = *io;
    rk_buf_init(&loop->scratch);
    rk_arena_init(&loop->arena);
    rk_arena_init(&loop->replies);
    rk_random_init(&loop->random, seed);
}

void rk_loop_fini(struct rk_loop *loop)
{
    rk_buf_fini(&loop->scratch);
    rk_arena_fini(&loop->arena);
    rk_arena_fini(&loop->replies);
}

bool rk_loop_is_sated(const struct rk_loop *loop)
{
    return loop->is_dead || loop->flush_size >= RK_HOST_APPLY_SIZE;
}

/* What bytes cost depends on the machine, and on whether their memory is new. */
void rk_loop_applied(struct rk_loop *loop, uint64_t size)
{
    enum { ASK_EACH = 8, ASK_SIZE = 4096 };
    loop->flush_size += size;
    bool asks = ++loop->metrics.applied % ASK_EACH == 0 || size >= ASK_SIZE;
    if (asks && loop->io.is_spent != NULL && loop->io.is_spent(loop->io.context))
        loop->flush_size += RK_HOST_APPLY_SIZE;
}

void rk_loop_log(const struct rk_loop *loop, enum rk_log_level level, const char *format,
                 ...)
{
    char text[4096]; /* a path, and a command with a quoted name */
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    loop->io.log(loop->io.context, level, text);
}

void rk_loop_fatal(struct rk_loop *loop, enum rk_status status, const char *format, ...)
{
    char text[512];
    va_list arguments;
    if (loop->is_dead) return;
    loop->is_dead = true;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    loop->io.fatal(loop->io.context, status, text);
}

enum rk_status rk_loop_mark_outdated(const struct rk_loop *loop, bool is_outdated)
{
    return is_outdated ? rk_wal_mark_outdated(loop->fs, loop->wal_dir)
                       : rk_wal_unmark_outdated(loop->fs, loop->wal_dir);
}

enum rk_status rk_loop_mark_duplicate(const struct rk_loop *loop)
{
    return rk_wal_mark_duplicate(loop->fs, loop->wal_dir);
}

bool rk_loop_is_marked_duplicate(const struct rk_loop *loop)
{
    return rk_wal_is_marked_duplicate(loop->fs, loop->wal_dir);
}

void rk_loop_diverged(struct rk_loop *loop, const char *format, ...)
{
    char evidence[192];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(evidence, sizeof(evidence), format, arguments);
    va_end(arguments);
    rk_loop_fatal(
        loop, RK_ELOST,
        "%s; this node's data directory may hold the only copy of some writes: "
        "keep it, and see docs/operations/volume-snapshots.md#a-node-has-diverged",
        evidence);
}
