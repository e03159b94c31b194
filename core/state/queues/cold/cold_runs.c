/* Runs: their records, and their place in the indexes. */
#include "state/queues/cold/cold.h"

#include "base/alloc.h"
#include "state/kernel/snapshot.h"
#include "state/queues/relocate.h"

_Static_assert(sizeof(struct rk_run) <= RK_RUN_BYTES + RK_RUN_BYTES / 8,
               "logical bytes follow memory");

enum {
    STORED_FLAGS = RK_SLOT_LIVE | RK_SLOT_DELAYED | RK_SLOT_GROUP | RK_SLOT_UNIQUE |
                   RK_SLOT_DEAD_LETTER | RK_SLOT_CALENDAR | RK_SLOT_TOPIC_TTL,
    LANE_BYTES = 40, /* logical */
    KEY_BYTES = 40,
    LOAD_SIZE = 8, /* see rk_run_value */
};

static void digests_encode(struct rk_buf *out, const struct rk_run *run,
                           const struct rk_cold_key *keys, uint8_t flag)
{
    for (uint32_t slot = 0; keys != NULL && slot < run->count; slot++) {
        if ((run->flags[slot] & flag) == 0) continue;
        rk_buf_u64(out, keys[slot].digest.a);
        rk_buf_u64(out, keys[slot].digest.b);
    }
}

void rk_lane_encode(struct rk_buf *out, const struct rk_lane *lane)
{
    rk_buf_varint(out, lane->tenant_id);
    rk_buf_u8(out, lane->priority | (lane->requeue_order != 0 ? RK_LANE_REQUEUED : 0) |
                       (lane->is_debounced ? RK_LANE_DEBOUNCED : 0));
    if (lane->requeue_order != 0) rk_buf_varint(out, lane->requeue_order);
}

static size_t column_bytes(const struct rk_run *run)
{
    size_t width = 0;
    for (int i = 0; i < RK_COLUMN_COUNT; i++)
        width += run->columns[i].width;
    return width * run->count;
}

/* cold_spill.c writes the same form. */
static void run_encode(const struct rk_machine *machine, const struct rk_object *object,
                       struct rk_buf *out)
{
    (void)machine;
    const struct rk_run *run = (const void *)object;
    rk_buf_varint(out, run->topic->object.id);
    rk_buf_varint(out, run->segment->id.number);
    rk_buf_varint(out, run->first_record);
    rk_buf_varint(out, run->count);
    rk_buf_varint(out, run->lane_count);
    rk_buf_u8(out, run->groups != NULL);
    rk_buf_u8(out, (run->uniques != NULL) | (run->ties.size != 0 ? RK_RUN_HAS_TIES : 0));
    if (run->ties.size != 0) rk_buf_blob(out, run->ties);
    for (int i = 0; i < rk_column_count(run->ties); i++) {
        rk_buf_varint(out, run->columns[i].base);
        rk_buf_u8(out, run->columns[i].width);
    }
    for (uint32_t i = 0; i < run->lane_count; i++)
        rk_lane_encode(out, &run->lanes[i]);
    uint8_t *flags = rk_buf_extend(out, run->count);
    for (uint32_t slot = 0; flags != NULL && slot < run->count; slot++)
        flags[slot] = run->flags[slot] & STORED_FLAGS;
    rk_buf_append(out, run->flags + run->count, column_bytes(run));
    digests_encode(out, run, run->groups, RK_SLOT_GROUP);
    digests_encode(out, run, run->uniques, RK_SLOT_UNIQUE);
}

