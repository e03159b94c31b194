/* internal.spill: waiting messages become a segment and its runs. */
#include "state/queues/cold/cold.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/containers/blob.h"
#include "base/crc32c.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/jobs.h"

#include <stdlib.h>

enum {
    PAGE_SIZE = 32 << 10, /* a page ends with the record that reaches it */
    PAGES_MIN = 8,        /* small segments get smaller pages */
    TOPICS_MAX = 1024,    /* in one request */
    QUEUE_KEY_SIZE = 9,   /* names an outbox's queue: a NUL, then its u64 object ID */
};

/* The messages of a segment: topic by topic, each in publish order. */
struct selection {
    struct rk_message **messages;
    uint32_t count;
    uint64_t bytes, bytes_max; /* logical */
    uint64_t entry_size; /* of outbox entries, whose keys the logical bytes leave out */
};

static bool is_complete(const struct selection *selection)
{
    return selection->bytes >= selection->bytes_max ||
           selection->entry_size >= selection->bytes_max;
}

/* Takes the newest messages, because consumers need them last. */
static void select_topic(struct selection *selection, struct rk_topic *topic)
{
    uint32_t first = selection->count;
    uint64_t order = UINT64_MAX;
    while (!is_complete(selection) && topic->spillable_bytes != 0) {
        struct rk_message *message = rk_topic_hot_before(topic, order);
        RK_ASSERT(message != NULL);
        order = message->order;
        if (!message->is_spillable) continue;
        message->is_spillable = false;
        topic->spillable_bytes -= message->object.bytes;
        selection->bytes += message->object.bytes;
        if (topic->outbox != NULL) selection->entry_size += message->data_size;
        selection->messages[selection->count++] = message;
    }
    for (uint32_t low = first, high = selection->count; low + 1 < high; low++, high--) {
        struct rk_message *swapped = selection->messages[low];
        selection->messages[low] = selection->messages[high - 1];
        selection->messages[high - 1] = swapped;
    }
}

/* --- the segment */

static void record_encode(const struct rk_machine *machine,
                          const struct rk_message *message, struct rk_buf *out)
{
    const struct rk_dedup *unique = message->unique;
    rk_buf_varint(out, message->object.id);
    rk_buf_varint(out, message->object.generation);
    rk_buf_varint(out, unique != NULL ? unique->object.id : 0);
    if (unique != NULL) {
        rk_buf_u8(out, unique->scope);
        rk_buf_blob(out, rk_slice_of(unique->key, unique->key_size));
    }
    rk_message_encode_record(machine, &message->object, out);
}

/* Appends the pages to the image, and returns how many there are. */
static uint32_t pages_encode(struct rk_machine *machine, const struct selection *selection,
                             struct rk_buf *image, struct rk_page *pages)
{
    struct rk_buf *table = &machine->scratch;
    uint64_t share = selection->bytes_max / PAGES_MIN;
    uint64_t page_size = share < PAGE_SIZE ? share : PAGE_SIZE;
    struct rk_page *page = pages;
    *page = (struct rk_page){.offset = (uint32_t)image->size};
    rk_buf_reset(table);
    for (uint32_t i = 0; i < selection->count; i++) {
        rk_buf_u32(table, (uint32_t)(image->size - page->offset));
        record_encode(machine, selection->messages[i], image);
        if (image->size - page->offset < page_size && i + 1 < selection->count) continue;
        rk_buf_append_slice(image, rk_buf_slice(table));
        if (table->is_failed) image->is_failed = true;
        if (image->is_failed) return 0;
        page->crc = rk_crc32c(0, image->data + page->offset, image->size - page->offset);
        *++page = (struct rk_page){.offset = (uint32_t)image->size, .first_record = i + 1};
        rk_buf_reset(table);
    }
    return (uint32_t)(page - pages);
}

static enum rk_status image_store(const struct rk_machine *machine,
                                  const struct rk_segment_id *id, struct rk_slice image)
{
    const struct rk_segment_store *store = &machine->queues->cold.store;
    if (store->created == NULL) return RK_OK;
    uint8_t *blob = rk_blob_new(image);
    enum rk_status status =
        blob != NULL ? store->created(store->context, id, blob) : RK_ENOMEM;
    rk_blob_drop(blob);
    return status;
}

