/* The internal requests of the broker and the backlog, which have no JSON form. */
#include "workload.h"

#include "api/contracts/outbox.h"
#include "api/table.h"
#include "base/assert.h"
#include "state/definitions.h"
#include "state/routes.h"
#include "state/schedules/schedules_internal.h"

static void put_routes(struct rk_buf *out, struct rk_random *random)
{
    struct rk_slice value = RK_SLICE_LITERAL("b");
    struct rk_condition condition = {
        RK_SLICE_LITERAL("a"),
        (uint8_t)rk_random_below(random, RK_CONDITION_ABSENT + 1),
        {&value, 1}};
    struct rk_route items[] = {{RK_SLICE_LITERAL("v"), &condition, 1},
                               {RK_SLICE_LITERAL("u"), NULL, 0}};
    struct rk_routes routes = {.items = items,
                               .count = (uint32_t)rk_random_below(random, 3)};
    if (rk_random_below(random, 3) != 0) routes.dead_topic = RK_SLICE_LITERAL("u");
    rk_routes_encode(out, &routes);
}

static void put_advances(struct rk_buf *out, const struct workload *workload)
{
    rk_list_each (link, &workload->machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (object->kind != RK_OBJECT_SCHEDULE) continue;
        const struct rk_schedule_timing *timing =
            &RK_CONTAINER_CONST(object, struct rk_schedule_object, object)->schedule.timing;
        const struct rk_schedule_advance item = {.id = timing->id,
                                                 .revision = timing->revision,
                                                 .next_at = workload->now + 60000,
                                                 .fired = &workload->now,
                                                 .fired_count = 1};
        rk_schedule_advance_encode(out, &item);
    }
}

/* Consecutive deliveries overlap, so that some messages are repeats. */
static void put_deliveries(struct rk_request *out, struct workload *workload)
{
    out->message_count = 2;
    out->messages = rk_arena_calloc(&workload->arena, 2, sizeof(*out->messages));
    RK_ASSERT(out->messages != NULL);
    out->is_bulk = true;
    for (uint32_t i = 0; i < out->message_count; i++)
        out->messages[i] = (struct rk_message_in){
            .data = {RK_SLICE_LITERAL("8"), RK_ENCODING_JSON},
            .origin = {.source = RK_SLICE_LITERAL("t0"),
                       .stream = rk_machine_history(workload->machine),
                       .seq = 1 + workload->index / 200 + i,
                       .is_dead_letter = rk_random_below(&workload->random, 2) == 0}};
}

/* One request in four has an outdated version. */
static void aim_at_definition(struct rk_request *out, struct workload *workload,
                              struct rk_buf *value)
{
    struct rk_random *random = &workload->random;
    if (rk_random_below(random, 2) == 0) out->topic = RK_SLICE_LITERAL("t1");
    out->number = 1 + rk_random_below(random, RK_DEFINITION_KIND_END - 1);
    const struct rk_definition *found = rk_definition_find(
        workload->machine, (enum rk_definition_kind)out->number, out->topic);
    out->if_version =
        (found == NULL ? 0 : found->version) + (rk_random_below(random, 4) == 0);
    if (out->op == RK_OP_DEFINITIONS_DROP) out->if_version++;
    rk_buf_varint(value, rk_random_below(random, 3));
}

void workload_broker_request(struct rk_request *out, struct workload *workload,
                             enum rk_op op)
{
    bool is_first_kind = rk_random_below(&workload->random, 2) == 0;
    struct rk_routes_view routes;
    struct rk_buf value;
    rk_buf_init(&value);
    rk_request_init(out, op);
    out->topic = rk_slice_of(op == RK_OP_DELIVER && is_first_kind ? "t1" : "t2", 2);
    out->to = RK_SLICE_LITERAL("u");
    out->dead_topic = is_first_kind ? out->to : RK_SLICE_EMPTY;
    out->number = workload->now * 1000;
    out->ttl_ms = is_first_kind ? 60000 : 0;
    out->if_absent = is_first_kind;
    out->retain = workload->index % 3 == 0;
    out->name = RK_SLICE_LITERAL("source");
    out->objects_max = 2;
    out->delta = is_first_kind ? -3000 : 2000;
    if (op == RK_OP_EVICT || op == RK_OP_OUTBOX_CONVERT || op == RK_OP_SETS_RECLAIM)
        out->number = 500;
    if (op == RK_OP_DELIVER) put_deliveries(out, workload);
    if (op == RK_OP_ROUTES) put_routes(&value, &workload->random);
    if (op == RK_OP_SCHEDULE_ADVANCE) put_advances(&value, workload);
    if (op == RK_OP_DEFINITION_PUT || op == RK_OP_DEFINITION_DELETE ||
        op == RK_OP_DEFINITIONS_DROP)
        aim_at_definition(out, workload, &value);
    if (op == RK_OP_BACKUP_HOLD) out->number = 1 + workload->index % 3;
    if (op == RK_OP_ROUTES_FORGET &&
        rk_machine_routes_find(workload->machine, out->topic, &routes))
        out->number = routes.version;
    out->value = (struct rk_value){rk_arena_copy(&workload->arena, rk_buf_slice(&value)),
                                   RK_ENCODING_RAW};
    rk_buf_fini(&value);
    /* Of all these fields, only those of the operation are encoded. */
    const struct rk_op_info *info = rk_op_info(op);
    for (uint32_t i = 0; i < info->rule_count; i++)
        rk_fields_add(out->given, info->rules[i].field);
}

bool workload_backlog_request(struct rk_buf *out, struct workload *workload)
{
    struct rk_segment_info segment;
    uint64_t bytes = 1 + rk_random_below(&workload->random, 8000);
    if (bytes % 4 != 0) return rk_machine_spill_request(workload->machine, bytes, out);
    if (!rk_machine_next_segment(workload->machine, 0, &segment)) return false;
    struct rk_salvage_plan plan = {.segment = segment.id.number};
    rk_page_bits_add(&plan.pages, 0);
    if (workload->machine->version < RK_RECOVERY_VERSION || bytes % 8 != 0)
        rk_compact_request(segment.id.number, out);
    else if (segment.is_lost)
        rk_segment_found_request(segment.id.number, out);
    else
        rk_salvage_request(&plan, out);
    return true;
}
