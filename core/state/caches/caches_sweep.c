/* An invalidation by prefix of a cache with very many entries: those that it means are gone
 * at once for everybody, and are looked for and removed in steps. Who asked is answered at
 * the end, with how many there were.
 *
 * From machine version 21 on, the first such invalidation also builds the cache's index,
 * and later ones walk only the keys with their prefix. */
#include "base/alloc.h"
#include "base/assert.h"
#include "base/containers/blob.h"
#include "state/caches/caches.h"
#include "state/idempotency/dedup.h"

enum {
    SLICE_COST = 1024, /* of one entry of the log; a look costs 1, */
    REMOVAL_COST = 4,  /* and that much more who goes */
    SWEEP_BYTES = 256  /* logical, beside its texts */
};

/* How a sweep finds its entries; stored in records. */
enum walk { BY_QUEUE = 0, BY_QUEUE_INDEXING = 1, BY_KEY = 2 };

struct sweep {
    struct rk_object object; /* first */
    struct rk_list link;     /* in cache->sweeps */
    struct rk_cache *cache;
    uint64_t index; /* of the invalidation: what was written later stays */
    uint64_t count; /* of entries that it removed */
    uint64_t seq;   /* whom to answer, with client; 0: nobody */
    uint64_t order; /* up to it `queue` was looked through */
    uint8_t queue;  /* enum rk_cache_queue */
    uint8_t walk;   /* enum walk */
    uint8_t *after; /* BY_KEY: the last key of the last step, as an owned blob; or NULL */
    size_t after_size;

    /* Derived: the last entry that was looked at, or the queue itself; NULL: not known. */
    struct rk_list *at;
    size_t client_size, prefix_size;
    uint8_t text[]; /* client, prefix */
};
_Static_assert(sizeof(struct sweep) <= SWEEP_BYTES, "logical bytes follow memory");

static struct rk_slice client_of(const struct sweep *sweep)
{
    return rk_slice_of(sweep->text, sweep->client_size);
}

static struct rk_slice prefix_of(const struct sweep *sweep)
{
    return rk_slice_of(sweep->text + sweep->client_size, sweep->prefix_size);
}

static struct sweep *of_link(struct rk_list *link)
{
    return RK_CONTAINER(link, struct sweep, link);
}

static bool is_meant(const struct sweep *sweep, const struct rk_entry *entry)
{
    return entry->version < sweep->index &&
           rk_slice_has_prefix(rk_entry_key(entry), prefix_of(sweep));
}

bool rk_entry_is_swept(const struct rk_entry *entry)
{
    rk_list_each (link, &entry->cache->sweeps)
        if (is_meant(of_link(link), entry)) return true;
    return false;
}

void rk_cache_sweeps_unlink(struct rk_cache *cache, const struct rk_entry *entry)
{
    rk_list_each (link, &cache->sweeps)
        if (of_link(link)->at == &entry->queue_link)
            of_link(link)->at = entry->queue_link.prev;
}

void rk_cache_sweeps_relink(struct rk_entry *to, const struct rk_entry *from)
{
    rk_list_each (link, &to->cache->sweeps)
        if (of_link(link)->at == &from->queue_link) of_link(link)->at = &to->queue_link;
}

enum rk_status rk_cache_sweeps_count(struct rk_machine *machine, struct rk_cache *cache,
                                     const struct rk_entry *entry, uint64_t now)
{
    rk_list_each (link, &cache->sweeps) {
        struct sweep *sweep = of_link(link);
        if (!is_meant(sweep, entry)) continue;
        enum rk_status status = rk_object_touch(machine, &sweep->object);
        if (status == RK_OK && !rk_entry_is_expired(entry, now)) sweep->count++;
        return status;
    }
    return RK_OK;
}

static void count(struct rk_machine *machine, struct sweep *sweep)
{
    rk_object_count(machine, &sweep->object,
                    (uint32_t)(SWEEP_BYTES + sweep->client_size + sweep->prefix_size +
                               sweep->after_size));
}

