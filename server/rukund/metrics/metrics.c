#include "rukund/metrics/metrics.h"

#include "rukund/sys/clock.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Upper bounds in microseconds. */
static const uint64_t bounds_us[RK_METRICS_BUCKETS] = {
    100,   250,    500,    1000,   2500,    5000,    10000,    25000,
    50000, 100000, 250000, 500000, 1000000, 2500000, 10000000, 60000000,
};

static const char *const class_names[RK_METRICS_CLASSES] = {"session", "lock", "queue",
                                                            "cache", "cluster"};

static int class_of(enum rk_op op)
{
    const struct rk_op_info *info = rk_op_info(op);
    /* Two letters would not tell "queue" from "quota". */
    for (int i = 0; info != NULL && i < RK_METRICS_CLASSES; i++)
        if (memcmp(info->name, class_names[i], 3) == 0) return i;
    if (info != NULL && memcmp(info->name, "jo", 2) == 0) return class_of(RK_OP_QUEUE_JOB);
    return RK_METRICS_CLASSES - 1;
}

static void histogram_add(struct rk_histogram *histogram, uint64_t duration_us)
{
    int bucket = 0;
    while (bucket < RK_METRICS_BUCKETS && duration_us > bounds_us[bucket])
        bucket++;
    histogram->buckets[bucket]++;
    histogram->sum_us += duration_us;
}

void rk_metrics_call(struct rk_metrics *metrics, struct rk_protocol_metrics *protocol,
                     enum rk_op op, enum rk_status status, uint64_t duration_us)
{
    unsigned code = status <= 0 && status > -RK_METRICS_STATUSES ? (unsigned)-status : 0;
    if ((unsigned)op < RK_OP_MAX) protocol->calls[op][code]++;
    histogram_add(&metrics->latency[class_of(op)], duration_us);
}

static void longest_turn_over(struct rk_longest *longest, bool is_stale)
{
    longest->before_us = is_stale ? 0 : longest->present_us;
    longest->present_us = 0;
}

/* Also when asked: a loop that was idle for long had no long turn of late. */
static void window_move(struct rk_metrics *metrics, uint64_t now_us)
{
    uint64_t passed = now_us - metrics->turn_half_us;
    if (passed < RK_METRICS_HALF_US) return;
    bool is_stale = passed >= 2 * (uint64_t)RK_METRICS_HALF_US;
    longest_turn_over(&metrics->turn_wall, is_stale);
    longest_turn_over(&metrics->turn_cpu, is_stale);
    metrics->turn_half_us = now_us;
}

void rk_metrics_turn(struct rk_metrics *metrics, uint64_t now_us, uint64_t wall_us,
                     uint64_t cpu_us)
{
    window_move(metrics, now_us);
    histogram_add(&metrics->turn, wall_us);
    histogram_add(&metrics->turn_run, cpu_us);
    if (wall_us > metrics->turn_wall.present_us) metrics->turn_wall.present_us = wall_us;
    if (cpu_us > metrics->turn_cpu.present_us) metrics->turn_cpu.present_us = cpu_us;
}

void rk_metrics_print_one(struct rk_buf *out, const char *name, uint64_t value)
{
    rk_metrics_head(out, name);
    rk_buf_printf(out, "%s %llu\n", name, (unsigned long long)value);
}

static void print_calls(struct rk_buf *out, const struct rk_metrics *metrics)
{
    rk_metrics_head(out, "rukun_requests_total");
    rk_list_each (link, &metrics->protocols) {
        const struct rk_protocol_metrics *protocol =
            RK_CONTAINER(link, struct rk_protocol_metrics, link);
        for (int op = 0; op < RK_OP_MAX; op++)
            for (int code = 0; code < RK_METRICS_STATUSES; code++) {
                uint64_t count = protocol->calls[op][code];
                const struct rk_op_info *info = rk_op_info((enum rk_op)op);
                if (count == 0 || info == NULL) continue;
                rk_buf_printf(
                    out,
                    "rukun_requests_total{protocol=\"%s\",op=\"%s\",code=\"%s\"} %llu\n",
                    protocol->name, info->name,
                    code == 0 ? "ok" : rk_status_text((enum rk_status) - code),
                    (unsigned long long)count);
            }
    }
}

/* Each protocol exposes those of these metrics that the catalog lists for it. */
static void print_connections(struct rk_buf *out, const struct rk_metrics *metrics)
{
    static const char *const suffixes[] = {"", "_accepted_total", "_refused_total"};
    rk_list_each (link, &metrics->protocols) {
        const struct rk_protocol_metrics *protocol =
            RK_CONTAINER(link, struct rk_protocol_metrics, link);
        const uint64_t values[] = {protocol->connections, protocol->accepted,
                                   protocol->refused};
        for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
            char name[80];
            (void)snprintf(name, sizeof(name), "rukun_%s_connections%s", protocol->name,
                           suffixes[i]);
            if (rk_metrics_head(out, name))
                rk_buf_printf(out, "%s %llu\n", name, (unsigned long long)values[i]);
        }
        if (protocol->print != NULL) protocol->print(out, protocol);
    }
}

