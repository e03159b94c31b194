/* backlog_twins [--seeds FIRST[-LAST]] [--seconds N] [--verbose] */
#include "twins.h"

#include "base/alloc.h"
#include "support/budget.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { COVERAGE_SEEDS = 60 }; /* so many seeds reach cold messages in every way */

static char replay[96]; /* how to run the current seed again */

void fail(const char *format, ...)
{
    va_list arguments;
    (void)fflush(stdout);
    (void)fputs("backlog_twins: ", stderr);
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fprintf(stderr, "\n%s", replay);
    _exit(1);
}

void expect_ok(enum rk_status status, const char *what)
{
    if (status != RK_OK) fail("%s fails: %s", what, rk_status_text(status));
}

static void on_abort(int number)
{
    (void)number;
    _exit(write(STDERR_FILENO, replay, strlen(replay)) < 0 ? 2 : 1);
}

static void run_seed(uint64_t seed, bool is_verbose, struct coverage *coverage)
{
    static struct twins twins;
    int64_t live = rk_alloc_live();
    (void)snprintf(replay, sizeof(replay),
                   "replay: backlog_twins --seeds %" PRIu64 " --verbose\n", seed);
    twins = (struct twins){.coverage = coverage, .is_verbose = is_verbose};
    rk_random_init(&twins.random, seed);
    twins_init(&twins);
    workload_run(&twins);
    twins_fini(&twins);
    if (rk_alloc_live() != live) fail("%" PRId64 " bytes leak", rk_alloc_live() - live);
}

static void check_coverage(const struct coverage *coverage)
{
    static const enum rk_op reaching[] = {
        RK_OP_QUEUE_CONSUME, RK_OP_QUEUE_ACK,   RK_OP_QUEUE_NACK,    RK_OP_QUEUE_EXTEND,
        RK_OP_QUEUE_DELETE,  RK_OP_QUEUE_PURGE, RK_OP_QUEUE_REDRIVE, RK_OP_QUEUE_DROP,
        RK_OP_DUE,           RK_OP_COMPACT};
    replay[0] = '\0';
    for (size_t i = 0; i < sizeof(reaching) / sizeof(*reaching); i++)
        if (coverage->cold_effects[reaching[i]] == 0)
            fail("%s never reaches a cold message", rk_op_info(reaching[i])->name);
    if (coverage->suspensions == 0 || coverage->repeated_queries == 0)
        fail("no page is ever missing");
}

int main(int count, char **arguments)
{
    struct coverage coverage = {0};
    uint64_t first = 1, last = COVERAGE_SEEDS, seconds = 0;
    bool is_verbose = false;
    for (int i = 1; i < count; i++) {
        char *end = NULL;
        if (strcmp(arguments[i], "--verbose") == 0) {
            is_verbose = true;
        } else if (strcmp(arguments[i], "--seeds") == 0 && i + 1 < count) {
            first = last = strtoull(arguments[++i], &end, 10);
            if (*end == '-') last = strtoull(end + 1, NULL, 10);
        } else if (strcmp(arguments[i], "--seconds") == 0 && i + 1 < count) {
            seconds = strtoull(arguments[++i], NULL, 10);
        } else {
            fail("usage: backlog_twins [--seeds FIRST[-LAST]] [--seconds N] [--verbose]");
        }
    }
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    (void)signal(SIGABRT, on_abort);
    for (uint64_t seed = first; seed <= last; seed++) {
        run_seed(seed, is_verbose, &coverage);
        if (rk_budget_is_spent(seconds)) last = seed;
    }
    if (last - first + 1 >= COVERAGE_SEEDS) check_coverage(&coverage);
    printf("seeds %" PRIu64 "-%" PRIu64 ": ", first, last);
    printf("%" PRIu64 " requests, %" PRIu64 " spills, %" PRIu64 " compactions, %" PRIu64
           " suspensions, %" PRIu64 " repeated queries, %" PRIu64
           " restores, at most %" PRIu64 " cold messages\n",
           coverage.requests, coverage.spills, coverage.compactions, coverage.suspensions,
           coverage.repeated_queries, coverage.restores, coverage.cold_count_max);
    return 0;
}
