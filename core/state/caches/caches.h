/* caches.h - inside core/state: caches (namespaces), their entries, and what they evict.
 *
 * A version is the group index of the write: it never goes back, also not over a delete.
 * removals.h remembers what a fill token must not overwrite after the entry is gone.
 * Eviction is part of apply and uses replicated counters only: S3-FIFO (Yang et al., SOSP
 * 2023) or LRU. A cache with the policy "none" rejects writes at its limit instead.
 * Counters have a queue of their own, from which only a cache with a chosen policy evicts.
 */
#ifndef RK_STATE_CACHES_H
#define RK_STATE_CACHES_H

#include "api/contracts/cache_policy.h"
#include "state/fences/fences.h"
#include "state/caches/floors.h"
#include "state/caches/prefix_floors.h"
#include "state/caches/removals.h"
#include "state/caches/tag_floors.h"
#include "state/kernel/names.h"
#include "state/kernel/object.h"
#include "state/kernel/ranks.h"

enum {
    RK_CACHES_MAX = 4096,          /* a group, machine version 1 */
    RK_CACHE_BYTES_MAX = 64 << 20, /* a group's share of a cache that nobody configured */
    RK_CACHE_BYTES_MIN = 64 << 10, /* smallest share: configured below it, this counts */
    RK_CACHE_ITEM_DIVISOR = 8,     /* of its share is the largest entry */
    RK_CACHE_SMALL_DIVISOR = 10,   /* of its share is the target of the small queue */
    RK_CACHE_FREQUENCY_MAX = 3,
    RK_CACHE_GHOSTS = 8192,      /* evicted keys that are remembered */
    RK_CACHE_SAMPLES_MAX = 512,  /* keys in one batch of recency */
    RK_CACHE_SAMPLE_DIVISOR = 4, /* recency is collected above this part of the share */
    RK_EVICT_CACHES_MAX = 32,    /* caches named in one RK_OP_EVICT */

    /* Logical bytes beside names and values, near what the allocator gives: version 1. */
    RK_CACHE_BYTES = 1024,
    RK_ENTRY_BYTES = 320,
    RK_TAG_BYTES = 256,
    RK_TAG_LINK_BYTES = 32,
};

/* Stored in records. An entry moves only to a later one, which sweeps rely on. */
enum rk_cache_queue {
    RK_CACHE_SMALL = 0,
    RK_CACHE_MAIN = 1,
    RK_CACHE_COUNTERS = 2, /* since machine version 24 */
    RK_CACHE_QUEUES
};

/* The state of a cache's ordered index; stored in records. */
enum rk_indexing {
    RK_INDEXING_NONE = 0,
    RK_INDEXING_PARTIAL = 1,
    RK_INDEXING_COMPLETE = 2
};

/* A remembered eviction: when its place is taken over or long ago, it does not count. */
struct rk_ghost {
    uint32_t fingerprint;
    uint32_t at; /* the eviction's number; 0: empty */
};

struct rk_cache {
    struct rk_object object; /* first */
    struct rk_map_node node;
    struct rk_name_node name_node;
    uint64_t bytes_max;     /* of this group */
    uint64_t ttl_ms;        /* of entries put without one; 0: none */
    uint8_t policy;         /* enum rk_cache_policy */
    bool has_chosen_policy; /* by cache.configure, since machine version 24 */
    uint8_t indexing;       /* enum rk_indexing */
    uint64_t order;         /* the last one given to an entry or tag */
    uint64_t evicted, expired;
    uint32_t evictions;      /* counts what entered the ghosts */
    uint64_t floor_all;      /* no token from before it is valid */
    uint64_t mark;           /* as of a topic, see queues.h */
    uint64_t purged_order;   /* entries up to it are gone; their memory follows in slices */
    struct rk_ghost *ghosts; /* RK_CACHE_GHOSTS, or NULL */
    struct rk_floors floors;
    struct rk_prefix_floors prefix_floors;
    struct rk_tag_floors tag_floors; /* until RK_COMPOSITION_VERSION */
    /* Since then; see removals.h. */
    struct rk_floors hashed_tags;
    uint64_t removal_floor;      /* the highest that it has added to the table */
    uint32_t invalidation_count; /* of tags; it stops above RK_FLOORS_FEW */