/* labels: NULL, or such as area="lock". */
static void print_histogram(struct rk_buf *out, const char *name, const char *labels,
                            const struct rk_histogram *histogram)
{
    const char *comma = labels != NULL ? "," : "";
    const char *left = labels != NULL ? "{" : "", *right = labels != NULL ? "}" : "";
    uint64_t count = 0;
    if (labels == NULL) labels = "";
    for (int bucket = 0; bucket < RK_METRICS_BUCKETS; bucket++) {
        count += histogram->buckets[bucket];
        rk_buf_printf(out, "%s_bucket{%s%sle=\"%g\"} %llu\n", name, labels, comma,
                      (double)bounds_us[bucket] / 1e6, (unsigned long long)count);
    }
    count += histogram->buckets[RK_METRICS_BUCKETS];
    rk_buf_printf(out, "%s_bucket{%s%sle=\"+Inf\"} %llu\n", name, labels, comma,
                  (unsigned long long)count);
    rk_buf_printf(out, "%s_sum%s%s%s %.6f\n%s_count%s%s%s %llu\n", name, left, labels,
                  right, (double)histogram->sum_us / 1e6, name, left, labels, right,
                  (unsigned long long)count);
}

static void print_latency(struct rk_buf *out, const struct rk_metrics *metrics)
{
    static const char name[] = "rukun_request_duration_seconds";
    rk_metrics_head(out, name);
    for (int i = 0; i < RK_METRICS_CLASSES; i++) {
        char label[32];
        (void)snprintf(label, sizeof(label), "area=\"%s\"", class_names[i]);
        print_histogram(out, name, label, &metrics->latency[i]);
    }
}

static double longest_seconds(const struct rk_longest *longest)
{
    uint64_t us =
        longest->present_us > longest->before_us ? longest->present_us : longest->before_us;
    return (double)us / 1e6;
}

static void print_turns(struct rk_buf *out, struct rk_metrics *metrics)
{
    static const char turn[] = "rukun_loop_turn_seconds";
    static const char run[] = "rukun_loop_turn_processor_seconds";
    static const char longest[] = "rukun_loop_turn_longest_seconds";
    rk_metrics_head(out, turn);
    print_histogram(out, turn, NULL, &metrics->turn);
    rk_metrics_head(out, run);
    print_histogram(out, run, NULL, &metrics->turn_run);
    window_move(metrics, rk_clock_us());
    rk_metrics_head(out, longest);
    rk_buf_printf(out, "%s{of=\"clock\"} %.6f\n%s{of=\"processor\"} %.6f\n", longest,
                  longest_seconds(&metrics->turn_wall), longest,
                  longest_seconds(&metrics->turn_cpu));
}

void rk_metrics_print_requests(struct rk_buf *out, struct rk_metrics *metrics,
                               uint32_t name_count)
{
    print_connections(out, metrics);
    print_calls(out, metrics);
    print_latency(out, metrics);
    print_turns(out, metrics);
    rk_callers_print(out, &metrics->clients, "client", name_count);
    rk_callers_print(out, &metrics->tokens, "token", name_count);
}

static uint64_t open_descriptors(void)
{
    struct stat about;
    uint64_t count = 0;
    /* Linux tells their number since 6.2. To list thousands takes long. */
    if (stat("/proc/self/fd", &about) == 0 && about.st_size > 0)
        return (uint64_t)about.st_size;
    DIR *folder = opendir("/proc/self/fd");
    if (folder == NULL) return 0;
    while (readdir(folder) != NULL)
        count++;
    (void)closedir(folder);
    return count > 3 ? count - 3 : 0; /* ".", ".." and the folder itself */
}

/* Pages of virtual and of resident memory; zeros where /proc does not tell. */
static void memory_pages(uint64_t *total, uint64_t *resident)
{
    char text[128];
    char *end = text;
    *total = *resident = 0;
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    ssize_t size = read(fd, text, sizeof(text) - 1);
    (void)close(fd);
    if (size <= 0) return;
    text[size] = '\0';
    *total = strtoull(text, &end, 10);
    *resident = strtoull(end, NULL, 10);
}

void rk_metrics_print_process(struct rk_buf *out)
{
    uint64_t total, resident;
    struct rusage usage;
    struct rlimit limit;
    memory_pages(&total, &resident);
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    rk_metrics_print_one(out, "process_virtual_memory_bytes", total * page);
    rk_metrics_print_one(out, "process_resident_memory_bytes", resident * page);
    rk_metrics_print_one(out, "process_open_fds", open_descriptors());
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        rk_metrics_print_one(out, "process_max_fds", limit.rlim_cur);
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        rk_metrics_head(out, "process_cpu_seconds_total");
        rk_buf_printf(out, "process_cpu_seconds_total %.3f\n",
                      (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                          (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6);
    }
}
