/* The broker module that intercepts a queue.consume with `topics`, and owns its state. */
#include "broker/multi_topic/consume.h"

#include "api/table.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"

enum { DEADLINE_MARGIN_MS = 10000 }; /* after wait_ms, as in the engines */

/* Ignores repeated topics. */
static void add_sources(struct consume *consume, struct rk_strings topics)
{
    enum { SLOTS = 4 * RK_CONSUME_TOPICS_MAX };
    const struct source *table[SLOTS] = {NULL};
    const struct rk_broker *broker = consume->topics->broker;
    RK_ASSERT(topics.count <= RK_CONSUME_TOPICS_MAX);
    for (uint32_t i = 0; i < topics.count; i++) {
        uint64_t hash = rk_hash(topics.items[i]), at = hash % SLOTS;
        while (table[at] != NULL && !rk_slice_is_equal(table[at]->topic, topics.items[i]))
            at = (at + 1) % SLOTS;
        if (table[at] != NULL) continue;
        struct source *source = &consume->sources[consume->source_count++];
        table[at] = source;
        source->consume = consume;
        source->topic = topics.items[i];
        source->topic_hash = hash;
        if (!rk_broker_has_store(broker))
            source->group = rk_broker_group_of_topic(broker, source->topic);
        consume->list_hash = rk_hash_seeded(source->topic, consume->list_hash);
    }
}

static struct consume *consume_new(struct topics *topics, uint64_t number,
                                   const struct rk_request *request)
{
    struct consume *consume =
        rk_calloc(1, sizeof(*consume) + request->topics.count * sizeof(struct source));
    if (consume == NULL) return NULL;
    uint64_t now = rk_broker_now(topics->broker);
    consume->topics = topics;
    consume->number = number;
    consume->wait_end_ms = now + request->wait_ms;
    consume->deadline_ms = request->deadline_ms != 0
                               ? now + request->deadline_ms
                               : consume->wait_end_ms + DEADLINE_MARGIN_MS;
    rk_arena_init(&consume->arena);
    rk_broker_request_encode(&consume->bytes, request);
    consume->node.key = rk_slice_of(&consume->number, sizeof(consume->number));
    if (rk_buf_check(&consume->bytes) != RK_OK ||
        rk_broker_request_decode(&consume->request, rk_buf_slice(&consume->bytes),
                                 &consume->arena) != RK_OK ||
        rk_map_insert(&topics->consumes, &consume->node) != RK_OK) {
        consume->node.key = RK_SLICE_EMPTY;
        rk_multi_topic_free(consume);
        return NULL;
    }
    if (!RK_HAS(request, MAX)) consume->request.max = 1;
    consume->is_by_group = !rk_broker_has_store(topics->broker);
    add_sources(consume, consume->request.topics);
    rk_multi_topic_assign_turns(consume);
    return consume;
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    struct topics *topics = state;
    struct rk_reply error;
    if (request->topics.count == 0) return false;
    struct consume *consume = consume_new(topics, number, request);
    if (consume == NULL) {
        rk_broker_error(&error, request->op, RK_ENOMEM, NULL, "out of memory");
        rk_broker_respond(topics->broker, number, &error);
        return true;
    }
    topics->started++;
    rk_multi_topic_probe(consume);
    return true;
}

static void dropped(void *state, uint64_t number, bool is_cancelled)
{
    struct topics *topics = state;
    struct rk_reply taken = {0};
    struct rk_map_node *node =
        rk_map_find(&topics->consumes, rk_slice_of(&number, sizeof(number)));
    if (node == NULL) return;
    struct consume *consume = RK_CONTAINER(node, struct consume, node);
    if (!is_cancelled && has_request_id(consume)) {
        /* A retry receives the same messages, or has received them already. */
        for (uint32_t i = 0; i < consume->source_count; i++)
            rk_broker_abandon(topics->broker, consume->sources[i].request_id);
    } else if (rk_multi_topic_merge(&taken, consume) == RK_OK) {
        /* Without memory, the messages return when their visibility timeout expires. */
        rk_broker_return(topics->broker, taken.messages, taken.message_count);
    }
    rk_multi_topic_free(consume);
}

static void report(void *state, rk_broker_emit emit, void *context)
{
    const struct topics *topics = state;
    emit(context, &(struct rk_broker_sample){.name = "rukun_multi_topic_consumes_in_flight",
                                             .value = topics->consumes.count});
    emit(context, &(struct rk_broker_sample){.name = "rukun_multi_topic_consumes_total",
                                             .value = topics->started});
    emit(context, &(struct rk_broker_sample){.name = "rukun_multi_topic_turns_passed_total",
                                             .value = topics->passed});
}

static enum rk_status open_module(void **state, struct rk_broker *broker)
{
    struct topics *topics = rk_calloc(1, sizeof(*topics));
    if (topics == NULL) return RK_ENOMEM;
    topics->broker = broker;
    rk_map_init(&topics->consumes);
    *state = topics;
    return RK_OK;
}

static void close_module(void *state)
{
    struct topics *topics = state;
    struct rk_map_cursor cursor;
    rk_map_each (node, &topics->consumes, &cursor)
        rk_multi_topic_free(RK_CONTAINER(node, struct consume, node));
    rk_map_fini(&topics->consumes);
    rk_free(topics);
}

const struct rk_broker_module rk_multi_topic_module = {
    .open = open_module,
    .close = close_module,
    .operations = RK_BROKER_OPERATIONS(RK_OP_QUEUE_CONSUME),
    .intercept = intercept,
    .dropped = dropped,
    .metrics = report,
};
