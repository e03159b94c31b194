/* The keys by which an open set knows its members, so that its creator can add what is
 * missing in any order. Pages hold their hashes, and a derived table finds them. */
#include "state/jobsets/jobsets.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"
#include "state/kernel/relocate.h"
#include "state/kernel/snapshot.h"

enum { PAGE_KEYS = 256, SLOTS_MIN = 8 };

struct entry {
    struct rk_member_key key;
    uint32_t ordinal; /* of its row */
};

struct key_page {
    struct rk_set_part part; /* first */
    struct entry *entries;   /* owned; the capacity is a power of two */
    uint32_t position, count;
};

struct rk_set_keys {
    struct key_page **pages; /* owned; the capacity is a power of two */
    uint32_t *slots; /* owned, and NULL after the seal; open addressing; 1 + a position */
    uint32_t count, slot_count;
};

_Static_assert(sizeof(struct key_page) + sizeof(struct rk_set_keys) <= RK_SET_PAGE_BYTES &&
                   sizeof(struct entry) + 4 * sizeof(uint32_t) <= RK_SET_KEY_BYTES,
               "logical bytes follow memory");

uint32_t rk_set_key_count(const struct rk_jobset *set)
{
    return set->keys != NULL ? set->keys->count : 0;
}

bool rk_jobset_is_keyed(const struct rk_machine *machine, const struct rk_jobset *set)
{
    return machine->version >= RK_SET_KEYS_VERSION && set->state == RK_JOBSET_OPEN &&
           rk_set_key_count(set) == set->added;
}

static const struct entry *entry_at(const struct rk_set_keys *keys, uint32_t position)
{
    return &keys->pages[position / PAGE_KEYS]->entries[position % PAGE_KEYS];
}

/* The incarnation keeps a client from choosing keys that share a slot. */
static uint32_t first_slot(const struct rk_jobset *set, struct rk_member_key key)
{
    return (uint32_t)rk_hash_mix(set->incarnation, key.a) & (set->keys->slot_count - 1);
}

const struct rk_set_row *rk_set_key_find(struct rk_jobset *set, struct rk_member_key key)
{
    const struct rk_set_keys *keys = set->keys;
    RK_ASSERT(set->state == RK_JOBSET_OPEN);
    if (keys == NULL) return NULL;
    for (uint32_t at = first_slot(set, key); keys->slots[at] != 0;
         at = (at + 1) & (keys->slot_count - 1)) {
        const struct entry *entry = entry_at(keys, keys->slots[at] - 1);
        if (entry->key.a == key.a && entry->key.b == key.b)
            return rk_row_at((struct rk_member_ref){set, entry->ordinal});
    }
    return NULL;
}

static void index_entry(const struct rk_jobset *set, uint32_t position)
{
    struct rk_set_keys *keys = set->keys;
    uint32_t at = first_slot(set, entry_at(keys, position)->key);
    while (keys->slots[at] != 0)
        at = (at + 1) & (keys->slot_count - 1);
    keys->slots[at] = position + 1;
}

/* Keeps at least half of the slots empty after one more entry. */
static enum rk_status index_reserve(const struct rk_jobset *set)
{
    struct rk_set_keys *keys = set->keys;
    if (2 * (keys->count + 1) <= keys->slot_count) return RK_OK;
    uint32_t count = keys->slot_count != 0 ? 2 * keys->slot_count : SLOTS_MIN;
    uint32_t *slots = rk_calloc(count, sizeof(*slots));
    if (slots == NULL) return RK_ENOMEM;
    rk_free(keys->slots);
    keys->slots = slots;
    keys->slot_count = count;
    for (uint32_t position = 0; position < keys->count; position++)
        index_entry(set, position);
    return RK_OK;
}

static enum rk_status page_add(struct rk_machine *machine, struct rk_jobset *set,
                               uint64_t id)
{
    if (set->keys == NULL) set->keys = rk_calloc(1, sizeof(*set->keys));
    if (set->keys == NULL) return RK_ENOMEM;
    uint32_t count = set->keys->count / PAGE_KEYS;
    struct key_page **pages =
        rk_set_grown(set->keys->pages, count, sizeof(struct key_page *));
    if (pages == NULL) return RK_ENOMEM;
    set->keys->pages = pages;
    pages[count] =
        rk_set_part_enter(machine, set, RK_OBJECT_SET_KEYS, sizeof(struct key_page), id);
    if (pages[count] == NULL) return RK_ENOMEM;
    pages[count]->position = count;
    rk_object_count(machine, &pages[count]->part.object, RK_SET_PAGE_BYTES);
    return RK_OK;
}

