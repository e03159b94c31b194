/* The rows of a job set: their pages, their values and their records. */
#include "state/jobsets/jobsets.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/containers/blob.h"
#include "state/kernel/relocate.h"
#include "state/kernel/snapshot.h"

_Static_assert(sizeof(struct rk_set_row) <= RK_ROW_BYTES &&
                   sizeof(struct rk_set_page) <= RK_SET_PAGE_BYTES &&
                   sizeof(struct rk_set_value) <= RK_SET_VALUE_BYTES,
               "logical bytes follow memory");

static bool is_large(const struct rk_set_row *row)
{
    return row->size > RK_ROW_SMALL_MAX;
}

static bool is_small(const struct rk_set_row *row)
{
    return row->size > RK_ROW_INLINE_MAX && !is_large(row);
}

uint32_t rk_row_value_bytes(size_t size)
{
    if (size <= RK_ROW_INLINE_MAX) return 0;
    return (uint32_t)(size + 15) / 16 * 16 +
           (size > RK_ROW_SMALL_MAX ? RK_SET_VALUE_BYTES : 0);
}

struct rk_value rk_row_value(const struct rk_set_row *row)
{
    if (row->has_timed_out) return (struct rk_value){RK_REASON_TIMEOUT, RK_ENCODING_RAW};
    const uint8_t *data = is_large(row)   ? row->large->blob
                          : is_small(row) ? row->small
                                          : row->bytes;
    return (struct rk_value){rk_slice_of(data, row->size), row->encoding};
}

struct rk_account rk_jobset_usage(const struct rk_object *object)
{
    return (struct rk_account){object->bytes, 0};
}

void *rk_set_grown(void *items, uint32_t count, size_t item_size)
{
    if ((count & (count - 1)) != 0) return items;
    return rk_realloc_array(items, count != 0 ? 2 * (size_t)count : 1, item_size);
}

void *rk_set_part_enter(struct rk_machine *machine, struct rk_jobset *set, uint8_t kind,
                        size_t size, uint64_t id)
{
    struct rk_set_part *part = rk_calloc(1, size);
    if (part == NULL) return NULL;
    part->set = set;
    if (rk_object_enter(machine, &part->object, kind, id) == RK_OK) return part;
    rk_free(part);
    return NULL;
}

static void page_charge(struct rk_machine *machine, struct rk_set_page *page,
                        uint32_t bytes)
{
    rk_object_count(machine, &page->part.object, page->part.object.bytes + bytes);
}

static enum rk_status page_add(struct rk_machine *machine, struct rk_jobset *set,
                               uint64_t id)
{
    uint32_t count = set->total / RK_SET_PAGE_ROWS;
    struct rk_set_page **pages =
        rk_set_grown(set->pages, count, sizeof(struct rk_set_page *));
    if (pages == NULL) return RK_ENOMEM;
    set->pages = pages;
    pages[count] =
        rk_set_part_enter(machine, set, RK_OBJECT_SET_PAGE, sizeof(struct rk_set_page), id);
    if (pages[count] == NULL) return RK_ENOMEM;
    pages[count]->position = count;
    page_charge(machine, pages[count], RK_SET_PAGE_BYTES);
    return RK_OK;
}

/* Stores the hash of the row that is being added. A page has an array from its first hash
 * on, with the capacity of its rows. */
static enum rk_status hash_add(struct rk_machine *machine, struct rk_set_page *page,
                               uint64_t hash)
{
    if (hash == 0 && page->hashes == NULL) return RK_OK;
    size_t capacity = 1;
    while (capacity <= page->count)
        capacity *= 2;
    uint64_t *hashes = page->hashes != NULL
                           ? rk_set_grown(page->hashes, page->count, sizeof(*hashes))
                           : rk_calloc(capacity, sizeof(*hashes));
    if (hashes == NULL) return RK_ENOMEM;
    page->hashes = hashes;
    hashes[page->count] = hash;
    uint32_t cost = hash != 0 ? RK_ROW_HASH_BYTES : 0;
    page_charge(machine, page, cost);
    page->part.set->value_bytes += cost;
    return RK_OK;
}

