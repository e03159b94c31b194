#include "rukund/runtime/events.h"

#include "base/alloc.h"
#include "host/claims.h"
#include "host/feed.h"
#include "rukund/runtime/services.h"

/* What is listened for by name: of what kind it is stands before it. */
enum {
    BY_SESSION = 's',
    BY_OWNER = 'o',
    BY_LOCK = 'l',
    BY_CACHE = 'c',
    BY_TOPIC = 't',
    NAME_MAX = 1024,
    NAMED_MAX = 3, /* by whom one event is named at most */
};

struct named {
    struct rk_map_node node;
    struct rk_list listened;
    uint8_t name[];
};

/* A subscriber has resumed from a position that this node has not reached. Either the node
 * lags, or the position dates from before a restore. The leaders' indexes decide. */
struct rk_position_doubt {
    struct rk_list link;
    struct rk_subscriber *listener;
    uint64_t rounds[RK_PART_COUNT];         /* 0: no group of that part is in doubt */
    uint64_t index[RK_HOST_GROUPS_MAX + 1]; /* of the position; 0: not in doubt */
};

const char *rk_event_name(enum rk_event_kind kind)
{
    static const char *const names[] = {
        [RK_EVENT_LOCK_LOST] = "lock.lost",
        [RK_EVENT_TOPIC_READY] = "queue.ready",
        [RK_EVENT_INVALIDATE] = "cache.invalidated",
        [RK_EVENT_SESSION_ENDED] = "session.ended",
        [RK_EVENT_MEMBERS] = "cluster.changed",
    };
    return names[kind];
}

void rk_events_init(struct rk_events *events, const struct rk_services *services)
{
    *events = (struct rk_events){.services = services};
    rk_map_init(&events->names);
    rk_list_init(&events->listeners);
    rk_list_init(&events->behind);
    rk_list_init(&events->asking);
    rk_list_init(&events->doubts);
}

void rk_events_fini(struct rk_events *events)
{
    rk_map_fini(&events->names);
}

bool rk_events_are_here(const struct rk_services *services, enum rk_event_part part)
{
    struct rk_engine *engine = services->engine;
    return engine->ops->feed == NULL ||
           (part == RK_PART_DATA && engine->ops->feed(engine, 1) != NULL);
}

/* --- where events come from: the state of this node, or what another engine hears ------
 */

/* Who goes on at another node may have heard things in another order there, microseconds
 * apart; and clocks of two masters of Redis differ. */
enum { SLACK_US = 1000000 };

static bool is_heard(const struct rk_events *events, uint32_t group)
{
    return group != 0 && events->services->engine->ops->feed != NULL;
}

static const struct rk_feed *feed_of(const struct rk_events *events, uint32_t group)
{
    struct rk_engine *engine = events->services->engine;
    if (!is_heard(events, group)) return rk_host_feed(engine->host, group);
    return rk_host_machine(engine->host, group) != NULL ? engine->ops->feed(engine, group)
                                                        : NULL;
}

/* All up to there is in the feed. */
static uint64_t index_of(const struct rk_events *events, uint32_t group)
{
    struct rk_engine *engine = events->services->engine;
    return is_heard(events, group) ? engine->ops->feed_index(engine, group)
                                   : rk_machine_index(rk_host_machine(engine->host, group));
}

static uint64_t fresh_ask(const struct rk_events *events, uint32_t group)
{
    struct rk_engine *engine = events->services->engine;
    return is_heard(events, group) ? engine->ops->fresh_ask(engine)
                                   : rk_host_fresh_ask(engine->host, group);
}

static uint64_t fresh_seen(const struct rk_events *events, uint32_t group)
{
    struct rk_engine *engine = events->services->engine;
    return is_heard(events, group) ? engine->ops->fresh_seen(engine)
                                   : rk_host_fresh_seen(engine->host, group);
}

void rk_events_now(const struct rk_events *events, struct rk_event_start *out)
{
    const struct rk_machine *machine = rk_host_machine(events->services->host, 0);
    *out = (struct rk_event_start){.is_gap = true};
    if (machine == NULL) return;
    out->history = rk_machine_history(machine);
    out->index = rk_machine_index(machine);
    out->fence = rk_machine_fence(machine);
}

/* The groups of a part: from first to below the answer. */
static uint32_t groups_of(const struct rk_events *events, int part, uint32_t *first)
{
    uint32_t end = 1;
    *first = part == RK_PART_LOCKS ? 0 : 1;
    if (part == RK_PART_DATA)
        while (end <= RK_HOST_GROUPS_MAX &&
               rk_host_machine(events->services->host, end) != NULL)
            end++;
    return end;
}

