#include "state/locks/locks.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "state/kernel/changes.h"
#include "state/locks/parties.h"

/* Logical bytes of the records, beside names. */
enum {
    LOCK_BYTES = 320,
    GRANT_BYTES = 256,
    HOLD_BYTES = 128,
    WAIT_BYTES = 320,
    PLACE_BYTES = 64
};

enum { NUMBER_SIZE = 8 }; /* of the number that a key begins with */

void rk_locks_init(struct rk_locks *locks)
{
    rk_map_init(&locks->by_name);
    rk_map_init(&locks->sessions);
    rk_map_init(&locks->holds);
    rk_map_init(&locks->by_fence);
    rk_map_init(&locks->owners);
    rk_map_init(&locks->owner_names);
    rk_map_init(&locks->parties);
    rk_list_init(&locks->dirty);
    rk_list_init(&locks->suspects);
    rk_list_init(&locks->waits);
    rk_ranks_init(&locks->by_waiters);
    rk_list_init(&locks->abandoned);
}

void rk_locks_fini(struct rk_locks *locks)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &locks->owners, &cursor) {
        rk_map_remove(&locks->owners, node);
        rk_free(RK_CONTAINER(node, struct rk_owner, node));
    }
    rk_map_each (node, &locks->owner_names, &cursor) {
        rk_map_remove(&locks->owner_names, node);
        rk_free(RK_CONTAINER(node, struct rk_owner_name, node));
    }
    rk_map_fini(&locks->owner_names);
    rk_map_fini(&locks->by_name);
    rk_map_fini(&locks->sessions);
    rk_map_fini(&locks->holds);
    rk_map_fini(&locks->by_fence);
    rk_map_fini(&locks->owners);
    rk_parties_free(locks);
}

struct rk_lock *rk_lock_find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->locks->by_name, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_lock, node) : NULL;
}

struct rk_lock *rk_lock_enter(struct rk_machine *machine, struct rk_slice name, uint64_t id)
{
    struct rk_lock *lock = rk_calloc(1, sizeof(*lock) + name.size);
    if (lock == NULL) return NULL;
    rk_list_init(&lock->holds);
    rk_list_init(&lock->places);
    rk_list_init(&lock->exclusive);
    memcpy(lock->name, name.data, name.size);
    lock->node.key = lock->order.name = rk_slice_of(lock->name, name.size);
    if (rk_map_insert(&machine->locks->by_name, &lock->node) != RK_OK) {
        rk_free(lock);
        return NULL;
    }
    if (rk_object_enter(machine, &lock->object, RK_OBJECT_LOCK, id) != RK_OK) {
        rk_map_remove(&machine->locks->by_name, &lock->node);
        rk_free(lock);
        return NULL;
    }
    rk_names_insert(&machine->locks->names, &lock->order);
    rk_object_count(machine, &lock->object, LOCK_BYTES + (uint32_t)name.size);
    return lock;
}

struct rk_lock *rk_lock_take(struct rk_machine *machine, struct rk_slice name)
{
    struct rk_lock *lock = rk_lock_find(machine, name);
    if (lock != NULL) return lock;
    lock = rk_lock_enter(machine, name, 0);
    if (lock != NULL) rk_lock_mark(machine, lock);
    return lock;
}

bool rk_lock_is_idle(const struct rk_lock *lock)
{
    return lock->hold_count == 0 && lock->place_count == 0 && !lock->is_closed;
}

void rk_lock_mark(struct rk_machine *machine, struct rk_lock *lock)
{
    rk_changes_note(machine, &lock->object); /* who holds it or waits */
    if (!rk_list_is_linked(&lock->dirty))
        rk_list_push_back(&machine->locks->dirty, &lock->dirty);
}

void rk_lock_remove(struct rk_machine *machine, struct rk_lock *lock)
{
    RK_ASSERT(rk_lock_is_idle(lock));
    rk_list_remove(&lock->dirty);
    rk_list_remove(&lock->abandoned_link);
    rk_names_remove(&machine->locks->names, &lock->order);
    rk_map_remove(&machine->locks->by_name, &lock->node);
    rk_object_leave(machine, &lock->object);
    rk_free(lock);
}

static void write_key(uint8_t *key, uint64_t number, struct rk_slice name)
{
    rk_put_u64(key, number);
    memcpy(key + NUMBER_SIZE, name.data, name.size);
}

static struct rk_owner_name *name_find(const struct rk_locks *locks, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&locks->owner_names, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_owner_name, node) : NULL;
}

