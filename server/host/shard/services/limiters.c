#include "host/shard/services/limiters.h"

#include "api/request.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"

enum { OVERHEAD_SIZE = 32 }; /* of an allocation, and of its places in a map and a heap */

/* The memory of one access token. */
struct owner {
    struct rk_map_node node;
    uint64_t id;
    uint64_t bytes, receipt_bytes;
    struct rk_list clients; /* least recently used first */
};

struct limiter {
    struct rk_map_node node;
    struct rk_heap_node expiry;
    struct owner *owner;
    struct rk_limit_bucket bucket;
    uint64_t check_ms; /* heap key, at most full_ms: a take need not reorder the heap */
    uint8_t name[];
};

/* The map key of a limiter: its name, and one byte for its place among those of the name.
 */
struct key {
    uint8_t bytes[RK_NAME_MAX + 1];
    size_t size;
};

/* Records that a request was granted. */
struct receipt {
    struct rk_list link;
    uint64_t seq;
    uint64_t fingerprint; /* of the name and the parameters */
    uint64_t remaining;
};

struct client {
    struct rk_map_node node;
    struct rk_list owner_link, use_link;
    struct rk_list receipts; /* in order of seq */
    struct owner *owner;
    uint64_t used_ms;
    uint32_t receipt_count;
    uint8_t name[];
};

static struct owner *owner_find(const struct rk_limiters *limiters, uint64_t id)
{
    struct rk_map_node *node = rk_map_find(&limiters->owners, rk_slice_of(&id, sizeof(id)));
    return node != NULL ? RK_CONTAINER(node, struct owner, node) : NULL;
}

static struct owner *owner_make(struct rk_limiters *limiters, uint64_t id)
{
    struct owner *owner = owner_find(limiters, id);
    if (owner != NULL) return owner;
    owner = rk_calloc(1, sizeof(*owner));
    if (owner == NULL) return NULL;
    owner->id = id;
    owner->node.key = rk_slice_of(&owner->id, sizeof(owner->id));
    rk_list_init(&owner->clients);
    if (rk_map_insert(&limiters->owners, &owner->node) == RK_OK) return owner;
    rk_free(owner);
    return NULL;
}

static void owner_release(struct rk_limiters *limiters, struct owner *owner)
{
    if (owner->bytes != 0 || owner->receipt_bytes != 0) return;
    rk_map_remove(&limiters->owners, &owner->node);
    rk_free(owner);
}

/* Choudhury and Hahne's dynamic threshold always leaves memory for another owner. */
static bool exceeds_share(uint64_t own, uint64_t all, uint64_t max)
{
    return own + all >= max;
}

bool rk_limiters_admit(const struct rk_limiters *limiters, uint64_t owner,
                       uint64_t stored_bytes)
{
    const struct owner *found = owner_find(limiters, owner);
    return !exceeds_share(stored_bytes + (found != NULL ? found->bytes : 0),
                          limiters->bytes + limiters->stored_bytes, limiters->bytes_max);
}

static void count_receipt_bytes(struct rk_limiters *limiters, struct owner *owner,
                                int64_t size)
{
    owner->receipt_bytes += (uint64_t)size;
    limiters->receipt_bytes += (uint64_t)size;
}

static int64_t client_size(const struct client *client)
{
    return (int64_t)(sizeof(*client) + client->node.key.size + OVERHEAD_SIZE);
}

static const int64_t receipt_size = sizeof(struct receipt) + OVERHEAD_SIZE;

static struct receipt *receipt_at(struct rk_list *link)
{
    return RK_CONTAINER(link, struct receipt, link);
}

/* Forgets the client's receipts below a seq, and the oldest ones beyond `keep`. */
static void receipts_trim(struct rk_limiters *limiters, struct client *client,
                          uint64_t below, uint32_t keep)
{
    rk_list_each_safe (link, &client->receipts) {
        if (client->receipt_count <= keep && receipt_at(link)->seq >= below) return;
        rk_list_remove(link);
        rk_free(receipt_at(link));
        client->receipt_count--;
        count_receipt_bytes(limiters, client->owner, -receipt_size);
    }
}

