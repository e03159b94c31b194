/* clock.h - the system clocks as integers. */
#ifndef RK_RUKUND_CLOCK_H
#define RK_RUKUND_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline uint64_t rk_clock_read_us(clockid_t id)
{
    struct timespec now;
    (void)clock_gettime(id, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static inline uint64_t rk_clock_read_ms(clockid_t id)
{
    return rk_clock_read_us(id) / 1000;
}

/* The monotonic clock, for durations and timeouts. */
static inline uint64_t rk_clock_us(void)
{
    return rk_clock_read_us(CLOCK_MONOTONIC);
}
#endif