/* Finds or makes it and takes a reference. NULL: no memory. */
static struct rk_owner_name *name_take(struct rk_locks *locks, struct rk_slice name)
{
    struct rk_owner_name *shared = name_find(locks, name);
    if (shared == NULL) {
        shared = rk_calloc(1, sizeof(*shared) + name.size);
        if (shared == NULL) return NULL;
        memcpy(shared->bytes, name.data, name.size);
        shared->node.key = rk_slice_of(shared->bytes, name.size);
        if (rk_map_insert(&locks->owner_names, &shared->node) != RK_OK) {
            rk_free(shared);
            return NULL;
        }
    }
    shared->references++;
    return shared;
}

static void name_put(struct rk_locks *locks, struct rk_owner_name *shared)
{
    if (shared == NULL || --shared->references != 0) return;
    rk_map_remove(&locks->owner_names, &shared->node);
    rk_free(shared);
}

struct rk_owner *rk_owner_take(struct rk_machine *machine, struct rk_session *session,
                               uint64_t scope, struct rk_slice name)
{
    enum { HEAD_SIZE = 2 * NUMBER_SIZE };
    uint8_t key[HEAD_SIZE + RK_NAME_MAX];
    RK_ASSERT(name.size != 0 && name.size <= RK_NAME_MAX);
    rk_put_u64(key, session != NULL ? session->object.id : 0);
    write_key(key + NUMBER_SIZE, scope, name);
    struct rk_slice slice = rk_slice_of(key, HEAD_SIZE + name.size);
    struct rk_map_node *node = rk_map_find(&machine->locks->owners, slice);
    struct rk_owner *owner;
    if (node != NULL) {
        owner = RK_CONTAINER(node, struct rk_owner, node);
        owner->references++;
        return owner;
    }
    owner = rk_calloc(1, sizeof(*owner) + slice.size);
    if (owner == NULL) return NULL;
    memcpy(owner->key, key, slice.size);
    owner->node.key = rk_slice_of(owner->key, slice.size);
    owner->name = rk_slice_of(owner->key + HEAD_SIZE, name.size);
    owner->scope = scope;
    owner->session = session;
    owner->references = 1;
    rk_list_init(&owner->grants);
    rk_list_init(&owner->waits);
    if (rk_map_insert(&machine->locks->owners, &owner->node) != RK_OK) {
        rk_free(owner);
        return NULL;
    }
    owner->shared_name = name_take(machine->locks, name);
    if (owner->shared_name == NULL || rk_party_join(machine, owner) != RK_OK) {
        rk_owner_put(machine, owner);
        return NULL;
    }
    return owner;
}

void rk_owner_put(struct rk_machine *machine, struct rk_owner *owner)
{
    RK_ASSERT(owner->references != 0);
    if (--owner->references != 0) return;
    rk_party_leave(machine, owner);
    name_put(machine->locks, owner->shared_name);
    rk_map_remove(&machine->locks->owners, &owner->node);
    rk_free(owner);
}

static struct rk_slice hold_key(uint8_t key[2 * NUMBER_SIZE], const struct rk_lock *lock,
                                const struct rk_owner_name *name)
{
    rk_put_u64(key, lock->object.id);
    rk_put_u64(key + NUMBER_SIZE, (uintptr_t)name);
    return rk_slice_of(key, 2 * (size_t)NUMBER_SIZE);
}

static struct rk_hold *hold_find(const struct rk_machine *machine,
                                 const struct rk_lock *lock,
                                 const struct rk_owner_name *name)
{
    uint8_t key[2 * NUMBER_SIZE];
    struct rk_map_node *node =
        rk_map_find(&machine->locks->holds, hold_key(key, lock, name));
    return node != NULL ? RK_CONTAINER(node, struct rk_hold, node) : NULL;
}

struct rk_hold *rk_hold_first(const struct rk_machine *machine, const struct rk_lock *lock,
                              struct rk_slice owner)
{
    if (owner.size == 0) return NULL;
    const struct rk_owner_name *name = name_find(machine->locks, owner);
    return name != NULL ? hold_find(machine, lock, name) : NULL;
}

struct rk_hold *rk_hold_of(const struct rk_machine *machine, const struct rk_lock *lock,
                           const struct rk_owner *owner)
{
    if (rk_list_is_empty(&owner->grants)) return NULL;
    struct rk_hold *hold = hold_find(machine, lock, owner->shared_name);
    while (hold != NULL && hold->grant->owner != owner)
        hold = hold->next;
    return hold;
}

/* Into the map, or behind the one of the same name that is there. */
static enum rk_status index_hold(struct rk_machine *machine, struct rk_hold *hold)
{
    const struct rk_owner_name *name = hold->grant->owner->shared_name;
    struct rk_hold *first = hold_find(machine, hold->lock, name);
    hold->node.key = hold_key(hold->key, hold->lock, name);
    if (first == NULL) return rk_map_insert(&machine->locks->holds, &hold->node);
    hold->previous = first;
    hold->next = first->next;
    if (first->next != NULL) first->next->previous = hold;
    first->next = hold;
    return RK_OK;
}

