/* Seeds of state machines: calls for one to follow, and what it saves after them. */
#include "seeds.h"

#include "api/contracts/outbox.h"
#include "fuzz_state.h"

#include <stdio.h>

/* Kinds of steps of fuzz_machine. */
enum {
    RAW = 0,
    CALL = 1,
    REPEAT = 2,
    PASS = 3,
    LEAD = 4,
    QUERY = 5,
    SNAPSHOT = 6,
    RENEW = 7
};

static bool is_of_group(enum rk_op op, uint32_t group)
{
    const struct rk_op_info *info = rk_op_info(op);
    if (info->group == RK_GROUP_NONE) return false;
    if (op >= RK_OP_CLUSTER_INFO && op <= RK_OP_CLUSTER_TRANSFER) return false;
    return (info->group == RK_GROUP_ZERO) == (group == 0);
}

static void add_call(struct rk_buf *out, const struct seed_call *call, uint8_t who)
{
    bool is_write = rk_op_info(call->op)->is_write;
    rk_buf_u8(out, is_write ? CALL : QUERY);
    if (is_write) rk_buf_u8(out, who);
    rk_buf_u8(out, (uint8_t)call->op);
    seed_chunk(out, rk_slice_of_string(call->body));
}

static void add_bytes(struct rk_buf *out, const char *bytes, size_t size)
{
    rk_buf_append(out, bytes, size);
}

static void seed_calls_of(const char *name, uint32_t group, uint32_t from, uint32_t to)
{
    struct rk_buf out;
    rk_buf_init(&out);
    rk_buf_u8(&out, (uint8_t)group);
    for (uint32_t i = from; i < to && i < seed_call_count; i++) {
        if (!is_of_group(seed_calls[i].op, group)) continue;
        add_call(&out, &seed_calls[i], (uint8_t)(i % 4 + (i % 3 == 0 ? 16 : 0)));
        if (i % 4 == 1) add_bytes(&out, "\x06\x20", 2); /* a piece of a snapshot */
        if (i % 8 == 3) add_bytes(&out, "\x03\x10\x01", 3);
        if (i % 8 == 5) rk_buf_u8(&out, REPEAT);
        if (i % 8 == 4) add_bytes(&out, group == 0 ? "\x08\x84" : "\x08\x01", 2);
        if (i % 8 == 6) rk_buf_u8(&out, RENEW);
    }
    rk_buf_u8(&out, LEAD);
    add_bytes(&out, "\x03\xff\x0f\x06\xff\x06\xff", 7);
    seed_write("machine", name, rk_buf_slice(&out));
    rk_buf_fini(&out);
}

/* The machine's answers are not heard: calls that name ids of them change nothing. */
static void apply_call(struct rk_machine *machine, uint32_t number, enum rk_op op,
                       const char *body)
{
    struct rk_arena arena;
    struct rk_request request;
    struct rk_api_error error;
    struct rk_buf bytes, entry;
    rk_arena_init(&arena);
    rk_buf_init(&bytes);
    rk_buf_init(&entry);
    struct rk_command command = {.client = RK_SLICE_LITERAL("client"),
                                 .seq = number + 1,
                                 .first_unanswered = number,
                                 .stamp_ms = 1700000000 + 10 * number,
                                 .home = 1};
    if (rk_op_info(op)->is_write && strchr(body, '@') == NULL) {
        RK_ASSERT(rk_request_from_json(&request, op, rk_slice_of_string(body), &arena,
                                       &error) == RK_OK);
        rk_request_encode(&bytes, &request);
        command.request = rk_buf_slice(&bytes);
        rk_command_encode(&entry, &command);
        RK_ASSERT(rk_machine_apply(machine, rk_machine_index(machine) + 1,
                                   rk_buf_slice(&entry), NULL) == RK_OK);
    }
    rk_buf_fini(&bytes);
    rk_buf_fini(&entry);
    rk_arena_fini(&arena);
}

static void seed_records(uint32_t group, uint32_t turns)
{
    char name[32];
    struct rk_buf out;
    struct rk_machine *machine = fuzz_machine_new(group);
    for (uint32_t i = 0; i < turns; i++)
        if (is_of_group(seed_calls[i].op, group))
            apply_call(machine, i, seed_calls[i].op, seed_calls[i].body);
    rk_buf_init(&out);
    rk_buf_u8(&out, (uint8_t)group);
    fuzz_machine_save(machine, &out);
    (void)snprintf(name, sizeof(name), "group%u-%u", group, turns);
    seed_write("restore", name, rk_buf_slice(&out));
    rk_buf_fini(&out);
    rk_machine_free(machine);
}

