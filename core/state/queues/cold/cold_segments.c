/* Segments: their records, and what the host asks about them. */
#include "state/queues/cold/cold.h"

#include "base/alloc.h"
#include "state/kernel/snapshot.h"

_Static_assert(sizeof(struct rk_segment) + sizeof(struct rk_page) <= RK_SEGMENT_BYTES,
               "logical bytes follow memory");

enum { PAGE_BYTES = 12 }; /* logical */

static struct rk_tree_key key_of(const struct rk_tree_node *node)
{
    return (struct rk_tree_key){
        RK_CONTAINER_CONST(node, struct rk_segment, node)->id.number, 0, 0};
}

static struct rk_segment *segment_after(const struct rk_machine *machine, uint64_t number)
{
    struct rk_tree_node *node = rk_tree_seek(&machine->queues->cold.segments,
                                             (struct rk_tree_key){number, 1, 0}, key_of);
    return node != NULL ? RK_CONTAINER(node, struct rk_segment, node) : NULL;
}

struct rk_segment *rk_segment_find(const struct rk_machine *machine, uint64_t number)
{
    return (void *)rk_object_find(machine, RK_OBJECT_SEGMENT, RK_COLD_ID_BASE + number);
}

enum rk_status rk_segment_enter(struct rk_segment **out, struct rk_machine *machine,
                                const struct rk_segment *fields,
                                const struct rk_page *pages)
{
    struct rk_cold *cold = &machine->queues->cold;
    size_t size = (fields->page_count + (size_t)1) * sizeof(*pages);
    struct rk_segment *segment = rk_malloc(sizeof(*segment) + size);
    if (segment == NULL) return RK_ENOMEM;
    *segment = *fields;
    memcpy(segment->pages, pages, size);
    if (rk_object_insert(machine, &segment->object, RK_OBJECT_SEGMENT,
                         RK_COLD_ID_BASE + segment->id.number) != RK_OK) {
        rk_free(segment);
        return RK_ENOMEM;
    }
    rk_object_count(machine, &segment->object,
                    RK_SEGMENT_BYTES + segment->page_count * PAGE_BYTES);
    rk_list_init(&segment->runs);
    rk_tree_insert(&cold->segments, &segment->node, key_of);
    cold->segment_count++;
    cold->segment_bytes += segment->id.size;
    cold->weight += segment->weight;
    *out = segment;
    return RK_OK;
}

enum rk_status rk_segment_remove(struct rk_machine *machine, struct rk_segment *segment)
{
    struct rk_cold *cold = &machine->queues->cold;
    enum rk_status status = rk_object_touch(machine, &segment->object);
    if (status != RK_OK) return status;
    rk_tree_remove(&cold->segments, &segment->node, key_of);
    rk_list_remove(&segment->lost_link);
    cold->segment_count--;
    cold->segment_bytes -= segment->id.size;
    cold->weight -= segment->weight;
    if (cold->store.removed != NULL)
        cold->store.removed(cold->store.context, &segment->id, machine->index);
    rk_object_leave(machine, &segment->object);
    rk_free(segment);
    return RK_OK;
}

uint32_t rk_segment_page_of(const struct rk_segment *segment, uint32_t record)
{
    uint32_t low = 0, high = segment->page_count;
    while (high - low > 1) {
        uint32_t middle = (low + high) / 2;
        if (segment->pages[middle].first_record <= record)
            low = middle;
        else
            high = middle;
    }
    return low;
}

struct rk_page_id rk_segment_page_id(const struct rk_segment *segment, uint32_t page)
{
    const struct rk_page *at = &segment->pages[page];
    return (struct rk_page_id){segment->id, at->offset, at[1].offset - at->offset, at->crc};
}

/* --- records */

static void segment_encode(const struct rk_machine *machine, const struct rk_object *object,
                           struct rk_buf *out)
{
    (void)machine;
    const struct rk_segment *segment = (const void *)object;
    rk_buf_varint(out, segment->id.size);
    rk_buf_u64(out, segment->id.digest);
    rk_buf_varint(out, segment->weight);
    rk_buf_varint(out, segment->page_count);
    for (const struct rk_page *page = segment->pages;
         page < segment->pages + segment->page_count; page++) {
        rk_buf_varint(out, page[1].offset - page->offset);
        rk_buf_varint(out, page[1].first_record - page->first_record);
        rk_buf_u32(out, page->crc);
    }
    if (rk_segment_is_lost(segment)) rk_buf_u8(out, 1);
}