void rk_events_place(const struct rk_events *events, const struct rk_subscriber *listener,
                     struct rk_position_item items[static RK_HOST_GROUPS_MAX + 1],
                     struct rk_position *out)
{
    *out = (struct rk_position){rk_host_history(events->services->host), items, 0};
    for (int part = 0; part < RK_PART_COUNT; part++) {
        uint32_t group, end = groups_of(events, part, &group);
        for (; listener->parts[part] && group < end; group++)
            items[out->count++] = (struct rk_position_item){group, events->index[group]};
    }
}

/* --- who listens for what ------------------------------------------------------------ */

static struct named *find(const struct rk_events *events, uint8_t kind,
                          struct rk_slice name)
{
    uint8_t key[NAME_MAX + 1];
    if (name.size == 0 || name.size > NAME_MAX || events->names.count == 0) return NULL;
    key[0] = kind;
    memcpy(key + 1, name.data, name.size);
    struct rk_map_node *node = rk_map_find(&events->names, rk_slice_of(key, name.size + 1));
    return node != NULL ? RK_CONTAINER(node, struct named, node) : NULL;
}

static void unlisten(struct rk_events *events, struct rk_listened *listened)
{
    struct named *named = listened->named;
    if (named == NULL) return;
    listened->named = NULL;
    rk_list_remove(&listened->link);
    if (!rk_list_is_empty(&named->listened)) return;
    rk_map_remove(&events->names, &named->node);
    rk_free(named);
}

static enum rk_status listen_for(struct rk_events *events, struct rk_subscriber *listener,
                                 uint8_t kind, struct rk_slice name)
{
    bool is_data = kind == BY_CACHE || kind == BY_TOPIC;
    enum rk_event_part part = is_data ? RK_PART_DATA : RK_PART_LOCKS;
    if (name.size == 0) return RK_OK;
    if (name.size > NAME_MAX) return RK_ERANGE;
    if (!rk_events_are_here(events->services, part)) return RK_EUNSUPPORTED;
    struct named *named = find(events, kind, name);
    if (named == NULL) {
        named = rk_malloc(sizeof(*named) + name.size + 1);
        if (named == NULL) return RK_ENOMEM;
        rk_list_init(&named->listened);
        named->name[0] = kind;
        memcpy(named->name + 1, name.data, name.size);
        named->node.key = rk_slice_of(named->name, name.size + 1);
        if (rk_map_insert(&events->names, &named->node) != RK_OK) {
            rk_free(named);
            return RK_ENOMEM;
        }
    }
    struct rk_listened *listened = &listener->names[listener->name_count++];
    listened->listener = listener;
    listened->named = named;
    rk_list_push_back(&named->listened, &listened->link);
    listener->parts[part] = true;
    events->await_us = 0;
    return RK_OK;
}

static enum rk_status listen_for_all(struct rk_events *events,
                                     struct rk_subscriber *listener, uint8_t kind,
                                     struct rk_strings names)
{
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; i < names.count && status == RK_OK; i++)
        status = listen_for(events, listener, kind, names.items[i]);
    return status;
}

static enum rk_status listen_for_wish(struct rk_events *events,
                                      struct rk_subscriber *listener,
                                      const struct rk_event_wish *wish)
{
    if (wish->locks.count > RK_WISH_NAMES_MAX || wish->caches.count > RK_WISH_NAMES_MAX ||
        wish->topics.count > RK_WISH_NAMES_MAX)
        return RK_ERANGE;
    uint32_t most = 2 + wish->locks.count + wish->caches.count + wish->topics.count;
    listener->names = rk_calloc(most, sizeof(*listener->names));
    if (listener->names == NULL) return RK_ENOMEM;
    enum rk_status status = listen_for(events, listener, BY_SESSION, wish->session);
    if (status == RK_OK) status = listen_for(events, listener, BY_OWNER, wish->owner);
    if (status == RK_OK) status = listen_for_all(events, listener, BY_LOCK, wish->locks);
    if (status == RK_OK) status = listen_for_all(events, listener, BY_CACHE, wish->caches);
    if (status == RK_OK) status = listen_for_all(events, listener, BY_TOPIC, wish->topics);
    return status;
}

const char *rk_events_refusal(enum rk_status status)
{
    if (status == RK_ERANGE)
        return "a subscription accepts at most 1024 names of each kind, each 1 to 1024 "
               "bytes long";
    if (status == RK_EUNSUPPORTED)
        return "lock, session and owner events are not available with the Redis engine";
    return "this node is not a member of a running cluster; use another node";
}

