#include "state/locks/parties.h"

enum {
    EDGES_MAX = 10000, /* of lock.graph */
    /* Each victim costs a search. After so many in one entry, the request that is in all of
     * the remaining cycles is the victim, whatever its priority. Since machine version 6.
     */
    VICTIMS_MAX = 16,
    BACKWARD_STEPS_MAX = 128, /* see may_be_in_a_cycle */
};

/* Called for each owner that a place waits for. is_any: one of them is enough (permits of
 * a semaphore); else all must go. False: no more of them are needed. */
typedef bool (*blocker_fn)(void *context, const struct rk_place *place,
                           struct rk_owner *blocker, bool is_any);

static bool each_holder(const struct rk_place *place, bool is_any, blocker_fn visit,
                        void *context)
{
    rk_list_each (link, &place->lock->holds) {
        struct rk_hold *hold = rk_hold_at(link);
        if (rk_owner_is_one(hold->grant->owner, place->wait->owner)) continue;
        if (!is_any && place->mode == RK_MODE_SHARED && hold->mode == RK_MODE_SHARED)
            continue;
        if (!visit(context, place, hold->grant->owner, is_any)) return false;
    }
    return true;
}

static const struct rk_place *exclusive_before(const struct rk_place *place)
{
    const struct rk_list *link = place->exclusive_link.prev;
    if (link == &place->lock->exclusive) return NULL;
    return RK_CONTAINER_CONST(link, struct rk_place, exclusive_link);
}

/* Edges of a place: to the nearest earlier requests that it cannot pass, which in turn
 * wait for those before them, and to holders if there is no such request that wants the
 * lock alone. Requests of the same owner do not count. */
static bool each_blocker(const struct rk_machine *machine, const struct rk_place *place,
                         blocker_fn visit, void *context)
{
    const struct rk_lock *lock = place->lock;
    bool is_semaphore = lock->limit != 0;
    if (!is_semaphore && place->mode == RK_MODE_SHARED) {
        const struct rk_place *earlier = rk_place_alone_before(place);
        while (machine->version >= 6 && earlier != NULL &&
               rk_owner_is_one(earlier->wait->owner, place->wait->owner))
            earlier = exclusive_before(earlier);
        if (earlier != NULL) return visit(context, place, earlier->wait->owner, false);
        return lock->exclusive_holds == 0 || each_holder(place, false, visit, context);
    }
    for (struct rk_list *link = place->link.prev; link != &lock->places;
         link = link->prev) {
        const struct rk_place *earlier = rk_place_at(link);
        bool is_alone = is_semaphore || earlier->mode == RK_MODE_EXCLUSIVE;
        if (rk_owner_is_one(earlier->wait->owner, place->wait->owner)) continue;
        if (!visit(context, place, earlier->wait->owner, false)) return false;
        if (is_alone) return true;
    }
    if (is_semaphore && lock->hold_count < lock->limit) return true;
    return each_holder(place, is_semaphore, visit, context);
}

/* Whether the place adds no edge to those of the same party's place just before it.
 * Skipping it keeps a search linear when one party has many requests in a queue. */
static bool repeats_previous(const struct rk_machine *machine, const struct rk_place *place)
{
    if (machine->version < 6 || place->link.prev == &place->lock->places) return false;
    const struct rk_place *previous = rk_place_at(place->link.prev);
    return previous->mode == place->mode &&
           rk_owner_is_one(previous->wait->owner, place->wait->owner);
}

static struct rk_wait *wait_at(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_wait, owner_link);
}

/* Visits the blockers of all that the owner's party waits for. */
static void each_blocker_of(const struct rk_machine *machine, struct rk_owner *first,
                            blocker_fn visit, void *context)
{
    for (const struct rk_owner *owner = first; owner != NULL; owner = rk_owner_next(owner))
        rk_list_each (link, &owner->waits) {
            struct rk_wait *wait = wait_at(link);
            for (uint32_t i = 0; i < wait->place_count; i++)
                if (!repeats_previous(machine, &wait->places[i]))
                    (void)each_blocker(machine, &wait->places[i], visit, context);
        }
}

/* A breadth-first search from `start` along waits. The first of each party stands for all.
 */
struct search {
    struct rk_owner *start;
    struct rk_owner *at;
    struct rk_owner *last;
    uint64_t mark;
    const struct rk_place *closing; /* where `parent` waits for start; NULL: no cycle */
    struct rk_owner *parent;
    bool has_any;    /* a semaphore was met */
    bool only_stuck; /* second pass: only through owners that are not live */
};

