#include "copies.h"
#include "restores.h"
#include "sim.h"
#include "stalls/stalls.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "support/budget.h"

#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SEED_SECONDS = 300 };

struct options {
    uint64_t from, to, seconds;
    struct sim_config fixed;
    enum sim_situation expected; /* SIM_SITUATIONS: none */
    bool is_verbose, must_repeat, goes_on, is_quiet;
};

static const struct sim *running; /* for the signal handler */
static struct sim_config given;   /* on the command line */
static bool is_left_out[SIM_RULES];

static const char *const backlog_words[] = {"some", "all", "none"};

static const char *const rules[] = {
#define SIM_RULE(rule, text) text,
#include "rules.def"
#undef SIM_RULE
};

static void place_print(const struct sim *sim)
{
    fprintf(stderr, "sim: seed %" PRIu64 ", step %" PRIu64 ", time %" PRIu64 ".%06u s\n",
            sim->seed, sim->counts.steps, sim->now_us / 1000000,
            (unsigned)(sim->now_us % 1000000));
    fprintf(stderr, "sim: again with: sim --seed %" PRIu64 " --verbose", sim->seed);
    if (given.is_members) fprintf(stderr, " --members");
    if (given.is_permissions) fprintf(stderr, " --permissions");
    if (given.is_restores) fprintf(stderr, " --restores");
    if (given.is_copies) fprintf(stderr, " --copies");
    if (given.is_topics) fprintf(stderr, " --topics");
    if (given.is_stalls) fprintf(stderr, " --stalls");
    if (given.is_overload)
        fprintf(stderr, given.is_impaired    ? " --impaired"
                        : given.is_full_disk ? " --full-disk"
                                             : " --overload");
    if (given.memory_mib != 0) fprintf(stderr, " --memory %" PRIu64, given.memory_mib);
    if (given.nodes != 0) fprintf(stderr, " --nodes %u", given.nodes);
    if (given.run_ms != 0) fprintf(stderr, " --time %" PRIu64, given.run_ms);
    if (given.days != 0) fprintf(stderr, " --days %" PRIu64, given.days);
    if (given.backlog_seeds != SIM_BACKLOG_SOME)
        fprintf(stderr, " --backlog %s", backlog_words[given.backlog_seeds]);
    for (int i = 0; i < SIM_RULES; i++)
        if (is_left_out[i]) fprintf(stderr, " --without %s", rules[i]);
    fprintf(stderr, "\n");
}

__attribute__((noreturn, format(printf, 3, 0))) static void
fail(const struct sim *sim, const char *rule, const char *format, va_list arguments)
{
    fflush(stdout);
    fprintf(stderr, "sim: FAILED: %s", rule);
    (void)vfprintf(stderr, format, arguments);
    fprintf(stderr, "\n");
    place_print(sim);
    fflush(stderr);
    _exit(1);
}

void sim_fail(const struct sim *sim, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fail(sim, "", format, arguments);
}

bool sim_is_heeded(enum sim_rule rule)
{
    return !is_left_out[rule];
}

void sim_broken(const struct sim *sim, enum sim_rule rule, const char *format, ...)
{
    char text[32];
    va_list arguments;
    if (is_left_out[rule]) return;
    (void)snprintf(text, sizeof(text), "%s: ", rules[rule]);
    va_start(arguments, format);
    fail(sim, text, format, arguments);
}

void sim_say(const struct sim *sim, const char *format, ...)
{
    va_list arguments;
    if (!sim->is_verbose) return;
    printf("%" PRIu64 ".%06u ", sim->now_us / 1000000, (unsigned)(sim->now_us % 1000000));
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    printf("\n");
}

static void on_signal(int number)
{
    fprintf(stderr, "sim: FAILED: signal %d%s\n", number,
            number == SIGPROF ? ": it does not end" : "");
    if (running != NULL) place_print(running);
    fflush(stderr);
    _exit(1);
}

static void counts_add(struct sim_counts *sum, const struct sim_counts *one)
{
#define SIM_COUNT(field, text) sum->field += one->field;
#define SIM_COUNTS_WORK
#include "counts.def"
#undef SIM_COUNT
#undef SIM_COUNTS_WORK
    for (int i = 0; i < SIM_SITUATIONS; i++)
        sum->situations[i] += one->situations[i];
}

static struct harm control_run(uint64_t seed, const struct options *options)
{
    struct sim *sim = sim_new(seed, &options->fixed);
    sim->is_verbose = options->is_verbose;
    sim->is_control = true;
    running = sim;
    overload_run(sim);
    running = NULL;
    struct harm harm = sim->control;
    sim_free(sim);
    return harm;
}

