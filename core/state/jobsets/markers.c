/* Markers reserve the names of evicted sets until their keep_ms ends, since machine version
 * 24. A marker is the hash of a name and that time.
 *
 * A page holds a topic's markers from its `low` hash up to that of the next page. It is
 * split when it is full, and removed when it is empty. */
#include "state/jobsets/jobsets.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "state/kernel/digest.h"
#include "state/kernel/relocate.h"
#include "state/kernel/snapshot.h"

enum { PAGE_MARKERS = 128 };

struct marker {
    uint64_t hash;
    uint64_t until_ms; /* group time */
};

struct page {
    struct rk_object object; /* first; its timer is the earliest until_ms */
    struct rk_tree_node node;
    uint64_t topic_id, low;
    struct marker *markers; /* owned; sorted by hash */
    uint32_t count;
};

_Static_assert(sizeof(struct page) <= RK_MARKER_PAGE_BYTES &&
                   sizeof(struct marker) <= RK_MARKER_BYTES,
               "logical bytes follow memory");

static struct rk_tree_key page_key(const struct rk_tree_node *node)
{
    const struct page *page = RK_CONTAINER_CONST(node, struct page, node);
    return (struct rk_tree_key){page->topic_id, page->low, 0};
}

/* NULL if the topic has no page at or below the hash. */
static struct page *page_find(const struct rk_machine *machine, uint64_t topic_id,
                              uint64_t hash)
{
    struct rk_tree_node *node = rk_tree_below(
        &machine->jobsets->markers, (struct rk_tree_key){topic_id, hash, 1}, page_key);
    return node != NULL && page_key(node).a == topic_id
               ? RK_CONTAINER(node, struct page, node)
               : NULL;
}

struct rk_topic *rk_markers_topic(const struct rk_machine *machine,
                                  const struct rk_object *page)
{
    return (void *)rk_object_find(machine, RK_OBJECT_TOPIC,
                                  RK_CONTAINER_CONST(page, struct page, object)->topic_id);
}

uint32_t rk_markers_count(const struct rk_object *page)
{
    return RK_CONTAINER_CONST(page, struct page, object)->count;
}

/* The position of the first marker whose hash is not lower. */
static uint32_t position_of(const struct page *page, uint64_t hash)
{
    uint32_t at = 0;
    while (at < page->count && page->markers[at].hash < hash)
        at++;
    return at;
}

bool rk_jobset_is_marked(const struct rk_machine *machine, struct rk_slice topic_name,
                         struct rk_slice name, uint64_t now)
{
    if (machine->jobsets->markers.root == NULL) return false;
    const struct rk_topic *topic = rk_topic_find(machine, topic_name);
    if (topic == NULL || topic->dropped != 0) return false;
    uint64_t hash = rk_digest_of(name).a;
    const struct page *page = page_find(machine, topic->object.id, hash);
    if (page == NULL) return false;
    uint32_t at = position_of(page, hash);
    return at < page->count && page->markers[at].hash == hash &&
           page->markers[at].until_ms > now;
}

static void page_free(struct rk_object *object)
{
    rk_free(RK_CONTAINER(object, struct page, object)->markers);
    rk_free(object);
}

/* Enters an empty page. NULL without memory. */
static struct page *page_enter(struct rk_machine *machine, struct rk_topic *topic,
                               uint64_t low, uint64_t id)
{
    struct page *page = rk_calloc(1, sizeof(*page));
    if (page == NULL) return NULL;
    page->topic_id = topic->object.id;
    page->low = low;
    if (rk_object_enter(machine, &page->object, RK_OBJECT_SET_MARKERS, id) != RK_OK) {
        rk_free(page);
        return NULL;
    }
    rk_tree_insert(&machine->jobsets->markers, &page->node, page_key);
    topic->jobsets.all++;
    return page;
}

/* The page is touched. */
static void page_remove(struct rk_machine *machine, struct page *page)
{
    struct rk_topic *topic = rk_markers_topic(machine, &page->object);
    RK_ASSERT(topic != NULL && topic->jobsets.all != 0);
    topic->jobsets.all--;
    rk_tree_remove(&machine->jobsets->markers, &page->node, page_key);
    rk_object_leave(machine, &page->object);
    page_free(&page->object);
}

/* The page is touched. */
static enum rk_status page_resize(struct rk_machine *machine, struct page *page,
                                  uint32_t count)
{
    RK_ASSERT(count != 0 && count <= PAGE_MARKERS);
    struct marker *markers = rk_realloc_array(page->markers, count, sizeof(*markers));
    if (markers == NULL) return RK_ENOMEM;
    page->markers = markers;
    page->count = count;
    rk_object_count(machine, &page->object, RK_MARKER_PAGE_BYTES + count * RK_MARKER_BYTES);
    return RK_OK;
}

static void page_schedule(struct rk_machine *machine, struct page *page)
{
    uint64_t first_ms = UINT64_MAX;
    for (uint32_t i = 0; i < page->count; i++)
        if (page->markers[i].until_ms < first_ms) first_ms = page->markers[i].until_ms;
    rk_timer_start_at(machine, &page->object, first_ms);
}