static bool found(void *context, const struct rk_place *place, struct rk_owner *blocker,
                  bool is_any)
{
    struct search *search = context;
    blocker = rk_owner_first(blocker);
    search->has_any |= is_any;
    if (search->only_stuck && blocker->is_live) return true;
    if (blocker == search->start) {
        if (search->closing != NULL) return true;
        search->closing = place;
        search->parent = search->at;
        return true;
    }
    if (blocker->mark == search->mark) return true;
    blocker->mark = search->mark;
    blocker->parent = search->at;
    blocker->via = place;
    blocker->next = NULL;
    search->last->next = blocker;
    search->last = blocker;
    return true;
}

static void search_from(struct rk_machine *machine, struct search *search,
                        struct rk_owner *start)
{
    bool only_stuck = search->only_stuck;
    start = rk_owner_first(start);
    *search = (struct search){.start = start, .at = start, .last = start};
    search->only_stuck = only_stuck;
    search->mark = ++machine->locks->mark;
    start->mark = search->mark;
    start->next = NULL;
    for (; search->at != NULL; search->at = search->at->next)
        each_blocker_of(machine, search->at, found, search);
}

struct liveness {
    bool is_live;     /* all that must go can go */
    uint64_t permits; /* held by other parties */
    uint64_t live_permits;
};

static bool weigh(void *context, const struct rk_place *place, struct rk_owner *blocker,
                  bool is_any)
{
    (void)place;
    struct liveness *liveness = context;
    blocker = rk_owner_first(blocker);
    if (is_any) {
        liveness->permits++;
        liveness->live_permits += blocker->is_live;
    } else if (!blocker->is_live) {
        liveness->is_live = false;
    }
    return true;
}

static bool place_is_live(const struct rk_machine *machine, const struct rk_place *place)
{
    struct liveness liveness = {.is_live = true};
    if (repeats_previous(machine, place)) return true;
    (void)each_blocker(machine, place, weigh, &liveness);
    if (!liveness.is_live || liveness.live_permits == liveness.permits)
        return liveness.is_live;
    if (machine->version < 6) return liveness.live_permits != 0;
    /* After a limit was lowered, one released permit may not be enough. */
    return place->lock->hold_count - liveness.live_permits < place->lock->limit;
}

static bool party_is_live(const struct rk_machine *machine, const struct rk_owner *first)
{
    for (const struct rk_owner *owner = first; owner != NULL; owner = rk_owner_next(owner))
        rk_list_each (link, &owner->waits)
            for (uint32_t i = 0; i < wait_at(link)->place_count; i++)
                if (!place_is_live(machine, &wait_at(link)->places[i])) return false;
    return true;
}

/* Where permits are waited for a cycle is no proof: live permit holders may be enough.
 * Stuck is who stays when everybody that can go on has gone (a knot, Holt 1972). The
 * search's list is reversed first, so that a long queue takes one pass, not one per waiter.
 */
static bool start_is_stuck(const struct rk_machine *machine, struct rk_owner *start)
{
    struct rk_owner *last = NULL;
    for (struct rk_owner *at = start, *next; at != NULL; at = next) {
        next = at->next;
        at->next = last;
        at->is_live = false;
        last = at;
    }
    bool has_changed = true;
    while (has_changed && !start->is_live) {
        has_changed = false;
        for (struct rk_owner *at = last; at != NULL; at = at->next) {
            if (at->is_live || !party_is_live(machine, at)) continue;
            at->is_live = has_changed = true;
        }
    }
    return !start->is_live;
}

/* Can somebody wait for this owner besides through the wait just made? Mostly not, and
 * then no cycle can go through it. */
static bool is_waited_for(const struct rk_owner *owner)
{
    rk_list_each (link, &owner->grants) {
        const struct rk_grant *grant =
            RK_CONTAINER_CONST(link, struct rk_grant, owner_link);
        for (uint32_t i = 0; i < grant->hold_count; i++)
            if (grant->holds[i].lock->place_count != 0) return true;
    }
    return false;
}

static bool may_close_a_cycle(const struct rk_wait *entering)
{
    struct rk_owner *owner = entering->owner;
    if (entering->is_upgrade || entering->owner_link.prev != &owner->waits) return true;
    for (owner = rk_owner_first(owner); owner != NULL; owner = rk_owner_next(owner))
        if (is_waited_for(owner) ||
            (owner != entering->owner && !rk_list_is_empty(&owner->waits)))
            return true;
    return false;
}

struct backward_search {
    const struct rk_owner *start;
    uint32_t steps_left;
};

static bool start_may_wait_for(struct backward_search *search, struct rk_owner *party);