static enum rk_status sweep_new(struct rk_machine *machine, struct rk_cache *cache,
                                struct rk_slice client, struct rk_slice prefix, uint64_t id,
                                struct sweep **out)
{
    struct sweep *sweep = rk_calloc(1, sizeof(*sweep) + client.size + prefix.size);
    if (sweep == NULL) return RK_ENOMEM;
    enum rk_status status = rk_object_enter(machine, &sweep->object, RK_OBJECT_SWEEP, id);
    if (status != RK_OK) {
        rk_free(sweep);
        return status;
    }
    if (client.size != 0) memcpy(sweep->text, client.data, client.size);
    memcpy(sweep->text + client.size, prefix.data, prefix.size);
    sweep->client_size = client.size;
    sweep->prefix_size = prefix.size;
    sweep->cache = cache;
    rk_list_push_back(&cache->sweeps, &sweep->link);
    count(machine, sweep);
    *out = sweep;
    return RK_OK;
}

static void sweep_free(struct rk_object *object)
{
    struct sweep *sweep = RK_CONTAINER(object, struct sweep, object);
    if (sweep->after != NULL) rk_blob_leave(sweep->after);
    rk_free(sweep);
}

static enum rk_status after_set(struct rk_machine *machine, struct sweep *sweep,
                                struct rk_slice key)
{
    uint8_t *copy = rk_blob_new(key);
    if (copy == NULL) return RK_ENOMEM;
    if (sweep->after != NULL) rk_blob_leave(sweep->after);
    sweep->after = copy;
    sweep->after_size = key.size;
    count(machine, sweep);
    return RK_OK;
}

static bool fits_one_step(const struct rk_machine *machine, const struct rk_cache *cache,
                          struct rk_slice prefix)
{
    struct rk_names_walk walk;
    rk_names_walk_begin(&walk, &cache->index, prefix, RK_SLICE_EMPTY);
    for (uint32_t cost = 0; cost <= rk_machine_step(machine, SLICE_COST);
         cost += 1 + REMOVAL_COST)
        if (rk_names_walk_next(&walk) == NULL) return true;
    return false;
}

static enum rk_status remove_now(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_cache *cache)
{
    enum rk_status status = RK_OK;
    while (status == RK_OK) {
        struct rk_entry *entry =
            rk_cache_index_next(cache, apply->request->prefix, RK_SLICE_EMPTY);
        if (entry == NULL) break;
        if (!rk_entry_is_gone(entry, apply->now)) apply->reply->count++;
        status = rk_entry_invalidate(machine, apply, entry, 0);
    }
    return status;
}

enum rk_status rk_cache_sweep(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_cache *cache)
{
    struct sweep *sweep;
    bool has_index = cache->indexing == RK_INDEXING_COMPLETE;
    if (has_index && fits_one_step(machine, cache, apply->request->prefix))
        return remove_now(machine, apply, cache);
    enum rk_status status = sweep_new(machine, cache, apply->command->client,
                                      apply->request->prefix, 0, &sweep);
    if (status != RK_OK) return status;
    if (has_index) {
        sweep->walk = BY_KEY;
    } else if (machine->version >= RK_KEY_INDEX_VERSION) {
        sweep->walk = BY_QUEUE_INDEXING;
        cache->indexing = RK_INDEXING_PARTIAL;
    }
    sweep->index = apply->index;
    sweep->seq = apply->command->seq;
    sweep->at = &cache->queues[RK_CACHE_SMALL];
    apply->is_pending = true;
    apply->wait = &sweep->object;
    rk_timer_start(machine, &sweep->object, apply->now, 0);
    return RK_OK;
}

static enum rk_status answer(struct rk_machine *machine, struct rk_apply *apply,
                             struct sweep *sweep, struct rk_reply *reply)
{
    if (sweep->client_size == 0) return RK_OK;
    enum rk_status status =
        rk_answer_pending(machine, apply, client_of(sweep), sweep->seq, reply);
    memmove(sweep->text, sweep->text + sweep->client_size, sweep->prefix_size);
    sweep->client_size = 0;
    sweep->seq = 0;
    count(machine, sweep);
    return status;
}

static enum rk_status finish(struct rk_machine *machine, struct rk_apply *apply,
                             struct sweep *sweep)
{
    struct rk_reply reply = {
        .op = RK_OP_CACHE_INVALIDATE, .ok = true, .count = sweep->count};
    enum rk_status status = answer(machine, apply, sweep, &reply);
    rk_list_remove(&sweep->link);
    rk_object_leave(machine, &sweep->object);
    sweep_free(&sweep->object);
    return status;
}

