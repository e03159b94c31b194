/* The tags of cache entries.
 *
 * A tag is an object that lists its entries, and exists as long as it has any. An
 * invalidation marks the object and takes it out of the cache's table, so its entries are
 * gone at once, and a later put starts a new object with the same name. The timer of the
 * marked object then removes its entries in steps. */
#include "base/alloc.h"
#include "base/assert.h"
#include "state/caches/caches.h"
#include "state/kernel/snapshot.h"

enum {
    FIRST_STEP = 16, /* entries that the invalidation removes itself, which saves a timer */
    STEP = 256,
};

struct link {
    struct rk_list in_tag;
    union {
        struct rk_tag *tag;
        uint64_t restored_id; /* until the entry is attached */
    };
    struct rk_tagging *tagging;
};

struct rk_tagging {
    struct rk_entry *entry;
    uint64_t order; /* of the entry in the list of each tag */
    uint32_t count;
    struct link links[];
};
_Static_assert(sizeof(struct rk_tag) <= RK_TAG_BYTES &&
                   sizeof(struct link) <= RK_TAG_LINK_BYTES &&
                   sizeof(struct rk_tagging) + sizeof(void *) <= RK_TAG_LINK_BYTES,
               "logical bytes follow memory");

/* Entries without tags have no space for the pointer, so it follows the key. */
static struct rk_tagging *tagging_of(const struct rk_entry *entry)
{
    void *tagging;
    RK_ASSERT(entry->is_tagged);
    memcpy(&tagging, entry->key + rk_entry_key(entry).size, sizeof(tagging));
    return tagging;
}

/* Replaces the entry's links, none of which is in a tag's list. */
static struct rk_tagging *tagging_new(struct rk_machine *machine, struct rk_entry *entry,
                                      uint32_t count)
{
    RK_ASSERT(count >= 1 && count <= RK_TAGS_MAX);
    struct rk_tagging *tagging =
        rk_calloc(1, sizeof(*tagging) + count * sizeof(struct link));
    if (tagging == NULL) return NULL;
    tagging->entry = entry;
    tagging->count = count;
    memcpy(entry->key + rk_entry_key(entry).size, &tagging, sizeof(void *));
    rk_entry_count(machine, entry);
    return tagging;
}

uint32_t rk_entry_tag_count(const struct rk_entry *entry)
{
    return entry->is_tagged && tagging_of(entry) != NULL ? tagging_of(entry)->count : 0;
}

struct rk_strings rk_entry_tags(const struct rk_entry *entry, struct rk_slice *names)
{
    uint32_t count = rk_entry_tag_count(entry);
    for (uint32_t i = 0; i < count; i++)
        names[i] = tagging_of(entry)->links[i].tag->node.key;
    return (struct rk_strings){count != 0 ? names : NULL, count};
}

const struct rk_tag *rk_entry_invalid_tag(const struct rk_entry *entry)
{
    const struct rk_tagging *tagging = tagging_of(entry);
    const struct rk_tag *first = NULL;
    for (uint32_t i = 0; i < tagging->count; i++) {
        const struct rk_tag *tag = tagging->links[i].tag;
        if (tag->invalidated_index != 0 &&
            (first == NULL || tag->invalidated_index < first->invalidated_index))
            first = tag;
    }
    return first;
}

uint64_t rk_entry_floor(const struct rk_entry *entry)
{
    const struct rk_tag *tag = entry->is_tagged ? rk_entry_invalid_tag(entry) : NULL;
    /* Only a stale entry can have a token that is newer than its version. Other keys share
     * its floor, so that rises no further than necessary. */
    return tag != NULL && entry->soft_at != 0 && entry->soft_at <= tag->invalidated_at
               ? tag->invalidated_index
               : entry->version;
}

/* --- tags */

static struct rk_tag *tag_find(const struct rk_cache *cache, struct rk_slice name)
{
    struct rk_map_node *node = cache != NULL ? rk_map_find(&cache->tags, name) : NULL;
    return node != NULL ? RK_CONTAINER(node, struct rk_tag, node) : NULL;
}

/* The tags of purged entries count for the cache as little as those entries. */
static bool is_purged(const struct rk_tag *tag)
{
    return tag->order <= tag->cache->purged_order;
}