/* Continues at the next request of another party in a queue. Later ones are behind that. */
static bool follow_queue(struct backward_search *search, const struct rk_owner *party,
                         const struct rk_lock *lock, struct rk_list *link)
{
    for (; link != &lock->places; link = link->next) {
        struct rk_owner *waiter = rk_place_at(link)->wait->owner;
        if (search->steps_left == 0) return true;
        search->steps_left--;
        if (!rk_owner_is_one(waiter, party))
            return rk_owner_is_one(waiter, search->start) ||
                   start_may_wait_for(search, waiter);
    }
    return false;
}

static bool start_may_wait_for(struct backward_search *search, struct rk_owner *party)
{
    for (struct rk_owner *owner = rk_owner_first(party); owner != NULL;
         owner = rk_owner_next(owner)) {
        rk_list_each (link, &owner->grants) {
            const struct rk_grant *grant = RK_CONTAINER(link, struct rk_grant, owner_link);
            for (uint32_t i = 0; i < grant->hold_count; i++) {
                const struct rk_lock *lock = grant->holds[i].lock;
                if (follow_queue(search, party, lock, lock->places.next)) return true;
            }
        }
        rk_list_each (link, &owner->waits)
            for (uint32_t i = 0; i < wait_at(link)->place_count; i++) {
                const struct rk_place *place = &wait_at(link)->places[i];
                if (follow_queue(search, party, place->lock, place->link.next)) return true;
            }
    }
    return false;
}

/* A request at the end of a long queue waits for many, but few wait for it. So this first
 * follows the waits backward for some steps, whatever their modes. False is certain. */
static bool may_be_in_a_cycle(struct rk_owner *owner)
{
    struct backward_search search = {owner, BACKWARD_STEPS_MAX};
    return start_may_wait_for(&search, owner);
}

/* Lowest priority, then youngest. */
static struct rk_wait *worse(struct rk_wait *a, struct rk_wait *b)
{
    if (a == NULL) return b;
    if (a->priority != b->priority) return a->priority < b->priority ? a : b;
    return a->object.id > b->object.id ? a : b;
}

/* Writes the first `most` edges of the cycle into the reply, beginning with that of start,
 * and gives its victim. */
static struct rk_wait *describe_cycle(const struct search *search, struct rk_apply *apply,
                                      uint32_t most, bool is_start_victim,
                                      struct rk_reply *reply)
{
    uint32_t count = 1;
    for (struct rk_owner *at = search->parent; at != search->start; at = at->parent)
        count++;
    reply->edge_count = count < most ? count : most;
    reply->edges =
        rk_arena_calloc(apply->arena, reply->edge_count, sizeof(struct rk_wait_edge));
    if (reply->edges == NULL) return NULL;
    struct rk_wait *victim = NULL;
    const struct rk_place *place = search->closing;
    const struct rk_owner *owner = search->parent;
    for (uint32_t i = count; i-- > 0; place = owner->via, owner = owner->parent) {
        victim = is_start_victim ? place->wait : worse(victim, place->wait);
        if (i > most) continue;
        struct rk_slice name = rk_arena_copy(apply->arena, place->wait->owner->name);
        if (i > 0) reply->edges[i - 1].by = name;
        if (i == most) continue;
        reply->edges[i].owner = name;
        reply->edges[i].resource = rk_arena_copy(apply->arena, rk_lock_name(place->lock));
    }
    if (count <= most) reply->edges[count - 1].by = reply->edges[0].owner;
    return victim;
}

static void print_cycle(struct rk_reply *reply, uint32_t edge_count,
                        const struct rk_wait_edge *edges)
{
    struct rk_buf text;
    rk_buf_init(&text);
    for (uint32_t i = 0; i < edge_count && text.size < sizeof(reply->text); i++) {
        rk_buf_append_slice(&text, edges[i].owner);
        rk_buf_append_string(&text, " -> ");
        rk_buf_append_slice(&text, edges[i].resource);
        rk_buf_append_string(&text, " -> ");
    }
    rk_buf_append_slice(&text, edges[0].owner);
    int size =
        text.size < sizeof(reply->text) ? (int)text.size : (int)sizeof(reply->text) - 1;
    (void)rk_refuse(reply, RK_ERROR(DEADLOCK), size, (const char *)text.data);
    rk_buf_fini(&text);
}

