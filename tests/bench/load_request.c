/* load_request.c - encodes the requests of the load generator for RPC and HTTP. */
#include "load.h"

#include <stdio.h>

static void pack_text(struct rk_buf *out, const char *text)
{
    size_t size = strlen(text);
    if (size < 32) {
        rk_buf_u8(out, (uint8_t)(0xa0 | size));
    } else {
        rk_buf_u8(out, 0xd9);
        rk_buf_u8(out, (uint8_t)size);
    }
    rk_buf_append(out, text, size);
}

static void pack_field(struct rk_buf *out, const struct field *field)
{
    pack_text(out, field->name);
    if (field->text != NULL || field->value != NULL) {
        pack_text(out, field->text != NULL ? field->text : field->value);
        return;
    }
    rk_buf_u8(out, 0xce);
    for (int shift = 24; shift >= 0; shift -= 8)
        rk_buf_u8(out, (uint8_t)(field->number >> shift));
}

/* The fields are in two lists: those of the operation, and those that HTTP has in headers.
 */
struct request {
    const char *operation;
    const struct field *fields;
    uint32_t count;
    struct field common[3];
    uint32_t common_count;
};

static void write_rpc(struct rk_buf *out, uint32_t id, const struct request *request)
{
    const uint8_t head[] = {0x94, 0, 0xcd, (uint8_t)(id >> 8), (uint8_t)id};
    rk_buf_append(out, head, sizeof(head));
    pack_text(out, request->operation);
    rk_buf_u8(out, 0x91);
    rk_buf_u8(out, (uint8_t)(0x80 | (request->count + request->common_count)));
    for (uint32_t i = 0; i < request->common_count; i++)
        pack_field(out, &request->common[i]);
    for (uint32_t i = 0; i < request->count; i++)
        pack_field(out, &request->fields[i]);
}

static void write_http(struct rk_buf *out, const struct request *request,
                       const char *authorization, const char *header)
{
    char body[1024];
    int size = snprintf(body, sizeof(body), "{");
    for (uint32_t i = 0; i < request->count; i++) {
        const struct field *field = &request->fields[i];
        const char *comma = i + 1 < request->count ? "," : "}";
        if (field->text == NULL && field->value == NULL)
            size += snprintf(body + size, sizeof(body) - (size_t)size, "\"%s\":%llu%s",
                             field->name, (unsigned long long)field->number, comma);
        else
            size += snprintf(body + size, sizeof(body) - (size_t)size, "\"%s\":\"%s\"%s",
                             field->name, field->text != NULL ? field->text : field->value,
                             comma);
    }
    char path[64];
    (void)snprintf(path, sizeof(path), "/%s", request->operation);
    char *dot = strchr(path, '.');
    if (dot != NULL) *dot = '/';
    rk_buf_printf(out,
                  "POST %s HTTP/1.1\r\nHost: rukun\r\nContent-Type: application/json\r\n"
                  "%s%sContent-Length: %d\r\n\r\n%s",
                  path, authorization, header, size, body);
}

void send_hello(struct rk_buf *out, const char *token)
{
    const struct field fields[] = {{"protocol", NULL, 1, NULL},
                                   {"client", "load", 0, NULL},
                                   {"token", token, 0, NULL}};
    write_rpc(out, 0xffff,
              &(struct request){
                  .operation = "hello", .fields = fields, .count = token != NULL ? 3 : 2});
}

static uint32_t first_unanswered(const struct bench *bench, const struct worker *worker)
{
    uint32_t first = worker->seq;
    for (uint32_t i = 0; i < bench->depth; i++) {
        uint32_t seq = worker->steps[i].seq;
        if (seq != 0 && seq < first) first = seq;
    }
    return first;
}

void send_call(struct bench *bench, struct worker *worker, uint32_t step, uint32_t group,
               const char *operation, const struct field *fields, uint32_t count)
{
    uint32_t node =
        bench->has_one_node ? worker->number % bench->node_count : bench->leaders[group];
    struct connection *connection = &worker->connections[node];
    struct request request = {.operation = operation, .fields = fields, .count = count};
    const char *position = worker->positions[group];
    bool is_read = strcmp(operation, "cache.get") == 0;
    char header[96] = "";
    worker->steps[step].group = group;
    if (is_read && !bench->is_linearizable && position[0] != '\0') {
        request.common[request.common_count++] =
            (struct field){"position", position, 0, NULL};
        if (bench->is_stale)
            request.common[request.common_count++] =
                (struct field){"consistency", "position", 0, NULL};
        if (bench->is_json)
            (void)snprintf(header, sizeof(header), "Rukun-Position: %s\r\n", position);
    } else if (!is_read && bench->has_request_ids) {
        worker->steps[step].seq = ++worker->seq;
        request.common[0] = (struct field){"client", worker->client, 0, NULL};
        request.common[1] = (struct field){"seq", NULL, worker->seq, NULL};
        request.common[2] =
            (struct field){"first_unanswered", NULL, first_unanswered(bench, worker), NULL};
        request.common_count = 3;
        if (bench->is_json)
            (void)snprintf(header, sizeof(header), "%s: %s-%u\r\n",
                           bench->sqs != NULL ? "amz-sdk-invocation-id" : "Idempotency-Key",
                           worker->client, worker->seq);
    }
    if (!bench->is_json) {
        write_rpc(&connection->link.out, step, &request);
        return;
    }
    if (bench->sqs != NULL)
        sqs_write(&connection->link.out, bench, &worker->steps[step], header);
    else
        write_http(&connection->link.out, &request, bench->authorization, header);
    connection->fifo[connection->fifo_tail++ % (bench->depth + 1)] = step;
}

void send_publish(struct bench *bench, struct worker *worker, uint32_t step, uint32_t group)
{
    struct field fields[5] = {{.name = "topic", .text = worker->steps[step].topic},
                              {.name = "data", .value = bench->value}};
    uint32_t count = 2;
    char tenant[32];
    if (bench->priorities != 0)
        fields[count++] =
            (struct field){.name = "priority",
                           .number = rk_random_below(&bench->random, bench->priorities)};
    if (bench->tenants != 0) {
        (void)snprintf(tenant, sizeof(tenant), "tenant-%u",
                       (unsigned)rk_random_below(&bench->random, bench->tenants));
        fields[count++] = (struct field){.name = "tenant", .text = tenant};
    }
    if (bench->ttl_ms != 0)
        fields[count++] = (struct field){.name = "ttl_ms", .number = bench->ttl_ms};
    send_call(bench, worker, step, group, "queue.publish", fields, count);
}
