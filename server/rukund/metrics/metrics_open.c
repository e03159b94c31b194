/* OpenMetrics 1.0, made of the Prometheus text: a counter's family is named without _total,
 * bounds of buckets are real numbers, and the end is said. */
#include "rukund/metrics/metrics.h"

/* "# HELP name ..." */
static void print_about(struct rk_buf *out, struct rk_slice line)
{
    static const char total[] = "_total";
    const size_t total_size = sizeof(total) - 1;
    size_t end = strlen("# HELP ");
    while (end < line.size && line.data[end] != ' ')
        end++;
    bool is_total =
        end > total_size && memcmp(line.data + end - total_size, total, total_size) == 0;
    rk_buf_append(out, line.data, is_total ? end - total_size : end);
    rk_buf_append(out, line.data + end, line.size - end);
}

/* `name_bucket{...le="10"} 5` */
static void print_sample(struct rk_buf *out, struct rk_slice line)
{
    static const char bound[] = "le=\"";
    const uint8_t *at = memmem(line.data, line.size, "_bucket{", 8);
    const uint8_t *name_end = memchr(line.data, '{', line.size);
    if (at != NULL && at < name_end)
        at = memmem(line.data, line.size, bound, sizeof(bound) - 1);
    else
        at = NULL;
    size_t end = at != NULL ? (size_t)(at - line.data) + sizeof(bound) - 1 : 0;
    size_t from = end;
    while (end < line.size && line.data[end] >= '0' && line.data[end] <= '9')
        end++;
    bool is_whole = end > from && end < line.size && line.data[end] == '"';
    rk_buf_append(out, line.data, end);
    if (is_whole) rk_buf_append_string(out, ".0");
    rk_buf_append(out, line.data + end, line.size - end);
}

void rk_metrics_open(struct rk_buf *out, struct rk_slice text)
{
    while (text.size > 0) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        size_t size = end != NULL ? (size_t)(end - text.data) + 1 : text.size;
        struct rk_slice line = rk_slice_of(text.data, size);
        if (rk_slice_has_prefix(line, RK_SLICE_LITERAL("# ")))
            print_about(out, line);
        else
            print_sample(out, line);
        text = rk_slice_of(text.data + size, text.size - size);
    }
    rk_buf_append_string(out, "# EOF\n");
}