static void client_free(struct rk_limiters *limiters, struct client *client)
{
    receipts_trim(limiters, client, 0, 0);
    count_receipt_bytes(limiters, client->owner, -client_size(client));
    rk_list_remove(&client->owner_link);
    owner_release(limiters, client->owner);
    rk_list_remove(&client->use_link);
    rk_map_remove(&limiters->clients, &client->node);
    rk_free(client);
}

static struct client *client_find(const struct rk_limiters *limiters, struct rk_slice name)
{
    struct rk_map_node *node =
        name.size == 0 ? NULL : rk_map_find(&limiters->clients, name);
    return node == NULL ? NULL : RK_CONTAINER(node, struct client, node);
}

static struct client *client_new(struct rk_limiters *limiters, const struct rk_take *take)
{
    struct client *client = rk_calloc(1, sizeof(*client) + take->client.size);
    if (client == NULL) return NULL;
    memcpy(client->name, take->client.data, take->client.size);
    client->node.key = rk_slice_of(client->name, take->client.size);
    rk_list_init(&client->receipts);
    client->owner = owner_make(limiters, take->owner);
    if (client->owner != NULL &&
        rk_map_insert(&limiters->clients, &client->node) == RK_OK) {
        count_receipt_bytes(limiters, client->owner, client_size(client));
        return client;
    }
    if (client->owner != NULL) owner_release(limiters, client->owner);
    rk_free(client);
    return NULL;
}

static uint64_t fingerprint_of(const struct rk_take *take)
{
    const struct rk_rate_limit *limit = &take->limit;
    uint64_t hash = rk_hash_mix(rk_hash_mix(limit->rate, limit->per_ms), limit->burst);
    return rk_hash_seeded(take->name, rk_hash_mix(hash, limit->cost));
}

static const struct receipt *receipt_find(struct client *client, const struct rk_take *take)
{
    for (struct rk_list *link = client->receipts.prev;
         link != &client->receipts && receipt_at(link)->seq >= take->seq; link = link->prev)
        if (receipt_at(link)->seq == take->seq &&
            receipt_at(link)->fingerprint == fingerprint_of(take))
            return receipt_at(link);
    return NULL;
}

/* An owner that exceeds its share loses its own oldest receipts. */
static void receipts_limit(struct rk_limiters *limiters, struct client *client)
{
    struct owner *owner = client->owner;
    while (exceeds_share(owner->receipt_bytes, limiters->receipt_bytes,
                         limiters->bytes_max / 4)) {
        struct client *oldest =
            RK_CONTAINER(owner->clients.next, struct client, owner_link);
        if (oldest == client) {
            receipts_trim(limiters, client, 0, (client->receipt_count + 1) / 2);
            return;
        }
        client_free(limiters, oldest);
    }
}

/* Without memory for a receipt a retry takes again, which never exceeds the limit. */
static void receipt_add(struct rk_limiters *limiters, struct client *client,
                        const struct rk_take *take, uint64_t remaining)
{
    if (client == NULL) client = client_new(limiters, take);
    if (client == NULL) return;
    client->used_ms = take->now_ms;
    rk_list_remove(&client->owner_link);
    rk_list_push_back(&client->owner->clients, &client->owner_link);
    rk_list_remove(&client->use_link);
    rk_list_push_back(&limiters->clients_by_use, &client->use_link);
    receipts_trim(limiters, client, take->first_unanswered, RK_LIMITERS_RECEIPTS_MAX - 1);

    struct receipt *receipt = rk_malloc(sizeof(*receipt));
    if (receipt == NULL) return;
    *receipt = (struct receipt){
        .seq = take->seq, .fingerprint = fingerprint_of(take), .remaining = remaining};
    struct rk_list *before = client->receipts.prev;
    while (before != &client->receipts && receipt_at(before)->seq > take->seq)
        before = before->prev;
    rk_list_insert_between(&receipt->link, before, before->next);
    client->receipt_count++;
    count_receipt_bytes(limiters, client->owner, receipt_size);
    receipts_limit(limiters, client);
}

