/* Stores schedules: their memory, name index, due queue and snapshot records. */
#include "state/schedules/schedules_internal.h"

#include "api/contracts/outbox.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "state/kernel/snapshot.h"
#include "state/kernel/relocate.h"

enum { SCHEDULE_OVERHEAD = 320 };
enum {
    FLAG_PAUSED = 1,
    FLAG_HAS_SKIPPED = 2,
    FLAG_BLOCKED = 4,
    FLAG_HAS_STEP = 8
}; /* in the record */

static bool is_due_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_schedule_object *x =
        RK_CONTAINER_CONST(a, struct rk_schedule_object, queued);
    const struct rk_schedule_object *y =
        RK_CONTAINER_CONST(b, struct rk_schedule_object, queued);
    if (x->due_at != y->due_at) return x->due_at < y->due_at;
    /* Of those that wait for a full topic, the one that has waited longest goes first. */
    if (x->schedule.timing.next_at != y->schedule.timing.next_at)
        return x->schedule.timing.next_at < y->schedule.timing.next_at;
    return x->object.id < y->object.id;
}

void rk_schedules_init(struct rk_schedules *schedules)
{
    rk_heap_init(&schedules->queue, is_due_before);
}

void rk_schedules_fini(struct rk_schedules *schedules)
{
    rk_array_fini(&schedules->queue.nodes); /* its members are freed already */
}

struct rk_schedule_object *rk_schedule_find(const struct rk_machine *machine,
                                            struct rk_slice name)
{
    struct rk_name_node *node =
        rk_names_next(&machine->schedules->names, name, RK_SLICE_EMPTY);
    if (node == NULL || node->name.size != name.size) return NULL;
    return RK_CONTAINER(node, struct rk_schedule_object, order);
}

struct rk_schedule_object *rk_schedule_with_id(const struct rk_machine *machine,
                                               uint64_t id)
{
    struct rk_object *object = rk_object_find(machine, RK_OBJECT_SCHEDULE, id);
    return object == NULL ? NULL : RK_CONTAINER(object, struct rk_schedule_object, object);
}

uint64_t rk_schedules_count(const struct rk_machine *machine)
{
    return machine->schedules->count;
}

void rk_schedule_requeue(const struct rk_machine *machine,
                         struct rk_schedule_object *object, uint64_t not_before)
{
    const struct rk_schedule_timing *timing = &object->schedule.timing;
    rk_heap_remove(&machine->schedules->queue, &object->queued);
    if (object->is_taken || object->schedule.is_paused) return;
    object->due_at =
        timing->next_at != 0 ? timing->next_at : timing->since + RK_SCHEDULE_PLAN_WAIT_MS;
    if (timing->every_ms == 0)
        object->due_at = rk_calendar_group_time(machine, object->due_at);
    if (object->schedule.step.before_ms != 0) object->due_at = object->schedule.step.at_ms;
    if (object->due_at < not_before) object->due_at = not_before;
    enum rk_status status = rk_heap_push(&machine->schedules->queue, &object->queued);
    RK_ASSERT(status == RK_OK); /* rk_schedule_add reserved the space */
}

uint64_t rk_schedules_next_due(const struct rk_machine *machine)
{
    const struct rk_heap_node *top = rk_heap_top(&machine->schedules->queue);
    if (top == NULL) return UINT64_MAX;
    return RK_CONTAINER_CONST(top, struct rk_schedule_object, queued)->due_at;
}

const struct rk_schedule *rk_schedules_take(const struct rk_machine *machine, uint64_t now)
{
    uint64_t due_at = rk_schedules_next_due(machine);
    if (due_at > now || due_at == UINT64_MAX) return NULL;
    struct rk_heap_node *top = rk_heap_pop(&machine->schedules->queue);
    struct rk_schedule_object *object =
        RK_CONTAINER(top, struct rk_schedule_object, queued);
    object->is_taken = true;
    return &object->schedule;
}