/* Ends one wait of a cycle through owner; *is_found: there was one. Settle after. */
static enum rk_status break_one(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_owner *owner, bool *is_found)
{
    struct search search = {.only_stuck = false};
    if (may_be_in_a_cycle(owner)) search_from(machine, &search, owner);
    *is_found = search.closing != NULL;
    if (*is_found && search.has_any) {
        *is_found = start_is_stuck(machine, search.start);
        search.only_stuck = true;
        if (*is_found) search_from(machine, &search, owner);
        /* It may be stuck behind a deadlock that a machine version before 6 missed. That
         * one lasts until one of its waits times out. */
        *is_found = *is_found && search.closing != NULL;
    }
    if (!*is_found) return RK_OK;
    struct rk_reply reply;
    memset(&reply, 0, sizeof(reply));
    reply.op = RK_OP_LOCK_ACQUIRE;
    bool is_limited = machine->version >= 6;
    struct rk_wait *victim =
        describe_cycle(&search, apply, is_limited ? RK_CYCLE_SHOWN_MAX : UINT32_MAX,
                       is_limited && apply->victims >= VICTIMS_MAX, &reply);
    if (victim == NULL) return RK_ENOMEM;
    apply->victims++;
    reply.is_bulk = victim->is_bulk;
    print_cycle(&reply, reply.edge_count, reply.edges);
    machine->locks->totals.deadlocks += rk_machine_is_counting(machine);
    return rk_wait_finish(machine, apply, victim, &reply);
}

enum rk_status rk_locks_break_cycles(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_wait *entering = machine->locks->entering;
    if (!may_close_a_cycle(entering)) return RK_OK;
    struct rk_owner *owner = entering->owner; /* referenced by the acquire under way */
    enum rk_status status = RK_OK;
    bool is_found = true;
    while (status == RK_OK && is_found && machine->locks->entering != NULL) {
        status = break_one(machine, apply, owner, &is_found);
        if (status == RK_OK && is_found) status = rk_locks_settle(machine, apply);
    }
    return status;
}

/* Every waiter waits behind the first, so a new deadlock goes through that one. */
enum rk_status rk_semaphore_break_cycles(struct rk_machine *machine, struct rk_apply *apply,
                                         const struct rk_lock *lock)
{
    enum rk_status status = RK_OK;
    bool is_found = true;
    while (status == RK_OK && is_found && lock->place_count != 0)
        status = break_one(machine, apply, rk_place_at(lock->places.next)->wait->owner,
                           &is_found);
    return status;
}

/* An owner of the same party that waits, or NULL. */
static struct rk_owner *waiter_of(struct rk_owner *owner)
{
    if (!rk_list_is_empty(&owner->waits)) return owner;
    owner = rk_owner_first(owner);
    while (owner != NULL && rk_list_is_empty(&owner->waits))
        owner = rk_owner_next(owner);
    return owner;
}

void rk_owner_suspect(struct rk_machine *machine, struct rk_owner *owner)
{
    if (machine->version < 6 || rk_list_is_linked(&owner->suspect_link) ||
        waiter_of(owner) == NULL)
        return;
    owner->references++;
    rk_list_push_back(&machine->locks->suspects, &owner->suspect_link);
}

enum rk_status rk_locks_check_suspect(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_owner *owner =
        RK_CONTAINER(machine->locks->suspects.next, struct rk_owner, suspect_link);
    bool is_found = false;
    enum rk_status status = break_one(machine, apply, owner, &is_found);
    if (is_found) return status;
    rk_list_remove(&owner->suspect_link);
    rk_owner_put(machine, owner);
    return status;
}

static bool count_edge(void *context, const struct rk_place *place,
                       struct rk_owner *blocker, bool is_any)
{
    (void)place;
    (void)blocker;
    (void)is_any;
    uint32_t *count = context;
    return ++*count < EDGES_MAX;
}

static bool add_edge(void *context, const struct rk_place *place, struct rk_owner *blocker,
                     bool is_any)
{
    (void)is_any;
    struct rk_reply *reply = context;
    /* A thread has one owner per lock. Naming the one that waits connects the edges. */
    const struct rk_owner *waiter = waiter_of(blocker);
    reply->edges[reply->edge_count++] =
        (struct rk_wait_edge){place->wait->owner->name, rk_lock_name(place->lock),
                              (waiter != NULL ? waiter : blocker)->name};
    return reply->edge_count < EDGES_MAX;
}

static void each_edge(const struct rk_machine *machine, blocker_fn visit, void *context)
{
    rk_list_each (link, &machine->locks->waits) {
        struct rk_wait *wait = RK_CONTAINER(link, struct rk_wait, link);
        for (uint32_t i = 0; i < wait->place_count; i++)
            if (!each_blocker(machine, &wait->places[i], visit, context)) return;
    }
}

enum rk_status rk_locks_query_graph(struct rk_machine *machine,
                                    const struct rk_request *request, uint64_t now,
                                    struct rk_arena *arena, struct rk_reply *reply)
{
    (void)request;
    (void)now;
    uint32_t count = 0;
    each_edge(machine, count_edge, &count);
    reply->edges = rk_arena_calloc(arena, count, sizeof(struct rk_wait_edge));
    if (reply->edges == NULL) return RK_ENOMEM;
    each_edge(machine, add_edge, reply);
    return RK_OK;
}