static bool expires_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    return RK_CONTAINER_CONST(a, struct limiter, expiry)->check_ms <
           RK_CONTAINER_CONST(b, struct limiter, expiry)->check_ms;
}

static uint64_t limiter_size(struct rk_slice name)
{
    return sizeof(struct limiter) + name.size + OVERHEAD_SIZE;
}

static enum rk_status limiter_add(struct limiter **out, struct rk_limiters *limiters,
                                  struct owner *owner, struct rk_slice name)
{
    if (!rk_limiters_admit(limiters, owner->id, 0)) return RK_EFULL;
    struct limiter *limiter = rk_calloc(1, sizeof(*limiter) + name.size);
    if (limiter == NULL) return RK_ENOMEM;
    memcpy(limiter->name, name.data, name.size);
    limiter->node.key = rk_slice_of(limiter->name, name.size);
    limiter->owner = owner;
    limiter->check_ms = UINT64_MAX;
    if (rk_heap_push(&limiters->by_expiry, &limiter->expiry) != RK_OK ||
        rk_map_insert(&limiters->by_name, &limiter->node) != RK_OK) {
        rk_heap_remove(&limiters->by_expiry, &limiter->expiry);
        rk_free(limiter);
        return RK_ENOMEM;
    }
    owner->bytes += limiter_size(name);
    limiters->bytes += limiter_size(name);
    *out = limiter;
    return RK_OK;
}

static enum rk_status limiter_new(struct limiter **out, struct rk_limiters *limiters,
                                  const struct rk_take *take, const struct key *key)
{
    /* Sweeping here keeps up with any rate of new names. */
    rk_limiters_sweep(limiters, take->now_ms, 2);
    struct owner *owner = owner_make(limiters, take->owner);
    if (owner == NULL) return RK_ENOMEM;
    enum rk_status status =
        limiter_add(out, limiters, owner, rk_slice_of(key->bytes, key->size));
    owner_release(limiters, owner);
    return status;
}

static void limiter_free(struct rk_limiters *limiters, struct limiter *limiter)
{
    limiter->owner->bytes -= limiter_size(limiter->node.key);
    limiters->bytes -= limiter_size(limiter->node.key);
    owner_release(limiters, limiter->owner);
    rk_heap_remove(&limiters->by_expiry, &limiter->expiry);
    rk_map_remove(&limiters->by_name, &limiter->node);
    rk_free(limiter);
}

static void limiter_store(struct rk_limiters *limiters, struct limiter *limiter,
                          struct rk_limit_bucket bucket)
{
    limiter->bucket = bucket;
    if (limiter->check_ms <= bucket.full_ms) return;
    limiter->check_ms = bucket.full_ms;
    rk_heap_update(&limiters->by_expiry, &limiter->expiry);
}

void rk_limiters_init(struct rk_limiters *limiters, uint64_t bytes_max)
{
    *limiters = (struct rk_limiters){.bytes_max = bytes_max};
    rk_map_init(&limiters->by_name);
    rk_map_init(&limiters->owners);
    rk_map_init(&limiters->clients);
    rk_heap_init(&limiters->by_expiry, expires_before);
    rk_list_init(&limiters->clients_by_use);
}

void rk_limiters_fini(struct rk_limiters *limiters)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &limiters->by_name, &cursor)
        limiter_free(limiters, RK_CONTAINER(node, struct limiter, node));
    rk_map_each (node, &limiters->clients, &cursor)
        client_free(limiters, RK_CONTAINER(node, struct client, node));
    rk_heap_fini(&limiters->by_expiry);
    rk_map_fini(&limiters->by_name);
    rk_map_fini(&limiters->owners);
    rk_map_fini(&limiters->clients);
}

/* Finds the limiter for the take's period, or else a refilled one of its name. If *out is
 * NULL, *key is free for a new one. False: the name has no place left. */