static void doubt_end(struct rk_subscriber *listener)
{
    if (listener->doubt == NULL) return;
    rk_list_remove(&listener->doubt->link);
    rk_free(listener->doubt);
    listener->doubt = NULL;
}

void rk_events_end(struct rk_events *events, struct rk_subscriber *listener)
{
    doubt_end(listener);
    for (uint32_t i = 0; i < listener->name_count; i++)
        unlisten(events, &listener->names[i]);
    rk_free(listener->names);
    listener->names = NULL;
    listener->name_count = 0;
    rk_list_remove(&listener->link);
    rk_list_remove(&listener->behind);
    rk_list_remove(&listener->asking);
    for (int part = 0; part < RK_PART_COUNT; part++)
        listener->parts[part] = listener->gaps[part] = false;
}

/* --- telling ------------------------------------------------------------------------- */

/* "app.17/c5.3" is of "app.17/c5". */
static struct rk_slice family_of(struct rk_slice owner)
{
    size_t size = owner.size;
    while (size > 0 && owner.data[size - 1] != '.')
        size--;
    return rk_slice_of(owner.data, size > 0 ? size - 1 : 0);
}

/* Those who are told of an event; NULL: nobody. */
static void named_by(const struct rk_events *events, const struct rk_event *event,
                     const struct named *out[NAMED_MAX])
{
    out[0] = out[1] = out[2] = NULL;
    if (event->kind == RK_EVENT_INVALIDATE) {
        out[0] = find(events, BY_CACHE, event->cache);
    } else if (event->kind == RK_EVENT_TOPIC_READY) {
        out[0] = find(events, BY_TOPIC, event->topic);
    } else if (event->session.size > 0) {
        out[0] = find(events, BY_SESSION, event->session);
        out[2] = find(events, BY_LOCK, event->resource);
    } else {
        out[0] = find(events, BY_OWNER, event->owner);
        out[1] = find(events, BY_OWNER, family_of(event->owner));
        out[2] = find(events, BY_LOCK, event->resource);
    }
}

static void tell_one(struct rk_events *events, struct rk_subscriber *listener,
                     const struct rk_told *told)
{
    int part = told->group == 0 ? RK_PART_LOCKS : RK_PART_DATA;
    if (!listener->parts[part]) return;
    if (told->event != NULL && !rk_access_shows(listener->login, told->event)) return;
    /* Behind a gap that it does not know of nothing else can be said. */
    if (listener->gaps[part] && told->event != NULL) return;
    /* An entry that it may read can have a tag that it may not: then any entry may be gone.
     */
    struct rk_event untagged;
    struct rk_told hidden;
    if (told->event != NULL && told->event->tag.size != 0 &&
        !rk_access_shows_tag(listener->login, told->event)) {
        untagged = *told->event;
        untagged.tag = RK_SLICE_EMPTY;
        hidden = *told;
        hidden.event = &untagged;
        told = &hidden;
    }
    listener->gaps[part] = !listener->told(listener, told);
    if (listener->gaps[part] && !rk_list_is_linked(&listener->behind))
        rk_list_push_back(&events->behind, &listener->behind);
}

static void tell(struct rk_events *events, const struct rk_told *told,
                 const struct rk_subscriber *only)
{
    const struct named *named[NAMED_MAX];
    named_by(events, told->event, named);
    events->told++;
    for (int i = 0; i < NAMED_MAX; i++) {
        if (named[i] == NULL) continue;
        rk_list_each (link, &named[i]->listened) {
            struct rk_subscriber *listener =
                RK_CONTAINER(link, struct rk_listened, link)->listener;
            if ((only != NULL && only != listener) || listener->last == events->told)
                continue;
            listener->last = events->told;
            tell_one(events, listener, told);
        }
    }
}

static void run_group(struct rk_events *events, uint32_t group, const struct rk_feed *feed)
{
    uint64_t *at = &events->at[group];
    if (*at < feed->first) {
        struct rk_told gap = {.group = group, .is_place = true};
        *at = feed->first;
        rk_list_each (link, &events->listeners)
            tell_one(events, RK_CONTAINER(link, struct rk_subscriber, link), &gap);
    }
    if (events->names.count == 0) *at = feed->next;
    for (struct rk_event event, next; rk_feed_get(&event, feed, *at); ++*at) {
        bool is_last = !rk_feed_get(&next, feed, *at + 1) || next.index != event.index;
        struct rk_told told = {group, &event, is_last};
        if (told.is_place) events->index[group] = event.index;
        tell(events, &told, NULL);
    }
    events->index[group] = index_of(events, group);
}

