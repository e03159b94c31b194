#include "rukund/sqs/exchange/exchange_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "state/definitions.h"

#include <event2/event.h>

enum { TICK_US = 100000 };

const struct rk_services *rk_sqs_services(const struct rk_sqs_node *node)
{
    return node->services;
}

const struct rk_machine *rk_sqs_machine(const struct rk_sqs_node *node)
{
    return rk_host_machine(node->services->host, 0);
}

bool rk_sqs_node_is_supported(const struct rk_sqs_node *node)
{
    const struct rk_machine *machine = rk_sqs_machine(node);
    return machine != NULL && rk_machine_can_serve(machine);
}

void *rk_sqs_module_state(struct rk_sqs_node *node, const struct rk_sqs_module *module)
{
    size_t i = 0;
    while (node->modules[i] != NULL && node->modules[i] != module)
        i++;
    RK_ASSERT(node->modules[i] != NULL);
    return node->states[i];
}

static void on_tick(evutil_socket_t fd, short what, void *context)
{
    struct rk_sqs_node *node = context;
    struct rk_reactor *reactor = node->services->reactor;
    (void)fd;
    (void)what;
    if (reactor->is_stopping || !rk_sqs_node_is_supported(node)) return;
    rk_reactor_touch(reactor);
    rk_arena_reset(node->services->arena);
    for (size_t i = 0; node->modules[i] != NULL; i++)
        if (node->modules[i]->tick != NULL) node->modules[i]->tick(node, node->states[i]);
}

static bool open_node(struct rk_sqs_node *node)
{
    static const struct timeval interval = {0, TICK_US};
    size_t count = 0;
    while (node->modules[count] != NULL)
        count++;
    node->states = rk_calloc(count + 1, sizeof(*node->states));
    if (node->states == NULL) return false;
    for (size_t i = 0; i < count; i++) {
        node->states[i] = rk_calloc(1, node->modules[i]->state_size + 1);
        if (node->states[i] == NULL) return false;
    }
    node->ticker = event_new(node->services->reactor->base, -1, EV_PERSIST, on_tick, node);
    return node->ticker != NULL && event_add(node->ticker, &interval) == 0;
}

enum rk_status rk_sqs_node_new(struct rk_sqs_node **out, const struct rk_services *services,
                               struct rk_protocol_metrics *metrics,
                               const struct rk_sqs_module *const *modules)
{
    struct rk_sqs_node *node = rk_calloc(1, sizeof(*node));
    if (node == NULL) return RK_ENOMEM;
    node->services = services;
    node->metrics = metrics;
    node->modules = modules;
    node->own_login = (struct rk_login){.who = &node->nobody, .fd = -1};
    rk_list_init(&node->open);
    rk_list_init(&node->ended);
    rk_list_init(&node->ready);
    rk_list_init(&node->watching);
    if (!open_node(node)) {
        rk_sqs_node_free(node);
        return RK_ENOMEM;
    }
    *out = node;
    return RK_OK;
}

static void release_ended(struct rk_sqs_node *node)
{
    rk_list_each_safe (link, &node->ended)
        rk_sqs_exchange_release(RK_CONTAINER(link, struct exchange, link));
}

void rk_sqs_node_free(struct rk_sqs_node *node)
{
    if (node == NULL) return;
    rk_list_each_safe (link, &node->open)
        rk_sqs_exchange_cancel(&RK_CONTAINER(link, struct exchange, link)->base);
    release_ended(node);
    for (size_t i = 0; node->states != NULL && node->states[i] != NULL; i++) {
        if (node->modules[i]->close != NULL) node->modules[i]->close(node->states[i]);
        rk_free(node->states[i]);
    }
    if (node->ticker != NULL) event_free(node->ticker);
    rk_free(node->states);
    rk_free(node);
}

void rk_sqs_node_prepare(struct rk_sqs_node *node)
{
    struct rk_list due, *link;
    rk_list_init(&due);
    rk_list_splice_back(&due, &node->ready);
    while ((link = rk_list_first(&due)) != NULL) {
        struct exchange *exchange = RK_CONTAINER(link, struct exchange, ready);
        rk_list_remove(link);
        rk_arena_reset(node->services->arena);
        exchange->next(&exchange->base);
    }
}

/* Canceling one request can complete others, so the list may change in any step. */
static void report_change(struct rk_sqs_node *node)
{
    struct rk_list due, *link;
    rk_list_init(&due);
    rk_list_splice_back(&due, &node->watching);
    while ((link = rk_list_first(&due)) != NULL) {
        struct exchange *exchange = RK_CONTAINER(link, struct exchange, watch);
        rk_list_remove(link);
        rk_list_push_back(&node->watching, link);
        exchange->changed(&exchange->base);
    }
}

void rk_sqs_node_run(struct rk_sqs_node *node)
{
    const struct rk_machine *machine = rk_sqs_machine(node);
    if (machine != NULL && rk_definitions_revision(machine) != node->revision) {
        node->revision = rk_definitions_revision(machine);
        report_change(node);
    }
    release_ended(node);
}

bool rk_sqs_node_has_more(const struct rk_sqs_node *node)
{
    return !rk_list_is_empty(&node->ready);
}
