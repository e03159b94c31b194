/* The table of definitions: its operations, lookups and snapshot records. */
#include "state/definitions/definitions_internal.h"

#include "base/alloc.h"

enum { DEFINITION_OVERHEAD = 256 }; /* logical bytes, without the topic and the value */

struct row {
    struct rk_object object; /* first */
    struct rk_name_node order;
    struct rk_definition definition;
    uint8_t *value; /* owned */
    uint8_t topic[];
};

static struct row *find(const struct rk_machine *machine, uint64_t kind,
                        struct rk_slice topic)
{
    struct rk_name_node *node = rk_names_find(&machine->definitions->by_topic[kind], topic);
    return node == NULL ? NULL : RK_CONTAINER(node, struct row, order);
}

const struct rk_definition *rk_definition_find(const struct rk_machine *machine,
                                               enum rk_definition_kind kind,
                                               struct rk_slice topic)
{
    const struct row *row = find(machine, kind, topic);
    return row == NULL ? NULL : &row->definition;
}

const struct rk_definition *rk_definition_next(const struct rk_machine *machine,
                                               enum rk_definition_kind kind,
                                               struct rk_slice prefix,
                                               struct rk_slice after)
{
    struct rk_name_node *node =
        rk_names_next(&machine->definitions->by_topic[kind], prefix, after);
    return node == NULL ? NULL : &RK_CONTAINER(node, struct row, order)->definition;
}

bool rk_definitions_exist(const struct rk_machine *machine, struct rk_slice topic)
{
    for (uint64_t kind = 1; kind < RK_DEFINITION_KIND_END; kind++)
        if (find(machine, kind, topic) != NULL) return true;
    return false;
}

uint32_t rk_definitions_count(const struct rk_machine *machine,
                              enum rk_definition_kind kind)
{
    return machine->definitions->counts[kind];
}

uint64_t rk_definitions_revision(const struct rk_machine *machine)
{
    return machine->definitions->revision;
}

static bool is_valid(uint64_t kind, struct rk_slice topic, struct rk_slice value)
{
    return kind > 0 && kind < RK_DEFINITION_KIND_END && topic.size > 0 &&
           topic.size <= RK_NAME_MAX && value.size <= RK_DEFINITION_VALUE_MAX;
}

static uint32_t cost_of(struct rk_slice topic, struct rk_slice value)
{
    return (uint32_t)(DEFINITION_OVERHEAD + topic.size + value.size);
}

/* Adds a row without a value. NULL: no memory. */
static struct row *enter(struct rk_machine *machine, const struct rk_definition *definition,
                         uint64_t id)
{
    struct row *row = rk_calloc(1, sizeof(*row) + definition->topic.size);
    if (row == NULL) return NULL;
    if (rk_object_enter(machine, &row->object, RK_OBJECT_DEFINITION, id) != RK_OK) {
        rk_free(row);
        return NULL;
    }
    memcpy(row->topic, definition->topic.data, definition->topic.size);
    row->order.name = rk_slice_of(row->topic, definition->topic.size);
    row->definition = *definition;
    row->definition.topic = row->order.name;
    row->definition.value = RK_SLICE_EMPTY;
    rk_names_insert(&machine->definitions->by_topic[definition->kind], &row->order);
    machine->definitions->counts[definition->kind]++;
    return row;
}

static enum rk_status set_value(struct rk_machine *machine, struct row *row,
                                struct rk_slice value)
{
    uint8_t *copy = rk_malloc(value.size + 1);
    if (copy == NULL) return RK_ENOMEM;
    if (value.size != 0) memcpy(copy, value.data, value.size);
    rk_free(row->value);
    row->value = copy;
    row->definition.value = rk_slice_of(copy, value.size);
    machine->definitions->bytes -= row->object.bytes;
    rk_object_count(machine, &row->object, cost_of(row->order.name, value));
    machine->definitions->bytes += row->object.bytes;
    return RK_OK;
}

static void row_free(struct rk_object *object)
{
    rk_free(RK_CONTAINER(object, struct row, object)->value);
    rk_free(object);
}

static enum rk_status remove_row(struct rk_machine *machine, struct rk_apply *apply,
                                 struct row *row)
{
    struct rk_definitions *table = machine->definitions;
    enum rk_status status = rk_object_touch(machine, &row->object);
    if (status != RK_OK) return status;
    rk_names_remove(&table->by_topic[row->definition.kind], &row->order);
    table->counts[row->definition.kind]--;
    table->bytes -= row->object.bytes;
    table->revision = apply->index;
    rk_object_leave(machine, &row->object);
    row_free(&row->object);
    apply->reply->deleted = true;
    return RK_OK;
}

static enum rk_status delete_row(struct rk_machine *machine, struct rk_apply *apply,
                                 struct row *row)
{
    struct row *settings = row->definition.kind == RK_DEFINITION_SQS_QUEUE
                               ? find(machine, RK_DEFINITION_SETTINGS, row->order.name)
                               : NULL;
    enum rk_status status = settings == NULL ? RK_OK : remove_row(machine, apply, settings);
    return status == RK_OK ? remove_row(machine, apply, row) : status;
}

static enum rk_status reject_invalid(struct rk_apply *apply)
{
    return rk_refuse(apply->reply, RK_ERROR(BAD_DEFINITION), RK_DEFINITION_VALUE_MAX);
}

static bool has_other_version(const struct rk_request *request, const struct row *row)
{
    return RK_HAS(request, IF_VERSION) &&
           request->if_version != (row == NULL ? 0 : row->definition.version);
}