static uint64_t seed_run(uint64_t seed, const struct options *options,
                         struct sim_counts *counts)
{
    struct sim *sim = sim_new(seed, &options->fixed);
    sim->is_verbose = options->is_verbose;
    sim->expected = options->expected;
    /* CPU time, because other tests can leave the simulator very little of it. */
    time_t seconds = options->fixed.days != 0 ? 10 * SEED_SECONDS : SEED_SECONDS;
    (void)setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = seconds}, NULL);
    if (sim->config.is_impaired) sim->control = control_run(seed, options);
    running = sim;
    if (sim->config.is_stalls)
        sim_stalls_run(sim);
    else if (sim->config.is_restores)
        sim_restores_run(sim);
    else if (sim->config.is_copies)
        sim_copies_run(sim);
    else
        (sim->overload != NULL ? overload_run : sim_run)(sim);
    running = NULL;
    uint64_t trace = sim->trace;
    if (options->is_verbose)
        printf("seed %" PRIu64 " ends with trace %016" PRIx64 "\n", seed, trace);
    counts_add(counts, &sim->counts);
    sim_free(sim);
    return trace;
}

static void counts_print(const struct sim_counts *counts, const struct options *options)
{
    const char *before = ": ";
    printf("sim: seeds %" PRIu64 "-%" PRIu64 ", faults", options->from, options->to);
#define SIM_COUNT(field, text)                                                             \
    printf("%s%" PRIu64 " " text, before, (counts)->field);                                \
    before = ", ";
#define SIM_COUNTS_WORK                                                                    \
    printf("\nsim: work");                                                                 \
    before = ": ";
#include "counts.def"
#undef SIM_COUNT
#undef SIM_COUNTS_WORK
    printf("\n");
}

static uint64_t number_of(const char *text, const char **end)
{
    char *stop;
    uint64_t number = strtoull(text, &stop, 10);
    *end = stop;
    return number;
}

__attribute__((noreturn)) static void usage(void)
{
    fprintf(stderr, "usage: sim --seed N | --seeds A-B  [--time MS] [--nodes 3|5] "
                    "[--days N] [--backlog some|all|none] [--verbose] [--repeat] "
                    "[--seconds N] [--keep-going] [--expect SITUATION] "
                    "[--without RULE] [--members] [--permissions] [--restores] [--stalls] "
                    "[--copies] [--topics] [--overload | --impaired | --full-disk] "
                    "[--memory MIB]\nrules:");
    for (int i = 0; i < SIM_RULES; i++)
        fprintf(stderr, " %s", rules[i]);
    fprintf(stderr, "\nsituations:");
    for (int i = 0; i < SIM_SITUATIONS; i++)
        fprintf(stderr, " %s", sim_situation_names[i]);
    fprintf(stderr, "\n");
    exit(2);
}

static enum sim_situation situation_of(const char *name)
{
    for (int i = 0; i < SIM_SITUATIONS; i++)
        if (strcmp(sim_situation_names[i], name) == 0) return (enum sim_situation)i;
    usage();
}

static void leave_out(const char *rule)
{
    for (int i = 0; i < SIM_RULES; i++) {
        if (strcmp(rules[i], rule) != 0) continue;
        is_left_out[i] = true;
        return;
    }
    usage();
}

static enum sim_backlog_seeds backlog_seeds_of(const char *word)
{
    int at = 0;
    while (strcmp(backlog_words[at], word) != 0)
        if (++at > SIM_BACKLOG_NONE) usage();
    return (enum sim_backlog_seeds)at;
}

#ifdef RK_MUTANTS
static const char *mutant = "";

bool rk_mutant_is_picked(const char *name)
{
    return strcmp(name, mutant) == 0;
}
#endif

static bool *flag_of(struct options *options, const char *name)
{
    if (strcmp(name, "--verbose") == 0) return &options->is_verbose;
    if (strcmp(name, "--repeat") == 0) return &options->must_repeat;
    if (strcmp(name, "--keep-going") == 0) return &options->goes_on;
    if (strcmp(name, "--members") == 0) return &options->fixed.is_members;
    if (strcmp(name, "--permissions") == 0) return &options->fixed.is_permissions;
    if (strcmp(name, "--restores") == 0) return &options->fixed.is_restores;
    if (strcmp(name, "--copies") == 0) return &options->fixed.is_copies;
    if (strcmp(name, "--topics") == 0) return &options->fixed.is_topics;
    if (strcmp(name, "--stalls") == 0) return &options->fixed.is_stalls;
    if (strcmp(name, "--impaired") == 0) return &options->fixed.is_impaired;
    if (strcmp(name, "--full-disk") == 0) return &options->fixed.is_full_disk;
    return strcmp(name, "--overload") == 0 ? &options->fixed.is_overload : NULL;
}

