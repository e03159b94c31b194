#include "broker/waiting/sleepers.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/containers/map.h"

enum {
    SLEEPER_BYTES = 256, /* with its set and its entries in the tables */
    MEMORY_DIVISOR = 32, /* sleepers take at most this part of the node's memory limit */
    SLEEPERS_DEFAULT_MAX = 1 << 17, /* if that limit is unknown */
    /* Small batches let other requests in between, and a stalled group holds up few. */
    BATCH_MAX = 128,
    BATCHES_MAX = 4,
    EXPIRED_PER_TICK = 1024,
};

struct sleepers {
    struct rk_broker *broker;
    struct rk_map sets;    /* struct awaited_set */
    struct rk_heap timers; /* the started sleepers, until their delay ends */
    struct rk_list due;    /* those to wake */
    size_t count;          /* of all sleepers */
    uint32_t batch_count;  /* in flight */
    bool is_stopping;
};

/* Exists while it has sleepers, until it ends. */
struct awaited_set {
    struct rk_map_node node;
    uint64_t key[2]; /* slot and number of its event */
    struct rk_list sleepers;
};

struct rk_sleeper {
    struct rk_list link;     /* in its set, or in `due`, or in neither before its start */
    struct awaited_set *set; /* NULL: that has ended */
    struct rk_heap_node timer;
    uint64_t until_ms;
    struct rk_delivery_id delivery;
};

static struct sleepers *sleepers_of(const struct rk_broker *broker)
{
    return rk_broker_state(broker, &rk_sleepers_module);
}

static bool ends_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    return RK_CONTAINER_CONST(a, struct rk_sleeper, timer)->until_ms <
           RK_CONTAINER_CONST(b, struct rk_sleeper, timer)->until_ms;
}

static struct awaited_set *set_find(const struct sleepers *all,
                                    const struct rk_delivery_id *event)
{
    const uint64_t key[2] = {event->slot, event->message};
    struct rk_map_node *node = rk_map_find(&all->sets, rk_slice_of(key, sizeof(key)));
    return node != NULL ? RK_CONTAINER(node, struct awaited_set, node) : NULL;
}

/* NULL: there is no memory. */
static struct awaited_set *set_ensure(struct sleepers *all,
                                      const struct rk_delivery_id *event)
{
    struct awaited_set *set = set_find(all, event);
    if (set != NULL) return set;
    set = rk_malloc(sizeof(*set));
    if (set == NULL) return NULL;
    *set = (struct awaited_set){.key = {event->slot, event->message}};
    set->node.key = rk_slice_of(set->key, sizeof(set->key));
    rk_list_init(&set->sleepers);
    if (rk_map_insert(&all->sets, &set->node) == RK_OK) return set;
    rk_free(set);
    return NULL;
}

static void leave_set(struct sleepers *all, struct rk_sleeper *sleeper)
{
    struct awaited_set *set = sleeper->set;
    rk_list_remove(&sleeper->link);
    sleeper->set = NULL;
    if (set == NULL || !rk_list_is_empty(&set->sleepers)) return;
    rk_map_remove(&all->sets, &set->node);
    rk_free(set);
}

static void sleeper_free(struct sleepers *all, struct rk_sleeper *sleeper)
{
    leave_set(all, sleeper);
    rk_heap_remove(&all->timers, &sleeper->timer);
    all->count--;
    rk_free(sleeper);
}

static void end_set(struct sleepers *all, struct awaited_set *set)
{
    rk_list_each_safe (link, &set->sleepers) {
        struct rk_sleeper *sleeper = RK_CONTAINER(link, struct rk_sleeper, link);
        rk_list_remove(link);
        sleeper->set = NULL;
        if (rk_heap_has(&sleeper->timer)) rk_list_push_back(&all->due, link);
    }
    rk_map_remove(&all->sets, &set->node);
    rk_free(set);
    rk_broker_wake(all->broker);
}

struct rk_sleeper *rk_sleeper_new(struct rk_broker *broker,
                                  const struct rk_delivery_id *event)
{
    struct sleepers *all = sleepers_of(broker);
    uint64_t limit = rk_host_memory_limit(rk_broker_host(broker));
    uint64_t count_max =
        limit != 0 ? limit / MEMORY_DIVISOR / SLEEPER_BYTES : SLEEPERS_DEFAULT_MAX;
    if (all->count >= count_max || rk_heap_reserve(&all->timers, all->count + 1) != RK_OK)
        return NULL;
    struct rk_sleeper *sleeper = rk_calloc(1, sizeof(*sleeper));
    if (sleeper == NULL) return NULL;
    sleeper->set = set_ensure(all, event);
    if (sleeper->set == NULL) {
        rk_free(sleeper);
        return NULL;
    }
    rk_list_push_back(&sleeper->set->sleepers, &sleeper->link);
    all->count++;
    return sleeper;
}