static enum rk_status segment_build(struct rk_segment **out, struct rk_machine *machine,
                                    const struct selection *selection)
{
    struct rk_segment fields = {
        .id = {.group = machine->group, .number = ++machine->cold_number},
        .weight = rk_cold_weight(selection->count, selection->bytes),
    };
    struct rk_page *pages = rk_calloc(selection->count + (size_t)1, sizeof(*pages));
    if (pages == NULL) return RK_ENOMEM;
    struct rk_buf image;
    rk_buf_init(&image);
    enum rk_status status = rk_buf_reserve(&image, (size_t)selection->bytes);
    rk_buf_append_string(&image, "RKBL");
    rk_buf_u32(&image, RK_SEGMENT_VERSION);
    rk_buf_u64(&image, fields.id.number);
    fields.page_count = pages_encode(machine, selection, &image, pages);
    if (status == RK_OK) status = rk_buf_check(&image);
    if (status == RK_OK) {
        RK_ASSERT(image.size <= RK_SEGMENT_SIZE_MAX);
        fields.id.size = (uint32_t)image.size;
        fields.id.digest = rk_hash(rk_buf_slice(&image));
        status = rk_segment_enter(out, machine, &fields, pages);
    }
    if (status == RK_OK) status = image_store(machine, &fields.id, rk_buf_slice(&image));
    rk_buf_fini(&image);
    rk_free(pages);
    return status;
}

/* --- runs */

struct row {
    uint64_t values[RK_COLUMN_COUNT];
    uint8_t flags;
};

struct numbered_slot {
    uint64_t id;
    uint32_t slot;
};

/* A run before it is packed. */
struct draft {
    struct rk_message *const *messages;
    uint32_t count, lane_count;
    uint8_t all_flags;
    struct rk_buf ties;                       /* see struct rk_run */
    uint32_t tie_table[2 * RK_RUN_SLOTS_MAX]; /* open addressing; RK_COLUMN_TIE */
    struct row rows[RK_RUN_SLOTS_MAX];
    struct rk_lane lanes[RK_RUN_SLOTS_MAX];
    uint16_t lane_table[2 * RK_RUN_SLOTS_MAX]; /* open addressing; 1 + the lane, or 0 */
    struct numbered_slot by_id[RK_RUN_SLOTS_MAX];
};

static uint64_t lane_for(const struct rk_machine *machine, struct draft *draft,
                         const struct rk_message *message)
{
    uint64_t tenant_id =
        message->tenant_size != 0
            ? rk_tenant_find(message->topic, rk_message_tenant(message))->object.id
            : 0;
    bool is_debounced = machine->version >= RK_COMPOSITION_VERSION &&
                        rk_group_is_hidden(rk_message_group(message));
    const struct rk_lane wanted = {.tenant_id = tenant_id,
                                   .requeue_order = message->requeue_order,
                                   .priority = message->priority,
                                   .is_debounced = is_debounced};
    if (wanted.requeue_order != 0) {
        draft->lanes[draft->lane_count] = wanted;
        return draft->lane_count++;
    }
    uint32_t size = 2 * draft->count;
    uint32_t at = (uint32_t)(rk_hash_mix(tenant_id, message->priority) % size);
    for (; draft->lane_table[at] != 0; at = (at + 1) % size) {
        const struct rk_lane *lane = &draft->lanes[draft->lane_table[at] - 1];
        if (lane->tenant_id == tenant_id && lane->priority == message->priority &&
            lane->is_debounced == is_debounced)
            return draft->lane_table[at] - 1u;
    }
    draft->lanes[draft->lane_count++] = wanted;
    draft->lane_table[at] = (uint16_t)draft->lane_count;
    return draft->lane_count - 1;
}

/* The value of RK_COLUMN_TIE. */
static uint64_t tie_for(struct draft *draft, struct rk_tie tie)
{
    uint8_t bytes[sizeof(uint64_t)];
    rk_put_u64(bytes, tie.incarnation);
    struct rk_slice target =
        tie.incarnation != 0 ? rk_slice_of(bytes, sizeof(bytes)) : tie.source;
    if (target.size == 0 || draft->ties.is_failed) return 0;
    uint32_t size = 2 * draft->count, at = (uint32_t)(rk_hash(target) % size);
    for (; draft->tie_table[at] != 0; at = (at + 1) % size) {
        struct rk_reader reader;
        size_t offset = draft->tie_table[at] - 1;
        rk_reader_init(&reader,
                       rk_slice_of(draft->ties.data + offset, draft->ties.size - offset));
        if (rk_slice_is_equal(rk_read_blob(&reader), target)) return draft->tie_table[at];
    }
    draft->tie_table[at] = (uint32_t)draft->ties.size + 1;
    rk_buf_blob(&draft->ties, target);
    return draft->tie_table[at];
}