/* Calls of machine version 8, for both kinds of group. */
static const struct seed_call job_calls[] = {
    {RK_OP_QUEUE_SUBSCRIBE, "{\"topic\":\"f\",\"to\":\"t\",\"filter\":{\"h\":[\"v\"]}}"},
    {RK_OP_QUEUE_SUBSCRIBE, "{\"topic\":\"t\",\"to\":\"f\"}"},
    {RK_OP_QUEUE_SUBSCRIPTIONS, "{\"topic\":\"f\"}"},
    {RK_OP_SCHEDULE_SET, "{\"name\":\"s\",\"every_ms\":100,\"topic\":\"t\",\"data\":1}"},
    {RK_OP_SCHEDULE_SET, "{\"name\":\"c\",\"cron\":\"@daily\",\"topic\":\"t\",\"data\":2}"},
    {RK_OP_SCHEDULE_PAUSE, "{\"name\":\"s\"}"},
    {RK_OP_SCHEDULE_RESUME, "{\"name\":\"s\"}"},
    {RK_OP_SCHEDULE_LIST, "{}"},
    {RK_OP_SCHEDULE_DELETE, "{\"name\":\"c\"}"},
    {RK_OP_QUOTA_SET, "{\"prefix\":\"t\",\"bytes_max\":9000,\"objects_max\":9}"},
    {RK_OP_QUOTA_LIST, "{}"},
    {RK_OP_QUOTA_DELETE, "{\"prefix\":\"t\"}"},
    {RK_OP_QUEUE_UNSUBSCRIBE, "{\"topic\":\"f\",\"to\":\"t\"}"},
    {RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"t\",\"in_flight_max\":3,\"rate_max\":3,"
                            "\"tenant_in_flight_max\":2,\"tenant_rate_max\":1}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"f\",\"data\":1,\"headers\":{\"h\":\"v\"}}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"messages\":[{\"data\":1,\"tenant\":\"a\"},"
                          "{\"data\":2,\"tenant\":\"a\"},{\"data\":3,\"tenant\":\"b\"}]}"},
    {RK_OP_QUEUE_REDRIVE, "{\"topic\":\"t\",\"limit\":1}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"t\",\"max\":5}"},
    {RK_OP_QUEUE_TENANTS, "{\"topic\":\"t\",\"limit\":1}"},
    {RK_OP_QUEUE_PEEK, "{\"topic\":\"t\",\"state\":\"in_flight\"}"},
    {RK_OP_QUEUE_ACK, "{\"id\":\"@0\",\"publish\":[{\"topic\":\"u\",\"data\":4}]}"},
    {RK_OP_QUEUE_NACK, "{\"id\":\"@1\",\"dead\":true,\"reason\":\"r\"}"},
    {RK_OP_QUEUE_OUTBOX, "{\"topic\":\"t\"}"},
    {RK_OP_QUEUE_PURGE, "{\"topic\":\"t\"}"},
};

/* A log entry that JSON cannot express, as a step and applied to the machine. */
static void add_entry(struct rk_buf *out, struct rk_machine *machine,
                      const struct rk_request *request)
{
    struct rk_buf bytes, entry;
    rk_buf_init(&bytes);
    rk_buf_init(&entry);
    rk_request_encode(&bytes, request);
    rk_command_encode(&entry, &(struct rk_command){.request = rk_buf_slice(&bytes)});
    rk_buf_u8(out, RAW);
    seed_chunk(out, rk_buf_slice(&entry));
    RK_ASSERT(rk_machine_apply(machine, rk_machine_index(machine) + 1, rk_buf_slice(&entry),
                               NULL) == RK_OK);
    rk_buf_fini(&bytes);
    rk_buf_fini(&entry);
}

static void add_routes(struct rk_buf *out, struct rk_machine *machine, const char *topic,
                       struct rk_routes routes)
{
    struct rk_buf value;
    rk_buf_init(&value);
    rk_routes_encode(&value, &routes);
    add_entry(out, machine,
              &(struct rk_request){.op = RK_OP_ROUTES,
                                   .topic = rk_slice_of_string(topic),
                                   .number = 1,
                                   .value = {rk_buf_slice(&value), RK_ENCODING_RAW}});
    rk_buf_fini(&value);
}

