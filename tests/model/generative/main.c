/* generative [--seeds FIRST[-LAST]] [--seconds N] [--machine-version N] [--verbose] */
#include "generative.h"

#include "support/budget.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { COVERAGE_SEEDS = 100 }; /* so many seeds let every operation succeed */

static char replay[128]; /* how to run the current seed again */

void fail(const char *format, ...)
{
    va_list arguments;
    (void)fflush(stdout);
    (void)fputs("generative: ", stderr);
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fprintf(stderr, "\n%s", replay);
    _exit(1);
}

static void on_crash(int number)
{
    (void)number;
    _exit(write(STDERR_FILENO, replay, strlen(replay)) < 0 ? 2 : 1);
}

static void check_coverage(const struct totals *totals)
{
    replay[0] = '\0';
    for (uint32_t op = 0; op < RK_OP_MAX; op++)
        if (totals->is_drawn[op] && totals->successes[op] == 0)
            fail("%s never succeeds: requests.c needs meaningful values for its fields",
                 rk_op_info((enum rk_op)op)->name);
}

int main(int count, char **arguments)
{
    struct settings settings = {.version = RK_MACHINE_VERSION};
    struct totals totals = {0};
    uint64_t first = 1, last = COVERAGE_SEEDS, seconds = 0;
    for (int i = 1; i < count; i++) {
        char *end = NULL;
        if (strcmp(arguments[i], "--verbose") == 0) {
            settings.is_verbose = true;
        } else if (strcmp(arguments[i], "--seeds") == 0 && i + 1 < count) {
            first = last = strtoull(arguments[++i], &end, 10);
            if (*end == '-') last = strtoull(end + 1, NULL, 10);
        } else if (strcmp(arguments[i], "--machine-version") == 0 && i + 1 < count) {
            settings.version = (uint32_t)strtoul(arguments[++i], NULL, 10);
        } else if (strcmp(arguments[i], "--seconds") == 0 && i + 1 < count) {
            seconds = strtoull(arguments[++i], NULL, 10);
        } else {
            fail("usage: generative [--seeds FIRST[-LAST]] [--seconds N] "
                 "[--machine-version N] [--verbose]");
        }
    }
    if (settings.version < FIRST_VERSION || settings.version > RK_MACHINE_VERSION)
        fail("--machine-version must be between %d and %d", FIRST_VERSION,
             RK_MACHINE_VERSION);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_crash);
    struct sigaction current; /* a sanitizer's handler says more */
    if (sigaction(SIGSEGV, NULL, &current) == 0 && current.sa_handler == SIG_DFL)
        (void)signal(SIGSEGV, on_crash);
    for (uint64_t seed = first; seed <= last; seed++) {
        (void)snprintf(replay, sizeof(replay),
                       "replay: generative --seeds %" PRIu64
                       " --machine-version %u --verbose\n",
                       seed, settings.version);
        history_run(seed, &settings, &totals);
        if (rk_budget_is_spent(seconds)) last = seed;
    }
    if (last - first + 1 >= COVERAGE_SEEDS) check_coverage(&totals);
    printf("seeds %" PRIu64 "-%" PRIu64 ": ", first, last);
    printf("%" PRIu64 " requests, %" PRIu64 " log entries, %" PRIu64
           " restores; one entry allocated at most %" PRIu64 " KiB\n",
           totals.requests, totals.entries, totals.restores, totals.allocation_max >> 10);
    return 0;
}
