/* budget.h - the time budget of a program that runs many seeds. */
#ifndef RK_SUPPORT_BUDGET_H
#define RK_SUPPORT_BUDGET_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/times.h>
#include <unistd.h>

/* Whether this process and its finished children have used `seconds` of CPU time. Elapsed
 * time would leave a busy machine with few seeds. A budget of 0 is unlimited. */
static inline bool rk_budget_is_spent(uint64_t seconds)
{
    struct tms used;
    (void)times(&used);
    clock_t ticks = used.tms_utime + used.tms_stime + used.tms_cutime + used.tms_cstime;
    return seconds != 0 && (uint64_t)(ticks / sysconf(_SC_CLK_TCK)) >= seconds;
}
#endif
