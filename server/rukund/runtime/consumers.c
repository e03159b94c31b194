#include "rukund/runtime/consumers.h"

#include "base/alloc.h"
#include "base/slot.h"
#include "host/consumers.h"
#include "host/host.h"
#include "rukund/auth/call.h"
#include "rukund/metrics/metrics.h"

#include <stdlib.h>

enum {
    ROW_SIZE = 64,
    NEW_REPORT_MS = 100, /* between reports, if there is a new consumer */
};

/* One name and address with one list of topics. */
struct rk_consumer {
    struct rk_map_node node;
    struct rk_list idle;
    uint64_t seen_ms;
    size_t size; /* its share of RK_CONSUMERS_SIZE_MAX */
    uint32_t in_flight, waiting;
    uint8_t key[]; /* blobs: the name, the address, then each topic */
};

static struct rk_consumer *consumer_of(struct rk_map_node *node)
{
    return RK_CONTAINER(node, struct rk_consumer, node);
}

/* Reads the name and address. The reader is left at the first topic. */
static struct rk_consumer_row row_begin(struct rk_reader *topics,
                                        const struct rk_consumer *consumer)
{
    struct rk_consumer_row row = {.waiting = consumer->waiting};
    rk_reader_init(topics, consumer->node.key);
    row.consumer = rk_read_blob(topics);
    row.address = rk_read_blob(topics);
    return row;
}

void rk_consumers_init(struct rk_consumers *consumers)
{
    memset(consumers, 0, sizeof(*consumers));
    rk_map_init(&consumers->by_key);
    rk_list_init(&consumers->idle);
    rk_buf_init(&consumers->scratch);
}

void rk_consumers_fini(struct rk_consumers *consumers)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &consumers->by_key, &cursor)
        rk_free(consumer_of(node));
    rk_map_fini(&consumers->by_key);
    rk_buf_fini(&consumers->scratch);
}

static struct rk_consumer *longest_idle(const struct rk_consumers *consumers)
{
    struct rk_list *link = rk_list_first(&consumers->idle);
    return link != NULL ? RK_CONTAINER(link, struct rk_consumer, idle) : NULL;
}

static void forget(struct rk_consumers *consumers, struct rk_consumer *consumer)
{
    consumers->size -= consumer->size;
    rk_list_remove(&consumer->idle);
    rk_map_remove(&consumers->by_key, &consumer->node);
    rk_free(consumer);
}

/* NULL if the table is full of busy consumers, or without memory. */
static struct rk_consumer *add(struct rk_consumers *consumers, struct rk_slice key,
                               size_t size)
{
    while (consumers->size + size > RK_CONSUMERS_SIZE_MAX) {
        struct rk_consumer *idle = longest_idle(consumers);
        if (idle == NULL) return NULL;
        forget(consumers, idle);
    }
    struct rk_consumer *consumer = rk_calloc(1, sizeof(*consumer) + key.size);
    if (consumer == NULL) return NULL;
    memcpy(consumer->key, key.data, key.size);
    consumer->node.key = rk_slice_of(consumer->key, key.size);
    consumer->size = size;
    rk_list_init(&consumer->idle);
    if (rk_map_insert(&consumers->by_key, &consumer->node) != RK_OK) {
        rk_free(consumer);
        return NULL;
    }
    consumers->size += size;
    consumers->has_new = true;
    return consumer;
}

static struct rk_slice name_of(const struct rk_call *call, const struct rk_request *request)
{
    if (request->consumer.size != 0 || call->client == NULL) return request->consumer;
    return rk_slice_of_string(call->client->name);
}

void rk_consumers_begin(struct rk_consumers *consumers, struct rk_call *call,
                        const struct rk_request *request)
{
    struct rk_buf *key = &consumers->scratch;
    bool is_single = request->topics.count == 0;
    const struct rk_slice *topics = is_single ? &request->topic : request->topics.items;
    uint32_t topic_count = is_single ? 1 : request->topics.count;
    rk_buf_reset(key);
    rk_buf_blob(key, name_of(call, request));
    rk_buf_blob(key, rk_slice_of_string(call->address != NULL ? call->address : ""));
    size_t size = topic_count * (ROW_SIZE + key->size);
    for (uint32_t i = 0; i < topic_count; i++) {
        rk_buf_blob(key, topics[i]);
        size += topics[i].size;
    }
    if (key->is_failed) return;
    struct rk_map_node *node = rk_map_find(&consumers->by_key, rk_buf_slice(key));
    struct rk_consumer *consumer =
        node != NULL ? consumer_of(node) : add(consumers, rk_buf_slice(key), size);
    if (consumer == NULL) return;
    rk_list_remove(&consumer->idle);
    consumer->in_flight++;
    consumer->waiting += call->is_wait;
    call->consumer = consumer;
}