/* Moves the upper half of a full, touched page to a new one. */
static enum rk_status page_split(struct rk_machine *machine, struct rk_topic *topic,
                                 struct page *page)
{
    enum { HALF = PAGE_MARKERS / 2 };
    struct page *upper = page_enter(machine, topic, page->markers[HALF].hash, 0);
    if (upper == NULL || page_resize(machine, upper, HALF) != RK_OK) return RK_ENOMEM;
    memcpy(upper->markers, page->markers + HALF, HALF * sizeof(struct marker));
    page_schedule(machine, upper);
    return page_resize(machine, page, HALF);
}

enum rk_status rk_jobset_mark(struct rk_machine *machine, const struct rk_jobset *set,
                              uint64_t now)
{
    struct rk_topic *topic = rk_jobset_topic(machine, set);
    const struct marker marker = {rk_digest_of(set->name).a,
                                  set->is_released ? set->expires_ms
                                                   : set->ended_ms + set->keep_ms};
    if (machine->version < RK_SAFE_DEFAULTS_VERSION || topic == NULL ||
        marker.until_ms <= now)
        return RK_OK;
    RK_ASSERT(topic->dropped == 0);
    struct page *page = page_find(machine, topic->object.id, marker.hash);
    if (page == NULL && (page = page_enter(machine, topic, 0, 0)) == NULL) return RK_ENOMEM;
    enum rk_status status = rk_object_touch(machine, &page->object);
    if (status == RK_OK && page->count == PAGE_MARKERS) {
        status = page_split(machine, topic, page);
        page = page_find(machine, topic->object.id, marker.hash);
    }
    if (status != RK_OK) return status;
    uint32_t at = position_of(page, marker.hash), later = page->count - at;
    if (later == 0 || page->markers[at].hash != marker.hash) {
        if (page_resize(machine, page, page->count + 1) != RK_OK) return RK_ENOMEM;
        memmove(page->markers + at + 1, page->markers + at, later * sizeof(marker));
    } else if (page->markers[at].until_ms > marker.until_ms) {
        return RK_OK; /* another name has the same hash */
    }
    page->markers[at] = marker;
    page_schedule(machine, page);
    return RK_OK;
}

static enum rk_status page_due(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_object *object)
{
    struct page *page = (void *)object;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < page->count; i++)
        if (page->markers[i].until_ms > apply->now)
            page->markers[kept++] = page->markers[i];
    if (kept == 0) {
        page_remove(machine, page);
        return RK_OK;
    }
    enum rk_status status = page_resize(machine, page, kept);
    page_schedule(machine, page);
    return status;
}

enum rk_status rk_markers_sweep(struct rk_machine *machine, struct rk_apply *apply,
                                const struct rk_topic *topic, bool *has_more)
{
    for (struct page *page;
         (page = page_find(machine, topic->object.id, UINT64_MAX)) != NULL;) {
        if (!rk_jobset_take_steps(machine, apply, 1)) {
            *has_more = true;
            break;
        }
        enum rk_status status = rk_object_touch(machine, &page->object);
        if (status != RK_OK) return status;
        page_remove(machine, page);
    }
    return RK_OK;
}

/* --- the record of a page */

static void page_encode(const struct rk_machine *machine, const struct rk_object *object,
                        struct rk_buf *out)
{
    (void)machine;
    const struct page *page = (const void *)object;
    rk_buf_varint(out, page->topic_id);
    rk_buf_u64(out, page->low);
    rk_buf_varint(out, page->count);
    for (uint32_t i = 0; i < page->count; i++) {
        rk_buf_u64(out, page->markers[i].hash);
        rk_buf_varint(out, page->markers[i].until_ms);
    }
}

static enum rk_status page_restore(struct rk_machine *machine, struct rk_reader *body,
                                   uint64_t id, struct rk_object **out)
{
    struct rk_topic *topic =
        (void *)rk_object_find(machine, RK_OBJECT_TOPIC, rk_read_varint(body));
    uint64_t low = rk_read_u64(body);
    uint32_t count = rk_record_u32(body);
    if (body->is_failed || topic == NULL || count == 0 || count > PAGE_MARKERS)
        return RK_EPROTO;
    const struct page *below = page_find(machine, topic->object.id, low);
    if (below != NULL && below->low == low) return RK_EPROTO;
    struct page *page = page_enter(machine, topic, low, id);
    if (page == NULL || page_resize(machine, page, count) != RK_OK) return RK_ENOMEM;
    *out = &page->object;
    for (struct marker *at = page->markers; at < page->markers + count; at++) {
        at->hash = rk_read_u64(body);
        at->until_ms = rk_read_varint(body);
        if (at == page->markers ? at->hash < low : at->hash <= at[-1].hash)
            return RK_EPROTO;
    }
    return RK_OK;
}

static void page_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct page *from = (void *)object;
    from->markers = rk_relocate_bytes(move, from->markers);
    struct page *to = rk_relocate_object(move, object);
    if (to != NULL)
        rk_relink_tree(&move->machine->jobsets->markers, &to->node, &from->node, page_key);
}

const struct rk_object_class rk_set_marker_classes[] = {
    {RK_OBJECT_SET_MARKERS, "job set markers", page_encode, page_restore, .due = page_due,
     .free = page_free, .usage = rk_jobset_usage, .relocate = page_relocate},
    {0},
};