static uint64_t hash_at(const struct rk_set_page *page, size_t position)
{
    return page->hashes != NULL ? page->hashes[position] : 0;
}

/* Adds a row without a value to the last page, which is touched. */
static enum rk_status row_add(struct rk_machine *machine, struct rk_jobset *set,
                              struct rk_set_row row, uint64_t hash)
{
    struct rk_set_page *page = set->pages[set->total / RK_SET_PAGE_ROWS];
    struct rk_set_row *rows = rk_set_grown(page->rows, page->count, sizeof(*rows));
    if (rows == NULL) return RK_ENOMEM;
    page->rows = rows;
    if (hash_add(machine, page, hash) != RK_OK) return RK_ENOMEM;
    rows[page->count++] = row;
    page->counts[row.ending]++;
    set->counts[row.ending]++;
    set->total++;
    page_charge(machine, page, RK_ROW_BYTES);
    return RK_OK;
}

/* A spare set is counted with its rows. rk_jobset_settle shelves it again. */
static void rows_touch(struct rk_machine *machine, struct rk_jobset *set)
{
    if (set->shelf == RK_SHELF_SPARE) rk_jobset_unshelve(machine, set);
}

enum rk_status rk_row_append(struct rk_machine *machine, struct rk_jobset *set,
                             uint64_t number, int32_t index, uint64_t hash)
{
    RK_ASSERT(set->total < RK_JOBSET_JOBS_MAX);
    rows_touch(machine, set);
    enum rk_status status =
        set->total % RK_SET_PAGE_ROWS == 0
            ? page_add(machine, set, 0)
            : rk_object_touch(machine,
                              &set->pages[set->total / RK_SET_PAGE_ROWS]->part.object);
    if (status != RK_OK) return status;
    return row_add(machine, set, (struct rk_set_row){.number = number, .index = index},
                   hash);
}

/* `id` is that of a restored large value, or 0. */
static enum rk_status value_store(struct rk_machine *machine, struct rk_member_ref at,
                                  struct rk_slice bytes, uint64_t id)
{
    struct rk_set_row *row = rk_row_at(at);
    uint32_t cost = rk_row_value_bytes(bytes.size);
    RK_ASSERT(row->size == 0 && bytes.size <= RK_VALUE_MAX);
    if (bytes.size > RK_ROW_SMALL_MAX) {
        row->large = rk_set_part_enter(machine, at.set, RK_OBJECT_SET_VALUE,
                                       sizeof(struct rk_set_value), id);
        if (row->large == NULL) return RK_ENOMEM;
        row->large->ordinal = at.ordinal;
        row->large->blob = rk_blob_new(bytes);
        if (row->large->blob == NULL) return RK_ENOMEM;
        rk_object_count(machine, &row->large->part.object, cost);
    } else if (bytes.size > RK_ROW_INLINE_MAX) {
        row->small = rk_memdup(bytes.data, bytes.size);
        if (row->small == NULL) return RK_ENOMEM;
        page_charge(machine, rk_page_at(at), cost);
    } else if (bytes.size != 0) {
        memcpy(row->bytes, bytes.data, bytes.size);
    }
    row->size = bytes.size & 0xffffff;
    at.set->value_bytes += cost;
    return RK_OK;
}

static void value_free(struct rk_object *object)
{
    rk_blob_drop(RK_CONTAINER(object, struct rk_set_value, part.object)->blob);
    rk_free(object);
}

static enum rk_status value_clear(struct rk_machine *machine, struct rk_set_page *page,
                                  struct rk_set_row *row)
{
    if (is_large(row)) {
        enum rk_status status = rk_object_touch(machine, &row->large->part.object);
        if (status != RK_OK) return status;
        rk_object_leave(machine, &row->large->part.object);
        value_free(&row->large->part.object);
    } else if (is_small(row)) {
        rk_free(row->small);
        page_charge(machine, page, -rk_row_value_bytes(row->size));
    }
    page->part.set->value_bytes -= rk_row_value_bytes(row->size);
    row->size = 0;
    return RK_OK;
}

