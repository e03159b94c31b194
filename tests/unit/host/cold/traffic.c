#include "traffic.h"

#include "state/figures.h"

#include <stdlib.h>

enum { BATCH = 50, HANG_MS = 1000000 };

struct traffic traffic;

static struct rk_machine *machine_of(uint32_t node, uint32_t group)
{
    uint64_t now_ms;
    return rk_host_figures(traffic.cluster->nodes[node].host, group, &now_ms);
}

static void measure(uint32_t node)
{
    struct rk_host *host = traffic.cluster->nodes[node].host;
    uint64_t used = traffic.other_bytes + traffic.extra_bytes[node];
    if (host == NULL || traffic.limit_bytes == 0 || machine_of(node, 0) == NULL) return;
    for (uint32_t group = 0; group <= traffic.cluster->groups; group++)
        used += rk_machine_bytes(machine_of(node, group));
    if (used > traffic.peak_bytes) traffic.peak_bytes = used;
    const uint64_t figures[RK_FIGURE_COUNT] = {
        [RK_FIGURE_MEMORY_USED] = used,
        [RK_FIGURE_MEMORY_BOUND] = traffic.limit_bytes,
        [RK_FIGURE_DISK_FREE] = traffic.disk_free_bytes};
    rk_host_set_figures(host, figures);
    traffic.levels[node] =
        rk_host_level_of(traffic.levels[node], used, traffic.limit_bytes);
    rk_host_set_level(host, RK_ROOM_MEMORY, traffic.levels[node]);
}

void traffic_run(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        for (uint32_t node = 0; node < traffic.cluster->count; node++)
            measure(node);
        cluster_step(traffic.cluster);
    }
}

void traffic_open(struct cluster_options options, uint64_t limit_bytes)
{
    options.nodes = 3;
    traffic = (struct traffic){.cluster = cluster_new(options), .limit_bytes = limit_bytes};
    cluster_settle(traffic.cluster, 5000);
    traffic_run(2100);
    for (uint32_t group = 1; group <= options.groups; group++)
        assert_true(rk_machine_version(machine_of(0, group)) >= RK_BACKLOG_VERSION);
}

int traffic_close(void **state)
{
    (void)state;
    traffic_run(500);
    cluster_check_equal(traffic.cluster);
    cluster_free(traffic.cluster);
    return 0;
}

const struct rk_reply *traffic_answer(uint64_t call)
{
    for (int i = 0; i < 15000 && !cluster_has_answer(traffic.cluster, call); i++)
        traffic_run(1);
    return cluster_answer(traffic.cluster, call, 0);
}

uint64_t traffic_call(uint32_t node, enum rk_op op, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    return cluster_call(traffic.cluster, node, op, text);
}

uint64_t traffic_publish_call(const char *topic, uint32_t first, uint32_t count)
{
    size_t size = (size_t)count * (BODY_SIZE + 16) + 128, at = 0;
    char *text = malloc(size);
    at += (size_t)snprintf(text, size, "{\"topic\":\"%s\",\"messages\":[", topic);
    for (uint32_t i = 0; i < count; i++)
        at += (size_t)snprintf(text + at, size - at, "%s{\"data\":\"%0*u\"}",
                               i > 0 ? "," : "", BODY_SIZE, first + i);
    (void)snprintf(text + at, size - at, "]}");
    uint64_t call = cluster_call(traffic.cluster, 0, RK_OP_QUEUE_PUBLISH, text);
    free(text);
    return call;
}

uint32_t traffic_publish(const char *topic, uint32_t first, uint32_t count)
{
    uint32_t group = 0;
    for (uint32_t done = 0; done < count; done += BATCH) {
        const struct rk_reply *reply = traffic_answer(traffic_publish_call(
            topic, first + done, count - done < BATCH ? count - done : BATCH));
        assert_int_equal(reply->status, RK_OK);
        group = (uint32_t)reply->position_group;
    }
    return group;
}