void rk_schedules_release(const struct rk_machine *machine, uint64_t id,
                          uint64_t not_before)
{
    struct rk_schedule_object *object = rk_schedule_with_id(machine, id);
    if (object == NULL) return;
    object->is_taken = false;
    rk_schedule_requeue(machine, object, not_before);
}

uint64_t rk_schedule_cost(const struct rk_schedule *schedule)
{
    return SCHEDULE_OVERHEAD + schedule->name.size + schedule->topic.size +
           schedule->message.size + schedule->timing.cron.size +
           schedule->timing.timezone.size;
}

/* Points the schedule's slices at copies in `texts`, which it returns. */
static uint8_t *copy_texts_to(uint8_t *texts, struct rk_schedule *schedule)
{
    struct rk_slice *slices[] = {&schedule->name, &schedule->topic, &schedule->message,
                                 &schedule->timing.cron, &schedule->timing.timezone};
    uint8_t *at = texts;
    for (size_t i = 0; texts != NULL && i < sizeof(slices) / sizeof(slices[0]); i++) {
        if (slices[i]->size != 0) memcpy(at, slices[i]->data, slices[i]->size);
        slices[i]->data = at;
        at += slices[i]->size;
    }
    return texts;
}

static uint8_t *copy_texts(struct rk_schedule *schedule)
{
    return copy_texts_to(rk_malloc(rk_schedule_cost(schedule) - SCHEDULE_OVERHEAD),
                         schedule);
}

static void install(struct rk_machine *machine, struct rk_schedule_object *object,
                    const struct rk_schedule *schedule, uint8_t *texts)
{
    rk_free(object->texts);
    object->texts = texts;
    object->schedule = *schedule;
    object->schedule.timing.id = object->object.id;
    object->order.name = schedule->name;
    machine->schedules->bytes += rk_schedule_cost(schedule) - object->object.bytes;
    rk_object_count(machine, &object->object, (uint32_t)rk_schedule_cost(schedule));
    rk_schedule_requeue(machine, object, 0);
}

enum rk_status rk_schedule_add(struct rk_schedule_object **out, struct rk_machine *machine,
                               const struct rk_schedule *schedule, uint64_t id)
{
    struct rk_schedules *schedules = machine->schedules;
    struct rk_schedule copy = *schedule;
    uint8_t *texts = copy_texts(&copy);
    struct rk_schedule_object *object = rk_calloc(1, sizeof(*object));
    if (texts == NULL || object == NULL ||
        rk_heap_reserve(&schedules->queue, schedules->count + 1) != RK_OK ||
        rk_object_enter(machine, &object->object, RK_OBJECT_SCHEDULE, id) != RK_OK) {
        rk_free(texts);
        rk_free(object);
        return RK_ENOMEM;
    }
    install(machine, object, &copy, texts);
    rk_names_insert(&schedules->names, &object->order);
    schedules->count++;
    *out = object;
    return RK_OK;
}

enum rk_status rk_schedule_replace(struct rk_machine *machine,
                                   struct rk_schedule_object *object,
                                   const struct rk_schedule *schedule)
{
    struct rk_schedule copy = *schedule;
    uint8_t *texts = copy_texts(&copy);
    if (texts == NULL) return RK_ENOMEM;
    install(machine, object, &copy, texts);
    return RK_OK;
}

static void schedule_free(struct rk_object *object)
{
    rk_free(RK_CONTAINER(object, struct rk_schedule_object, object)->texts);
    rk_free(object);
}

void rk_schedule_remove(struct rk_machine *machine, struct rk_schedule_object *object)
{
    struct rk_schedules *schedules = machine->schedules;
    rk_heap_remove(&schedules->queue, &object->queued);
    rk_names_remove(&schedules->names, &object->order);
    schedules->count--;
    schedules->bytes -= object->object.bytes;
    rk_object_leave(machine, &object->object);
    schedule_free(&object->object);
}

static void put_timing(struct rk_buf *out, const struct rk_schedule_timing *timing)
{
    rk_buf_varint(out, timing->revision);
    rk_buf_varint(out, timing->since);
    rk_buf_varint(out, timing->next_at);
    rk_buf_varint(out, timing->every_ms);
    rk_buf_blob(out, timing->cron);
    rk_buf_blob(out, timing->timezone);
}