/* Who had no room is told of the gap once it has. */
void rk_events_interrupt(struct rk_events *events, struct rk_subscriber *listener)
{
    if (listener->name_count == 0) return;
    for (int part = 0; part < RK_PART_COUNT; part++)
        listener->gaps[part] = listener->parts[part];
    if (!rk_list_is_linked(&listener->behind))
        rk_list_push_back(&events->behind, &listener->behind);
}

static void run_behind(struct rk_events *events)
{
    struct rk_list behind;
    rk_list_init(&behind);
    rk_list_each_safe (link, &events->behind) {
        rk_list_remove(link);
        rk_list_push_back(&behind, link);
    }
    rk_list_each_safe (link, &behind) {
        struct rk_subscriber *listener = RK_CONTAINER(link, struct rk_subscriber, behind);
        rk_list_remove(link);
        for (uint32_t part = 0; part < RK_PART_COUNT; part++) {
            struct rk_told gap = {.group = part, .is_place = true};
            if (listener->gaps[part]) tell_one(events, listener, &gap);
        }
    }
}

/* --- whether that was all ------------------------------------------------------------ */

static void round_begin(struct rk_events *events, int part)
{
    struct rk_event_round *round = &events->rounds[part];
    uint32_t group, end = groups_of(events, part, &group);
    round->running = round->asked;
    round->running_us = rk_clock_us();
    for (; group < end; group++)
        round->numbers[group] = fresh_ask(events, group);
}

static void round_look(struct rk_events *events, int part)
{
    struct rk_event_round *round = &events->rounds[part];
    uint32_t group, end = groups_of(events, part, &group);
    bool is_complete = true;
    for (; group < end; group++)
        is_complete &= fresh_seen(events, group) >= round->numbers[group];
    if (!is_complete) return;
    round->seen = round->running;
    round->began_us = round->running_us;
    if (round->asked > round->seen) round_begin(events, part);
}

/* Returns the number of a round that begins now or later. */
static uint64_t round_ask(struct rk_events *events, int part)
{
    struct rk_event_round *round = &events->rounds[part];
    rk_reactor_touch(events->services->reactor);
    if (round->asked == round->running) round->asked++;
    uint64_t number = round->asked;
    if (round->running == round->seen) round_begin(events, part);
    return number;
}

/* False: out of memory. */
static bool doubt_add(struct rk_events *events, struct rk_subscriber *listener,
                      uint32_t group, uint64_t index)
{
    int part = group == 0 ? RK_PART_LOCKS : RK_PART_DATA;
    if (listener->doubt == NULL) {
        listener->doubt = rk_calloc(1, sizeof(*listener->doubt));
        if (listener->doubt == NULL) return false;
        listener->doubt->listener = listener;
        rk_list_push_back(&events->doubts, &listener->doubt->link);
    }
    listener->doubt->index[group] = index;
    if (listener->doubt->rounds[part] == 0)
        listener->doubt->rounds[part] = round_ask(events, part);
    return true;
}

static void doubt_check(struct rk_events *events, struct rk_position_doubt *doubt)
{
    bool is_foreign = false;
    for (int part = 0; part < RK_PART_COUNT; part++)
        if (events->rounds[part].seen < doubt->rounds[part]) return;
    for (uint32_t group = 0; group <= RK_HOST_GROUPS_MAX; group++)
        if (doubt->index[group] != 0 && doubt->index[group] > index_of(events, group))
            is_foreign = true;
    if (is_foreign) rk_events_interrupt(events, doubt->listener);
    doubt_end(doubt->listener);
}

void rk_events_ask(struct rk_events *events, struct rk_subscriber *listener)
{
    for (int part = 0; part < RK_PART_COUNT; part++)
        if (listener->parts[part]) listener->asked[part] = round_ask(events, part);
    if (!rk_list_is_linked(&listener->asking))
        rk_list_push_back(&events->asking, &listener->asking);
}

static void answer_complete(struct rk_events *events)
{
    uint64_t now_us = rk_clock_us();
    rk_list_each_safe (link, &events->asking) {
        struct rk_subscriber *listener = RK_CONTAINER(link, struct rk_subscriber, asking);
        uint64_t since_us = now_us;
        bool is_complete = listener->doubt == NULL;
        for (int part = 0; part < RK_PART_COUNT; part++) {
            const struct rk_event_round *round = &events->rounds[part];
            if (!listener->parts[part]) continue;
            is_complete &= round->seen >= listener->asked[part] && !listener->gaps[part];
            if (round->began_us < since_us) since_us = round->began_us;
        }
        if (!is_complete) continue;
        rk_list_remove(link);
        listener->complete(listener, now_us - since_us);
    }
}