static void row_fill(const struct rk_machine *machine, struct draft *draft, uint32_t slot)
{
    const struct rk_message *message = draft->messages[slot];
    struct row *row = &draft->rows[slot];
    bool is_delayed = message->state == RK_MESSAGE_DELAYED;
    uint64_t ready_at =
        is_delayed ? message->object.timer.duration_ms : message->published_ms;
    uint64_t expires_at = message->expires_at;
    row->values[RK_COLUMN_ID] = message->object.id;
    row->values[RK_COLUMN_ORDER] = message->order - slot;
    row->values[RK_COLUMN_COST] = message->object.bytes / RK_COST_UNIT;
    row->values[RK_COLUMN_READY_AT] = ready_at;
    row->values[RK_COLUMN_EXPIRES] = expires_at == 0 ? 0
                                     : expires_at >= ready_at
                                         ? 2 * (expires_at - ready_at) + 1
                                         : 2 * (ready_at - expires_at);
    row->values[RK_COLUMN_LANE] = lane_for(machine, draft, message);
    const struct rk_tie tie =
        message->headers_size != 0 ? rk_message_tie(machine, message) : (struct rk_tie){0};
    row->values[RK_COLUMN_TIE] = tie_for(draft, tie);
    row->values[RK_COLUMN_TIE_NUMBER] = tie.number;
    bool is_calendar = is_delayed && message->object.timer.is_calendar;
    row->flags = (uint8_t)(RK_SLOT_LIVE | (is_delayed ? RK_SLOT_DELAYED : 0) |
                           (is_calendar ? RK_SLOT_CALENDAR : 0) |
                           (message->has_topic_ttl ? RK_SLOT_TOPIC_TTL : 0) |
                           (message->group != NULL ? RK_SLOT_GROUP : 0) |
                           (message->unique != NULL ? RK_SLOT_UNIQUE : 0) |
                           (message->source_size != 0 ? RK_SLOT_DEAD_LETTER : 0));
    draft->all_flags |= row->flags;
    draft->by_id[slot] = (struct numbered_slot){message->object.id, slot};
}

static int by_id(const void *a, const void *b)
{
    const struct numbered_slot *left = a, *right = b;
    return (left->id > right->id) - (left->id < right->id);
}

static void draft_fill(const struct rk_machine *machine, struct draft *draft)
{
    bool is_sorted = true;
    draft->lane_count = 0;
    draft->all_flags = 0;
    memset(draft->lane_table, 0, (size_t)2 * draft->count * sizeof(*draft->lane_table));
    memset(draft->tie_table, 0, (size_t)2 * draft->count * sizeof(*draft->tie_table));
    for (uint32_t slot = 0; slot < draft->count; slot++) {
        row_fill(machine, draft, slot);
        if (slot > 0 && draft->by_id[slot].id < draft->by_id[slot - 1].id)
            is_sorted = false;
    }
    if (!is_sorted) qsort(draft->by_id, draft->count, sizeof(*draft->by_id), by_id);
    for (uint32_t n = 0; n < draft->count; n++)
        draft->rows[n].values[RK_COLUMN_BY_ID] =
            RK_RUN_SLOTS_MAX + draft->by_id[n].slot - n;
}

static struct rk_column column_measure(const struct draft *draft, int name)
{
    uint64_t low = UINT64_MAX, high = 0;
    for (uint32_t slot = 0; slot < draft->count; slot++) {
        uint64_t value = draft->rows[slot].values[name];
        if (value < low) low = value;
        if (value > high) high = value;
    }
    int bits = high == low ? 0 : 64 - __builtin_clzll(high - low);
    return (struct rk_column){.base = low, .width = (uint8_t)((bits + 7) / 8)};
}

static void digest_encode(struct rk_buf *out, struct rk_digest digest)
{
    rk_buf_u64(out, digest.a);
    rk_buf_u64(out, digest.b);
}