/* Makes a tag that its cache does not know of yet. */
static enum rk_status tag_enter(struct rk_machine *machine, struct rk_cache *cache,
                                struct rk_slice name, uint64_t id, struct rk_tag **out)
{
    struct rk_tag *tag = rk_calloc(1, sizeof(*tag) + name.size);
    if (tag == NULL) return RK_ENOMEM;
    enum rk_status status = rk_object_enter(machine, &tag->object, RK_OBJECT_TAG, id);
    if (status != RK_OK) {
        rk_free(tag);
        return status;
    }
    if (name.size != 0) memcpy(tag->name, name.data, name.size);
    tag->node.key = rk_slice_of(tag->name, name.size);
    tag->cache = cache;
    cache->tag_count++;
    rk_list_init(&tag->links);
    rk_object_count(machine, &tag->object, rk_tag_cost(name.size));
    *out = tag;
    return RK_OK;
}

static enum rk_status tag_admit(struct rk_tag *tag)
{
    if (is_purged(tag)) return RK_OK;
    tag->cache->tag_bytes += tag->object.bytes;
    return tag->invalidated_index == 0 ? rk_map_insert(&tag->cache->tags, &tag->node)
                                       : RK_OK;
}

static enum rk_status tag_ensure(struct rk_machine *machine, struct rk_cache *cache,
                                 struct rk_slice name, struct rk_tag **out)
{
    *out = tag_find(cache, name);
    if (*out != NULL) return RK_OK;
    enum rk_status status = tag_enter(machine, cache, name, 0, out);
    if (status != RK_OK) return status;
    (*out)->order = ++cache->order;
    return tag_admit(*out);
}

static enum rk_status tag_remove(struct rk_machine *machine, struct rk_tag *tag)
{
    enum rk_status status = rk_object_touch(machine, &tag->object);
    if (status != RK_OK) return status;
    if (!is_purged(tag)) {
        tag->cache->tag_bytes -= tag->object.bytes;
        if (tag->invalidated_index == 0) rk_map_remove(&tag->cache->tags, &tag->node);
    }
    tag->cache->tag_count--;
    rk_object_leave(machine, &tag->object);
    rk_free(tag);
    return RK_OK;
}

static void link_join(struct rk_tagging *tagging, struct link *link, struct rk_tag *tag)
{
    link->tag = tag;
    link->tagging = tagging;
    rk_list_push_back(&tag->links, &link->in_tag);
}

static enum rk_status links_leave(struct rk_machine *machine, struct rk_tagging *tagging)
{
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < tagging->count; i++) {
        struct link *link = &tagging->links[i];
        rk_list_remove(&link->in_tag);
        if (rk_list_is_empty(&link->tag->links)) status = tag_remove(machine, link->tag);
    }
    return status;
}

/* --- entries */

static uint32_t distinct_count(struct rk_strings names)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < names.count; i++)
        count += !rk_strings_repeat(names, i);
    return count;
}

uint64_t rk_tags_cost(const struct rk_cache *cache, struct rk_strings names)
{
    uint64_t bytes = rk_tag_links_cost(distinct_count(names));
    for (uint32_t i = 0; i < names.count; i++)
        if (!rk_strings_repeat(names, i) && tag_find(cache, names.items[i]) == NULL)
            bytes += rk_tag_cost(names.items[i].size);
    return bytes;
}

enum rk_status rk_entry_tag(struct rk_machine *machine, struct rk_entry *entry,
                            struct rk_strings names)
{
    struct rk_cache *cache = entry->cache;
    struct rk_tagging *old = tagging_of(entry);
    uint32_t old_bytes = entry->object.bytes;
    struct rk_tagging *tagging = tagging_new(machine, entry, distinct_count(names));
    if (tagging == NULL) return RK_ENOMEM;
    cache->queue_bytes[entry->queue] += (uint64_t)entry->object.bytes - old_bytes;
    tagging->order = ++cache->order;
    enum rk_status status = RK_OK;
    struct link *link = tagging->links;
    for (uint32_t i = 0; status == RK_OK && i < names.count; i++) {
        struct rk_tag *tag;
        if (rk_strings_repeat(names, i)) continue;
        status = tag_ensure(machine, cache, names.items[i], &tag);
        if (status == RK_OK) link_join(tagging, link++, tag);
    }
    /* Last, so that a tag that the entry keeps stays the same object. */
    if (status == RK_OK && old != NULL) status = links_leave(machine, old);
    rk_free(old);
    return status;
}

