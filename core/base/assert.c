#include "base/assert.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { REPORT_S = 30 };

#if (defined(__GLIBC__) || defined(__APPLE__)) && !defined(RK_PORTABLE)
#include <execinfo.h>

enum { FRAMES_MAX = 64 };

static void print_backtrace(void)
{
    void *frames[FRAMES_MAX];
    backtrace_symbols_fd(frames, backtrace(frames, FRAMES_MAX), STDERR_FILENO);
}
#else
static void print_backtrace(void) {}
#endif

void rk_assert_failed(const char *condition, const char *file, int line)
{
    (void)alarm(REPORT_S); /* ends the process even if standard error is blocked */
    fprintf(stderr, "%s:%d: assertion failed: %s\n", file, line, condition);
    fflush(stderr);
    print_backtrace();
    abort();
}
