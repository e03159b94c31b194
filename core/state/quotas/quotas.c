/* quota.set, quota.delete and quota.list, and the record of a quota. */
#include "state/quotas/quotas_internal.h"

#include "base/alloc.h"

enum { QUOTA_BYTES = 256 }; /* logical, without the prefix */

static struct rk_quota *find(const struct rk_machine *machine, struct rk_slice prefix)
{
    struct rk_name_node *node =
        rk_names_next(&machine->quotas->by_prefix, prefix, RK_SLICE_EMPTY);
    if (node == NULL || node->name.size != prefix.size) return NULL;
    return RK_CONTAINER(node, struct rk_quota, order);
}

/* NULL: no memory. */
static struct rk_quota *enter(struct rk_machine *machine, struct rk_slice prefix,
                              uint64_t id)
{
    struct rk_quota *quota = rk_calloc(1, sizeof(*quota) + prefix.size);
    if (quota == NULL) return NULL;
    if (rk_object_enter(machine, &quota->object, RK_OBJECT_QUOTA, id) != RK_OK) {
        rk_free(quota);
        return NULL;
    }
    memcpy(quota->prefix, prefix.data, prefix.size);
    quota->order.name = rk_slice_of(quota->prefix, prefix.size);
    rk_names_insert(&machine->quotas->by_prefix, &quota->order);
    machine->quotas->count++;
    rk_object_count(machine, &quota->object, (uint32_t)(QUOTA_BYTES + prefix.size));
    return quota;
}

static bool is_prefix_valid(struct rk_slice prefix)
{
    return prefix.size > 0 && prefix.size <= RK_NAME_MAX;
}

static enum rk_status apply_set(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    if (!is_prefix_valid(request->prefix))
        return rk_refuse(apply->reply, RK_ERROR(BAD_QUOTA_PREFIX), RK_NAME_MAX);
    struct rk_quota *quota = find(machine, request->prefix);
    if (quota == NULL && machine->quotas->count == RK_QUOTAS_MAX)
        return rk_refuse(apply->reply, RK_ERROR(QUOTAS_MAX), RK_QUOTAS_MAX);
    if (quota == NULL) quota = enter(machine, request->prefix, 0);
    if (quota == NULL) return RK_ENOMEM;
    enum rk_status status = rk_object_touch(machine, &quota->object);
    if (status != RK_OK) return status;
    quota->bytes_max = request->bytes_max;
    quota->objects_max = request->objects_max;
    machine->quotas->revision = apply->index;
    apply->reply->ok = true;
    return RK_OK;
}

static enum rk_status apply_delete(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_quota *quota = find(machine, apply->request->prefix);
    apply->reply->ok = true;
    if (quota == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &quota->object);
    if (status != RK_OK) return status;
    rk_names_remove(&machine->quotas->by_prefix, &quota->order);
    machine->quotas->count--;
    machine->quotas->revision = apply->index;
    rk_object_leave(machine, &quota->object);
    rk_free(quota);
    apply->reply->deleted = true;
    return RK_OK;
}

struct rk_quota_totals rk_machine_quota_totals(const struct rk_machine *machine)
{
    struct rk_names_walk walk;
    struct rk_quota_totals totals = {0};
    const struct rk_name_node *outer = NULL; /* its nested quotas follow it directly */
    rk_names_walk_begin(&walk, &machine->quotas->by_prefix, RK_SLICE_EMPTY, RK_SLICE_EMPTY);
    for (struct rk_name_node *node; (node = rk_names_walk_next(&walk)) != NULL;) {
        const struct rk_quota *quota = RK_CONTAINER(node, struct rk_quota, order);
        totals.limited_count += quota->bytes_max != 0 || quota->objects_max != 0;
        if (quota->bytes_max == 0) continue;
        if (outer != NULL && rk_slice_has_prefix(node->name, outer->name)) continue;
        outer = node;
        uint64_t left = UINT64_MAX - totals.bytes_max;
        totals.bytes_max += quota->bytes_max < left ? quota->bytes_max : left;
    }
    return totals;
}

/* The broker adds the usage. */
static enum rk_status query_list(struct rk_machine *machine,
                                 const struct rk_request *request, uint64_t now,
                                 struct rk_arena *arena, struct rk_reply *reply)
{
    struct rk_names_walk walk;
    uint64_t limit = rk_list_limit(request);
    (void)now;
    reply->quotas = rk_arena_calloc(arena, limit + 1, sizeof(*reply->quotas));
    if (reply->quotas == NULL) return RK_ENOMEM;
    rk_names_walk_begin(&walk, &machine->quotas->by_prefix, request->prefix,
                        request->after);
    for (struct rk_name_node *node; (node = rk_names_walk_next(&walk)) != NULL;) {
        const struct rk_quota *quota = RK_CONTAINER(node, struct rk_quota, order);
        if (reply->quota_count == limit) {
            reply->after = reply->quotas[limit - 1].prefix;
            break;
        }
        reply->quotas[reply->quota_count++] =
            (struct rk_quota_line){.prefix = node->name,
                                   .bytes_max = quota->bytes_max,
                                   .objects_max = quota->objects_max};
    }
    return RK_OK;
}

static void encode(const struct rk_machine *machine, const struct rk_object *object,
                   struct rk_buf *out)
{
    const struct rk_quota *quota = RK_CONTAINER_CONST(object, struct rk_quota, object);
    (void)machine;
    rk_buf_blob(out, quota->order.name);
    rk_buf_varint(out, quota->bytes_max);
    rk_buf_varint(out, quota->objects_max);
}

static enum rk_status restore(struct rk_machine *machine, struct rk_reader *body,
                              uint64_t id, struct rk_object **out)
{
    struct rk_slice prefix = rk_read_blob(body);
    uint64_t bytes_max = rk_read_varint(body);
    uint64_t objects_max = rk_read_varint(body);
    if (body->is_failed || !is_prefix_valid(prefix) || find(machine, prefix) != NULL ||
        machine->quotas->count == RK_QUOTAS_MAX)
        return RK_EPROTO;
    struct rk_quota *quota = enter(machine, prefix, id);
    if (quota == NULL) return RK_ENOMEM;
    quota->bytes_max = bytes_max;
    quota->objects_max = objects_max;
    *out = &quota->object;
    return RK_OK;
}

static enum rk_status restored(struct rk_machine *machine)
{
    machine->quotas->revision = machine->index;
    return RK_OK;
}

uint64_t rk_machine_quotas_revision(const struct rk_machine *machine)
{
    return machine->quotas->revision;
}

const struct rk_op_handler rk_quota_handlers[] = {
    {RK_OP_QUOTA_SET, apply_set, NULL},
    {RK_OP_QUOTA_DELETE, apply_delete, NULL},
    {RK_OP_QUOTA_LIST, NULL, query_list},
    {RK_OP_NONE, NULL, NULL},
};

const struct rk_object_class rk_quota_classes[] = {
    {RK_OBJECT_QUOTA, "quota", encode, restore, .restored = restored},
    {0},
};
