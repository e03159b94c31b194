/* Keeps the topic settings of SQS queues when Redis loses its data.
 *
 * The definition of a queue is in group 0, but its visibility timeout, retention and
 * delivery limit are settings of the topic, in Redis. The leader of group 0 sweeps over the
 * queues and keeps a copy of each one's settings, as an encoded queue.configure. It sends
 * that request if the topic is missing or has only default settings. */
#include "broker/module.h"

#include "api/table.h"
#include "base/alloc.h"
#include "state/definitions.h"
#include "state/figures.h"

enum {
    PAUSE_MS = 2000, /* between sweeps */
    STEP_MS = 50,
    CHECKS_MAX = 32,
    CONFIRM_MS = 500, /* queue.drop resets the settings just before the definition goes */
};

struct check {
    struct rk_broker *broker;
    uint64_t created_index; /* of the queue's definition; 0: this slot is free */
    uint64_t due_ms;        /* of the next queue.info; UINT64_MAX: a request is in flight */
    bool is_suspected;      /* the previous queue.info found no settings */
    size_t topic_size;
    uint8_t topic[RK_NAME_MAX];
};

struct sweep {
    struct rk_broker *broker;
    uint64_t wake_ms;
    uint64_t resume_ms; /* when the next sweep begins */
    size_t after_size;
    uint8_t after[RK_NAME_MAX];
    struct check checks[CHECKS_MAX];
};

static struct rk_slice topic_of(const struct check *check)
{
    return rk_slice_of(check->topic, check->topic_size);
}

static const struct rk_definition *find(const struct check *check,
                                        enum rk_definition_kind kind)
{
    return rk_definition_find(rk_broker_definitions(check->broker), kind, topic_of(check));
}

/* The next sweep makes up for any failure. */
static void on_finished(void *context, const struct rk_reply *reply)
{
    struct check *check = context;
    check->created_index = 0;
    if (reply->op == RK_OP_QUEUE_CONFIGURE && reply->status == RK_OK)
        rk_broker_log(check->broker, RK_LOG_WARN,
                      "restored the settings of an SQS queue, which were missing in Redis");
}

static bool send_for(struct check *check, struct rk_request *request, rk_broker_done done)
{
    request->topic = topic_of(check);
    RK_SET(request, TOPIC);
    check->due_ms = UINT64_MAX;
    return rk_broker_send(check->broker, request, done, check) != 0;
}

