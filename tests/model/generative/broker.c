/* Gives the broker's requests the encoded contents that the operations table cannot
 * describe. Some keep their random contents, which the machine must survive too. */
#include "generator.h"

#include "state/definitions.h"
#include "state/jobsets/jobsets.h"
#include "state/outbox/outboxes.h"
#include "state/routes.h"
#include "state/schedules/schedules_internal.h"

static struct rk_slice any_topic(struct generator *generator)
{
    static const char *const names[] = {"n0", "n1", "n2", "n3", "n0/dead", "{t}a"};
    return rk_slice_of_string(names[below(generator->random, 6)]);
}

/* One of the objects of a kind, or NULL. */
static const void *any_object(struct generator *generator, uint8_t kind)
{
    const struct rk_object *found = NULL;
    uint64_t count = 0;
    rk_list_each (link, &generator->machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (object->kind == kind && below(generator->random, ++count) == 0) found = object;
    }
    return found;
}

static struct rk_value take_value(struct generator *generator)
{
    struct rk_slice bytes =
        rk_arena_copy(&generator->arena, rk_buf_slice(&generator->encoded));
    return (struct rk_value){bytes, RK_ENCODING_RAW};
}

static void draw_routes(struct generator *generator, struct rk_request *request)
{
    struct rk_random *random = generator->random;
    struct rk_slice value = RK_SLICE_LITERAL("vvvv");
    struct rk_condition condition = {RK_SLICE_LITERAL("h0"),
                                     (uint8_t)below(random, RK_CONDITION_ABSENT + 1),
                                     {&value, 1}};
    struct rk_route items[3];
    struct rk_routes routes = {.items = items, .count = ONE_OF(random, 0, 0, 0, 1, 3)};
    if (chance(random, 50)) routes.dead_topic = any_topic(generator);
    for (uint32_t i = 0; i < routes.count; i++)
        items[i] = (struct rk_route){any_topic(generator), &condition, chance(random, 50)};
    rk_routes_encode(&generator->encoded, &routes);
    request->value = take_value(generator);
    request->number = rk_machine_index(generator->machine) + below(random, 20);
}

static void aim_at_outbox(struct generator *generator, struct rk_request *request)
{
    const struct rk_outbox_entry *entry = any_object(generator, RK_OBJECT_OUTBOX_ENTRY);
    const struct rk_source *source = any_object(generator, RK_OBJECT_SOURCE);
    const struct rk_name_node *first =
        source != NULL ? rk_names_first(&source->outboxes) : NULL;
    if (entry == NULL && first != NULL) {
        request->topic = rk_arena_copy(&generator->arena, source->name_node.name);
        request->to = rk_arena_copy(&generator->arena, first->name);
        request->number = source->seq - ONE_OF(generator->random, 0, 1, 2000);
    }
    if (entry == NULL) return;
    request->topic =
        rk_arena_copy(&generator->arena, entry->outbox->source->name_node.name);
    request->to = rk_arena_copy(&generator->arena, entry->outbox->name_node.name);
    request->number = entry->seq - below(generator->random, 2);
}

static void draw_origins(struct generator *generator, struct rk_request *request)
{
    struct rk_random *random = generator->random;
    struct rk_origin origin = {.source = any_topic(generator),
                               .stream = below(random, 2),
                               .seq = rk_machine_index(generator->machine) / 8};
    for (uint32_t i = 0; i < request->message_count; i++) {
        origin.seq += below(random, 3);
        origin.is_dead_letter = chance(random, 50);
        if (chance(random, 5)) origin.source = any_topic(generator);
        request->messages[i].origin = origin;
    }
}

static void draw_advance(struct generator *generator, struct rk_request *request)
{
    const struct rk_schedule_object *object = any_object(generator, RK_OBJECT_SCHEDULE);
    if (object == NULL) return;
    struct rk_random *random = generator->random;
    const struct rk_schedule_timing *timing = &object->schedule.timing;
    uint64_t now = rk_machine_time(generator->machine);
    const uint64_t fired[] = {now - 1000, now};
    const struct rk_schedule_advance item = {
        .id = timing->id,
        .revision = timing->revision - chance(random, 20),
        .next_at = chance(random, 5) ? RK_SCHEDULE_NEVER : now + below(random, 5000),
        .fired = fired,
        .fired_count = (uint32_t)below(random, 3),
        .skipped = chance(random, 30) ? (const uint8_t[]){0, 1} : NULL};
    rk_schedule_advance_encode(&generator->encoded, &item);
    request->value = take_value(generator);
}

static void draw_filter(struct generator *generator, struct rk_request *request)
{
    static const char *const filters[] = {
        "{}", "{\"h0\":\"v\"}", "{\"h0\":[\"a\",\"b\"],\"h1\":{\"exists\":false}}",
        "{\"h0\":{\"prefix\":\"v\"}}"};
    if (RK_HAS(request, FILTER))
        request->filter = (struct rk_value){
            rk_slice_of_string(filters[below(generator->random, 4)]), RK_ENCODING_JSON};
}

