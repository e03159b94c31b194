/* The operations on schedules. The broker has validated cron expressions and zones. */
#include "state/schedules/schedules_internal.h"

#include "api/contracts/outbox.h"
#include "base/mutant.h"

enum {
    PAGE_BYTES_MAX = 1 << 20,
    HAS_SKIPPED = 256, /* added to the count of an encoded rk_schedule_advance */
};

/* Drops the firings up to now. An interval keeps its phase. */
static void restart(const struct rk_machine *machine, struct rk_schedule *schedule)
{
    struct rk_schedule_timing *timing = &schedule->timing;
    uint64_t now = rk_schedule_clock(machine, timing, machine->time_ms);
    schedule->spans.is_open = false;
    timing->revision++;
    /* A new leader's time can be slightly behind the last firing of its predecessor. */
    timing->since = now > schedule->last_at ? now : schedule->last_at;
    if (timing->next_at > timing->since) return;
    if (timing->every_ms == 0) {
        timing->next_at = 0;
        return;
    }
    uint64_t phase =
        timing->next_at == 0 ? 0 : (timing->since - timing->next_at) % timing->every_ms;
    timing->next_at = timing->since - phase + timing->every_ms;
}

static uint64_t shown_next_at(const struct rk_machine *machine,
                              const struct rk_schedule *schedule)
{
    bool has_next = !schedule->is_paused && schedule->timing.next_at != RK_SCHEDULE_NEVER;
    return has_next
               ? rk_schedule_timestamp(machine, &schedule->timing, schedule->timing.next_at)
               : 0;
}

/* Moves a buffer's bytes to the arena. */
static enum rk_status keep(struct rk_slice *out, struct rk_buf *buf, struct rk_arena *arena)
{
    *out = buf->is_failed ? RK_SLICE_EMPTY : rk_arena_copy(arena, rk_buf_slice(buf));
    rk_buf_fini(buf);
    return out->size != 0 ? RK_OK : RK_ENOMEM;
}

static enum rk_status respond(const struct rk_machine *machine, struct rk_apply *apply,
                              const struct rk_schedule *schedule)
{
    apply->reply->ok = true;
    apply->reply->number_value = (int64_t)shown_next_at(machine, schedule);
    if (schedule->is_paused || schedule->timing.next_at != 0) return RK_OK;
    struct rk_buf timing;
    rk_buf_init(&timing);
    rk_schedule_timing_encode(&timing, &schedule->timing);
    apply->reply->value.encoding = RK_ENCODING_RAW;
    return keep(&apply->reply->value.bytes, &timing, apply->arena);
}

/* Changes `schedule`, which is the old definition or empty, to that of the request. */
static enum rk_status define(const struct rk_machine *machine, struct rk_schedule *schedule,
                             const struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_schedule_timing *timing = &schedule->timing;
    struct rk_slice zone =
        request->timezone.size != 0 ? request->timezone : RK_SLICE_LITERAL("UTC");
    bool is_same_timing =
        timing->every_ms == request->every_ms &&
        rk_slice_is_equal(timing->cron, request->cron) &&
        (request->every_ms != 0 || rk_slice_is_equal(timing->timezone, zone));
    if (!is_same_timing) rk_schedule_finish_step(machine, schedule);
    if (timing->id != 0 && (timing->every_ms == 0) != (request->every_ms == 0))
        rk_schedule_change_clock(machine, schedule);
    timing->every_ms = request->every_ms;
    timing->cron = request->cron;
    timing->timezone = zone;
    if (!is_same_timing || RK_MUTANT(schedule_set_restarts)) {
        timing->next_at = 0;
        restart(machine, schedule);
    }
    schedule->name = request->name;
    schedule->topic = request->topic;
    schedule->missed = request->missed;
    schedule->overlap = request->overlap;
    struct rk_buf message;
    rk_buf_init(&message);
    rk_message_encode(&message, &request->messages[0]);
    return keep(&schedule->message, &message, apply->arena);
}

static bool is_within_limits(const struct rk_schedules *schedules,
                             const struct rk_schedule *schedule,
                             const struct rk_schedule_object *old, struct rk_reply *reply)
{
    uint64_t others = schedules->bytes - (old != NULL ? old->object.bytes : 0);
    if (schedule->message.size > RK_SCHEDULE_MESSAGE_MAX)
        (void)rk_refuse(reply, RK_ERROR(SCHEDULE_SIZE),
                        (unsigned long long)schedule->message.size,
                        RK_SCHEDULE_MESSAGE_MAX);
    else if (old == NULL && schedules->count >= RK_SCHEDULES_MAX)
        (void)rk_refuse(reply, RK_ERROR(SCHEDULES_MAX), RK_SCHEDULES_MAX);
    else if (others + rk_schedule_cost(schedule) > RK_SCHEDULES_BYTES_MAX)
        (void)rk_refuse(reply, RK_ERROR(SCHEDULES_SIZE), RK_SCHEDULES_BYTES_MAX);
    return reply->status == RK_OK;
}