/* The body of the run's record, from its slot count on. */
static void draft_encode(const struct draft *draft, struct rk_buf *out)
{
    struct rk_column columns[RK_COLUMN_COUNT];
    const struct rk_slice ties = rk_buf_slice(&draft->ties);
    const int column_count = rk_column_count(ties);
    rk_buf_varint(out, draft->count);
    rk_buf_varint(out, draft->lane_count);
    rk_buf_u8(out, (draft->all_flags & RK_SLOT_GROUP) != 0);
    rk_buf_u8(out, ((draft->all_flags & RK_SLOT_UNIQUE) != 0) |
                       (ties.size != 0 ? RK_RUN_HAS_TIES : 0));
    if (ties.size != 0) rk_buf_blob(out, ties);
    for (int i = 0; i < column_count; i++) {
        columns[i] = column_measure(draft, i);
        rk_buf_varint(out, columns[i].base);
        rk_buf_u8(out, columns[i].width);
    }
    for (uint32_t i = 0; i < draft->lane_count; i++)
        rk_lane_encode(out, &draft->lanes[i]);
    for (uint32_t slot = 0; slot < draft->count; slot++)
        rk_buf_u8(out, draft->rows[slot].flags);
    for (int i = 0; i < column_count; i++) {
        for (uint32_t slot = 0; columns[i].width != 0 && slot < draft->count; slot++) {
            uint8_t bytes[sizeof(uint64_t)];
            rk_put_u64(bytes, draft->rows[slot].values[i] - columns[i].base);
            rk_buf_append(out, bytes, columns[i].width);
        }
    }
    for (uint32_t slot = 0; slot < draft->count; slot++)
        if (draft->messages[slot]->group != NULL)
            digest_encode(out, draft->messages[slot]->group->digest);
    for (uint32_t slot = 0; slot < draft->count; slot++) {
        const struct rk_dedup *unique = draft->messages[slot]->unique;
        if (unique != NULL)
            digest_encode(out, rk_digest_of(rk_slice_of(unique->key, unique->key_size)));
    }
}

/* The run is made from its record, like a restored one. It is active before the messages
 * leave, so that their tenants and groups never appear to lose them. */
static enum rk_status run_build(struct rk_machine *machine, struct draft *draft,
                                const struct rk_segment *segment, uint32_t first_record)
{
    struct rk_buf *record = &machine->scratch;
    struct rk_reader reader;
    struct rk_object *object = NULL;
    rk_buf_init(&draft->ties);
    draft_fill(machine, draft);
    if (RK_MUTANT(spill_loses_message) && draft->count > 1) draft->rows[1].flags = 0;
    rk_buf_reset(record);
    rk_buf_varint(record, draft->messages[0]->topic_id);
    rk_buf_varint(record, segment->id.number);
    rk_buf_varint(record, first_record);
    draft_encode(draft, record);
    if (draft->ties.is_failed) record->is_failed = true;
    rk_buf_fini(&draft->ties);
    rk_reader_init(&reader, rk_buf_slice(record));
    enum rk_status status = rk_buf_check(record);
    if (status == RK_OK)
        status = rk_run_decode(machine, &reader, RK_COLD_ID_BASE + ++machine->cold_number,
                               &object);
    if (status != RK_OK) return status;
    struct rk_run *run = RK_CONTAINER(object, struct rk_run, object);
    rk_run_start_timer(machine, run);
    status = rk_run_activate(machine, run);
    for (uint32_t slot = 0; status == RK_OK && slot < draft->count; slot++)
        status = rk_message_discard(machine, NULL, draft->messages[slot]);
    return status;
}

static uint32_t run_length(struct rk_message *const *messages, uint32_t count)
{
    uint32_t length = 1;
    while (length < count && length < RK_RUN_SLOTS_MAX &&
           messages[length]->topic == messages[0]->topic &&
           messages[length]->order > messages[length - 1]->order)
        length++;
    return length;
}

static enum rk_status selection_spill(struct rk_machine *machine,
                                      const struct selection *selection)
{
    struct rk_segment *segment = NULL;
    struct draft *draft = rk_malloc(sizeof(*draft));
    if (draft == NULL) return RK_ENOMEM;
    enum rk_status status = segment_build(&segment, machine, selection);
    for (uint32_t at = 0; status == RK_OK && at < selection->count; at += draft->count) {
        draft->messages = selection->messages + at;
        draft->count = run_length(draft->messages, selection->count - at);
        status = run_build(machine, draft, segment, at);
    }
    rk_free(draft);
    return status;
}