static void add_relay_entries(struct rk_buf *out, struct rk_machine *machine)
{
    struct rk_slice topic = RK_SLICE_LITERAL("t"), value = RK_SLICE_LITERAL("v");
    struct rk_condition condition = {
        RK_SLICE_LITERAL("h"), RK_CONDITION_ONE_OF, {&value, 1}};
    struct rk_route route = {topic, &condition, 1};
    struct rk_message_in dead = {.data = {RK_SLICE_LITERAL("5"), RK_ENCODING_JSON},
                                 .origin = {RK_SLICE_LITERAL("s"), 77, 1, true}};
    add_routes(out, machine, "f", (struct rk_routes){.items = &route, .count = 1});
    add_routes(out, machine, "t", (struct rk_routes){.dead_topic = RK_SLICE_LITERAL("d")});
    add_entry(out, machine,
              &(struct rk_request){.op = RK_OP_DELIVER,
                                   .topic = topic,
                                   .messages = &dead,
                                   .message_count = 1,
                                   .is_bulk = true});
}

/* The broker's other operations, each with all of these fields that it has. */
static void add_broker_steps(struct rk_buf *out, struct rk_machine *machine, uint32_t group)
{
    static const enum rk_op ops[] = {
        RK_OP_ROUTES_CHANGE, RK_OP_ROUTES_FORGET, RK_OP_BACKUP_HOLD, RK_OP_SCHEDULE_ADVANCE,
        RK_OP_OUTBOX_LIST,   RK_OP_OUTBOX_READ,   RK_OP_OUTBOX_TRIM};
    for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++) {
        const struct rk_op_info *info = rk_op_info(ops[i]);
        const struct rk_request request = {
            .op = ops[i],
            .topic = RK_SLICE_LITERAL("f"),
            .to = RK_SLICE_LITERAL("t"),
            .dead_topic = RK_SLICE_LITERAL("d"),
            .after = RK_SLICE_LITERAL("1:fa"),
            .group_id = 1,
            .number = info->is_write ? UINT64_C(9000000000000) : 1,
            .ttl_ms = 900,
            .value = {RK_SLICE_LITERAL("\x07\x01\x7f\x01\x05"), RK_ENCODING_RAW}};
        if ((info->group == RK_GROUP_ZERO) != (group == 0)) continue;
        if (info->is_write) {
            add_entry(out, machine, &request);
            continue;
        }
        struct rk_buf bytes;
        rk_buf_init(&bytes);
        rk_request_encode(&bytes, &request);
        rk_buf_u8(out, QUERY);
        rk_buf_u8(out, (uint8_t)ops[i]);
        seed_chunk(out, rk_buf_slice(&bytes));
        rk_buf_fini(&bytes);
    }
}

/* Of three definitions, the last one stays. */
static void add_definitions(struct rk_buf *out, struct rk_machine *machine)
{
    static const enum rk_op ops[] = {RK_OP_DEFINITION_PUT, RK_OP_DEFINITION_DELETE,
                                     RK_OP_DEFINITION_PUT, RK_OP_DEFINITIONS_DROP,
                                     RK_OP_DEFINITION_PUT};
    for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++)
        add_entry(
            out, machine,
            &(struct rk_request){.op = ops[i],
                                 .number = 1,
                                 .topic = RK_SLICE_LITERAL("t"),
                                 .if_version = ops[i] == RK_OP_DEFINITIONS_DROP ? 900 : 0,
                                 .value = {RK_SLICE_LITERAL("{}"), RK_ENCODING_RAW}});
}

/* The steps for fuzz_machine, and for fuzz_restore the state before the last deletions. */
static void seed_jobs(const char *name, uint32_t group)
{
    struct rk_buf steps, records;
    struct rk_machine *machine = fuzz_machine_new(group);
    rk_buf_init(&steps);
    rk_buf_init(&records);
    rk_buf_u8(&steps, (uint8_t)group);
    rk_buf_u8(&records, (uint8_t)group);
    add_entry(
        &steps, machine,
        &(struct rk_request){.op = RK_OP_MACHINE_VERSION, .number = RK_MACHINE_VERSION});
    if (group != 0) add_relay_entries(&steps, machine);
    if (group == 0) add_definitions(&steps, machine);
    for (uint32_t i = 0; i < sizeof(job_calls) / sizeof(job_calls[0]); i++) {
        const struct seed_call *call = &job_calls[i];
        if ((rk_op_info(call->op)->group == RK_GROUP_ZERO) != (group == 0)) continue;
        if (call->op == RK_OP_QUOTA_DELETE || call->op == RK_OP_QUEUE_PURGE)
            fuzz_machine_save(machine, &records);
        add_call(&steps, call, (uint8_t)(i % 4));
        apply_call(machine, i, call->op, call->body);
        if (i % 4 == 1) add_bytes(&steps, "\x06\x20", 2); /* a piece of a snapshot */
        if (i % 4 == 2) rk_buf_u8(&steps, RENEW);
    }
    add_broker_steps(&steps, machine, group);
    add_bytes(&steps, "\x03\xff\x0f\x06\xff\x06\xff", 7);
    seed_write("machine", name, rk_buf_slice(&steps));
    seed_write("restore", name, rk_buf_slice(&records));
    rk_buf_fini(&steps);
    rk_buf_fini(&records);
    rk_machine_free(machine);
}

