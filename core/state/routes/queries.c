/* Reading the routes: the listing, the compiled form and the search for cycles. */
#include "state/routes/routes_internal.h"

#include "api/encoding/filter.h"
#include "state/calendar.h"

#include <stdio.h>

static bool view(struct rk_routes_view *out, const struct rk_route_source *source)
{
    if (source == NULL) return false;
    *out = (struct rk_routes_view){source->order.name, source->version,
                                   rk_buf_slice(&source->dead_topic),
                                   rk_route_source_is_empty(source)};
    return true;
}

static struct rk_route_source *next_source(const struct rk_machine *machine,
                                           struct rk_slice after)
{
    struct rk_name_node *node =
        rk_names_next(&machine->route_table->sources, RK_SLICE_EMPTY, after);
    return node == NULL ? NULL : RK_CONTAINER(node, struct rk_route_source, order);
}

static struct rk_subscription *next_subscription(const struct rk_route_source *source,
                                                 struct rk_slice after)
{
    struct rk_name_node *node =
        rk_names_next(&source->subscriptions, RK_SLICE_EMPTY, after);
    return node == NULL ? NULL : RK_CONTAINER(node, struct rk_subscription, order);
}

bool rk_machine_routes_find(const struct rk_machine *machine, struct rk_slice topic,
                            struct rk_routes_view *out)
{
    return view(out, rk_route_source_find(machine, topic));
}

bool rk_machine_routes_next(const struct rk_machine *machine, struct rk_slice after,
                            struct rk_routes_view *out)
{
    return view(out, next_source(machine, after));
}

struct rk_slice rk_machine_dead_topic(const struct rk_machine *machine,
                                      struct rk_slice topic)
{
    const struct rk_route_source *source = rk_route_source_find(machine, topic);
    return source != NULL ? rk_buf_slice(&source->dead_topic) : RK_SLICE_EMPTY;
}

bool rk_machine_is_dead_topic(const struct rk_machine *machine, struct rk_slice topic)
{
    return rk_names_find(&machine->route_table->dead_topics, topic) != NULL;
}

uint32_t rk_machine_subscription_count(const struct rk_machine *machine,
                                       struct rk_slice topic)
{
    const struct rk_route_source *source = rk_route_source_find(machine, topic);
    return source != NULL ? source->subscription_count : 0;
}

bool rk_machine_has_subscriber(const struct rk_machine *machine, struct rk_slice topic,
                               struct rk_slice prefix)
{
    const struct rk_route_source *source = rk_route_source_find(machine, topic);
    return source != NULL &&
           rk_names_next(&source->subscriptions, prefix, RK_SLICE_EMPTY) != NULL;
}

enum rk_status rk_machine_routes_compile(const struct rk_machine *machine,
                                         struct rk_slice topic, struct rk_arena *arena,
                                         struct rk_buf *out)
{
    struct rk_api_error error;
    const struct rk_route_source *source = rk_route_source_find(machine, topic);
    if (source == NULL) return RK_ENOENT;
    struct rk_routes routes = {.dead_topic = rk_buf_slice(&source->dead_topic)};
    routes.items =
        rk_arena_calloc(arena, source->subscription_count + 1, sizeof(*routes.items));
    if (routes.items == NULL) return RK_ENOMEM;
    for (const struct rk_subscription *at = next_subscription(source, RK_SLICE_EMPTY);
         at != NULL; at = next_subscription(source, at->order.name)) {
        struct rk_route *route = &routes.items[routes.count++];
        route->to = at->order.name;
        enum rk_status status = rk_filter_parse(route, at->filter, arena, &error);
        if (status != RK_OK) return status;
    }
    rk_routes_encode(out, &routes);
    return rk_buf_check(out);
}

/* A breadth-first search. Its queue is linked through the sources. */
struct search {
    const struct rk_machine *machine;
    struct rk_slice target;
    struct rk_route_source *last;
};

/* True: the edge leads to the target. */
static bool follow(struct search *search, struct rk_route_source *from, struct rk_slice to)
{
    if (rk_slice_is_equal(to, search->target)) return true;
    struct rk_route_source *source = rk_route_source_find(search->machine, to);
    uint64_t number = search->machine->route_table->search;
    if (source == NULL || source->seen_in == number) return false;
    source->seen_in = number;
    source->parent = from;
    source->next_seen = NULL;
    if (search->last != NULL) search->last->next_seen = source;
    search->last = source;
    return false;
}