static bool id_decode(struct rk_segment_id *out, uint32_t group, uint64_t id,
                      struct rk_reader *body)
{
    *out = (struct rk_segment_id){.group = group, .number = id - RK_COLD_ID_BASE};
    out->size = rk_record_u32(body);
    out->digest = rk_read_u64(body);
    return !body->is_failed && id > RK_COLD_ID_BASE && out->size <= RK_SEGMENT_SIZE_MAX;
}

static bool pages_decode(struct rk_page *pages, const struct rk_segment *fields,
                         struct rk_reader *body)
{
    pages[0].offset = RK_SEGMENT_HEADER_SIZE;
    for (struct rk_page *page = pages; page < pages + fields->page_count; page++) {
        uint32_t size = rk_record_u32(body), count = rk_record_u32(body);
        page->crc = rk_read_u32(body);
        if ((uint64_t)page->offset + size > fields->id.size || count == 0 ||
            count > size / sizeof(uint32_t))
            return false;
        page[1].offset = page->offset + size;
        page[1].first_record = page->first_record + count;
    }
    return !body->is_failed && pages[fields->page_count].offset == fields->id.size;
}

static enum rk_status segment_restore(struct rk_machine *machine, struct rk_reader *body,
                                      uint64_t id, struct rk_object **out)
{
    struct rk_segment fields = {0}, *segment = NULL;
    if (!id_decode(&fields.id, machine->group, id, body)) return RK_EPROTO;
    fields.weight = rk_record_u32(body);
    fields.page_count = rk_record_u32(body);
    if (fields.page_count == 0 || fields.page_count > rk_reader_left(body))
        return RK_EPROTO;
    struct rk_page *pages = rk_calloc(fields.page_count + (size_t)1, sizeof(*pages));
    if (pages == NULL) return RK_ENOMEM;
    enum rk_status status = pages_decode(pages, &fields, body)
                                ? rk_segment_enter(&segment, machine, &fields, pages)
                                : RK_EPROTO;
    rk_free(pages);
    if (status != RK_OK) return status;
    *out = &segment->object;
    if (rk_reader_left(body) == 0) return RK_OK;
    rk_list_push_back(&machine->queues->cold.lost, &segment->lost_link);
    return rk_read_u8(body) == 1 ? RK_OK : RK_EPROTO;
}

static enum rk_status segments_restored(struct rk_machine *machine)
{
    for (const struct rk_segment *segment = segment_after(machine, 0); segment != NULL;
         segment = segment_after(machine, segment->id.number))
        if (segment->live_count == 0 || segment->live_weight > segment->weight)
            return RK_EPROTO;
    return RK_OK;
}

const struct rk_object_class rk_segment_classes[] = {
    {RK_OBJECT_SEGMENT, "segment", segment_encode, segment_restore,
     .restored = segments_restored},
    {0},
};

bool rk_record_segment(struct rk_segment_id *out, uint32_t group, struct rk_slice record)
{
    struct rk_reader reader;
    rk_reader_init(&reader, record);
    if (rk_read_u8(&reader) != RK_OBJECT_SEGMENT) return false;
    uint64_t id = rk_read_varint(&reader);
    (void)rk_read_varint(&reader); /* the generation */
    if (rk_read_u8(&reader) != 0 || !id_decode(out, group, id, &reader)) return false;
    (void)rk_read_varint(&reader); /* the weight */
    for (uint64_t left = rk_read_varint(&reader); left > 0 && !reader.is_failed; left--) {
        (void)rk_read_varint(&reader);
        (void)rk_read_varint(&reader);
        (void)rk_read_u32(&reader);
    }
    return rk_reader_left(&reader) == 0;
}

/* --- for the host */

void rk_machine_set_store(struct rk_machine *machine, const struct rk_segment_store *store)
{
    machine->queues->cold.store = *store;
}