enum rk_status rk_entry_untag(struct rk_machine *machine, struct rk_entry *entry)
{
    return links_leave(machine, tagging_of(entry));
}

void rk_entry_tags_free(struct rk_entry *entry)
{
    rk_free(tagging_of(entry));
}

void rk_entry_tags_relink(struct rk_entry *entry)
{
    tagging_of(entry)->entry = entry;
}

/* --- invalidation */

/* Removes entries of a touched tag in a touched cache. The tag goes with its last entry. */
static enum rk_status tag_sweep(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_tag *tag, uint32_t count)
{
    for (count = rk_machine_step(machine, count); count > 0; count--) {
        struct rk_list *first = rk_list_first(&tag->links);
        struct rk_entry *entry = RK_CONTAINER(first, struct link, in_tag)->tagging->entry;
        bool is_last = first->next == &tag->links;
        enum rk_status status = rk_entry_is_purged(entry)
                                    ? rk_entry_sweep(machine, entry)
                                    : rk_entry_remove(machine, apply, entry, 0);
        if (status != RK_OK || is_last) return status;
    }
    rk_timer_start(machine, &tag->object, apply->now, 0);
    return RK_OK;
}

static enum rk_status tag_due(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_object *object)
{
    struct rk_tag *tag = RK_CONTAINER(object, struct rk_tag, object);
    if (tag->invalidated_index == 0) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &tag->cache->object);
    return status == RK_OK ? tag_sweep(machine, apply, tag, STEP) : status;
}

static enum rk_status tag_invalidate(struct rk_machine *machine, struct rk_apply *apply,
                                     struct rk_cache *cache, struct rk_slice name)
{
    enum rk_status status =
        machine->version >= RK_COMPOSITION_VERSION
            ? rk_removals_add(machine, apply, cache, RK_REMOVED_TAG, name, apply->index)
            : rk_tag_floors_raise(&cache->tag_floors, name, apply->index);
    if (status != RK_OK) return status;
    struct rk_event event = {.kind = RK_EVENT_INVALIDATE,
                             .cache = rk_cache_name(cache),
                             .tag = name,
                             .version = apply->index};
    rk_event_emit(apply, &event);
    struct rk_tag *tag = tag_find(cache, name);
    if (tag == NULL) return RK_OK;
    status = rk_object_touch(machine, &tag->object);
    if (status != RK_OK) return status;
    rk_map_remove(&cache->tags, &tag->node);
    tag->invalidated_index = apply->index;
    tag->invalidated_at = apply->now;
    return tag_sweep(machine, apply, tag, FIRST_STEP);
}

enum rk_status rk_cache_invalidate_tags(struct rk_machine *machine, struct rk_apply *apply,
                                        struct rk_cache *cache)
{
    const struct rk_strings names = apply->request->tags;
    enum rk_status status = RK_OK;
    for (uint32_t i = 0; status == RK_OK && i < names.count; i++)
        if (!rk_strings_repeat(names, i))
            status = tag_invalidate(machine, apply, cache, names.items[i]);
    rk_cache_count(machine, cache);
    return status;
}

/* --- records */

void rk_entry_tags_encode(struct rk_buf *out, const struct rk_entry *entry)
{
    const struct rk_tagging *tagging = tagging_of(entry);
    rk_buf_varint(out, tagging->order);
    rk_buf_varint(out, tagging->count);
    for (uint32_t i = 0; i < tagging->count; i++)
        rk_buf_varint(out, tagging->links[i].tag->object.id);
}

enum rk_status rk_entry_tags_restore(struct rk_machine *machine, struct rk_reader *body,
                                     struct rk_entry *entry)
{
    uint64_t order = rk_read_varint(body), count = rk_read_varint(body);
    if (count == 0 || count > RK_TAGS_MAX) return RK_EPROTO;
    struct rk_tagging *tagging = tagging_new(machine, entry, (uint32_t)count);
    if (tagging == NULL) return RK_ENOMEM;
    tagging->order = order;
    for (uint32_t i = 0; i < count; i++)
        tagging->links[i].restored_id = rk_read_varint(body);
    return RK_OK;
}