void rk_sleeper_note_end(struct rk_broker *broker, struct rk_sleeper *sleeper)
{
    if (sleeper != NULL) leave_set(sleepers_of(broker), sleeper);
}

void rk_sleeper_start(struct rk_broker *broker, struct rk_sleeper *sleeper,
                      const struct rk_delivery_id *delivery, uint64_t delay_ms)
{
    struct sleepers *all = sleepers_of(broker);
    if (sleeper == NULL) return;
    sleeper->delivery = *delivery;
    sleeper->until_ms = rk_broker_now(broker) + delay_ms;
    enum rk_status status = rk_heap_push(&all->timers, &sleeper->timer);
    RK_ASSERT(status == RK_OK); /* see rk_sleeper_new */
    if (all->is_stopping) leave_set(all, sleeper);
    if (sleeper->set == NULL) rk_list_push_back(&all->due, &sleeper->link);
}

void rk_sleeper_free(struct rk_broker *broker, struct rk_sleeper *sleeper)
{
    if (sleeper != NULL) sleeper_free(sleepers_of(broker), sleeper);
}

static void job_ended(void *state, const struct rk_delivery_id *event,
                      enum rk_ending ending)
{
    struct sleepers *all = state;
    (void)ending;
    struct awaited_set *set = all->sets.count != 0 ? set_find(all, event) : NULL;
    if (set != NULL) end_set(all, set);
}

static void end_all_sets(struct sleepers *all)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &all->sets, &cursor)
        end_set(all, RK_CONTAINER(node, struct awaited_set, node));
}

void rk_broker_stop(struct rk_broker *broker)
{
    struct sleepers *all = sleepers_of(broker);
    all->is_stopping = true;
    end_all_sets(all);
}

bool rk_broker_has_stopped(const struct rk_broker *broker)
{
    const struct sleepers *all = sleepers_of(broker);
    return all->count == 0 && all->batch_count == 0;
}

/* After a failure, the delays of these jobs end by themselves. */
static void on_woken(void *context, const struct rk_reply *reply)
{
    struct sleepers *all = context;
    (void)reply;
    all->batch_count--;
}

static void wake_batch(struct sleepers *all)
{
    char texts[BATCH_MAX][RK_DELIVERY_ID_SIZE];
    struct rk_slice ids[BATCH_MAX];
    struct rk_request request;
    rk_request_init(&request, RK_OP_WAKE);
    request.ids.items = ids;
    request.is_bulk = true;
    RK_SET(&request, IDS);
    rk_list_each_safe (link, &all->due) {
        struct rk_sleeper *sleeper = RK_CONTAINER(link, struct rk_sleeper, link);
        char *text = texts[request.ids.count];
        ids[request.ids.count] =
            rk_slice_of(text, rk_delivery_id_print(text, &sleeper->delivery));
        sleeper_free(all, sleeper);
        if (++request.ids.count == BATCH_MAX) break;
    }
    if (rk_broker_send(all->broker, &request, on_woken, all) != 0) all->batch_count++;
}

static uint64_t tick(void *state)
{
    struct sleepers *all = state;
    if (all->timers.count == 0) return UINT64_MAX;
    if (!rk_list_is_empty(&all->due) && all->batch_count < BATCHES_MAX) wake_batch(all);
    uint64_t now = rk_broker_now(all->broker);
    for (int i = 0; all->timers.count != 0; i++) {
        struct rk_sleeper *first =
            RK_CONTAINER(rk_heap_top(&all->timers), struct rk_sleeper, timer);
        bool has_batch = !rk_list_is_empty(&all->due) && all->batch_count < BATCHES_MAX;
        if (first->until_ms > now || i == EXPIRED_PER_TICK)
            return has_batch ? now : first->until_ms;
        sleeper_free(all, first);
    }
    return UINT64_MAX;
}

static enum rk_status open_module(void **state, struct rk_broker *broker)
{
    struct sleepers *all = rk_calloc(1, sizeof(*all));
    if (all == NULL) return RK_ENOMEM;
    all->broker = broker;
    rk_map_init(&all->sets);
    rk_heap_init(&all->timers, ends_before);
    rk_list_init(&all->due);
    *state = all;
    return RK_OK;
}

/* The requests have freed the sleepers that were not started: see modules.def. */
static void close_module(void *state)
{
    struct sleepers *all = state;
    while (all->timers.count != 0)
        sleeper_free(all,
                     RK_CONTAINER(rk_heap_top(&all->timers), struct rk_sleeper, timer));
    RK_ASSERT(all->count == 0);
    rk_map_fini(&all->sets);
    rk_heap_fini(&all->timers);
    rk_free(all);
}

const struct rk_broker_module rk_sleepers_module = {
    .open = open_module,
    .close = close_module,
    .job_ended = job_ended,
    .tick = tick,
};
