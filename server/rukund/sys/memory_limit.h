/* memory_limit.h - how much memory the system gives this process. */
#ifndef RK_RUKUND_MEMORY_LIMIT_H
#define RK_RUKUND_MEMORY_LIMIT_H

#include <stdint.h>

/* The lowest limit of memory among the process's control group and those around it, of
 * version 1 and 2; UINT64_MAX: none. root: before all paths, "" but for tests.
 * cgroup v2 does not show the limits above a cgroup namespace.
 * 0: unknown, because the process is out of file descriptors or memory. */
uint64_t rk_memory_group_limit(const char *root);
/* Of the machine; UINT64_MAX: it does not say. */
uint64_t rk_memory_machine_size(void);
#endif