static bool follow_all(struct search *search, struct rk_route_source *from)
{
    for (const struct rk_subscription *at = next_subscription(from, RK_SLICE_EMPTY);
         at != NULL; at = next_subscription(from, at->order.name))
        if (follow(search, from, at->order.name)) return true;
    return from->dead_topic.size != 0 &&
           follow(search, from, rk_buf_slice(&from->dead_topic));
}

enum rk_status rk_machine_routes_cycle(const struct rk_machine *machine,
                                       struct rk_slice topic, struct rk_slice to,
                                       struct rk_arena *arena, struct rk_strings *out)
{
    struct search search = {.machine = machine, .target = topic};
    struct rk_route_source *from = NULL;
    machine->route_table->search++;
    if (!follow(&search, NULL, to)) {
        from = search.last;
        while (from != NULL && !follow_all(&search, from))
            from = from->next_seen;
        if (from == NULL) return RK_ENOENT;
    }
    out->count = 1;
    for (const struct rk_route_source *at = from; at != NULL; at = at->parent)
        out->count++;
    out->items = rk_arena_calloc(arena, out->count, sizeof(*out->items));
    if (out->items == NULL) return RK_ENOMEM;
    uint32_t place = out->count - 1;
    out->items[place] = topic;
    for (const struct rk_route_source *at = from; at != NULL; at = at->parent)
        out->items[--place] = at->order.name;
    return RK_OK;
}

/* A cursor is "<size of the topic>:<topic><destination>". */
static enum rk_status cursor_print(struct rk_slice *out,
                                   const struct rk_subscription_line *line,
                                   struct rk_arena *arena)
{
    size_t size = 2 * RK_NAME_MAX + 8;
    char *text = rk_arena_alloc(arena, size);
    if (text == NULL) return RK_ENOMEM;
    (void)snprintf(text, size, "%zu:%.*s%.*s", line->topic.size, (int)line->topic.size,
                   (const char *)line->topic.data, (int)line->to.size,
                   (const char *)line->to.data);
    *out = rk_slice_of_string(text);
    return RK_OK;
}

static bool cursor_parse(struct rk_subscription_line *out, struct rk_slice text)
{
    size_t at = 0, size = 0;
    for (; at < text.size && at < 3 && text.data[at] >= '0' && text.data[at] <= '9'; at++)
        size = size * 10 + (size_t)(text.data[at] - '0');
    if (size == 0 || text.size < at + size + 2 || text.data[at] != ':') return false;
    out->topic = rk_slice_of(text.data + at + 1, size);
    out->to = rk_slice_of(text.data + at + 1 + size, text.size - at - 1 - size);
    return true;
}

enum rk_status rk_subscriptions_query(struct rk_machine *machine,
                                      const struct rk_request *request, uint64_t now,
                                      struct rk_arena *arena, struct rk_reply *reply)
{
    struct rk_subscription_line last = {.topic = request->topic};
    uint64_t limit = rk_list_limit(request);
    bool is_one = request->topic.size != 0;
    (void)now;
    if (request->after.size != 0 &&
        (!cursor_parse(&last, request->after) ||
         (is_one && !rk_slice_is_equal(last.topic, request->topic))))
        return rk_refuse(reply, RK_ERROR(BAD_CURSOR));
    reply->subscriptions = rk_arena_calloc(arena, limit, sizeof(*reply->subscriptions));
    if (reply->subscriptions == NULL) return RK_ENOMEM;
    const struct rk_route_source *source = rk_route_source_find(machine, last.topic);
    struct rk_slice after = source != NULL ? last.to : RK_SLICE_EMPTY;
    if (source == NULL && !is_one) source = next_source(machine, last.topic);
    while (source != NULL) {
        const struct rk_subscription *next = next_subscription(source, after);
        if (next == NULL) {
            source = is_one ? NULL : next_source(machine, source->order.name);
            after = RK_SLICE_EMPTY;
            continue;
        }
        if (reply->subscription_count == limit)
            return cursor_print(&reply->after, &last, arena);
        after = next->order.name;
        last =
            (struct rk_subscription_line){source->order.name, after, next->filter,
                                          rk_calendar_timestamp(machine, next->created_at)};
        reply->subscriptions[reply->subscription_count++] = last;
    }
    return RK_OK;
}
