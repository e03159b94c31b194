/* rabbitmq.c - one quorum queue over AMQP 0-9-1, with persistent messages, publisher
 * confirms and manual acks.
 *
 * In the queue workload every connection publishes and consumes. The broker pushes a
 * message to any consumer, so the body names its publisher. A cycle is complete when the
 * publisher has the confirm and a consumer has sent the ack. AMQP has no response to an
 * ack. The drain workload acks a batch of messages with one frame. */
#include "rival.h"

#include <stdio.h>

#define QUEUE                 "jobs"
#define METHOD(class, method) ((class) << 16 | (method))

enum { FRAME_METHOD = 1, FRAME_HEADER = 2, FRAME_BODY = 3, FRAME_END = 0xce };
enum { HEAD_SIZE = 7, FRAME_SIZE_MAX = 131072, CHANNEL = 1, CLASS_BASIC = 60 };
enum { PREFETCH = 100 }; /* More than the messages in flight, so it never delays one. */
enum { DRAIN_BATCH = 100, DRAIN_PREFETCH = 2 * DRAIN_BATCH };
enum {
    CONNECTION_START = METHOD(10, 10),
    CONNECTION_START_OK = METHOD(10, 11),
    CONNECTION_TUNE = METHOD(10, 30),
    CONNECTION_TUNE_OK = METHOD(10, 31),
    CONNECTION_OPEN = METHOD(10, 40),
    CHANNEL_OPEN = METHOD(20, 10),
    QUEUE_DECLARE = METHOD(50, 10),
    QUEUE_DELETE = METHOD(50, 40),
    BASIC_QOS = METHOD(60, 10),
    BASIC_CONSUME = METHOD(60, 20),
    BASIC_PUBLISH = METHOD(60, 40),
    BASIC_DELIVER = METHOD(60, 60),
    BASIC_ACK = METHOD(60, 80),
    CONFIRM_SELECT = METHOD(85, 10),
};

static struct client {
    struct rival_connection *connection;
    uint64_t confirmed_count, consumed_count, finished_count; /* of its own messages */
    uint64_t delivery_tag; /* of the message that it is receiving */
} clients[RIVAL_WORKERS_MAX];

static void put_number(struct rk_buf *out, uint64_t value, int size)
{
    while (size-- > 0)
        rk_buf_u8(out, (uint8_t)(value >> 8 * size));
}

static uint64_t number_at(struct rk_slice in, size_t at, size_t size)
{
    if (at + size > in.size) rival_die("rabbitmq", "truncated frame");
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++)
        value = value << 8 | in.data[at + i];
    return value;
}

static void put_frame_head(struct rk_buf *out, uint8_t type, uint16_t channel, size_t size)
{
    rk_buf_u8(out, type);
    put_number(out, channel, 2);
    put_number(out, size, 4);
}

static void put_method(struct rk_buf *out, uint32_t method, struct rk_slice arguments)
{
    bool is_for_connection = method < CHANNEL_OPEN;
    put_frame_head(out, FRAME_METHOD, is_for_connection ? 0 : CHANNEL, 4 + arguments.size);
    put_number(out, method, 4);
    rk_buf_append_slice(out, arguments);
    rk_buf_u8(out, FRAME_END);
}

/* Exits with the printable bytes of a method, which include the broker's reason. */
__attribute__((noreturn)) static void die_unexpected(struct rk_slice payload)
{
    char text[300];
    size_t size =
        (size_t)snprintf(text, sizeof(text), "unexpected method %d.%d ",
                         (int)number_at(payload, 0, 2), (int)number_at(payload, 2, 2));
    for (size_t i = 4; i < payload.size && size + 1 < sizeof(text); i++)
        if (payload.data[i] >= ' ' && payload.data[i] <= '~')
            text[size++] = (char)payload.data[i];
    text[size] = '\0';
    rival_die("rabbitmq", text);
}

/* Sends the buffered output and blocks until the given method arrives. */
static void expect(struct rival_connection *connection, uint32_t method)
{
    rival_send(connection, rk_buf_slice(&connection->out));
    rk_buf_reset(&connection->out);
    uint8_t frame[4096];
    size_t size = HEAD_SIZE;
    for (size_t got = 0; got < size;) {
        got += rival_receive(connection, frame + got, size - got);
        if (got == HEAD_SIZE) size += number_at(rk_slice_of(frame, got), 3, 4) + 1;
        if (size > sizeof(frame)) rival_die("rabbitmq", "oversized frame");
    }
    struct rk_slice payload = rk_slice_of(frame + HEAD_SIZE, size - HEAD_SIZE - 1);
    if (number_at(payload, 0, 4) != method) die_unexpected(payload);
}

/* The number of a synchronous method's response is the method's own plus one. */
static void call(struct rival_connection *connection, uint32_t method,
                 struct rk_slice arguments)
{
    put_method(&connection->out, method, arguments);
    expect(connection, method + 1);
}

/* Arguments are literals with octal lengths: 1 byte for a name, 4 for a string or table. */
static void log_in(struct rival_connection *connection)
{
    struct rk_buf *out = &connection->out;
    rk_buf_append_slice(out, RK_SLICE_LITERAL("AMQP\0\0\11\1"));
    expect(connection, CONNECTION_START);
    put_method(out, CONNECTION_START_OK,
               RK_SLICE_LITERAL("\0\0\0\0\5PLAIN\0\0\0\14\0guest\0guest\5en_US"));
    expect(connection, CONNECTION_TUNE);
    /* One channel, frames of 128 KiB, no heartbeats. */
    put_method(out, CONNECTION_TUNE_OK, RK_SLICE_LITERAL("\0\1\0\2\0\0\0\0"));
    call(connection, CONNECTION_OPEN, RK_SLICE_LITERAL("\1/\0\0"));
    call(connection, CHANNEL_OPEN, RK_SLICE_LITERAL("\0"));
}