    /* Derived. */
    struct rk_map entries;
    struct rk_list queues[RK_CACHE_QUEUES]; /* by enum rk_cache_queue; oldest first */
    uint64_t queue_bytes[RK_CACHE_QUEUES];
    struct rk_list purged[RK_CACHE_QUEUES]; /* as queues; in neither them nor entries */
    struct rk_list sweeps;                  /* of caches_sweep.c */
    struct rk_names index;                  /* of caches_index.c, which owns its nodes */
    uint64_t indexed_count;
    struct rk_name_node *discarded; /* the nodes of purged entries */
    struct rk_map tags;             /* those that are neither invalidated nor purged */
    uint64_t tag_bytes;             /* of those that are not purged */
    uint64_t tag_count;             /* of all */

    /* Of this node only: never in records. */
    uint64_t hits, misses;
    uint64_t fills; /* since this node started */
    struct rk_rank by_size;
    struct rk_rank by_evictable;
    struct rk_list changed;  /* in rk_caches.changed while not in the totals */
    struct rk_array samples; /* struct rk_entry *: see caches_samples.c */
    uint32_t sample_count;
    struct rk_list sampled_link; /* in rk_caches.sampled while there are samples */

    size_t name_size;
    uint8_t name[];
};

/* Its timer holds the time at which it expires: see rk_entry_expires_at. */
struct rk_entry {
    struct rk_object object; /* first */
    struct rk_map_node node; /* its key points to `key` */
    struct rk_cache *cache;
    union {
        struct rk_list queue_link;
        struct {
            uint64_t cache_id, expires_at;
        } restored; /* from its record, until it is attached to its cache */
    };
    uint64_t order; /* place in its queue */
    uint64_t version;
    uint64_t soft_at; /* stale from then on; 0: never */
    uint8_t *value;   /* a blob, held */
    uint32_t value_size;
    uint8_t encoding;
    unsigned queue : 2;      /* enum rk_cache_queue */
    unsigned frequency : 2;  /* touches since it entered or was looked at for eviction */
    unsigned is_indexed : 1; /* derived: the index has or had a node for it */
    unsigned is_tagged : 1;  /* for its whole life; see caches_tags.c */
    uint16_t sample;         /* its position among the cache's samples, from 1; 0: none */
    uint8_t key[];
};

struct rk_tag {
    struct rk_object object; /* first */
    struct rk_map_node node; /* its key points to `name` */
    struct rk_cache *cache;
    uint64_t order;             /* the cache's, when the tag was made */
    uint64_t invalidated_index; /* in the log; 0: it is valid */
    uint64_t invalidated_at;
    struct rk_list links; /* derived: to its entries, in the order in which they were put */
    uint8_t name[];
};

struct rk_caches {
    struct rk_names names;
    uint64_t hits, misses; /* of caches that are gone; of this node only */
    struct rk_map by_name;
    struct rk_removals *removals; /* NULL: there are none */
    struct rk_list sampled;       /* caches with samples, longest waiting first */
    struct rk_ranks by_size;
    struct rk_cache_stats totals; /* without the changed caches, see caches_stats.c */
    uint64_t evictable_bytes;     /* likewise */
    struct rk_ranks by_evictable; /* up to date while no cache is in `changed` */
    struct rk_list changed;
    uint32_t changed_count;
};

/* --- caches.c */