static void take_timing(struct rk_schedule_timing *out, struct rk_reader *in)
{
    out->revision = rk_read_varint(in);
    out->since = rk_read_varint(in);
    out->next_at = rk_read_varint(in);
    out->every_ms = rk_read_varint(in);
    out->cron = rk_read_blob(in);
    out->timezone = rk_read_blob(in);
    if ((out->every_ms == 0) == (out->cron.size == 0)) in->is_failed = true;
}

void rk_schedule_timing_encode(struct rk_buf *out, const struct rk_schedule_timing *timing)
{
    rk_buf_varint(out, timing->id);
    put_timing(out, timing);
}

bool rk_schedule_timing_decode(struct rk_schedule_timing *out, struct rk_slice bytes)
{
    struct rk_reader in;
    rk_reader_init(&in, bytes);
    out->id = rk_read_varint(&in);
    take_timing(out, &in);
    return rk_reader_check(&in, true) == RK_OK;
}

static void schedule_encode(const struct rk_machine *machine,
                            const struct rk_object *object, struct rk_buf *out)
{
    (void)machine;
    const struct rk_schedule *schedule =
        &RK_CONTAINER_CONST(object, struct rk_schedule_object, object)->schedule;
    rk_buf_blob(out, schedule->name);
    rk_buf_varint(out, schedule->history);
    put_timing(out, &schedule->timing);
    rk_buf_blob(out, schedule->topic);
    rk_buf_blob(out, schedule->message);
    rk_buf_u8(out, schedule->missed);
    rk_buf_u8(out, schedule->overlap);
    rk_buf_u8(out, (uint8_t)((schedule->is_paused ? FLAG_PAUSED : 0) |
                             (schedule->skipped != 0 ? FLAG_HAS_SKIPPED : 0) |
                             (schedule->is_blocked ? FLAG_BLOCKED : 0) |
                             (schedule->step.before_ms != 0 ? FLAG_HAS_STEP : 0)));
    rk_buf_varint(out, schedule->last_at);
    rk_buf_varint(out, schedule->fired);
    if (schedule->skipped != 0) rk_buf_varint(out, schedule->skipped);
    if (schedule->step.before_ms != 0) {
        rk_buf_varint(out, schedule->step.before_ms);
        rk_buf_varint(out, schedule->step.after_ms);
        rk_buf_varint(out, schedule->step.at_ms);
    }
    const struct rk_fired_spans *spans = &schedule->spans;
    if (spans->count == 0 && schedule->former_since == 0) return;
    rk_buf_varint(out, schedule->former_since);
    rk_buf_u8(out, spans->is_open);
    for (uint32_t i = 0; i < spans->count; i++) {
        rk_buf_varint(out, spans->items[i].from);
        rk_buf_varint(out, spans->items[i].until);
    }
}

static void take_step(struct rk_deferred_step *out, struct rk_reader *in)
{
    out->before_ms = rk_read_varint(in);
    out->after_ms = rk_read_varint(in);
    out->at_ms = rk_read_varint(in);
    if (out->after_ms >= out->before_ms) in->is_failed = true;
}

static void take_history(struct rk_schedule *out, struct rk_reader *in)
{
    struct rk_fired_spans *spans = &out->spans;
    if (rk_reader_left(in) == 0) return;
    out->former_since = rk_read_varint(in);
    uint8_t is_open = rk_read_u8(in);
    spans->is_open = is_open != 0;
    while (rk_reader_left(in) != 0 && spans->count < RK_SCHEDULE_SPANS_MAX) {
        struct rk_fired_span *span = &spans->items[spans->count++];
        span->from = rk_read_varint(in);
        span->until = rk_read_varint(in);
        if (span->until < span->from || (spans->count > 1 && span->from <= span[-1].until))
            in->is_failed = true;
    }
    if (is_open > 1 || (spans->count == 0 && out->former_since == 0)) in->is_failed = true;
}