static void options_parse(struct options *options, int count, char **arguments)
{
    for (int i = 1; i < count; i++) {
        const char *name = arguments[i], *end = "";
        const char *value = i + 1 < count ? arguments[i + 1] : NULL;
        bool *flag = flag_of(options, name);
        if (flag != NULL) {
            *flag = true;
            continue;
        }
        if (value == NULL) usage();
        i++;
        if (strcmp(name, "--without") == 0) {
            leave_out(value);
            continue;
        }
        if (strcmp(name, "--expect") == 0) {
            options->expected = situation_of(value);
            continue;
        }
        if (strcmp(name, "--backlog") == 0) {
            options->fixed.backlog_seeds = backlog_seeds_of(value);
            continue;
        }
#ifdef RK_MUTANTS
        if (strcmp(name, "--mutant") == 0) {
            mutant = value;
            continue;
        }
#endif
        uint64_t number = number_of(value, &end);
        if (strcmp(name, "--seed") == 0)
            options->from = options->to = number;
        else if (strcmp(name, "--seeds") == 0 && *end == '-') {
            options->from = number;
            options->to = number_of(end + 1, &end);
        } else if (strcmp(name, "--time") == 0)
            options->fixed.run_ms = number;
        else if (strcmp(name, "--seconds") == 0)
            options->seconds = number;
        else if (strcmp(name, "--days") == 0)
            options->fixed.days = number;
        else if (strcmp(name, "--memory") == 0)
            options->fixed.memory_mib = number;
        else if (strcmp(name, "--nodes") == 0 && (number == 3 || number == 5))
            options->fixed.nodes = (uint32_t)number;
        else
            usage();
        if (*end != '\0') usage();
    }
    if (options->from > options->to) usage();
}

/* In a process of its own: the seeds after a failed one run, too. */
static bool apart(uint64_t seed, const struct options *options, struct sim_counts *sum)
{
    struct sim_counts counts = {0};
    int status = 0, ends[2];
    RK_ASSERT(pipe(ends) == 0);
    pid_t child = fork();
    RK_ASSERT(child >= 0);
    if (child == 0) {
        (void)seed_run(seed, options, &counts);
        fflush(stdout);
        _exit(write(ends[1], &counts, sizeof(counts)) != (ssize_t)sizeof(counts));
    }
    (void)close(ends[1]);
    if (read(ends[0], &counts, sizeof(counts)) == (ssize_t)sizeof(counts))
        counts_add(sum, &counts);
    (void)close(ends[0]);
    RK_ASSERT(waitpid(child, &status, 0) == child);
    return status == 0;
}

/* Runs all seeds, of which at least one must reach the expected situation. */
static bool situation_find(const struct options *options)
{
    const char *name = sim_situation_names[options->expected];
    bool is_reached = false;
    for (uint64_t seed = options->from; seed <= options->to; seed++) {
        struct sim_counts counts = {0};
        (void)seed_run(seed, options, &counts);
        if (counts.situations[options->expected] == 0) continue;
        printf("sim: seed %" PRIu64 " reaches %s\n", seed, name);
        is_reached = true;
    }
    if (is_reached) return true;
    fprintf(stderr,
            "sim: FAILED: %s did not occur\n"
            "sim: script the situation instead of picking another seed; see \"Pinned "
            "seeds\" in docs/internals/testing.md\n",
            name);
    return false;
}

int main(int count, char **arguments)
{
    struct options options = {.from = 1, .to = 1, .expected = SIM_SITUATIONS};
    struct sim_counts counts = {0};
    uint64_t failed = 0;
    options_parse(&options, count, arguments);
    options.fixed.is_overload |= options.fixed.is_impaired || options.fixed.is_full_disk;
    given = options.fixed;
    if (given.is_overload) overload_meter_enable();
    (void)signal(SIGABRT, on_signal);
    (void)signal(SIGSEGV, on_signal);
    (void)signal(SIGPROF, on_signal);
    if (options.expected != SIM_SITUATIONS) return !situation_find(&options);
    for (uint64_t seed = options.from; seed <= options.to; seed++) {
        if (options.goes_on) {
            if (!apart(seed, &options, &counts)) failed++;
        } else {
            uint64_t trace = seed_run(seed, &options, &counts);
            if (options.must_repeat && seed_run(seed, &options, &counts) != trace) {
                fprintf(stderr, "sim: FAILED: seed %" PRIu64 " does not replay\n", seed);
                return 1;
            }
        }
        if (rk_budget_is_spent(options.seconds)) options.to = seed;
    }
    if (options.goes_on)
        printf("sim: %" PRIu64 " of %" PRIu64 " seeds failed\n", failed,
               options.to - options.from + 1);
    counts_print(&counts, &options);
    return failed > 0 || !sim_segments_are_covered(&counts);
}