static enum rk_status reject_version(struct rk_apply *apply, const struct row *row)
{
    apply->reply->version = row == NULL ? 0 : row->definition.version;
    return rk_refuse(apply->reply, RK_ERROR(DEFINITION_CHANGED));
}

static enum rk_status store(struct rk_machine *machine, struct rk_apply *apply,
                            struct row *row)
{
    const struct rk_request *request = apply->request;
    const struct rk_definition first = {.kind = (enum rk_definition_kind)request->number,
                                        .topic = request->topic,
                                        .created_index = apply->index,
                                        .created_at = apply->now};
    if (row == NULL) row = enter(machine, &first, 0);
    if (row == NULL) return RK_ENOMEM;
    enum rk_status status = rk_object_touch(machine, &row->object);
    if (status != RK_OK) return status;
    row->definition.version = machine->definitions->revision = apply->index;
    apply->reply->version = apply->index;
    apply->reply->ok = true;
    return set_value(machine, row, request->value.bytes);
}

static enum rk_status apply_put(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    const struct rk_definitions *table = machine->definitions;
    struct rk_slice value = request->value.bytes;
    if (!is_valid(request->number, request->topic, value)) return reject_invalid(apply);
    struct row *row = find(machine, request->number, request->topic);
    apply->reply->found = row != NULL;
    if (row != NULL && rk_slice_is_equal(row->definition.value, value)) {
        apply->reply->version = row->definition.version;
        apply->reply->ok = true;
        return RK_OK;
    }
    bool is_orphan = request->number == RK_DEFINITION_SETTINGS &&
                     find(machine, RK_DEFINITION_SQS_QUEUE, request->topic) == NULL;
    if (is_orphan || has_other_version(request, row)) return reject_version(apply, row);
    if (row == NULL && table->counts[request->number] >= RK_DEFINITIONS_MAX)
        return rk_refuse(apply->reply, RK_ERROR(DEFINITIONS_MAX), RK_DEFINITIONS_MAX);
    uint64_t others = table->bytes - (row == NULL ? 0 : row->object.bytes);
    if (others + cost_of(request->topic, value) > RK_DEFINITIONS_BYTES_MAX)
        return rk_refuse(apply->reply, RK_ERROR(DEFINITIONS_SIZE),
                         RK_DEFINITIONS_BYTES_MAX);
    return store(machine, apply, row);
}

static enum rk_status apply_delete(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    if (!is_valid(request->number, request->topic, RK_SLICE_EMPTY))
        return reject_invalid(apply);
    struct row *row = find(machine, request->number, request->topic);
    if (row != NULL && has_other_version(request, row)) return reject_version(apply, row);
    apply->reply->ok = true;
    return row == NULL ? RK_OK : delete_row(machine, apply, row);
}

static enum rk_status apply_drop(struct rk_machine *machine, struct rk_apply *apply)
{
    enum rk_status status = RK_OK;
    apply->reply->ok = true;
    for (uint64_t kind = 1; kind < RK_DEFINITION_KIND_END && status == RK_OK; kind++) {
        struct row *row = find(machine, kind, apply->request->topic);
        if (row != NULL && row->definition.created_index < apply->request->if_version)
            status = delete_row(machine, apply, row);
    }
    return status;
}

/* The read barrier before this query is its whole purpose. */
static enum rk_status query_sync(struct rk_machine *machine,
                                 const struct rk_request *request, uint64_t now,
                                 struct rk_arena *arena, struct rk_reply *reply)
{
    (void)machine;
    (void)request;
    (void)now;
    (void)arena;
    reply->ok = true;
    return RK_OK;
}

static void encode(const struct rk_machine *machine, const struct rk_object *object,
                   struct rk_buf *out)
{
    const struct rk_definition *definition =
        &RK_CONTAINER_CONST(object, struct row, object)->definition;
    (void)machine;
    rk_buf_u8(out, (uint8_t)definition->kind);
    rk_buf_blob(out, definition->topic);
    rk_buf_varint(out, definition->version);
    rk_buf_varint(out, definition->created_index);
    rk_buf_varint(out, definition->created_at);
    rk_buf_blob(out, definition->value);
}

static enum rk_status restore(struct rk_machine *machine, struct rk_reader *body,
                              uint64_t id, struct rk_object **out)
{
    uint8_t kind = rk_read_u8(body);
    struct rk_definition definition = {.topic = rk_read_blob(body)};
    definition.version = rk_read_varint(body);
    definition.created_index = rk_read_varint(body);
    definition.created_at = rk_read_varint(body);
    definition.value = rk_read_blob(body);
    if (body->is_failed || !is_valid(kind, definition.topic, definition.value) ||
        find(machine, kind, definition.topic) != NULL)
        return RK_EPROTO;
    definition.kind = (enum rk_definition_kind)kind;
    struct row *row = enter(machine, &definition, id);
    if (row == NULL) return RK_ENOMEM;
    *out = &row->object;
    return set_value(machine, row, definition.value);
}

static enum rk_status restored(struct rk_machine *machine)
{
    machine->definitions->revision = machine->index;
    return RK_OK;
}

const struct rk_op_handler rk_definition_handlers[] = {
    {RK_OP_DEFINITION_PUT, apply_put, NULL},
    {RK_OP_DEFINITION_DELETE, apply_delete, NULL},
    {RK_OP_DEFINITIONS_DROP, apply_drop, NULL},
    {RK_OP_DEFINITIONS_SYNC, NULL, query_sync},
    {RK_OP_NONE, NULL, NULL},
};

const struct rk_object_class rk_definition_classes[] = {
    {RK_OBJECT_DEFINITION, "definition", encode, restore, .free = row_free,
     .restored = restored},
    {0},
};