static enum rk_status check_message(struct rk_slice bytes, struct rk_arena *arena)
{
    struct rk_reader in;
    struct rk_message_in message;
    rk_reader_init(&in, bytes);
    rk_arena_reset(arena);
    enum rk_status status = rk_message_decode(&message, &in, arena);
    return status == RK_OK ? rk_reader_check(&in, true) : status;
}

static enum rk_status schedule_restore(struct rk_machine *machine, struct rk_reader *body,
                                       uint64_t id, struct rk_object **out)
{
    struct rk_schedule schedule = {.name = rk_read_blob(body)};
    schedule.history = rk_read_varint(body);
    take_timing(&schedule.timing, body);
    schedule.topic = rk_read_blob(body);
    schedule.message = rk_read_blob(body);
    schedule.missed = rk_read_u8(body);
    schedule.overlap = rk_read_u8(body);
    uint8_t flags = rk_record_flags(body, FLAG_PAUSED | FLAG_HAS_SKIPPED | FLAG_BLOCKED |
                                              FLAG_HAS_STEP);
    bool has_skipped = (flags & FLAG_HAS_SKIPPED) != 0;
    schedule.is_paused = (flags & FLAG_PAUSED) != 0;
    schedule.is_blocked = (flags & FLAG_BLOCKED) != 0;
    schedule.last_at = rk_read_varint(body);
    schedule.fired = rk_read_varint(body);
    schedule.skipped = has_skipped ? rk_read_varint(body) : 0;
    if ((flags & FLAG_HAS_STEP) != 0) take_step(&schedule.step, body);
    take_history(&schedule, body);
    if (body->is_failed || schedule.name.size == 0 || schedule.topic.size == 0 ||
        schedule.missed > RK_MISSED_ALL || schedule.overlap > RK_OVERLAP_SKIP ||
        has_skipped != (schedule.skipped != 0) ||
        schedule.message.size > RK_SCHEDULE_MESSAGE_MAX ||
        rk_schedule_find(machine, schedule.name) != NULL)
        return RK_EPROTO;
    struct rk_schedule_object *object = NULL;
    enum rk_status status = check_message(schedule.message, &machine->arena);
    if (status == RK_OK) status = rk_schedule_add(&object, machine, &schedule, id);
    if (status == RK_OK) *out = &object->object;
    return status;
}

/* Older schedules were queued before the calendar's offset was known. */
static enum rk_status schedules_restored(struct rk_machine *machine)
{
    struct rk_names_walk walk;
    struct rk_name_node *node;
    rk_names_walk_begin(&walk, &machine->schedules->names, RK_SLICE_EMPTY, RK_SLICE_EMPTY);
    while (rk_calendar_offset(machine) != 0 && (node = rk_names_walk_next(&walk)) != NULL)
        rk_schedule_requeue(machine, RK_CONTAINER(node, struct rk_schedule_object, order),
                            0);
    return RK_OK;
}

static void texts_relocate(struct rk_relocation *move, struct rk_schedule_object *object)
{
    uint8_t *texts = rk_relocate(move, object->texts);
    if (texts == NULL) return;
    object->texts = copy_texts_to(texts, &object->schedule);
    object->order.name = object->schedule.name;
}

static void schedule_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_schedule_object *from =
        RK_CONTAINER(object, struct rk_schedule_object, object);
    texts_relocate(move, from);
    struct rk_schedule_object *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_names_remove(&move->machine->schedules->names, &from->order);
    rk_names_insert(&move->machine->schedules->names, &to->order);
    rk_relink_heap(&move->machine->schedules->queue, &to->queued, &from->queued);
}

const struct rk_object_class rk_schedule_classes[] = {
    {RK_OBJECT_SCHEDULE, "schedule", schedule_encode, schedule_restore,
     .free = schedule_free, .restored = schedules_restored,
     .calendar_moved = rk_schedule_calendar_moved, .relocate = schedule_relocate},
    {0},
};