static struct rk_segment_info info_of(const struct rk_segment *segment)
{
    uint64_t overhead = RK_MESSAGE_BYTES - RK_COLD_RECORD_BYTES; /* see rk_cold_weight */
    return (struct rk_segment_info){
        segment->id, segment->live_count,
        segment->id.size * segment->live_weight / segment->weight,
        rk_segment_is_lost(segment), segment->live_weight + segment->live_count * overhead};
}

bool rk_machine_next_segment(const struct rk_machine *machine, uint64_t after,
                             struct rk_segment_info *out)
{
    const struct rk_segment *segment = segment_after(machine, after);
    if (segment != NULL) *out = info_of(segment);
    return segment != NULL;
}

bool rk_machine_next_needed_segment(const struct rk_machine *machine, uint64_t after,
                                    struct rk_segment_info *out)
{
    for (; rk_machine_next_segment(machine, after, out); after = out->id.number)
        if (!out->is_lost) return true;
    return false;
}

bool rk_machine_segment_page(const struct rk_machine *machine, uint64_t number, uint32_t at,
                             struct rk_page_id *out)
{
    const struct rk_segment *segment = rk_segment_find(machine, number);
    if (segment == NULL || at >= segment->page_count) return false;
    *out = rk_segment_page_id(segment, at);
    return true;
}

bool rk_machine_sparse_segment(const struct rk_machine *machine, uint64_t slack,
                               struct rk_segment_info *out)
{
    const struct rk_cold *cold = &machine->queues->cold;
    if (cold->weight <= cold->live_weight + cold->live_weight / 2 + slack) return false;
    const struct rk_segment *best = segment_after(machine, 0);
    for (const struct rk_segment *segment = best; segment != NULL;
         segment = segment_after(machine, segment->id.number))
        if (segment->live_weight * best->weight < best->live_weight * segment->weight)
            best = segment;
    if (best != NULL) *out = info_of(best);
    return best != NULL;
}

/* The first live message of a segment among the records from `first` to before `end`. */
static struct rk_ref first_in(const struct rk_segment *segment, uint32_t first,
                              uint32_t end)
{
    rk_list_each (link, &segment->runs) {
        struct rk_run *run = RK_CONTAINER(link, struct rk_run, segment_link);
        uint32_t slot = first > run->first_record ? first - run->first_record : 0;
        for (; slot < run->count && run->first_record + slot < end; slot++)
            if (run->flags[slot] != 0) return (struct rk_ref){NULL, run, slot};
    }
    return (struct rk_ref){0};
}

enum rk_status rk_machine_discard_page(struct rk_machine *machine,
                                       const struct rk_page_id *page,
                                       void (*report)(void *context, struct rk_slice topic,
                                                      struct rk_slice message_id),
                                       void *context)
{
    const struct rk_segment *segment = rk_segment_find(machine, page->segment.number);
    uint32_t at = 0;
    if (segment == NULL) return RK_ENOENT;
    while (at < segment->page_count && segment->pages[at].offset != page->offset)
        at++;
    if (at == segment->page_count) return RK_ENOENT;
    if (machine->suspended != 0) rk_machine_diverge(machine, UINT64_MAX);
    uint32_t first = segment->pages[at].first_record,
             end = segment->pages[at + 1].first_record;
    struct rk_apply apply = {.index = machine->index, .now = machine->time_ms};
    enum rk_status status = RK_OK;
    while (status == RK_OK &&
           (segment = rk_segment_find(machine, page->segment.number)) != NULL) {
        const struct rk_ref ref = first_in(segment, first, end);
        if (ref.run == NULL) break;
        struct rk_topic *topic = ref.run->topic;
        const struct rk_delivery_id id = {topic->slot, machine->history, rk_ref_number(ref),
                                          0};
        char text[RK_DELIVERY_ID_SIZE];
        if (!rk_run_is_purged(ref.run))
            report(context, rk_topic_name(topic),
                   rk_slice_of(text, rk_delivery_id_print(text, &id)));
        status = rk_object_touch(machine, &topic->object);
        if (status == RK_OK) status = rk_ref_remove(machine, &apply, ref);
    }
    return status;
}