static void unindex_hold(struct rk_machine *machine, struct rk_hold *hold)
{
    struct rk_hold *next = hold->next;
    if (next != NULL) next->previous = hold->previous;
    if (hold->previous != NULL) {
        hold->previous->next = next;
        return;
    }
    rk_map_remove(&machine->locks->holds, &hold->node);
    if (next == NULL) return;
    enum rk_status status = rk_map_insert(&machine->locks->holds, &next->node);
    RK_ASSERT(status == RK_OK); /* in the place just left: the map does not grow */
}

void rk_hold_reindex(struct rk_machine *machine, struct rk_hold *hold)
{
    unindex_hold(machine, hold);
    enum rk_status status = index_hold(machine, hold);
    RK_ASSERT(status == RK_OK); /* the map does not grow */
}

static void link_hold(struct rk_hold *hold)
{
    rk_list_push_back(&hold->lock->holds, &hold->link);
    hold->lock->hold_count++;
    if (hold->mode == RK_MODE_EXCLUSIVE) hold->lock->exclusive_holds++;
}

struct rk_grant *rk_grant_enter(struct rk_machine *machine, struct rk_owner *owner,
                                const struct rk_want *wants, uint32_t want_count,
                                uint64_t id)
{
    struct rk_grant *grant =
        rk_calloc(1, sizeof(*grant) + want_count * sizeof(struct rk_hold));
    if (grant == NULL) return NULL;
    if (rk_object_enter(machine, &grant->object, RK_OBJECT_GRANT, id) != RK_OK) {
        rk_free(grant);
        return NULL;
    }
    grant->owner = owner;
    owner->references++;
    rk_list_push_back(&owner->grants, &grant->owner_link);
    if (owner->session != NULL) {
        rk_list_push_back(&owner->session->grants, &grant->session_link);
        owner->session->grant_count++;
    }
    for (uint32_t i = 0; i < want_count; i++) {
        struct rk_hold *hold = &grant->holds[i];
        hold->grant = grant;
        hold->lock = wants[i].lock;
        hold->mode = wants[i].mode;
        link_hold(hold);
        grant->hold_count++;
        if (index_hold(machine, hold) != RK_OK) return NULL;
    }
    rk_object_count(machine, &grant->object,
                    GRANT_BYTES + want_count * HOLD_BYTES + (uint32_t)owner->name.size);
    machine->locks->totals.held++;
    return grant;
}

static void unindex_fence(struct rk_machine *machine, struct rk_grant *grant)
{
    if (grant->by_fence.key.size == 0) return;
    rk_map_remove(&machine->locks->by_fence, &grant->by_fence);
    grant->by_fence.key = RK_SLICE_EMPTY;
}

enum rk_status rk_grant_set_fence(struct rk_machine *machine, struct rk_grant *grant,
                                  uint64_t fence)
{
    unindex_fence(machine, grant);
    grant->former_fence = grant->fence;
    grant->fence = fence;
    rk_put_u64(grant->fence_key, fence);
    grant->by_fence.key = rk_slice_of(grant->fence_key, sizeof(grant->fence_key));
    enum rk_status status = rk_map_insert(&machine->locks->by_fence, &grant->by_fence);
    if (status != RK_OK) grant->by_fence.key = RK_SLICE_EMPTY;
    return status == RK_ENOMEM ? status : RK_OK;
}

struct rk_grant *rk_grant_find(const struct rk_machine *machine, uint64_t fence)
{
    uint8_t key[8];
    rk_put_u64(key, fence);
    struct rk_map_node *node =
        rk_map_find(&machine->locks->by_fence, rk_slice_of(key, sizeof(key)));
    return node != NULL ? RK_CONTAINER(node, struct rk_grant, by_fence) : NULL;
}

bool rk_machine_holds(const struct rk_machine *machine, uint64_t fence)
{
    const struct rk_grant *grant = rk_grant_find(machine, fence);
    return grant != NULL && !rk_grant_is_void(grant);
}

enum rk_status rk_grant_remove(struct rk_machine *machine, struct rk_grant *grant)
{
    enum rk_status status = rk_object_touch(machine, &grant->object);
    if (status != RK_OK) return status;
    for (uint32_t i = 0; i < grant->hold_count; i++) {
        struct rk_hold *hold = &grant->holds[i];
        unindex_hold(machine, hold);
        rk_list_remove(&hold->link);
        hold->lock->hold_count--;
        if (hold->mode == RK_MODE_EXCLUSIVE) hold->lock->exclusive_holds--;
        rk_lock_mark(machine, hold->lock);
    }
    unindex_fence(machine, grant);
    machine->locks->totals.held--;
    rk_list_remove(&grant->owner_link);
    if (grant->owner->session != NULL) {
        rk_list_remove(&grant->session_link);
        grant->owner->session->grant_count--;
    }
    rk_object_leave(machine, &grant->object);
    rk_owner_put(machine, grant->owner);
    rk_free(grant);
    return RK_OK;
}