enum rk_status rk_row_set(struct rk_machine *machine, struct rk_member_ref at,
                          enum rk_ending ending, struct rk_value value)
{
    struct rk_set_page *page = rk_page_at(at);
    struct rk_set_row *row = rk_row_at(at);
    rows_touch(machine, at.set);
    enum rk_status status = rk_object_touch(machine, &page->part.object);
    if (status == RK_OK && row->size != 0) status = value_clear(machine, page, row);
    if (status != RK_OK) return status;
    RK_ASSERT(page->counts[row->ending] != 0);
    page->counts[row->ending]--;
    at.set->counts[row->ending]--;
    page->counts[ending]++;
    at.set->counts[ending]++;
    row->ending = ending & 3;
    row->encoding = value.encoding & 3;
    row->is_taken = false;
    /* A timer's entry is not admitted, so it must add nothing. */
    row->has_timed_out =
        ending == RK_ENDING_DEAD && rk_slice_is_equal(value.bytes, RK_REASON_TIMEOUT);
    if (row->has_timed_out || value.bytes.size == 0) return RK_OK;
    return value_store(machine, at, value.bytes, 0);
}

uint32_t rk_row_next(struct rk_member_ref at, unsigned endings)
{
    for (; at.ordinal < at.set->total; at.ordinal++) {
        unsigned present = 0;
        for (unsigned ending = 0; ending < RK_ENDINGS; ending++)
            if (rk_page_at(at)->counts[ending] != 0) present |= 1u << ending;
        if ((present & endings) == 0)
            at.ordinal |= RK_SET_PAGE_ROWS - 1; /* continues with the next page */
        else if ((endings >> rk_row_at(at)->ending & 1) != 0)
            return at.ordinal;
    }
    return at.set->total;
}

static void page_free(struct rk_object *object)
{
    struct rk_set_page *page = (void *)object;
    for (uint32_t i = 0; i < page->count; i++)
        if (is_small(&page->rows[i])) rk_free(page->rows[i].small);
    rk_free(page->rows);
    rk_free(page->hashes);
    rk_free(page);
}

enum rk_status rk_rows_pop(struct rk_machine *machine, struct rk_jobset *set)
{
    RK_ASSERT((set->topic_id == 0 || set->is_shrunk) && set->total != 0);
    rows_touch(machine, set);
    struct rk_set_page *page = set->pages[(set->total - 1) / RK_SET_PAGE_ROWS];
    enum rk_status status = rk_object_touch(machine, &page->part.object);
    for (uint32_t i = 0; status == RK_OK && i < page->count; i++) {
        set->counts[page->rows[i].ending]--;
        if (hash_at(page, i) != 0) set->value_bytes -= RK_ROW_HASH_BYTES;
        status = value_clear(machine, page, &page->rows[i]);
    }
    if (status != RK_OK) return status;
    set->total -= page->count;
    rk_object_leave(machine, &page->part.object);
    page_free(&page->part.object);
    return RK_OK;
}

/* --- records */

enum { FLAG_HASH = 1 << 6 }; /* of a row, since machine version 24 */

static void page_encode(const struct rk_machine *machine, const struct rk_object *object,
                        struct rk_buf *out)
{
    (void)machine;
    const struct rk_set_page *page = (const void *)object;
    uint64_t number = 0;
    rk_buf_varint(out, page->part.set->object.id);
    for (const struct rk_set_row *row = page->rows; row < page->rows + page->count; row++) {
        uint64_t hash = hash_at(page, (size_t)(row - page->rows));
        rk_buf_zigzag(out, (int64_t)(row->number - number));
        rk_buf_zigzag(out, row->index);
        rk_buf_u8(out,
                  (uint8_t)(row->ending | row->encoding << 2 | row->has_timed_out << 4 |
                            row->is_taken << 5 | (hash != 0 ? FLAG_HASH : 0)));
        if (hash != 0) rk_buf_u64(out, hash);
        rk_buf_blob(out, rk_slice_of(is_small(row) ? row->small : row->bytes,
                                     is_large(row) ? 0 : row->size));
        number = row->number;
    }
}