static bool limiter_find(struct limiter **out, struct key *key,
                         const struct rk_limiters *limiters, const struct rk_take *take)
{
    RK_ASSERT(take->name.size != 0 && take->name.size <= RK_NAME_MAX);
    uint8_t *place = &key->bytes[take->name.size];
    uint8_t free_place = RK_LIMIT_PERIODS_MAX;
    memcpy(key->bytes, take->name.data, take->name.size);
    key->size = take->name.size + 1;
    *out = NULL;
    for (*place = 0; *place < RK_LIMIT_PERIODS_MAX; ++*place) {
        struct rk_map_node *node =
            rk_map_find(&limiters->by_name, rk_slice_of(key->bytes, key->size));
        if (node == NULL) {
            if (*place < free_place) free_place = *place;
            continue;
        }
        struct limiter *limiter = RK_CONTAINER(node, struct limiter, node);
        if (limiter->bucket.per_ms == take->limit.per_ms) {
            *out = limiter;
            return true;
        }
        if (limiter->bucket.full_ms + RK_LIMITERS_LATE_MS <= take->now_ms) *out = limiter;
    }
    *place = free_place;
    return *out != NULL || free_place < RK_LIMIT_PERIODS_MAX;
}

uint32_t rk_limiters_other_periods(bool *has_own, const struct rk_limiters *limiters,
                                   const struct rk_take *take)
{
    struct key key = {.size = take->name.size + 1};
    uint32_t count = 0;
    memcpy(key.bytes, take->name.data, take->name.size);
    *has_own = false;
    for (int place = 0; place < RK_LIMIT_PERIODS_MAX; place++) {
        key.bytes[take->name.size] = (uint8_t)place;
        struct rk_map_node *node =
            rk_map_find(&limiters->by_name, rk_slice_of(key.bytes, key.size));
        if (node == NULL) continue;
        const struct rk_limit_bucket *bucket =
            &RK_CONTAINER(node, struct limiter, node)->bucket;
        if (bucket->full_ms <= take->now_ms) continue;
        *has_own |= bucket->per_ms == take->limit.per_ms;
        count += bucket->per_ms != take->limit.per_ms;
    }
    return count;
}

enum rk_status rk_limiters_take(struct rk_take_result *out, struct rk_limiters *limiters,
                                const struct rk_take *take)
{
    struct client *client = client_find(limiters, take->client);
    const struct receipt *receipt = client == NULL ? NULL : receipt_find(client, take);
    if (receipt != NULL) {
        *out = (struct rk_take_result){.is_allowed = true, .remaining = receipt->remaining};
        return RK_OK;
    }

    struct limiter *limiter;
    struct key key;
    if (!limiter_find(&limiter, &key, limiters, take)) return RK_ERANGE;
    struct rk_limit_bucket bucket =
        limiter != NULL ? limiter->bucket : (struct rk_limit_bucket){0};
    if (!rk_limit_bucket_take(out, &bucket, &take->limit, take->now_ms)) return RK_OK;

    if (limiter == NULL) {
        enum rk_status status = limiter_new(&limiter, limiters, take, &key);
        if (status != RK_OK) return status;
        client = client_find(limiters, take->client); /* the sweep may have freed it */
    }
    limiter_store(limiters, limiter, bucket);
    if (take->client.size != 0) receipt_add(limiters, client, take, out->remaining);
    return RK_OK;
}

void rk_limiters_sweep(struct rk_limiters *limiters, uint64_t now_ms, uint32_t steps)
{
    for (uint32_t i = 0; i < steps && limiters->by_expiry.count > 0; i++) {
        struct limiter *limiter =
            RK_CONTAINER(rk_heap_top(&limiters->by_expiry), struct limiter, expiry);
        if (limiter->check_ms + RK_LIMITERS_LATE_MS > now_ms) break;
        if (limiter->check_ms == limiter->bucket.full_ms) {
            limiter_free(limiters, limiter);
        } else {
            limiter->check_ms = limiter->bucket.full_ms;
            rk_heap_update(&limiters->by_expiry, &limiter->expiry);
        }
    }
    rk_list_each_safe (link, &limiters->clients_by_use) {
        struct client *client = RK_CONTAINER(link, struct client, use_link);
        if (steps-- == 0 || client->used_ms + RK_LIMITERS_RECEIPT_MS > now_ms) break;
        client_free(limiters, client);
    }
}
