/* The operations that change routes. */
#include "state/routes/routes_internal.h"

#include "api/encoding/filter.h"
#include "base/slot.h"
#include "state/definitions.h"

static enum rk_status raise_version(struct rk_machine *machine,
                                    struct rk_route_source *source, uint64_t now)
{
    enum rk_status status = rk_object_touch(machine, &source->object);
    source->version = source->version < now * 1000 ? now * 1000 : source->version + 1;
    return status;
}

/* Finds or adds the request's topic, and gives it a new version. */
static enum rk_status begin_change(struct rk_route_source **out, struct rk_machine *machine,
                                   const struct rk_apply *apply)
{
    *out = rk_route_source_find(machine, apply->request->topic);
    if (*out == NULL) *out = rk_route_source_add(machine, apply->request->topic, 0);
    return *out == NULL ? RK_ENOMEM : raise_version(machine, *out, apply->now);
}

/* Rejects a new edge from the request's topic by setting the status of the reply. The
 * broker recognizes a cycle by RK_EEXIST, and names it as far as the caller's permissions
 * allow. */
static enum rk_status check_edge(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_slice to, const char *field, bool is_additional)
{
    struct rk_slice topic = apply->request->topic;
    struct rk_strings cycle;
    if (rk_topic_base(topic).size != topic.size)
        return rk_refuse(apply->reply, RK_ERROR(ROUTE_FROM_DEAD));
    if (is_additional && machine->route_table->edge_count >= RK_ROUTES_MAX)
        return rk_refuse(apply->reply, RK_ERROR_IN(ROUTES_MAX, field), RK_ROUTES_MAX);
    enum rk_status status =
        rk_machine_routes_cycle(machine, topic, to, apply->arena, &cycle);
    if (status == RK_OK) return rk_refuse(apply->reply, RK_ERROR_IN(ROUTE_CYCLE, field));
    return status == RK_ENOENT ? RK_OK : status;
}

static enum rk_status subscribe(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_subscription_line line = {.to = request->to, .created_at = apply->now};
    struct rk_route route;
    struct rk_api_error error;
    enum rk_status status = rk_filter_parse(&route, request->filter, apply->arena, &error);
    if (status == RK_ENOMEM) return status;
    if (status != RK_OK) return rk_refuse(apply->reply, RK_ERROR(BAD_FILTER));
    if (route.condition_count != 0) line.filter = request->filter;

    struct rk_route_source *source = rk_route_source_find(machine, request->topic);
    struct rk_subscription *old = rk_subscription_find(source, request->to);
    if (old == NULL && source != NULL &&
        source->subscription_count >= RK_TOPIC_SUBSCRIPTIONS_MAX)
        return rk_refuse(apply->reply, RK_ERROR(SUBSCRIPTIONS_MAX),
                         RK_TOPIC_SUBSCRIPTIONS_MAX);
    if (old == NULL) status = check_edge(machine, apply, request->to, "to", true);
    if (status != RK_OK || apply->reply->status != RK_OK) return status;
    apply->reply->ok = true;
    if (old != NULL && old->filter.encoding == line.filter.encoding &&
        rk_slice_is_equal(old->filter.bytes, line.filter.bytes))
        return RK_OK;
    if (old != NULL) {
        line.created_at = old->created_at;
        status = rk_object_touch(machine, &old->object);
        rk_subscription_remove(machine, old);
    }
    if (status == RK_OK) status = begin_change(&source, machine, apply);
    if (status != RK_OK) return status;
    return rk_subscription_add(machine, source, &line, 0) == NULL ? RK_ENOMEM : RK_OK;
}

static enum rk_status unsubscribe(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_route_source *source = rk_route_source_find(machine, apply->request->topic);
    struct rk_subscription *old = rk_subscription_find(source, apply->request->to);
    apply->reply->ok = true;
    apply->reply->deleted = old != NULL;
    if (old == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &old->object);
    rk_subscription_remove(machine, old);
    return status == RK_OK ? raise_version(machine, source, apply->now) : status;
}

/* The topic's own <topic>/dead is the default, and needs no route. */
static struct rk_slice dead_topic_of(const struct rk_request *request)
{
    struct rk_slice name = request->dead_topic;
    bool is_default = name.size == request->topic.size + RK_TOPIC_DEAD_SUFFIX.size &&
                      rk_slice_is_equal(rk_topic_base(name), request->topic);
    return is_default ? RK_SLICE_EMPTY : name;
}

/* `deleted` reports that a dead_topic was reset. If the topic has definitions, `version` is
 * the if_version for the internal.definitions_drop that ends a queue.drop. */
static enum rk_status change(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_route_source *source = rk_route_source_find(machine, request->topic);
    if (!RK_HAS(request, DEAD_TOPIC)) return begin_change(&source, machine, apply);
    /* It carries the client's request ID, and a retry must not undo a later change. */
    apply->is_forgotten = false;
    if (rk_definitions_exist(machine, request->topic)) apply->reply->version = apply->index;
    struct rk_slice old =
        source == NULL ? RK_SLICE_EMPTY : rk_buf_slice(&source->dead_topic);
    struct rk_slice dead_topic = dead_topic_of(request);
    if (rk_slice_is_equal(old, dead_topic)) return RK_OK;
    enum rk_status status = RK_OK;
    if (dead_topic.size != 0)
        status = check_edge(machine, apply, dead_topic, "dead_topic", old.size == 0);
    if (status != RK_OK || apply->reply->status != RK_OK) return status;
    apply->reply->deleted = dead_topic.size == 0;
    status = begin_change(&source, machine, apply);
    return status == RK_OK ? rk_route_source_set_dead(machine, source, dead_topic) : status;
}

static enum rk_status forget(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_route_source *source = rk_route_source_find(machine, apply->request->topic);
    if (source == NULL || source->version != apply->request->number ||
        !rk_route_source_is_empty(source))
        return RK_OK;
    enum rk_status status = rk_object_touch(machine, &source->object);
    rk_route_source_remove(machine, source);
    return status;
}

/* After a restore, the engine may have routes that are newer than the ones here. */
enum rk_status rk_routes_renew(struct rk_machine *machine, uint64_t now)
{
    struct rk_names_walk walk;
    struct rk_name_node *node;
    enum rk_status status = rk_backup_holds_clear(machine);
    rk_names_walk_begin(&walk, &machine->route_table->sources, RK_SLICE_EMPTY,
                        RK_SLICE_EMPTY);
    while (status == RK_OK && (node = rk_names_walk_next(&walk)) != NULL)
        status =
            raise_version(machine, RK_CONTAINER(node, struct rk_route_source, order), now);
    return status;
}

const struct rk_op_handler rk_route_table_handlers[] = {
    {RK_OP_QUEUE_SUBSCRIBE, subscribe, NULL},
    {RK_OP_QUEUE_UNSUBSCRIBE, unsubscribe, NULL},
    {RK_OP_QUEUE_SUBSCRIPTIONS, NULL, rk_subscriptions_query},
    {RK_OP_ROUTES_CHANGE, change, NULL},
    {RK_OP_ROUTES_FORGET, forget, NULL},
    {RK_OP_BACKUP_HOLD, rk_backup_hold_apply, NULL},
    {RK_OP_BACKUP_SAVED, rk_backup_saved_apply, NULL},
    {RK_OP_NONE, NULL, NULL},
};