static void encode_settings(struct rk_buf *out, const struct rk_reply *info)
{
    /* dead_topic is a route, which repair.c restores. */
    struct rk_request request = {.op = RK_OP_QUEUE_CONFIGURE, .topic = info->topic};
    RK_SET(&request, TOPIC);
    /* Stored definitions are compared as bytes, so a later setting at its default is
     * omitted. */
#define GIVE(FIELD, name, unit, initial, range, since, ...)                                \
    request.name = info->topic_stats->settings.name;                                       \
    if (RK_TOPIC_SETTING_##since <= RK_DEFINITIONS_VERSION || request.name != (initial))   \
        RK_SET(&request, FIELD);
    RK_TOPIC_SETTINGS(GIVE)
    rk_request_encode(out, &request);
}

/* This function and the next return whether the check continues. */
static bool save(struct check *check, const struct rk_reply *info)
{
    const struct rk_definition *copy = find(check, RK_DEFINITION_SETTINGS);
    struct rk_request request;
    struct rk_buf bytes;
    rk_buf_init(&bytes);
    encode_settings(&bytes, info);
    rk_request_init(&request, RK_OP_DEFINITION_PUT);
    request.number = RK_DEFINITION_SETTINGS;
    request.value = (struct rk_value){rk_buf_slice(&bytes), RK_ENCODING_RAW};
    RK_SET(&request, NUMBER);
    RK_SET(&request, VALUE);
    bool is_sent = rk_buf_check(&bytes) == RK_OK &&
                   (copy == NULL || !rk_slice_is_equal(copy->value, request.value.bytes)) &&
                   send_for(check, &request, on_finished);
    rk_buf_fini(&bytes);
    return is_sent;
}

static bool restore(struct check *check)
{
    const struct rk_definition *copy = find(check, RK_DEFINITION_SETTINGS);
    if (copy == NULL) return false;
    if (!check->is_suspected) {
        check->is_suspected = true;
        check->due_ms = rk_broker_now(check->broker) + CONFIRM_MS;
        return true;
    }
    struct rk_request request;
    struct rk_arena arena;
    rk_arena_init(&arena);
    bool is_sent = rk_request_decode(&request, copy->value, &arena) == RK_OK &&
                   request.op == RK_OP_QUEUE_CONFIGURE &&
                   send_for(check, &request, on_finished);
    rk_arena_fini(&arena);
    return is_sent;
}

static void on_info(void *context, const struct rk_reply *reply)
{
    struct check *check = context;
    const struct rk_definition *queue = find(check, RK_DEFINITION_SQS_QUEUE);
    bool continues = false;
    if (queue != NULL && queue->created_index == check->created_index &&
        rk_broker_leads(check->broker, 0) != 0) {
        if (reply->status == RK_OK &&
            !rk_topic_has_default_settings(&reply->topic_stats->settings))
            continues = save(check, reply);
        else if (reply->status == RK_OK || reply->status == RK_ENOENT)
            continues = restore(check);
    }
    if (!continues) check->created_index = 0;
}

/* Gives the slot the next queue. False: the sweep is complete. */
static bool take_next(struct sweep *sweep, struct check *check)
{
    const struct rk_definition *queue =
        rk_definition_next(rk_broker_definitions(sweep->broker), RK_DEFINITION_SQS_QUEUE,
                           RK_SLICE_EMPTY, rk_slice_of(sweep->after, sweep->after_size));
    sweep->after_size = queue == NULL ? 0 : queue->topic.size;
    if (queue == NULL) return false;
    *check = (struct check){.broker = sweep->broker,
                            .created_index = queue->created_index,
                            .topic_size = queue->topic.size};
    memcpy(check->topic, queue->topic.data, queue->topic.size);
    memcpy(sweep->after, queue->topic.data, queue->topic.size);
    return true;
}

static uint64_t tick(void *state)
{
    struct sweep *sweep = state;
    uint64_t now = rk_broker_now(sweep->broker);
    if (!rk_broker_has_store(sweep->broker) || rk_broker_leads(sweep->broker, 0) == 0)
        return UINT64_MAX;
    if (now < sweep->wake_ms) return sweep->wake_ms;
    uint64_t wake_ms = UINT64_MAX;
    for (struct check *check = sweep->checks; check < sweep->checks + CHECKS_MAX; check++) {
        struct rk_request request;
        if (check->created_index == 0 && now >= sweep->resume_ms &&
            !take_next(sweep, check))
            sweep->resume_ms = now + PAUSE_MS;
        if (check->created_index == 0) continue;
        wake_ms = now + STEP_MS;
        if (now < check->due_ms) continue;
        rk_request_init(&request, RK_OP_QUEUE_INFO);
        if (!send_for(check, &request, on_info)) check->created_index = 0;
    }
    return sweep->wake_ms = wake_ms != UINT64_MAX ? wake_ms : sweep->resume_ms;
}

static void metrics(void *state, rk_broker_emit emit, void *context)
{
    const struct sweep *sweep = state;
    const struct rk_machine *machine = rk_broker_definitions(sweep->broker);
    struct rk_broker_sample queues = {.name = "rukun_sqs_queues"};
    struct rk_broker_sample topics = {.name = "rukun_sns_topics"};
    if (machine != NULL) {
        queues.value = rk_definitions_count(machine, RK_DEFINITION_SQS_QUEUE);
        topics.value = rk_definitions_count(machine, RK_DEFINITION_SNS_TOPIC);
    }
    emit(context, &queues);
    emit(context, &topics);
}

static enum rk_status open_sweep(void **state, struct rk_broker *broker)
{
    struct sweep *sweep = *state = rk_calloc(1, sizeof(*sweep));
    if (sweep == NULL) return RK_ENOMEM;
    sweep->broker = broker;
    return RK_OK;
}

const struct rk_broker_module rk_definitions_module = {
    .open = open_sweep,
    .close = rk_free,
    .tick = tick,
    .metrics = metrics,
};