static void tag_encode(const struct rk_machine *machine, const struct rk_object *object,
                       struct rk_buf *out)
{
    (void)machine;
    const struct rk_tag *tag = RK_CONTAINER_CONST(object, struct rk_tag, object);
    rk_buf_varint(out, tag->cache->object.id);
    rk_buf_varint(out, tag->order);
    rk_buf_varint(out, tag->invalidated_index);
    rk_buf_varint(out, tag->invalidated_at);
    rk_buf_blob(out, tag->node.key);
}

static enum rk_status tag_restore(struct rk_machine *machine, struct rk_reader *body,
                                  uint64_t id, struct rk_object **out)
{
    struct rk_object *cache =
        rk_object_find(machine, RK_OBJECT_CACHE, rk_read_varint(body));
    uint64_t order = rk_read_varint(body), invalidated_index = rk_read_varint(body);
    uint64_t invalidated_at = rk_read_varint(body);
    struct rk_slice name = rk_read_blob(body);
    enum rk_status status = rk_reader_check(body, true);
    if (status != RK_OK) return status;
    if (cache == NULL || name.size > RK_NAME_MAX) return RK_EPROTO;
    struct rk_tag *tag;
    status =
        tag_enter(machine, RK_CONTAINER(cache, struct rk_cache, object), name, id, &tag);
    if (status != RK_OK) return status;
    *out = &tag->object;
    tag->order = order;
    tag->invalidated_index = invalidated_index;
    tag->invalidated_at = invalidated_at;
    status = order <= tag->cache->order ? tag_admit(tag) : RK_EPROTO;
    return status == RK_EEXIST ? RK_EPROTO : status;
}

static uint64_t tagging_order(const void *pointer)
{
    const struct rk_entry *entry = *(struct rk_entry *const *)pointer;
    return entry->is_tagged ? tagging_of(entry)->order : 0;
}

static int by_tagging_order(const void *a, const void *b)
{
    return (tagging_order(a) > tagging_order(b)) - (tagging_order(a) < tagging_order(b));
}

static enum rk_status attach_restored(struct rk_machine *machine, struct rk_object *object)
{
    struct rk_entry *entry = RK_CONTAINER(object, struct rk_entry, object);
    for (uint32_t i = 0; i < rk_entry_tag_count(entry); i++) {
        struct rk_tagging *tagging = tagging_of(entry);
        struct rk_object *found =
            rk_object_find(machine, RK_OBJECT_TAG, tagging->links[i].restored_id);
        if (found == NULL) return RK_EPROTO;
        struct rk_tag *tag = RK_CONTAINER(found, struct rk_tag, object);
        if (tag->cache != entry->cache || is_purged(tag) != rk_entry_is_purged(entry) ||
            (!rk_list_is_empty(&tag->links) &&
             RK_CONTAINER(tag->links.prev, struct link, in_tag)->tagging->order >=
                 tagging->order))
            return RK_EPROTO;
        link_join(tagging, &tagging->links[i], tag);
    }
    return RK_OK;
}

/* The entries have their caches by now, because their kind is lower. */
static enum rk_status tags_restored(struct rk_machine *machine)
{
    bool has_tagged = false;
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        has_tagged |= object->kind == RK_OBJECT_TAG ||
                      (object->kind == RK_OBJECT_ENTRY &&
                       RK_CONTAINER_CONST(object, struct rk_entry, object)->is_tagged);
    }
    if (!has_tagged) return RK_OK;
    enum rk_status status =
        rk_restore_attach(machine, RK_OBJECT_ENTRY, by_tagging_order, attach_restored);
    rk_list_each (link, &machine->objects) {
        const struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (status == RK_OK && object->kind == RK_OBJECT_TAG &&
            rk_list_is_empty(&RK_CONTAINER_CONST(object, struct rk_tag, object)->links))
            status = RK_EPROTO;
    }
    return status;
}

static void tag_touch(struct rk_machine *machine, struct rk_object *object)
{
    rk_cache_uncount(machine, RK_CONTAINER(object, struct rk_tag, object)->cache);
}

const struct rk_object_class rk_tag_classes[] = {
    {RK_OBJECT_TAG, "tag", tag_encode, tag_restore, .due = tag_due,
     .restored = tags_restored, .touch = tag_touch},
    {0},
};
