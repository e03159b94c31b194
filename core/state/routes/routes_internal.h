/* routes_internal.h - the objects behind state/routes.h. */
#ifndef RK_STATE_ROUTES_INTERNAL_H
#define RK_STATE_ROUTES_INTERNAL_H

#include "state/kernel/object.h"
#include "state/routes.h"

/* Zeroed: empty. */
struct rk_route_table {
    struct rk_names sources;
    struct rk_names dead_topics; /* one source for each name */
    uint32_t edge_count;
    uint64_t search; /* the number of the last cycle search; not replicated */
    struct rk_backup_hold *holds;
    struct rk_last_backup *last_backup; /* or NULL */
};

/* A topic with routes. */
struct rk_route_source {
    struct rk_object object;
    struct rk_name_node order;
    uint64_t version;
    struct rk_buf dead_topic;
    struct rk_name_node by_dead_topic;
    struct rk_list same_dead_topic; /* a ring without a head */
    struct rk_names subscriptions;  /* by destination */
    uint32_t subscription_count;
    /* Scratch space of the cycle search. */
    uint64_t seen_in;
    struct rk_route_source *parent, *next_seen;
    uint8_t name[];
};

struct rk_subscription {
    struct rk_object object;
    struct rk_name_node order;
    struct rk_route_source *source;
    uint64_t created_at;
    struct rk_value filter;
    uint8_t bytes[]; /* the destination, then the filter */
};

/* table.c. `id` is that of a restored object, or 0. The caller touches what it changes. */
struct rk_route_source *rk_route_source_find(const struct rk_machine *machine,
                                             struct rk_slice topic);
struct rk_route_source *rk_route_source_add(struct rk_machine *machine,
                                            struct rk_slice topic,
                                            uint64_t id); /* NULL without memory */
void rk_route_source_remove(struct rk_machine *machine, struct rk_route_source *source);
RK_MUST_CHECK enum rk_status rk_route_source_set_dead(struct rk_machine *machine,
                                                      struct rk_route_source *source,
                                                      struct rk_slice dead_topic);
static inline bool rk_route_source_is_empty(const struct rk_route_source *source)
{
    return source->subscription_count == 0 && source->dead_topic.size == 0;
}
struct rk_subscription *rk_subscription_find(const struct rk_route_source *source,
                                             struct rk_slice to); /* source may be NULL */
struct rk_subscription *rk_subscription_add(struct rk_machine *machine,
                                            struct rk_route_source *source,
                                            const struct rk_subscription_line *line,
                                            uint64_t id); /* NULL without memory */
void rk_subscription_remove(struct rk_machine *machine,
                            struct rk_subscription *subscription);

/* queries.c */
enum rk_status rk_subscriptions_query(struct rk_machine *machine,
                                      const struct rk_request *request, uint64_t now,
                                      struct rk_arena *arena, struct rk_reply *reply);

/* last_backup.c */
enum rk_status rk_backup_saved_apply(struct rk_machine *machine, struct rk_apply *apply);
extern const struct rk_object_class rk_last_backup_classes[];

/* backup_holds.c */
enum rk_status rk_backup_hold_apply(struct rk_machine *machine, struct rk_apply *apply);
RK_MUST_CHECK enum rk_status rk_backup_holds_clear(struct rk_machine *machine);

/* For the machine. A new history calls rk_routes_renew. */
RK_MUST_CHECK enum rk_status rk_routes_renew(struct rk_machine *machine, uint64_t now);
extern const struct rk_op_handler rk_route_table_handlers[];
extern const struct rk_object_class rk_route_table_classes[], rk_backup_hold_classes[];
#endif