/* The last page is touched, and not full. */
static enum rk_status entry_add(struct rk_machine *machine, struct rk_jobset *set,
                                struct entry entry)
{
    struct rk_set_keys *keys = set->keys;
    struct key_page *page = keys->pages[keys->count / PAGE_KEYS];
    bool is_indexed = set->state == RK_JOBSET_OPEN;
    if (is_indexed && index_reserve(set) != RK_OK) return RK_ENOMEM;
    struct entry *entries = rk_set_grown(page->entries, page->count, sizeof(*entries));
    if (entries == NULL) return RK_ENOMEM;
    page->entries = entries;
    entries[page->count++] = entry;
    if (is_indexed) index_entry(set, keys->count);
    keys->count++;
    rk_object_count(machine, &page->part.object,
                    page->part.object.bytes + RK_SET_KEY_BYTES);
    return RK_OK;
}

enum rk_status rk_set_key_add(struct rk_machine *machine, struct rk_jobset *set,
                              struct rk_member_key key)
{
    uint32_t count = rk_set_key_count(set);
    RK_ASSERT(set->state == RK_JOBSET_OPEN && count < set->total);
    enum rk_status status =
        count % PAGE_KEYS == 0
            ? page_add(machine, set, 0)
            : rk_object_touch(machine, &set->keys->pages[count / PAGE_KEYS]->part.object);
    if (status != RK_OK) return status;
    return entry_add(machine, set, (struct entry){key, set->total - 1});
}

static void page_free(struct rk_object *object)
{
    rk_free(RK_CONTAINER(object, struct key_page, part.object)->entries);
    rk_free(object);
}

void rk_set_keys_free(struct rk_set_keys *keys)
{
    if (keys == NULL) return;
    rk_free(keys->slots);
    rk_free(keys->pages);
    rk_free(keys);
}

enum rk_status rk_set_keys_forget(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_jobset *set)
{
    struct rk_set_keys *keys = set->keys;
    if (keys == NULL) return RK_OK;
    rk_free(keys->slots);
    keys->slots = NULL;
    while (keys->count != 0 && rk_jobset_take_steps(machine, apply, 1)) {
        struct key_page *page = keys->pages[(keys->count - 1) / PAGE_KEYS];
        enum rk_status status = rk_object_touch(machine, &page->part.object);
        if (status != RK_OK) return status;
        keys->count -= page->count;
        rk_object_leave(machine, &page->part.object);
        page_free(&page->part.object);
    }
    if (keys->count != 0) return RK_OK;
    rk_set_keys_free(keys);
    set->keys = NULL;
    return RK_OK;
}

/* --- the record of a page */

static void page_encode(const struct rk_machine *machine, const struct rk_object *object,
                        struct rk_buf *out)
{
    (void)machine;
    const struct key_page *page = (const void *)object;
    rk_buf_varint(out, page->part.set->object.id);
    for (const struct entry *at = page->entries; at < page->entries + page->count; at++) {
        rk_buf_u64(out, at->key.a);
        rk_buf_u64(out, at->key.b);
        rk_buf_varint(out, at->ordinal);
    }
}

static enum rk_status page_restore(struct rk_machine *machine, struct rk_reader *body,
                                   uint64_t id, struct rk_object **out)
{
    struct rk_jobset *set =
        (void *)rk_object_find(machine, RK_OBJECT_JOBSET, rk_read_varint(body));
    if (set == NULL || rk_set_key_count(set) % PAGE_KEYS != 0) return RK_EPROTO;
    enum rk_status status = page_add(machine, set, id);
    if (status != RK_OK) return status;
    *out = &set->keys->pages[set->keys->count / PAGE_KEYS]->part.object;
    do {
        struct entry entry;
        entry.key.a = rk_read_u64(body);
        entry.key.b = rk_read_u64(body);
        entry.ordinal = rk_record_u32(body);
        if (body->is_failed || set->keys->count == RK_JOBSET_JOBS_MAX) return RK_EPROTO;
        status = entry_add(machine, set, entry);
    } while (status == RK_OK && rk_reader_left(body) != 0 &&
             set->keys->count % PAGE_KEYS != 0);
    return status;
}

/* A row can be in a later record than its key. */
static enum rk_status pages_restored(struct rk_machine *machine)
{
    if (machine->kind_bytes[RK_OBJECT_SET_KEYS] == 0) return RK_OK;
    rk_list_each (link, &machine->objects) {
        const struct key_page *page = RK_CONTAINER(link, struct key_page, part.object.link);
        if (page->part.object.kind != RK_OBJECT_SET_KEYS) continue;
        const struct rk_jobset *set = page->part.set;
        bool is_in_use = set->state == RK_JOBSET_OPEN && set->topic_id != 0;
        for (uint32_t i = 0; is_in_use && i < page->count; i++)
            if (page->entries[i].ordinal >= set->total) return RK_EPROTO;
    }
    return RK_OK;
}

static void page_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct key_page *page = (void *)object;
    page->entries = rk_relocate_bytes(move, page->entries);
    page = rk_relocate_object(move, object);
    if (page != NULL) page->part.set->keys->pages[page->position] = page;
}

const struct rk_object_class rk_set_key_classes[] = {
    {RK_OBJECT_SET_KEYS, "job set keys", page_encode, page_restore, .free = page_free,
     .restored = pages_restored, .usage = rk_jobset_usage, .relocate = page_relocate},
    {0},
};