enum rk_status rk_cache_sweeps_end(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_cache *cache)
{
    enum rk_status status = RK_OK;
    while (status == RK_OK && !rk_list_is_empty(&cache->sweeps)) {
        struct sweep *sweep = of_link(rk_list_first(&cache->sweeps));
        status = rk_object_touch(machine, &sweep->object);
        if (status == RK_OK) status = finish(machine, apply, sweep);
    }
    return status;
}

/* After a restore. */
static struct rk_list *place_of(const struct sweep *sweep)
{
    struct rk_list *queue = &sweep->cache->queues[sweep->queue], *at = queue;
    while (at->next != queue &&
           RK_CONTAINER(at->next, struct rk_entry, queue_link)->order <= sweep->order)
        at = at->next;
    return at;
}

/* The next entry to look at, or NULL. */
static struct rk_entry *step(struct sweep *sweep)
{
    if (sweep->at == NULL) sweep->at = place_of(sweep);
    while (sweep->at->next == &sweep->cache->queues[sweep->queue]) {
        if (sweep->queue == RK_CACHE_QUEUES - 1) return NULL;
        sweep->order = 0;
        sweep->at = &sweep->cache->queues[++sweep->queue];
    }
    sweep->at = sweep->at->next;
    struct rk_entry *entry = RK_CONTAINER(sweep->at, struct rk_entry, queue_link);
    sweep->order = entry->order;
    return entry;
}

static enum rk_status run_by_key(struct rk_machine *machine, struct rk_apply *apply,
                                 struct sweep *sweep, uint64_t most)
{
    uint8_t last[RK_NAME_MAX];
    struct rk_slice after = rk_slice_of(sweep->after, sweep->after_size);
    enum rk_status status = RK_OK;
    for (uint64_t cost = 0; status == RK_OK && cost < most; cost += 1 + REMOVAL_COST) {
        struct rk_entry *entry = rk_cache_index_next(sweep->cache, prefix_of(sweep), after);
        if (entry == NULL) return finish(machine, apply, sweep);
        size_t size = rk_entry_key(entry).size;
        RK_ASSERT(size <= sizeof(last));
        after = rk_slice_of(memcpy(last, entry->key, size), size);
        if (is_meant(sweep, entry)) status = rk_entry_invalidate(machine, apply, entry, 0);
    }
    rk_timer_start(machine, &sweep->object, apply->now, 0);
    return status == RK_OK ? after_set(machine, sweep, after) : status;
}

static enum rk_status run_by_queue(struct rk_machine *machine, struct rk_apply *apply,
                                   struct sweep *sweep, uint64_t most)
{
    enum rk_status status = RK_OK;
    for (uint64_t cost = 0; status == RK_OK && cost < most; cost++) {
        struct rk_entry *entry = step(sweep);
        if (entry == NULL) {
            /* An entry only moves toward the end, and a new one is added when it is put. */
            if (sweep->walk == BY_QUEUE_INDEXING)
                sweep->cache->indexing = RK_INDEXING_COMPLETE;
            return finish(machine, apply, sweep);
        }
        if (is_meant(sweep, entry)) {
            cost += REMOVAL_COST;
            status = rk_entry_invalidate(machine, apply, entry, 0);
        } else {
            status = rk_cache_index_add(entry);
        }
    }
    rk_timer_start(machine, &sweep->object, apply->now, 0);
    return status;
}

static enum rk_status run(struct rk_machine *machine, struct rk_apply *apply,
                          struct sweep *sweep, uint64_t most)
{
    enum rk_status status = rk_object_touch(machine, &sweep->cache->object);
    if (status != RK_OK) return status;
    bool has_index = sweep->cache->indexing == RK_INDEXING_COMPLETE;
    if (sweep->walk == BY_QUEUE_INDEXING && has_index) sweep->walk = BY_KEY;
    return sweep->walk == BY_KEY ? run_by_key(machine, apply, sweep, most)
                                 : run_by_queue(machine, apply, sweep, most);
}

static enum rk_status sweep_due(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_object *object)
{
    return run(machine, apply, RK_CONTAINER(object, struct sweep, object),
               rk_machine_step(machine, SLICE_COST));
}