static void aim_at_routes(const struct generator *generator, struct rk_request *request)
{
    struct rk_routes_view routes;
    if (rk_machine_routes_find(generator->machine, request->topic, &routes))
        request->number = routes.version;
}

static void aim_at_definition(struct generator *generator, struct rk_request *request)
{
    request->number = 1 + below(generator->random, RK_DEFINITION_KIND_END - 1);
    const struct rk_definition *found = rk_definition_find(
        generator->machine, (enum rk_definition_kind)request->number, request->topic);
    if (RK_HAS(request, IF_VERSION) && chance(generator->random, 80))
        request->if_version = found == NULL ? 0 : found->version;
}

static void aim_publish_at_set(struct generator *generator, struct rk_request *request)
{
    const struct rk_jobset *set = any_object(generator, RK_OBJECT_JOBSET);
    bool joins =
        set != NULL && chance(generator->random, set->state == RK_JOBSET_OPEN ? 60 : 3);
    request->jobset = (struct rk_slice){0};
    request->added = request->checksum = request->incarnation = 0;
    RK_UNSET(request, JOBSET);
    RK_UNSET(request, JOBSET_CHECKSUM);
    RK_UNSET(request, JOBSET_INCARNATION);
    RK_UNSET(request, JOBSET_HASHES);
    request->jobset_hashes = (struct rk_strings){0};
    if (!joins) {
        RK_UNSET(request, JOBSET_OFFSET);
        return;
    }
    RK_SET(request, JOBSET);
    request->topic = rk_arena_copy(&generator->arena, rk_jobset_topic_name(set));
    request->jobset = rk_arena_copy(&generator->arena, set->name);
    if (RK_HAS(request, JOBSET_OFFSET)) request->added = set->added;
    if (chance(generator->random, 50)) return;
    uint32_t count = request->message_count;
    struct rk_slice *hashes =
        must(rk_arena_calloc(&generator->arena, count + 1, sizeof(*hashes)));
    for (uint32_t i = 0; i < count; i++)
        hashes[i] = RK_SLICE_LITERAL("0123456789abcdef");
    request->jobset_hashes = (struct rk_strings){hashes, count};
    RK_SET(request, JOBSET_HASHES);
}

static void aim_at_set(struct generator *generator, struct rk_request *request)
{
    const struct rk_jobset *set = any_object(generator, RK_OBJECT_JOBSET);
    for (uint32_t i = 0; i < request->message_count; i++) {
        struct rk_message_in *in = &request->messages[i];
        if (set == NULL) in->jobset = (struct rk_slice){0};
        if (set == NULL || in->jobset.size == 0) continue;
        in->topic = rk_arena_copy(&generator->arena, rk_jobset_topic_name(set));
        in->jobset = rk_arena_copy(&generator->arena, set->name);
    }
    if (set == NULL || request->op == RK_OP_QUEUE_ACK) return;
    request->topic = rk_arena_copy(&generator->arena, rk_jobset_topic_name(set));
    request->name = rk_arena_copy(&generator->arena, set->name);
    if (RK_HAS(request, ADDED)) request->added = set->added;
    if (RK_HAS(request, INCARNATION)) request->incarnation = set->incarnation;
}

void broker_make_plausible(struct generator *generator, struct rk_request *request)
{
    rk_buf_reset(&generator->encoded);
    switch (request->op) {
    case RK_OP_QUEUE_PUBLISH: aim_publish_at_set(generator, request); break;
    case RK_OP_QUEUE_ACK:
    case RK_OP_JOBSET_SEAL:
    case RK_OP_JOBSET_HASHES:
    case RK_OP_JOBSET_RESULTS: aim_at_set(generator, request); break;
    case RK_OP_ROUTES: draw_routes(generator, request); break;
    case RK_OP_OUTBOX_READ:
    case RK_OP_OUTBOX_CONVERT:
    case RK_OP_OUTBOX_TRIM: aim_at_outbox(generator, request); break;
    case RK_OP_CALENDAR:
        if (chance(generator->random, 90))
            request->delta = (int64_t)below(generator->random, 20000) - 10000;
        break;
    case RK_OP_DELIVER: draw_origins(generator, request); break;
    case RK_OP_SCHEDULE_ADVANCE: draw_advance(generator, request); break;
    case RK_OP_QUEUE_SUBSCRIBE: draw_filter(generator, request); break;
    case RK_OP_ROUTES_FORGET: aim_at_routes(generator, request); break;
    case RK_OP_DEFINITION_PUT:
    case RK_OP_DEFINITION_DELETE: aim_at_definition(generator, request); break;
    case RK_OP_DEFINITIONS_DROP:
        request->if_version =
            rk_machine_index(generator->machine) / ONE_OF(generator->random, 1, 2) + 1;
        break;
    default: break;
    }
}