static void rabbitmq_open(struct rival_connection *connection)
{
    clients[connection->number].connection = connection;
    log_in(connection);
    if (connection->number == 0) {
        /* The durable queue has a replica on each node, and this connection's node leads
         * it. Only the backlog workloads keep its messages. */
        if (rival_work != RIVAL_FILL && rival_work != RIVAL_DRAIN)
            call(connection, QUEUE_DELETE, RK_SLICE_LITERAL("\0\0\4" QUEUE "\0"));
        call(connection, QUEUE_DECLARE,
             RK_SLICE_LITERAL("\0\0\4" QUEUE "\2\0\0\0\30\14x-queue-typeS\0\0\0\6quorum"));
    }
    call(connection, CONFIRM_SELECT, RK_SLICE_LITERAL("\0"));
    if (rival_work != RIVAL_QUEUE && rival_work != RIVAL_DRAIN) return;
    const uint8_t qos[] = {
        0, 0, 0, 0, 0, rival_work == RIVAL_DRAIN ? DRAIN_PREFETCH : PREFETCH, 0};
    call(connection, BASIC_QOS, rk_slice_of(qos, sizeof(qos)));
    call(connection, BASIC_CONSUME, RK_SLICE_LITERAL("\0\0\4" QUEUE "\1c\0\0\0\0\0"));
}

static void rabbitmq_begin(struct rival_connection *connection)
{
    struct rk_buf *out = &connection->out;
    if (rival_work == RIVAL_DRAIN) return;
    size_t size = rival_work == RIVAL_FILL ? RIVAL_BACKLOG_SIZE : RIVAL_VALUE_SIZE;
    /* The default exchange. The flag `mandatory` reports a message that has no queue. */
    put_method(out, BASIC_PUBLISH, RK_SLICE_LITERAL("\0\0\0\4" QUEUE "\1"));
    put_frame_head(out, FRAME_HEADER, CHANNEL, 15);
    put_number(out, CLASS_BASIC << 16, 4);
    put_number(out, size, 8);
    put_number(out, 0x1000, 2); /* The only property is the delivery mode: persistent. */
    rk_buf_u8(out, 2);
    rk_buf_u8(out, FRAME_END);
    put_frame_head(out, FRAME_BODY, CHANNEL, size);
    put_number(out, connection->number, 4);
    rk_buf_append(out, rival_value, RIVAL_VALUE_SIZE - 4);
    for (size_t at = RIVAL_VALUE_SIZE; at < size; at += RIVAL_VALUE_SIZE)
        rk_buf_append(out, rival_value, RIVAL_VALUE_SIZE);
    rk_buf_u8(out, FRAME_END);
}

static void finish_complete(struct client *client)
{
    while (client->finished_count < client->confirmed_count &&
           (rival_work != RIVAL_QUEUE || client->finished_count < client->consumed_count)) {
        client->finished_count++;
        rival_finish(client->connection);
    }
}

static void take_method(struct client *client, struct rk_slice payload)
{
    uint64_t method = number_at(payload, 0, 4);
    if (method == BASIC_DELIVER) {
        client->delivery_tag = number_at(payload, 5 + number_at(payload, 4, 1), 8);
    } else if (method == BASIC_ACK) {
        bool is_multiple = number_at(payload, 12, 1) != 0;
        client->confirmed_count =
            is_multiple ? number_at(payload, 4, 8) : client->confirmed_count + 1;
        finish_complete(client);
    } else {
        die_unexpected(payload);
    }
}

static void put_ack(const struct client *consumer, bool is_multiple)
{
    struct rk_buf *out = &consumer->connection->out;
    put_frame_head(out, FRAME_METHOD, CHANNEL, 13);
    put_number(out, BASIC_ACK, 4);
    put_number(out, consumer->delivery_tag, 8);
    rk_buf_u8(out, is_multiple);
    rk_buf_u8(out, FRAME_END);
}

static void take_body(struct client *consumer, struct rk_slice body)
{
    if (rival_work == RIVAL_DRAIN) {
        if (++consumer->consumed_count % DRAIN_BATCH == 0) put_ack(consumer, true);
        rival_finish(consumer->connection);
        return;
    }
    put_ack(consumer, false);
    uint64_t number = number_at(body, 0, 4);
    if (number >= RIVAL_WORKERS_MAX || clients[number].connection == NULL)
        rival_die("rabbitmq", "delivered a message of an unknown publisher");
    struct client *publisher = &clients[number];
    publisher->consumed_count++;
    finish_complete(publisher);
    rival_flush(publisher->connection);
}

static size_t rabbitmq_take(struct rival_connection *connection, struct rk_slice in)
{
    if (in.size < HEAD_SIZE) return 0;
    size_t size = number_at(in, 3, 4);
    if (size > FRAME_SIZE_MAX) rival_die("rabbitmq", "oversized frame");
    if (in.size < HEAD_SIZE + size + 1) return 0;
    struct rk_slice payload = rk_slice_of(in.data + HEAD_SIZE, size);
    if (in.data[0] == FRAME_METHOD) take_method(&clients[connection->number], payload);
    if (in.data[0] == FRAME_BODY) take_body(&clients[connection->number], payload);
    return HEAD_SIZE + size + 1;
}

const struct rival rival_rabbitmq = {
    .name = "rabbitmq",
    .works = 1u << RIVAL_QUEUE | 1u << RIVAL_PUBLISH | 1u << RIVAL_FILL | 1u << RIVAL_DRAIN,
    .open = rabbitmq_open,
    .begin = rabbitmq_begin,
    .take = rabbitmq_take,
};