/* Reads up to the lanes, and allocates the run. */
static enum rk_status run_new(struct rk_run **out, struct rk_machine *machine,
                              struct rk_reader *body)
{
    struct rk_run head = {0};
    head.topic = (void *)rk_object_find(machine, RK_OBJECT_TOPIC, rk_read_varint(body));
    head.segment = rk_segment_find(machine, rk_read_varint(body));
    head.first_record = rk_record_u32(body);
    uint32_t count = rk_record_u32(body), lane_count = rk_record_u32(body);
    size_t group_count = rk_record_flags(body, 1) != 0 ? count : 0;
    uint8_t flags = rk_record_flags(body, 1 | RK_RUN_HAS_TIES);
    size_t unique_count = (flags & 1) != 0 ? count : 0;
    if ((flags & RK_RUN_HAS_TIES) != 0) {
        head.ties = rk_read_blob(body);
        if (head.ties.size == 0) return RK_EPROTO;
    }
    if (head.topic == NULL || head.segment == NULL || count > RK_RUN_SLOTS_MAX ||
        lane_count == 0 || lane_count > count ||
        (uint64_t)head.first_record + count >
            head.segment->pages[head.segment->page_count].first_record)
        return RK_EPROTO;
    head.count = (uint16_t)count;
    head.lane_count = (uint16_t)lane_count;
    uint32_t size = count; /* of the flags and the columns */
    for (int i = 0; i < rk_column_count(head.ties); i++) {
        struct rk_column *column = &head.columns[i];
        column->base = rk_read_varint(body);
        column->width = rk_read_u8(body);
        column->offset = size;
        size += column->width * count;
        if (column->width > LOAD_SIZE) return RK_EPROTO;
    }
    if (body->is_failed) return RK_EPROTO;
    size_t key_count = group_count + unique_count, block_count = rk_run_block_count(&head);
    struct rk_run *run = rk_calloc(1, sizeof(*run) + lane_count * sizeof(struct rk_lane) +
                                          key_count * sizeof(struct rk_cold_key) +
                                          block_count * sizeof(uint64_t) + size +
                                          head.ties.size + LOAD_SIZE);
    if (run == NULL) return RK_ENOMEM;
    *run = head;
    struct rk_cold_key *keys = (void *)(run->lanes + lane_count);
    run->groups = group_count != 0 ? keys : NULL;
    run->uniques = unique_count != 0 ? keys + group_count : NULL;
    run->due_floors = (void *)(keys + key_count);
    run->flags = (uint8_t *)(run->due_floors + block_count);
    if (head.ties.size != 0)
        run->ties.data = memcpy(run->flags + size, head.ties.data, head.ties.size);
    *out = run;
    return RK_OK;
}

static void digests_decode(struct rk_run *run, struct rk_cold_key *keys, uint8_t flag,
                           struct rk_reader *body)
{
    for (uint32_t slot = 0; keys != NULL && slot < run->count; slot++) {
        if ((run->flags[slot] & flag) == 0) continue;
        keys[slot].run = run;
        keys[slot].digest.a = rk_read_u64(body);
        keys[slot].digest.b = rk_read_u64(body);
    }
}

static bool arrays_decode(struct rk_run *run, struct rk_reader *body)
{
    for (uint32_t i = 0; i < run->lane_count; i++) {
        struct rk_lane *lane = &run->lanes[i];
        lane->run = run;
        lane->tenant_id = rk_read_varint(body);
        lane->priority = rk_read_u8(body);
        if (lane->priority >= RK_LANE_REQUEUED) {
            lane->priority -= RK_LANE_REQUEUED;
            lane->requeue_order = rk_read_varint(body);
            if (lane->requeue_order == 0 || (lane->requeue_order > run->topic->order &&
                                             lane->requeue_order < RK_ORDER_WAITING))
                return false;
        }
        lane->is_debounced = lane->priority >= RK_LANE_DEBOUNCED;
        if (lane->is_debounced) lane->priority -= RK_LANE_DEBOUNCED;
        if (lane->priority >= RK_PRIORITY_COUNT) return false;
    }
    struct rk_slice bytes = rk_read_bytes(body, run->count + column_bytes(run));
    if (body->is_failed) return false;
    memcpy(run->flags, bytes.data, bytes.size);
    digests_decode(run, run->groups, RK_SLOT_GROUP, body);
    digests_decode(run, run->uniques, RK_SLOT_UNIQUE, body);
    return rk_reader_check(body, true) == RK_OK;
}

/* Checks everything that later code relies on, and counts the live slots. */
static bool slots_check(struct rk_run *run, const struct rk_machine *machine)
{
    uint8_t known = (uint8_t)(STORED_FLAGS & ~(run->groups == NULL ? RK_SLOT_GROUP : 0) &
                              ~(run->uniques == NULL ? RK_SLOT_UNIQUE : 0));
    uint64_t order = 0, id = 0;
    for (uint32_t slot = 0; slot < run->count; slot++) {
        uint64_t by_id = rk_run_slot_by_id(run, slot);
        if (by_id >= run->count) return false;
        uint64_t next_id = rk_run_value(run, RK_COLUMN_ID, (uint32_t)by_id);
        uint64_t next_order = rk_run_order(run, slot), cost = rk_run_cost(run, slot);
        uint8_t flags = run->flags[slot];
        if (next_id <= id || next_order <= order || cost < RK_MESSAGE_BYTES ||
            cost > RK_SEGMENT_SIZE_MAX || (flags & ~known) != 0 ||
            (flags != 0 && (flags & RK_SLOT_LIVE) == 0) ||
            rk_run_value(run, RK_COLUMN_LANE, slot) >= run->lane_count)
            return false;
        id = next_id;
        order = next_order;
        if (flags == 0) continue;
        run->live_count++;
        run->live_bytes += cost;
        if ((flags & RK_SLOT_DEAD_LETTER) != 0) run->dead_letter_count++;
    }
    return run->live_count != 0 && id <= machine->object_id && id < RK_COLD_ID_BASE &&
           order <= run->topic->order && order < RK_COLD_ID_BASE &&
           rk_run_is_purged(run) == (order <= run->topic->purged_order);
}