void rk_consumers_end(struct rk_consumers *consumers, struct rk_call *call, uint64_t now_ms)
{
    struct rk_consumer *consumer = call->consumer;
    call->consumer = NULL;
    consumer->seen_ms = now_ms;
    consumer->waiting -= call->is_wait;
    if (--consumer->in_flight == 0) rk_list_push_back(&consumers->idle, &consumer->idle);
}

static void report(const struct rk_consumers *consumers, struct rk_host *host,
                   uint64_t now_ms)
{
    struct rk_buf reports[RK_HOST_GROUPS_MAX + 1];
    struct rk_map_cursor cursor;
    for (uint32_t group = 0; group <= RK_HOST_GROUPS_MAX; group++)
        rk_buf_init(&reports[group]);
    rk_map_each (node, &consumers->by_key, &cursor) {
        const struct rk_consumer *consumer = consumer_of(node);
        struct rk_reader topics;
        struct rk_consumer_row row = row_begin(&topics, consumer);
        if (consumer->in_flight == 0) row.idle_ms = now_ms - consumer->seen_ms;
        while (rk_reader_left(&topics) > 0) {
            row.topic = rk_read_blob(&topics);
            uint32_t group = rk_host_group_of(host, rk_slot_of_topic(row.topic));
            rk_consumer_row_encode(&reports[group], &row);
        }
    }
    for (uint32_t group = 0; group <= RK_HOST_GROUPS_MAX; group++) {
        if (group != 0 && reports[group].size != 0 && !reports[group].is_failed)
            rk_host_report_consumers(host, group, rk_buf_slice(&reports[group]));
        rk_buf_fini(&reports[group]);
    }
}

void rk_consumers_run(struct rk_consumers *consumers, struct rk_host *host, uint64_t now_ms)
{
    uint64_t pause_ms = consumers->has_new ? NEW_REPORT_MS : RK_CONSUMERS_REPORT_MS;
    if (consumers->size == 0 || now_ms < consumers->reported_ms + pause_ms) return;
    struct rk_consumer *idle;
    while ((idle = longest_idle(consumers)) != NULL &&
           now_ms > idle->seen_ms + RK_CONSUMERS_IDLE_MS)
        forget(consumers, idle);
    /* Only a small table is reported early, so that changing names cannot load the nodes.
     */
    if (consumers->size > RK_CONSUMERS_SIZE_MAX / 16 &&
        now_ms < consumers->reported_ms + RK_CONSUMERS_REPORT_MS)
        return;
    consumers->has_new = false;
    consumers->reported_ms = now_ms;
    report(consumers, host, now_ms);
}

struct topic_count {
    struct rk_slice topic;
    uint32_t count;
};

static int by_topic(const void *left, const void *right)
{
    const struct topic_count *a = left, *b = right;
    return rk_slice_compare(a->topic, b->topic);
}

static int by_count(const void *left, const void *right)
{
    const struct topic_count *a = left, *b = right;
    if (a->count != b->count) return a->count > b->count ? -1 : 1;
    return by_topic(left, right);
}

/* Writes one item per topic, the largest first, and returns their number. */
static size_t count_by_topic(struct topic_count *out, const struct rk_consumers *consumers)
{
    struct rk_map_cursor cursor;
    size_t row_count = 0, count = 0;
    rk_map_each (node, &consumers->by_key, &cursor) {
        struct rk_reader topics;
        (void)row_begin(&topics, consumer_of(node));
        while (rk_reader_left(&topics) > 0)
            out[row_count++] = (struct topic_count){rk_read_blob(&topics), 1};
    }
    qsort(out, row_count, sizeof(*out), by_topic);
    for (size_t i = 0; i < row_count; i++) {
        if (count > 0 && by_topic(&out[count - 1], &out[i]) == 0)
            out[count - 1].count++;
        else
            out[count++] = out[i];
    }
    qsort(out, count, sizeof(*out), by_count);
    return count;
}

void rk_consumers_print_metrics(struct rk_buf *out, const struct rk_consumers *consumers,
                                uint32_t max)
{
    static const char name[] = "rukun_topic_consumers";
    struct topic_count *topics = rk_calloc(consumers->size / ROW_SIZE + 1, sizeof(*topics));
    if (topics == NULL) {
        out->is_failed = true;
        return;
    }
    size_t count = count_by_topic(topics, consumers);
    uint32_t rest = 0;
    rk_metrics_head(out, name);
    for (size_t i = 0; i < count; i++) {
        if (i >= max) {
            rest += topics[i].count;
            continue;
        }
        rk_buf_printf(out, "%s{topic=\"", name);
        rk_metrics_label(out, topics[i].topic);
        rk_buf_printf(out, "\"} %u\n", topics[i].count);
    }
    if (rest != 0) rk_buf_printf(out, "%s{rest=\"true\"} %u\n", name, rest);
    rk_free(topics);
}