/* An interval ignores its zone. One that is stored with a zone can still be declared again.
 */
static bool has_unused_zone(const struct rk_machine *machine,
                            const struct rk_request *request,
                            const struct rk_schedule_timing *stored)
{
    struct rk_slice zone = request->timezone;
    return machine->version >= RK_COMPOSITION_VERSION && request->every_ms != 0 &&
           zone.size != 0 && !rk_slice_is_equal(zone, RK_SLICE_LITERAL("UTC")) &&
           !rk_slice_is_equal(zone, RK_SLICE_LITERAL("Etc/UTC")) &&
           (stored->every_ms == 0 || !rk_slice_is_equal(zone, stored->timezone));
}

static enum rk_status set(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    if (request->name.size == 0 || request->topic.size == 0 ||
        request->message_count != 1 ||
        (request->every_ms == 0) == (request->cron.size == 0) ||
        request->missed > RK_MISSED_ALL || request->overlap > RK_OVERLAP_SKIP)
        return rk_refuse(apply->reply, RK_ERROR(BAD_SCHEDULE));
    struct rk_schedule_object *object = rk_schedule_find(machine, request->name);
    struct rk_schedule schedule = {.history = machine->history};
    if (object != NULL) schedule = object->schedule;
    if (has_unused_zone(machine, request, &schedule.timing))
        return rk_refuse(apply->reply, RK_ERROR(INTERVAL_ZONE));
    enum rk_status status = define(machine, &schedule, apply);
    if (status != RK_OK) return status;
    if (!is_within_limits(machine->schedules, &schedule, object, apply->reply))
        return RK_OK;
    if (object == NULL) {
        status = rk_schedule_add(&object, machine, &schedule, 0);
    } else {
        status = rk_object_touch(machine, &object->object);
        if (status == RK_OK) status = rk_schedule_replace(machine, object, &schedule);
    }
    return status == RK_OK ? respond(machine, apply, &object->schedule) : status;
}

static enum rk_status pause_or_resume(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_schedule_object *object = rk_schedule_find(machine, apply->request->name);
    if (object == NULL) return rk_refuse(apply->reply, RK_ERROR(NO_SCHEDULE));
    bool is_paused = apply->request->op == RK_OP_SCHEDULE_PAUSE;
    if (object->schedule.is_paused != is_paused) {
        enum rk_status status = rk_object_touch(machine, &object->object);
        if (status != RK_OK) return status;
        object->schedule.is_paused = is_paused;
        rk_schedule_finish_step(machine, &object->schedule);
        if (!is_paused && !RK_MUTANT(schedule_resume_catches_up))
            restart(machine, &object->schedule);
        rk_schedule_requeue(machine, object, 0);
    }
    return respond(machine, apply, &object->schedule);
}

static enum rk_status delete_schedule(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_schedule_object *object = rk_schedule_find(machine, apply->request->name);
    apply->reply->ok = true;
    if (object == NULL) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &object->object);
    if (status != RK_OK) return status;
    rk_schedule_remove(machine, object);
    apply->reply->deleted = true;
    return RK_OK;
}

void rk_schedule_advance_encode(struct rk_buf *out, const struct rk_schedule_advance *item)
{
    rk_buf_varint(out, item->id);
    rk_buf_varint(out, item->revision);
    rk_buf_varint(out, item->next_at);
    rk_buf_varint(out, item->fired_count + (item->skipped != NULL ? HAS_SKIPPED : 0));
    for (uint32_t i = 0; i < item->fired_count; i++)
        rk_buf_varint(out, item->fired[i]);
    if (item->skipped != NULL) rk_buf_append(out, item->skipped, item->fired_count);
}

static bool take_advance(struct rk_schedule_advance *out, struct rk_reader *in,
                         uint32_t version, uint64_t fired[RK_SCHEDULE_FIRINGS_MAX])
{
    *out = (struct rk_schedule_advance){.id = rk_read_varint(in), .fired = fired};
    out->revision = rk_read_varint(in);
    out->next_at = rk_read_varint(in);
    uint64_t count = rk_read_varint(in);
    bool has_skipped = version >= RK_WORKERS_VERSION && count >= HAS_SKIPPED;
    if (has_skipped) count -= HAS_SKIPPED;
    if (count > RK_SCHEDULE_FIRINGS_MAX) return false;
    while (out->fired_count < count)
        fired[out->fired_count++] = rk_read_varint(in);
    if (has_skipped) out->skipped = rk_read_bytes(in, count).data;
    return !in->is_failed;
}