static void lock_rank(struct rk_machine *machine, struct rk_lock *lock)
{
    rk_ranks_put(&machine->locks->by_waiters, &lock->by_waiters, lock->place_count);
}

static void link_place(struct rk_place *place)
{
    struct rk_lock *lock = place->lock;
    bool is_exclusive = place->mode == RK_MODE_EXCLUSIVE;
    if (place->wait->is_upgrade) {
        rk_list_push_front(&lock->places, &place->link);
        rk_list_push_front(&lock->exclusive, &place->exclusive_link);
    } else {
        place->order = place->wait->object.id;
        rk_list_push_back(&lock->places, &place->link);
        if (is_exclusive) rk_list_push_back(&lock->exclusive, &place->exclusive_link);
    }
    lock->place_count++;
}

struct rk_wait *rk_wait_enter(struct rk_machine *machine, struct rk_owner *owner,
                              const struct rk_want *wants, uint32_t want_count,
                              const struct rk_wait *pattern, uint64_t id)
{
    size_t places_size = want_count * sizeof(struct rk_place);
    size_t client_size = pattern->client.size;
    struct rk_wait *wait = rk_calloc(1, sizeof(*wait) + places_size + client_size);
    if (wait == NULL) return NULL;
    *wait = *pattern;
    uint8_t *client = (uint8_t *)&wait->places[want_count];
    memcpy(client, pattern->client.data, client_size);
    wait->client = rk_slice_of(client, client_size);
    if (rk_object_enter(machine, &wait->object, RK_OBJECT_WAIT, id) != RK_OK) {
        rk_free(wait);
        return NULL;
    }
    wait->owner = owner;
    owner->references++;
    rk_list_push_back(&machine->locks->waits, &wait->link);
    rk_list_push_back(&owner->waits, &wait->owner_link);
    if (owner->session != NULL) {
        rk_list_push_back(&owner->session->waits, &wait->session_link);
        owner->session->wait_count++;
    }
    wait->place_count = want_count;
    for (uint32_t i = 0; i < want_count; i++) {
        struct rk_place *place = &wait->places[i];
        *place =
            (struct rk_place){.wait = wait, .lock = wants[i].lock, .mode = wants[i].mode};
        link_place(place);
        lock_rank(machine, place->lock);
        rk_changes_note(machine, &place->lock->object);
    }
    machine->locks->totals.waiting++;
    rk_object_count(machine, &wait->object,
                    WAIT_BYTES + want_count * PLACE_BYTES +
                        (uint32_t)(owner->name.size + client_size));
    return wait;
}

static struct rk_place *alone_at(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_place, exclusive_link);
}

const struct rk_place *rk_place_alone_before(const struct rk_place *place)
{
    struct rk_lock *lock = place->lock;
    struct rk_list *end = &lock->exclusive;
    struct rk_list *link = lock->finger != NULL ? lock->finger : end->prev;
    while (link != end && link->next != end && alone_at(link->next)->order < place->order)
        link = link->next;
    while (link != end && alone_at(link)->order >= place->order)
        link = link->prev;
    lock->finger = link != end ? link : NULL;
    while (link != end && alone_at(link)->wait->owner == place->wait->owner)
        link = link->prev;
    return link != end ? alone_at(link) : NULL;
}

enum rk_status rk_wait_remove(struct rk_machine *machine, struct rk_wait *wait)
{
    enum rk_status status = rk_object_touch(machine, &wait->object);
    if (status != RK_OK) return status;
    for (uint32_t i = 0; i < wait->place_count; i++) {
        struct rk_place *place = &wait->places[i];
        rk_list_remove(&place->link);
        rk_list_remove(&place->exclusive_link);
        if (place->lock->finger == &place->exclusive_link) place->lock->finger = NULL;
        place->lock->place_count--;
        lock_rank(machine, place->lock);
        rk_lock_mark(machine, place->lock);
    }
    machine->locks->totals.waiting--;
    if (machine->locks->looked == &wait->link) machine->locks->looked = wait->link.prev;
    rk_list_remove(&wait->link);
    rk_list_remove(&wait->owner_link);
    if (wait->owner->session != NULL) {
        rk_list_remove(&wait->session_link);
        wait->owner->session->wait_count--;
    }
    rk_object_leave(machine, &wait->object);
    rk_owner_put(machine, wait->owner);
    rk_free(wait);
    return RK_OK;
}