enum rk_status rk_caches_retire(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_map_cursor cursor;
    enum rk_status status = RK_OK;
    rk_map_each (node, &machine->caches->by_name, &cursor) {
        struct rk_cache *cache = RK_CONTAINER(node, struct rk_cache, node);
        while (status == RK_OK && !rk_list_is_empty(&cache->sweeps)) {
            struct sweep *sweep = of_link(rk_list_first(&cache->sweeps));
            status = rk_object_touch(machine, &sweep->object);
            if (status == RK_OK) status = run(machine, apply, sweep, UINT64_MAX);
        }
    }
    return status;
}

/* Nobody waits any more; what was invalidated goes all the same. */
static enum rk_status sweep_cancel(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_object *object)
{
    struct sweep *sweep = RK_CONTAINER(object, struct sweep, object);
    struct rk_reply reply = {.op = RK_OP_CACHE_INVALIDATE};
    (void)rk_refuse(&reply, RK_ERROR(SWEEP_DETACHED));
    reply.outcome = RK_OUTCOME_UNKNOWN;
    enum rk_status status = rk_object_touch(machine, object);
    return status == RK_OK ? answer(machine, apply, sweep, &reply) : status;
}

/* --- records */

static void sweep_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    (void)machine;
    const struct sweep *sweep = RK_CONTAINER_CONST(object, struct sweep, object);
    rk_buf_varint(out, sweep->cache->object.id);
    rk_buf_varint(out, sweep->index);
    rk_buf_varint(out, sweep->count);
    rk_buf_varint(out, sweep->order);
    rk_buf_u8(out, sweep->queue);
    rk_buf_varint(out, sweep->seq);
    rk_buf_blob(out, client_of(sweep));
    rk_buf_blob(out, prefix_of(sweep));
    if (sweep->walk == BY_QUEUE) return;
    rk_buf_u8(out, sweep->walk);
    rk_buf_blob(out, rk_slice_of(sweep->after, sweep->after_size));
}

static enum rk_status sweep_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    struct rk_object *cache =
        rk_object_find(machine, RK_OBJECT_CACHE, rk_read_varint(body));
    uint64_t index = rk_read_varint(body), count = rk_read_varint(body);
    uint64_t order = rk_read_varint(body);
    uint8_t queue = rk_read_u8(body);
    uint64_t seq = rk_read_varint(body);
    struct rk_slice client = rk_read_blob(body), prefix = rk_read_blob(body);
    bool has_walk = rk_reader_left(body) != 0; /* since machine version 21 */
    uint8_t walk = has_walk ? rk_read_u8(body) : BY_QUEUE;
    struct rk_slice after = has_walk ? rk_read_blob(body) : RK_SLICE_EMPTY;
    enum rk_status status = rk_reader_check(body, true);
    if (status != RK_OK) return status;
    if (cache == NULL || queue >= RK_CACHE_QUEUES || client.size > RK_CLIENT_NAME_MAX ||
        prefix.size == 0 || prefix.size > RK_NAME_MAX || (seq == 0) != (client.size == 0))
        return RK_EPROTO;
    struct rk_cache *owner = RK_CONTAINER(cache, struct rk_cache, object);
    uint8_t needed = walk == BY_KEY              ? RK_INDEXING_COMPLETE
                     : walk == BY_QUEUE_INDEXING ? RK_INDEXING_PARTIAL
                                                 : RK_INDEXING_NONE;
    if (walk > BY_KEY || has_walk != (walk != BY_QUEUE) || owner->indexing < needed ||
        after.size > RK_NAME_MAX)
        return RK_EPROTO;
    struct sweep *sweep;
    status = sweep_new(machine, owner, client, prefix, id, &sweep);
    if (status != RK_OK) return status;
    sweep->index = index;
    sweep->count = count;
    sweep->order = order;
    sweep->queue = queue;
    sweep->seq = seq;
    sweep->walk = walk;
    *out = &sweep->object;
    return after.size != 0 ? after_set(machine, sweep, after) : RK_OK;
}

const struct rk_object_class rk_sweep_classes[] = {
    {RK_OBJECT_SWEEP, "sweep", sweep_encode, sweep_restore, .due = sweep_due,
     .cancel = sweep_cancel, .free = sweep_free},
    {0},
};