static const struct seed_call backlog_calls[] = {
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"t\",\"messages\":[{\"data\":1},{\"data\":2},"
                          "{\"data\":3,\"priority\":9,\"ttl_ms\":9000}]}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"t\",\"messages\":[{\"data\":4,\"group\":\"g\"},{\"data\":5,\"group\":"
     "\"g\",\"delay_ms\":900},{\"data\":6,\"tenant\":\"a\",\"group\":\"h\"}]}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"u\",\"data\":7,\"unique\":{\"key\":\"k\",\"scope\":\"acked\"}}"},
    {RK_OP_QUEUE_PEEK, "{\"topic\":\"t\"}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"t\",\"max\":2,\"group_batch\":true}"},
    {RK_OP_QUEUE_NACK, "{\"id\":\"@0\",\"dead\":true,\"reason\":\"r\"}"},
    {RK_OP_QUEUE_ACK, "{\"id\":\"@1\"}"},
    {RK_OP_QUEUE_REDRIVE, "{\"topic\":\"t\"}"},
    {RK_OP_QUEUE_DELETE, "{\"id\":\"@8\"}"},
    {RK_OP_QUEUE_PURGE, "{\"topic\":\"u\"}"},
};

/* A spill follows every call. The records have runs of every kind. */
static void seed_backlog(void)
{
    static const uint8_t spill[] = {FUZZ_STEP_BACKLOG, 100},
                         compact[] = {FUZZ_STEP_BACKLOG, 192};
    struct rk_buf steps = {0}, records = {0};
    struct rk_machine *machine = fuzz_machine_new(1);
    rk_buf_u8(&steps, 1);
    rk_buf_u8(&records, 1);
    add_entry(
        &steps, machine,
        &(struct rk_request){.op = RK_OP_MACHINE_VERSION, .number = RK_MACHINE_VERSION});
    for (uint32_t i = 0; i < sizeof(backlog_calls) / sizeof(backlog_calls[0]); i++) {
        add_call(&steps, &backlog_calls[i], (uint8_t)(i % 4));
        rk_buf_append(&steps, spill, sizeof(spill));
        if (i % 4 == 1) add_bytes(&steps, "\x06\x20", 2); /* a piece of a snapshot */
        if (i % 4 == 2) rk_buf_u8(&steps, RENEW);
        if (backlog_calls[i].op != RK_OP_QUEUE_PUBLISH) continue;
        apply_call(machine, i, backlog_calls[i].op, backlog_calls[i].body);
        RK_ASSERT(rk_machine_spill(machine, 5000) == RK_OK);
    }
    rk_buf_append(&steps, compact, sizeof(compact));
    add_bytes(&steps, "\x03\xff\x0f\x06\xff\x06\xff", 7);
    fuzz_machine_save(machine, &records);
    seed_write("machine", "backlog", rk_buf_slice(&steps));
    seed_write("restore", "backlog", rk_buf_slice(&records));
    rk_buf_fini(&steps);
    rk_buf_fini(&records);
    rk_machine_free(machine);
}

void seeds_of_state(void)
{
    static const uint32_t turns[] = {0, 6, 20, 26, 41};
    seed_calls_of("locks", 0, 0, seed_call_count);
    seed_calls_of("queues", 1, 0, 35);
    seed_calls_of("caches", 1, 35, seed_call_count);
    seed_calls_of("data", 1, 0, seed_call_count);
    seed_jobs("definitions", 0);
    seed_jobs("jobs", 1);
    seed_backlog();
    for (size_t i = 0; i < sizeof(turns) / sizeof(turns[0]); i++) {
        seed_records(0, turns[i]);
        seed_records(1, turns[i]);
    }
}
