/* faulty.c - bugs that the linker puts between rukund and its state machine (--wrap).
 *
 * An entry that contains "fault:KIND" fails in that way. RUKUN_FAULT=old makes the binary
 * know only the first machine version, and RUKUN_FAULT=retire makes every restore fail.
 *
 * RUKUN_FAULT=no-spill is no bug: it keeps all messages in memory.
 * The backlog benchmark uses it as its baseline. */
#include "base/assert.h"
#include "host/host.h"
#include "state/backlog.h"
#include "state/machine.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

#define WRAP(name)                                                                         \
    __typeof__(rk_machine_##name) real_##name __asm__("__real_rk_machine_" #name);         \
    __typeof__(rk_machine_##name) faulty_##name __asm__("__wrap_rk_machine_" #name)
WRAP(apply);
WRAP(new);
WRAP(retire);
__typeof__(rk_host_open) real_open __asm__("__real_rk_host_open");
__typeof__(rk_host_open) faulty_open __asm__("__wrap_rk_host_open");

static bool is_baseline; /* searching every entry would slow the baseline down */

static bool has(struct rk_slice data, const char *text)
{
    return data.size > 0 && memmem(data.data, data.size, text, strlen(text)) != NULL;
}

static bool is_fault(const char *name)
{
    const char *fault = getenv("RUKUN_FAULT");
    return fault != NULL && strcmp(fault, name) == 0;
}

enum rk_status faulty_apply(struct rk_machine *machine, uint64_t index,
                            struct rk_slice data, const struct rk_machine_output *output)
{
    if (is_baseline) return real_apply(machine, index, data, output);
    RK_ASSERT(!has(data, "fault:assertion"));
    if (has(data, "fault:segfault"))
        *(volatile char *)mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) = 1;
    if (has(data, "fault:no-memory")) return RK_ENOMEM;
    if (has(data, "fault:newer")) return RK_EUNSUPPORTED;
    if (has(data, "fault:oom-killer")) {
        /* Filling the memory takes CPU time. */
        for (clock_t end = clock() + CLOCKS_PER_SEC / 2; clock() < end;)
            continue;
        (void)raise(SIGKILL);
    }
    return real_apply(machine, index, data, output);
}

enum rk_status faulty_new(struct rk_machine **out, const struct rk_machine_options *options)
{
    struct rk_machine_options changed = *options;
    if (is_fault("old")) changed.version_max = RK_MACHINE_VERSION_FIRST;
    return real_new(out, &changed);
}

enum rk_status faulty_retire(struct rk_machine *machine)
{
    return is_fault("retire") ? RK_EPROTO : real_retire(machine);
}

enum rk_status faulty_open(struct rk_host **out, const struct rk_host_options *options,
                           const struct rk_host_io *io, char *error)
{
    struct rk_host_options changed = *options;
    is_baseline = is_fault("no-spill");
    if (is_baseline) changed.hot_bytes = UINT64_C(1) << 40;
    return real_open(out, &changed, io, error);
}