static struct rk_jobset *set_read(const struct rk_machine *machine, struct rk_reader *body)
{
    return (void *)rk_object_find(machine, RK_OBJECT_JOBSET, rk_read_varint(body));
}

static enum rk_status page_restore(struct rk_machine *machine, struct rk_reader *body,
                                   uint64_t id, struct rk_object **out)
{
    struct rk_jobset *set = set_read(machine, body);
    if (set == NULL || set->total % RK_SET_PAGE_ROWS != 0) return RK_EPROTO;
    enum rk_status status = page_add(machine, set, id);
    if (status != RK_OK) return status;
    *out = &set->pages[set->total / RK_SET_PAGE_ROWS]->part.object;
    struct rk_set_row row = {0};
    do {
        row.number += (uint64_t)rk_read_zigzag(body);
        row.index = rk_record_i32(body);
        uint8_t flags = rk_record_flags(body, 127);
        uint64_t hash = (flags & FLAG_HASH) != 0 ? rk_read_u64(body) : 0;
        struct rk_slice bytes = rk_read_blob(body);
        row.ending = flags & 3;
        row.encoding = flags >> 2 & 3;
        row.has_timed_out = flags >> 4 & 1;
        row.is_taken = flags >> 5 & 1;
        if (body->is_failed || bytes.size > RK_ROW_SMALL_MAX ||
            ((flags & FLAG_HASH) != 0 && hash == 0) || set->total == RK_JOBSET_JOBS_MAX)
            return RK_EPROTO;
        status = row_add(machine, set, row, hash);
        if (status == RK_OK)
            status =
                value_store(machine, (struct rk_member_ref){set, set->total - 1}, bytes, 0);
    } while (status == RK_OK && rk_reader_left(body) != 0 &&
             set->total % RK_SET_PAGE_ROWS != 0);
    return status;
}

static struct rk_set_row *row_of(const struct rk_set_value *value)
{
    return rk_row_at((struct rk_member_ref){value->part.set, value->ordinal});
}

static void value_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    const struct rk_set_value *value = (const void *)object;
    rk_buf_varint(out, value->part.set->object.id);
    rk_buf_varint(out, value->ordinal);
    rk_record_value(machine, out, rk_slice_of(value->blob, row_of(value)->size),
                    value->blob);
}

static enum rk_status value_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    struct rk_member_ref at = {.set = set_read(machine, body)};
    at.ordinal = rk_record_u32(body);
    struct rk_slice bytes = rk_read_blob(body);
    if (body->is_failed || at.set == NULL || at.ordinal >= at.set->total ||
        rk_row_at(at)->size != 0 || bytes.size <= RK_ROW_SMALL_MAX ||
        bytes.size > RK_VALUE_MAX)
        return RK_EPROTO;
    enum rk_status status = value_store(machine, at, bytes, id);
    if (status == RK_OK) *out = &rk_row_at(at)->large->part.object;
    return status;
}

static void page_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_set_page *page = (void *)object;
    for (struct rk_set_row *row = page->rows; row < page->rows + page->count; row++)
        if (is_small(row)) row->small = rk_relocate_bytes(move, row->small);
    page->rows = rk_relocate_bytes(move, page->rows);
    page->hashes = rk_relocate_bytes(move, page->hashes);
    page = rk_relocate_object(move, object);
    if (page != NULL) page->part.set->pages[page->position] = page;
}

static void value_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_set_value *value = (void *)object;
    value->blob = rk_relocate_blob(move, value->blob);
    value = rk_relocate_object(move, object);
    if (value != NULL) row_of(value)->large = value;
}

const struct rk_object_class rk_set_row_classes[] = {
    {RK_OBJECT_SET_PAGE, "job set page", page_encode, page_restore, .free = page_free,
     .usage = rk_jobset_usage, .relocate = page_relocate},
    {RK_OBJECT_SET_VALUE, "job set value", value_encode, value_restore, .free = value_free,
     .usage = rk_jobset_usage, .relocate = value_relocate},
    {0},
};