uint32_t traffic_number(const struct rk_delivery_out *delivery)
{
    struct rk_slice body = delivery->message.bytes;
    uint32_t number = 0;
    assert_true(body.size >= BODY_SIZE);
    for (size_t i = body.size - 9; i < body.size; i++)
        if (body.data[i] >= '0' && body.data[i] <= '9')
            number = 10 * number + (uint32_t)(body.data[i] - '0');
    return number;
}

enum rk_status traffic_by_ids(uint32_t node, enum rk_op op, const struct rk_slice *ids,
                              uint32_t count)
{
    struct rk_buf text;
    rk_buf_init(&text);
    rk_buf_append_slice(&text, RK_SLICE_LITERAL("{\"ids\":["));
    for (uint32_t i = 0; i < count; i++) {
        rk_buf_append_slice(&text, rk_slice_of_string(i > 0 ? ",\"" : "\""));
        rk_buf_append_slice(&text, ids[i]);
        rk_buf_u8(&text, '"');
    }
    rk_buf_append_slice(
        &text, rk_slice_of_string(op == RK_OP_QUEUE_NACK ? "],\"dead\":true}" : "]}"));
    rk_buf_u8(&text, 0);
    uint64_t call = cluster_call(traffic.cluster, node, op, (const char *)text.data);
    rk_buf_fini(&text);
    return traffic_answer(call)->status;
}

void traffic_settle(enum rk_op op, const struct rk_reply *consumed)
{
    struct rk_slice ids[RK_BATCH_MAX];
    for (uint32_t i = 0; i < consumed->message_count; i++)
        ids[i] = consumed->messages[i].id;
    assert_int_equal(traffic_by_ids(0, op, ids, consumed->message_count), RK_OK);
}

void traffic_drain(const char *topic, uint32_t first, uint32_t count)
{
    for (uint32_t next = first, end = first + count; next < end;) {
        const struct rk_reply *reply = traffic_answer(
            traffic_call(0, RK_OP_QUEUE_CONSUME, "{\"topic\":\"%s\",\"max\":%u}", topic,
                         end - next < BATCH ? end - next : BATCH));
        assert_int_equal(reply->status, RK_OK);
        assert_true(reply->message_count > 0);
        for (uint32_t i = 0; i < reply->message_count; i++)
            assert_int_equal(traffic_number(&reply->messages[i]), next++);
        traffic_settle(RK_OP_QUEUE_ACK, reply);
    }
}

struct rk_backlog_totals traffic_totals(uint32_t node)
{
    struct rk_backlog_totals sum = {0}, one;
    for (uint32_t group = 1; group <= traffic.cluster->groups; group++) {
        rk_machine_backlog_totals(machine_of(node, group), &one);
        sum.all.hot_bytes += one.all.hot_bytes;
        sum.all.spillable_bytes += one.all.spillable_bytes;
        sum.all.cold_count += one.all.cold_count;
        sum.all.cold_bytes += one.all.cold_bytes;
        sum.all.disk_bytes += one.all.disk_bytes;
        sum.segment_count += one.segment_count;
        sum.segment_bytes += one.segment_bytes;
    }
    return sum;
}

uint64_t traffic_applied(uint32_t node, uint32_t group)
{
    return rk_machine_index(machine_of(node, group));
}

struct rk_host_metrics traffic_metrics(void)
{
    struct rk_host_metrics sum = {0};
    for (uint32_t node = 0; node < traffic.cluster->count; node++) {
        const struct rk_host_metrics *one =
            rk_host_metrics(traffic.cluster->nodes[node].host);
#define RK_HOST_METRIC(field, name) sum.field += one->field;
#define RK_HOST_METRIC_MS           RK_HOST_METRIC
#include "host/host_metrics.def"
#undef RK_HOST_METRIC_MS
#undef RK_HOST_METRIC
    }
    return sum;
}

void traffic_hang(uint32_t node, uint32_t lane, bool is_hanging)
{
    struct node *at = &traffic.cluster->nodes[node];
    at->work_ms[lane] = is_hanging ? HANG_MS : 0;
    if (!is_hanging) at->work_done_ms[lane] = 0;
}