/* Redis tells of a topic while it knows that somebody waits for it. */
static void await_topics(struct rk_events *events)
{
    struct rk_engine *engine = events->services->engine;
    struct rk_map_cursor cursor;
    uint64_t now_us = rk_clock_us();
    if (events->names.count == 0 || now_us < events->await_us) return;
    events->await_us = now_us + RK_EVENTS_AWAIT_US;
    rk_map_each (node, &events->names, &cursor)
        if (node->key.data[0] == BY_TOPIC)
            engine->ops->listen(engine,
                                rk_slice_of(node->key.data + 1, node->key.size - 1));
}

/* Events stay in the feeds until the node knows who may see them. */
static bool is_paused(const struct rk_events *events)
{
    return rk_access_age(events->services->access, NULL) != RK_AGE_CURRENT;
}

static void catch_up(struct rk_events *events)
{
    const struct rk_feed *feed;
    if (!rk_list_is_empty(&events->listeners) && is_paused(events)) return;
    for (uint32_t group = 0; group <= RK_HOST_GROUPS_MAX; group++) {
        feed = feed_of(events, group);
        if (feed == NULL) break;
        run_group(events, group, feed);
    }
    for (int part = 0; part < RK_PART_COUNT; part++)
        if (events->rounds[part].running != events->rounds[part].seen)
            round_look(events, part);
    rk_list_each_safe (link, &events->doubts)
        doubt_check(events, RK_CONTAINER(link, struct rk_position_doubt, link));
    if (!rk_list_is_empty(&events->behind)) run_behind(events);
    if (!rk_list_is_empty(&events->asking)) answer_complete(events);
    if (events->services->engine->ops->listen != NULL) await_topics(events);
}

void rk_events_run(struct rk_events *events)
{
    if (!rk_list_is_empty(&events->listeners) || !rk_list_is_empty(&events->asking))
        catch_up(events);
}

/* --- a new listener ------------------------------------------------------------------ */

static bool resume_group(struct rk_events *events, struct rk_subscriber *listener,
                         const struct rk_event_wish *wish, uint32_t group)
{
    const struct rk_feed *feed = feed_of(events, group);
    const struct rk_position *after = &wish->after;
    uint32_t ordinal = after->count == 1 ? wish->ordinal : UINT32_MAX, item = 0;
    uint64_t number = 0;
    while (item < after->count && after->items[item].group != group)
        item++;
    if (item == after->count) return false;
    uint64_t index = after->items[item].index;
    if (is_heard(events, group)) {
        index = index > SLACK_US ? index - SLACK_US : 0;
        ordinal = UINT32_MAX;
    } else if (index > index_of(events, group)) {
        return doubt_add(events, listener, group, index);
    }
    if (!rk_feed_find(feed, index, ordinal, &number)) return false;
    struct rk_event event;
    for (; number < events->at[group] && rk_feed_get(&event, feed, number); number++) {
        struct rk_told told = {.group = group, .event = &event};
        tell(events, &told, listener);
    }
    return true;
}

/* Whether the listener is told all that came behind the place which it names. */
static bool resume(struct rk_events *events, struct rk_subscriber *listener,
                   const struct rk_event_wish *wish, const struct rk_event_start *now)
{
    bool is_all = wish->after.history == now->history;
    for (int part = 0; part < RK_PART_COUNT && is_all; part++) {
        uint32_t group, end = groups_of(events, part, &group);
        for (; listener->parts[part] && group < end; group++)
            is_all &= resume_group(events, listener, wish, group);
    }
    return is_all;
}

enum rk_status rk_events_listen(struct rk_events *events, struct rk_subscriber *listener,
                                const struct rk_event_wish *wish,
                                struct rk_event_start *out)
{
    rk_events_end(events, listener);
    catch_up(events); /* from here on it hears what comes */
    rk_events_now(events, out);
    if (out->history == 0 || rk_host_out_of_service(events->services->host) != NULL)
        return RK_EUNAVAILABLE;
    enum rk_status status = listen_for_wish(events, listener, wish);
    if (status != RK_OK || listener->name_count == 0) {
        rk_events_end(events, listener);
        return status;
    }
    rk_list_push_back(&events->listeners, &listener->link);
    out->is_gap = is_paused(events) || !resume(events, listener, wish, out);
    if (out->is_gap) doubt_end(listener);
    return RK_OK;
}