struct rk_topic *rk_spill_key_topic(const struct rk_machine *machine, struct rk_slice key)
{
    struct rk_topic *topic = rk_topic_find(machine, key);
    if (topic != NULL || key.size != QUEUE_KEY_SIZE || key.data[0] != '\0') return topic;
    topic = (void *)rk_object_find(machine, RK_OBJECT_TOPIC, rk_take_u64(key.data + 1));
    return topic != NULL && topic->outbox != NULL ? topic : NULL;
}

static enum rk_status spill(struct rk_machine *machine, struct rk_strings names,
                            uint64_t bytes)
{
    if (bytes > RK_SPILL_BYTES_MAX) bytes = RK_SPILL_BYTES_MAX;
    struct selection selection = {
        .messages = rk_calloc(bytes / RK_MESSAGE_BYTES + 1, sizeof(struct rk_message *)),
        .bytes_max = bytes};
    enum rk_status status = selection.messages != NULL ? RK_OK : RK_ENOMEM;
    for (uint32_t i = 0; status == RK_OK && i < names.count && !is_complete(&selection);
         i++) {
        struct rk_topic *topic = rk_spill_key_topic(machine, names.items[i]);
        if (topic == NULL) continue;
        status = rk_object_touch(machine, &topic->object);
        select_topic(&selection, topic);
    }
    if (status == RK_OK && selection.count != 0)
        status = selection_spill(machine, &selection);
    rk_free(selection.messages);
    return status;
}

enum rk_status rk_queue_spill(struct rk_machine *machine, struct rk_apply *apply)
{
    apply->reply->ok = true;
    if (machine->version < RK_BACKLOG_VERSION) return RK_OK;
    return spill(machine, apply->request->keys, apply->request->number);
}

/* --- which topics */

struct choice {
    struct rk_slice keys[TOPICS_MAX];
    uint8_t queue_keys[TOPICS_MAX][QUEUE_KEY_SIZE];
};

static struct rk_slice key_of(const struct rk_topic *topic, uint8_t bytes[QUEUE_KEY_SIZE])
{
    if (topic->outbox == NULL) return rk_topic_name(topic);
    bytes[0] = '\0';
    rk_put_u64(bytes + 1, topic->object.id);
    return rk_slice_of(bytes, QUEUE_KEY_SIZE);
}

/* The ranking differs between nodes, so the entry names the topics. */
static struct rk_strings topics_choose(struct rk_machine *machine, uint64_t bytes,
                                       struct choice *choice)
{
    const struct rk_ranks *ranks = &machine->queues->by_spillable;
    struct rk_strings chosen = {choice->keys, 0};
    if (machine->version < RK_BACKLOG_VERSION) return chosen;
    rk_topics_count_down(machine, 0);
    uint64_t sum = 0;
    for (const struct rk_rank *rank = rk_ranks_next(ranks, NULL);
         rank != NULL && chosen.count < TOPICS_MAX && sum < bytes;
         rank = rk_ranks_next(ranks, rank)) {
        const struct rk_topic *topic =
            RK_CONTAINER_CONST(rank, struct rk_topic, by_spillable);
        choice->keys[chosen.count] = key_of(topic, choice->queue_keys[chosen.count]);
        chosen.count++;
        sum += topic->spillable_bytes;
    }
    return chosen;
}

bool rk_machine_spill_request(struct rk_machine *machine, uint64_t bytes,
                              struct rk_buf *out)
{
    struct choice choice;
    struct rk_request request = {.op = RK_OP_SPILL, .number = bytes, .is_bulk = true};
    request.keys = topics_choose(machine, bytes, &choice);
    if (request.keys.count == 0) return false;
    RK_SET(&request, KEYS);
    RK_SET(&request, NUMBER);
    rk_request_encode(out, &request);
    return true;
}

enum rk_status rk_machine_spill(struct rk_machine *machine, uint64_t bytes)
{
    struct choice choice;
    const struct rk_strings keys = topics_choose(machine, bytes, &choice);
    return keys.count != 0 ? spill(machine, keys, bytes) : RK_ENOENT;
}