struct rk_cache *rk_cache_find(const struct rk_machine *machine, struct rk_slice name);
struct rk_entry *rk_entry_find(const struct rk_cache *cache, struct rk_slice key);
static inline struct rk_slice rk_cache_name(const struct rk_cache *cache)
{
    return rk_slice_of(cache->name, cache->name_size);
}
static inline uint64_t rk_cache_bytes(const struct rk_cache *cache)
{
    return cache->queue_bytes[RK_CACHE_SMALL] + cache->queue_bytes[RK_CACHE_MAIN] +
           cache->queue_bytes[RK_CACHE_COUNTERS] + cache->tag_bytes;
}
static inline bool rk_cache_evicts(const struct rk_cache *cache)
{
    return cache->policy != RK_CACHE_NO_EVICTION;
}
static inline bool rk_cache_has_default_policy(const struct rk_cache *cache)
{
    return cache->policy == RK_CACHE_S3FIFO && !cache->has_chosen_policy;
}
/* A NULL cache is one that a write would create. */
static inline bool rk_cache_keeps_counters(const struct rk_machine *machine,
                                           const struct rk_cache *cache)
{
    return machine->version >= RK_SAFE_DEFAULTS_VERSION &&
           (cache == NULL || rk_cache_has_default_policy(cache));
}
static inline struct rk_slice rk_entry_key(const struct rk_entry *entry)
{
    return entry->node.key;
}
/* A group time, or 0 for never. It stays after the timer has fired. */
static inline uint64_t rk_entry_expires_at(const struct rk_entry *entry)
{
    return entry->object.timer.duration_ms;
}
static inline bool rk_entry_is_expired(const struct rk_entry *entry, uint64_t now)
{
    return rk_entry_expires_at(entry) != 0 && now >= rk_entry_expires_at(entry);
}
/* Enters a cache with default settings. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_cache_enter(struct rk_machine *machine,
                                            struct rk_slice name, uint64_t id,
                                            struct rk_cache **out);
/* Makes an entry without cache, order, queue or tags; copies key and value. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_entry_enter(struct rk_machine *machine, struct rk_slice key,
                                            struct rk_slice value, bool is_tagged,
                                            uint64_t id, struct rk_entry **out);
uint32_t rk_entry_cost(size_t key_size, size_t value_size); /* without tags */
/* Counts the logical bytes of the entry as it is now. */
void rk_entry_count(struct rk_machine *machine, struct rk_entry *entry);
/* Takes it out of its cache, leaves and frees it; its version becomes a floor. Near caches
 * are told to drop what is not above `version`; 0: they are told otherwise. The cache is
 * touched already. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_entry_remove(struct rk_machine *machine,
                                             struct rk_apply *apply, struct rk_entry *entry,
                                             uint64_t version);
/* Like rk_entry_remove, for an entry that an invalidation covers. That has raised a floor
 * already, and the floor of the key's hash would void the tokens of other keys. */
RK_MUST_CHECK enum rk_status rk_entry_invalidate(struct rk_machine *machine,
                                                 struct rk_apply *apply,
                                                 struct rk_entry *entry, uint64_t version);
/* Logical bytes of the cache itself, as it is now. */
void rk_cache_count(struct rk_machine *machine, struct rk_cache *cache);
/* The lowest index of a fill token that may still put the key, apart from removals.h. */
uint64_t rk_cache_floor(const struct rk_cache *cache, struct rk_slice key);
/* No token from below index may put the key any more. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_cache_raise_floor(struct rk_machine *machine,
                                                  const struct rk_apply *apply,
                                                  struct rk_cache *cache,
                                                  struct rk_slice key, uint64_t index);
/* Frees what it remembers of invalidated tags, once floor_all covers that. */
void rk_cache_forget_tags(struct rk_cache *cache);
/* Tells near caches to drop what they have up to version; an empty key means all. */
void rk_cache_tell(struct rk_apply *apply, const struct rk_cache *cache,
                   struct rk_slice key, uint64_t version);
/* Likewise, but they may keep the version that the entry has now. */
void rk_cache_tell_stored(struct rk_apply *apply, const struct rk_entry *entry);
uint32_t rk_cache_key_hash(struct rk_slice cache, struct rk_slice key);

/* --- caches_write.c */