static uint64_t nth_id(const struct rk_run *run, uint32_t n)
{
    return rk_run_value(run, RK_COLUMN_ID, (uint32_t)rk_run_slot_by_id(run, n));
}

static void run_link(struct rk_machine *machine, struct rk_run *run)
{
    struct rk_topic *topic = run->topic;
    struct rk_cold *cold = &machine->queues->cold;
    uint32_t last = run->count - 1u;
    uint64_t first_order = rk_run_order(run, 0), last_order = rk_run_order(run, last);
    rk_span_insert(&cold->runs, &run->by_id, topic->slot, nth_id(run, 0),
                   nth_id(run, last));
    rk_span_insert(&topic->cold.runs, &run->by_order, RK_WALK_ALL, first_order, last_order);
    if (run->dead_letter_count != 0)
        rk_span_insert(&topic->cold.runs, &run->dead_letters, RK_WALK_DEAD_LETTERS,
                       first_order, last_order);
    for (uint32_t slot = 0; run->groups != NULL && slot <= last; slot++)
        if ((run->flags[slot] & RK_SLOT_GROUP) != 0)
            rk_tree_insert(&topic->cold.groups, &run->groups[slot].node, rk_cold_group_key);
    for (uint32_t slot = 0; run->uniques != NULL && slot <= last; slot++)
        if ((run->flags[slot] & RK_SLOT_UNIQUE) != 0)
            rk_tree_insert(&cold->uniques, &run->uniques[slot].node, rk_cold_unique_key);
    uint64_t weight = rk_cold_weight(run->live_count, run->live_bytes);
    rk_list_push_back(&run->segment->runs, &run->segment_link);
    run->segment->live_count += run->live_count;
    run->segment->live_weight += weight;
    cold->live_weight += weight;
    size_t slot_bytes =
        1 + (size_t)KEY_BYTES * ((run->groups != NULL) + (run->uniques != NULL));
    rk_object_count(machine, &run->object,
                    (uint32_t)(RK_RUN_BYTES + (size_t)run->lane_count * LANE_BYTES +
                               run->count * slot_bytes + column_bytes(run) +
                               run->ties.size));
    topic->cold.index_bytes += run->object.bytes;
}

enum rk_status rk_run_decode(struct rk_machine *machine, struct rk_reader *body,
                             uint64_t id, struct rk_object **out)
{
    struct rk_run *run;
    enum rk_status status = run_new(&run, machine, body);
    if (status != RK_OK) return status;
    status = arrays_decode(run, body) && slots_check(run, machine)
                 ? rk_object_insert(machine, &run->object, RK_OBJECT_RUN, id)
                 : RK_EPROTO;
    if (status != RK_OK) {
        rk_free(run);
        return status;
    }
    run_link(machine, run);
    *out = &run->object;
    return RK_OK;
}

enum rk_status rk_run_remove(struct rk_machine *machine, struct rk_run *run)
{
    struct rk_segment *segment = run->segment;
    rk_span_remove(&machine->queues->cold.runs, &run->by_id);
    rk_span_remove(&run->topic->cold.runs, &run->by_order);
    rk_list_remove(&run->segment_link);
    run->topic->cold.index_bytes -= run->object.bytes;
    rk_object_leave(machine, &run->object);
    rk_free(run);
    return rk_list_is_empty(&segment->runs) ? rk_segment_remove(machine, segment) : RK_OK;
}

static enum rk_status runs_restored(struct rk_machine *machine)
{
    enum rk_status status = RK_OK;
    if (machine->queues->cold.segment_count == 0) return RK_OK;
    rk_list_each (link, &machine->objects) {
        struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (status == RK_OK && object->kind == RK_OBJECT_RUN)
            status = rk_run_activate(machine, RK_CONTAINER(object, struct rk_run, object));
    }
    return status;
}

static struct rk_account run_usage(const struct rk_object *object)
{
    const struct rk_run *run = (const void *)object;
    return (struct rk_account){run->live_bytes, run->live_count};
}

const struct rk_object_class rk_run_classes[] = {
    {RK_OBJECT_RUN, "run", run_encode, rk_run_decode, .due = rk_run_due,
     .restored = runs_restored, .usage = run_usage, .calendar_moved = rk_run_calendar_moved,
     .relocate = rk_run_relocate},
    {0},
};