static void advance_one(const struct rk_machine *machine, struct rk_schedule *schedule,
                        const struct rk_schedule_advance *item)
{
    struct rk_schedule_timing *timing = &schedule->timing;
    bool has_spans = timing->every_ms == 0 && machine->version >= RK_RECOVERY_VERSION;
    bool is_current = item->revision == timing->revision;
    /* Such a firing was in flight when the calendar or the kind of timing changed. */
    uint64_t now = rk_schedule_clock(machine, timing, machine->time_ms);
    uint64_t latest = is_current || machine->calendar == NULL ? UINT64_MAX : now;
    for (uint32_t i = 0; i < item->fired_count; i++) {
        uint64_t time = item->fired[i];
        if (time <= schedule->last_at || time > latest) continue;
        if (has_spans)
            rk_schedule_note_firing(schedule, time, i > 0 || time == timing->next_at);
        schedule->last_at = time;
        schedule->is_blocked = item->skipped != NULL && item->skipped[i] != 0;
        schedule->skipped += schedule->is_blocked;
        schedule->fired += !schedule->is_blocked;
    }
    if (!is_current || item->next_at <= timing->next_at) return;
    timing->next_at = item->next_at;
    if (item->fired_count == 0) schedule->spans.is_open = false;
    if (timing->next_at > schedule->step.before_ms)
        rk_schedule_finish_step(machine, schedule);
}

static enum rk_status advance(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_reader in;
    struct rk_schedule_advance item;
    uint64_t fired[RK_SCHEDULE_FIRINGS_MAX];
    rk_reader_init(&in, apply->request->value.bytes);
    while (rk_reader_left(&in) > 0 && take_advance(&item, &in, machine->version, fired)) {
        struct rk_schedule_object *object = rk_schedule_with_id(machine, item.id);
        if (object == NULL) continue;
        enum rk_status status = rk_object_touch(machine, &object->object);
        if (status != RK_OK) return status;
        advance_one(machine, &object->schedule, &item);
        rk_schedule_requeue(machine, object, 0);
    }
    apply->reply->ok = true;
    return RK_OK;
}

static enum rk_status line_of(struct rk_schedule_line *out,
                              const struct rk_machine *machine,
                              const struct rk_schedule *schedule, struct rk_arena *arena)
{
    static const char *const missed[] = {"once", "skip", "all"};
    static const char *const overlap[] = {"allow", "skip"};
    struct rk_reader in;
    struct rk_message_in message;
    rk_reader_init(&in, schedule->message);
    enum rk_status status = rk_message_decode(&message, &in, arena);
    *out = (struct rk_schedule_line){
        .name = schedule->name,
        .cron = schedule->timing.cron,
        .every_ms = schedule->timing.every_ms,
        .timezone = schedule->timing.timezone,
        .topic = schedule->topic,
        .missed = rk_slice_of_string(missed[schedule->missed]),
        .overlap = rk_slice_of_string(overlap[schedule->overlap]),
        .data = message.data,
        .headers = message.headers,
        .group = message.group,
        .tenant = message.tenant,
        .priority = message.priority,
        .ttl_ms = message.ttl_ms,
        .paused = schedule->is_paused,
        .next_at = shown_next_at(machine, schedule),
        .last_at = rk_schedule_timestamp(machine, &schedule->timing, schedule->last_at),
        .fired = schedule->fired,
        .skipped = schedule->skipped,
        .blocked = schedule->is_blocked};
    return status;
}

static enum rk_status list(struct rk_machine *machine, const struct rk_request *request,
                           uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    uint64_t limit = rk_list_limit(request), bytes = 0;
    reply->schedules = rk_arena_calloc(arena, limit, sizeof(*reply->schedules));
    if (reply->schedules == NULL) return RK_ENOMEM;
    struct rk_names_walk walk;
    rk_names_walk_begin(&walk, &machine->schedules->names, request->prefix, request->after);
    enum rk_status status = RK_OK;
    struct rk_name_node *node;
    while (status == RK_OK && (node = rk_names_walk_next(&walk)) != NULL) {
        if (reply->schedule_count == limit || bytes >= PAGE_BYTES_MAX) {
            reply->after = reply->schedules[reply->schedule_count - 1].name;
            break;
        }
        const struct rk_schedule *schedule =
            &RK_CONTAINER(node, struct rk_schedule_object, order)->schedule;
        bytes += schedule->message.size;
        status =
            line_of(&reply->schedules[reply->schedule_count++], machine, schedule, arena);
    }
    return status;
}

const struct rk_op_handler rk_schedule_handlers[] = {
    {RK_OP_SCHEDULE_SET, set, NULL},
    {RK_OP_SCHEDULE_LIST, NULL, list},
    {RK_OP_SCHEDULE_PAUSE, pause_or_resume, NULL},
    {RK_OP_SCHEDULE_RESUME, pause_or_resume, NULL},
    {RK_OP_SCHEDULE_DELETE, delete_schedule, NULL},
    {RK_OP_SCHEDULE_ADVANCE, advance, NULL},
    {RK_OP_NONE, NULL, NULL},
};