enum rk_status rk_cache_put(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_cache_add(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_cache_delete(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_cache_touch(struct rk_machine *machine, struct rk_apply *apply);
enum rk_status rk_cache_invalidate(struct rk_machine *machine, struct rk_apply *apply);
/* Removes the entries whose keys begin with the request's prefix, and emits no event. */
RK_MUST_CHECK enum rk_status rk_cache_clear(struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_cache *cache);
enum rk_status rk_cache_configure(struct rk_machine *machine, struct rk_apply *apply);
/* Its hard ttl ran out. */
enum rk_status rk_entry_due(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_object *object);

/* --- caches_gone.c */

/* From machine version 2 on its timer looks at it now and then. */
void rk_cache_watch(struct rk_machine *machine, struct rk_cache *cache);
/* Machine version 2 begins: the caches that are there are looked at in turn. */
RK_MUST_CHECK enum rk_status rk_caches_begin(struct rk_machine *machine);
enum rk_status rk_cache_due(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_object *object);
static inline bool rk_entry_is_purged(const struct rk_entry *entry)
{
    return entry->order <= entry->cache->purged_order;
}
/* Whether so much is to go that one entry of the log can not remove it. */
bool rk_cache_is_vast(const struct rk_machine *machine, const struct rk_cache *cache);
/* All entries are gone at once, and their memory is given back from now on. The cache is
 * touched already. */
void rk_cache_purge(struct rk_machine *machine, struct rk_cache *cache, uint64_t now);
/* One that was purged. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_entry_sweep(struct rk_machine *machine,
                                            struct rk_entry *entry);
/* RK_OP_CACHE_DROP */
enum rk_status rk_cache_drop(struct rk_machine *machine, struct rk_apply *apply);

/* --- caches_tags.c */

static inline uint32_t rk_tag_cost(size_t name_size)
{
    return (uint32_t)(RK_TAG_BYTES + (name_size + 15) / 16 * 16);
}
/* What so many tags add to their entry. */
static inline uint32_t rk_tag_links_cost(uint32_t count)
{
    return count != 0 ? (count + 1) * RK_TAG_LINK_BYTES : 0;
}
/* What these tags add to an entry, and to a cache that lacks some. It may be NULL. */
uint64_t rk_tags_cost(const struct rk_cache *cache, struct rk_strings names);
uint32_t rk_entry_tag_count(const struct rk_entry *entry);
/* `names` has space for all of the entry's tags. The texts are lent. */
struct rk_strings rk_entry_tags(const struct rk_entry *entry, struct rk_slice *names);
/* The lowest index of a fill token that may replace the entry. */
uint64_t rk_entry_floor(const struct rk_entry *entry);
/* Invalidates the request's tags in a touched cache. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_cache_invalidate_tags(struct rk_machine *machine,
                                                      struct rk_apply *apply,
                                                      struct rk_cache *cache);

/* The other functions need an entry with is_tagged. */

/* Its tag that was invalidated first, or NULL. */
const struct rk_tag *rk_entry_invalid_tag(const struct rk_entry *entry);
/* Replaces the tags of a touched entry in a queue with 1 to RK_TAGS_MAX. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_entry_tag(struct rk_machine *machine,
                                          struct rk_entry *entry, struct rk_strings names);
/* The entry is about to be freed. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_entry_untag(struct rk_machine *machine,
                                            struct rk_entry *entry);
void rk_entry_tags_free(struct rk_entry *entry);
void rk_entry_tags_relink(struct rk_entry *entry); /* after it was moved */
void rk_entry_tags_encode(struct rk_buf *out, const struct rk_entry *entry);
RK_MUST_CHECK enum rk_status rk_entry_tags_restore(struct rk_machine *machine,
                                                   struct rk_reader *body,
                                                   struct rk_entry *entry);

/* --- caches_sweep.c */

/* Entries with the request's prefix are gone from now on, and leave one after the other.
 * The request is answered when all have. The cache is touched already. */
RK_MUST_CHECK enum rk_status rk_cache_sweep(struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_cache *cache);
/* An invalidation that is under way means it. */
bool rk_entry_is_swept(const struct rk_entry *entry);
/* The entry is about to leave its queue; it is about to go for good. */
void rk_cache_sweeps_unlink(struct rk_cache *cache, const struct rk_entry *entry);
RK_MUST_CHECK enum rk_status rk_cache_sweeps_count(struct rk_machine *machine,
                                                   struct rk_cache *cache,
                                                   const struct rk_entry *entry,
                                                   uint64_t now);
/* All entries are gone, or about to go: who waits is answered. */
RK_MUST_CHECK enum rk_status rk_cache_sweeps_end(struct rk_machine *machine,
                                                 struct rk_apply *apply,
                                                 struct rk_cache *cache);
/* The history ends, and all that is under way is done at once. */
RK_MUST_CHECK enum rk_status rk_caches_retire(struct rk_machine *machine,
                                              struct rk_apply *apply);
/* Whether nobody finds it any more. */
static inline bool rk_entry_is_gone(const struct rk_entry *entry, uint64_t now)
{
    return rk_entry_is_expired(entry, now) ||
           (entry->is_tagged && rk_entry_invalid_tag(entry) != NULL) ||
           (!rk_list_is_empty(&entry->cache->sweeps) && rk_entry_is_swept(entry));
}

/* --- caches_index.c */

/* Does nothing if its cache has no index, or if the entry is in it. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_cache_index_add(struct rk_entry *entry);
void rk_cache_index_remove(struct rk_entry *entry); /* if it is in the index */
/* As rk_names_next. The index must be complete. */
struct rk_entry *rk_cache_index_next(const struct rk_cache *cache, struct rk_slice prefix,
                                     struct rk_slice after);
/* The entry was just moved, and its original is still readable. */
void rk_cache_index_relocate(struct rk_relocation *move, struct rk_entry *entry);
/* The cache has no index from now on. rk_cache_index_release frees `count` of its nodes. */
void rk_cache_index_discard(struct rk_cache *cache);
void rk_cache_index_release(struct rk_cache *cache, uint64_t count);

/* --- caches_evict.c */

/* Puts an entry, whose bytes are counted, at the end of the queue where it belongs. */
void rk_cache_admit(struct rk_cache *cache, struct rk_entry *entry);
/* Moves a touched entry to the counters. */
void rk_cache_admit_counter(struct rk_entry *entry);
/* It was read or written. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_cache_note_use(struct rk_machine *machine,
                                               struct rk_entry *entry);
/* Evicts until the cache is within its bound; `keep` (may be NULL) stays. A cache
 * that does not evict stays as it is. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_cache_shrink(struct rk_machine *machine,
                                             struct rk_apply *apply, struct rk_cache *cache,
                                             const struct rk_entry *keep);
enum rk_status rk_cache_touch_batch(struct rk_machine *machine, struct rk_apply *apply);
/* The names of the largest evicting caches, and their count. Call it after
 * rk_machine_evictable_bytes, which updates the ranking. */
uint32_t rk_caches_to_evict(const struct rk_machine *machine,
                            struct rk_slice names[RK_EVICT_CACHES_MAX]);
/* RK_OP_EVICT with at least one cache name. */
enum rk_status rk_caches_evict(struct rk_machine *machine, struct rk_apply *apply);

/* --- caches_samples.c */

/* Does nothing if the entry is a sample already, or if there is no space for it. */
void rk_cache_sample_add(struct rk_machine *machine, struct rk_entry *entry);
struct rk_entry *rk_cache_sample_at(const struct rk_cache *cache, uint32_t at);
void rk_cache_sample_relink(struct rk_entry *entry); /* after it was moved */
void rk_cache_sample_remove(struct rk_entry *entry); /* if it is a sample */
void rk_cache_samples_clear(struct rk_cache *cache);

/* --- caches_record.c */

void rk_cache_free(struct rk_object *object);
void rk_entry_free(struct rk_object *object);

/* --- caches_stats.c */

enum rk_status rk_cache_stats_read(struct rk_machine *machine,
                                   const struct rk_request *request, uint64_t now,
                                   struct rk_arena *arena, struct rk_reply *reply);
enum rk_status rk_cache_top(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply);

/* Before anything of its stats changes; rk_object_touch of it or of an entry does so. */
void rk_cache_uncount(struct rk_machine *machine, struct rk_cache *cache);
/* Counts changed ones again until `most` are left. Not in the midst of a change. */
void rk_caches_count_down(struct rk_machine *machine, uint32_t most);

/* --- caches_read.c */

static inline void rk_cache_rank(struct rk_machine *machine, struct rk_cache *cache)
{
    rk_ranks_put(&machine->caches->by_size, &cache->by_size, 1 + rk_cache_bytes(cache));
}

enum rk_status rk_cache_get(struct rk_machine *machine, const struct rk_request *request,
                            uint64_t now, struct rk_arena *arena, struct rk_reply *reply);

/* --- for the machine */

void rk_caches_init(struct rk_caches *caches);
void rk_caches_fini(struct rk_caches *caches);
extern const struct rk_op_handler rk_cache_handlers[];
extern const struct rk_object_class rk_cache_classes[], rk_sweep_classes[],
    rk_tag_classes[];

/* Defragmentation: see rk_object_class.relocate. */
void rk_cache_relocate(struct rk_relocation *move, struct rk_object *object);
void rk_entry_relocate(struct rk_relocation *move, struct rk_object *object);
void rk_cache_sweeps_relink(struct rk_entry *to, const struct rk_entry *from);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Cache (kind 30), trailing fields | 3 | Optional `varint purged` after `mark`, which
 *   is then always present. Entries with an order up to that value count as deleted and
 *   await removal.
 * - Unfinished invalidation by prefix (kind 33) | 4 | `varint cache, varint index,
 *   varint count, varint order, u8 queue, varint seq, blob client, blob prefix`. Entries
 *   with the prefix and a version below `index` count as deleted. The scan has reached
 *   `order` in `queue` and removed `count` entries. A pending response may wait for it.
 * - Cache (kind 30), trailing fields | 20 | Optional `blob prefixes` after `purged`,
 *   which is then always present. It has up to 128 invalidations in 8 KiB, oldest first:
 *   `u64 index, u16 size, prefix`. A fill token for a key with the prefix is invalid if
 *   its index is lower.
 * - Cache (kind 30), trailing fields | 21 | Optional `u8 indexing` after `prefixes`,
 *   which is then always present and may be empty. 1: an invalidation is building the
 *   cache's ordered index. 2: the index is complete. A restore rebuilds the index.
 * - Unfinished invalidation (kind 33), trailing fields | 21 | Optional `u8 walk, blob
 *   after`. 1: the scan also builds the index. 2: it follows the index, and has reached
 *   the key `after`.
 * - Cache | 24 | Flag 128 in the policy: `cache.configure` has set it
 * - Cache entry, invalidation | 24 | Queue 2: counters
 * - Cache tag (kind 34) | 25 | `varint cache, varint order, varint index, varint time,
 *   blob name`. The index and time of its invalidation are 0 while it is valid. Entries
 *   with an invalidated tag count as deleted, and its timer removes them. The name then
 *   belongs to a new record.
 * - Cache entry | 25 | If it has tags: `varint order, varint count`, then the `varint`
 *   ID of each
 * - Cache | 25 | After `indexing`, the latest invalidated tags: `varint count`, then
 *   `varint index, u64 hash` each
 * - Removals (kind 35) | 26 | `varint count`, then `varint cache, u64 hash, varint
 *   floor, varint index` for each of a group's last 4,096 removed keys and invalidated
 *   tags, oldest first. A tag's hash has the top bit set.
 * - Cache | 26 | The list of invalidated tags is empty. If it has added to the record of
 *   kind 35: `varint` highest floor, `u8` count of invalidations, and the hashed floors
 *   of tags, encoded like those of keys
 *
 * The policy of a cache (kind 30) is 0 (`s3fifo`), 1 (`lru`) or, from machine version 7,
 * 2 (`none`). */

#endif
