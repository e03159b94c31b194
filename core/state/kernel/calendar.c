#include "state/kernel/calendar.h"

#include "api/table.h"
#include "base/alloc.h"
#include "state/kernel/timers.h"

enum { PERIODS_MAX = 16, CALENDAR_BYTES = 384 };

/* The first period also covers all earlier times. */
struct rk_calendar {
    struct rk_object object;
    uint32_t count;
    struct period {
        uint64_t from_ms;
        int64_t offset_ms;
    } periods[PERIODS_MAX];
};

static uint64_t shift(uint64_t time_ms, int64_t by_ms)
{
    if (time_ms == UINT64_MAX) return time_ms;
    uint64_t sum = time_ms + (uint64_t)by_ms;
    if (by_ms < 0) return sum < time_ms ? sum : 0;
    return sum >= time_ms ? sum : UINT64_MAX;
}

static bool is_offset(int64_t offset_ms)
{
    return offset_ms >= -(int64_t)RK_EXACT_MAX && offset_ms <= (int64_t)RK_EXACT_MAX;
}

int64_t rk_calendar_offset(const struct rk_machine *machine)
{
    const struct rk_calendar *calendar = machine->calendar;
    return calendar != NULL ? calendar->periods[calendar->count - 1].offset_ms : 0;
}

uint64_t rk_calendar_time(const struct rk_machine *machine, uint64_t group_ms)
{
    return shift(group_ms, rk_calendar_offset(machine));
}

uint64_t rk_calendar_group_time(const struct rk_machine *machine, uint64_t calendar_ms)
{
    return shift(calendar_ms, -rk_calendar_offset(machine));
}

uint64_t rk_calendar_timestamp(const struct rk_machine *machine, uint64_t group_ms)
{
    const struct rk_calendar *calendar = machine->calendar;
    if (calendar == NULL || group_ms == 0) return group_ms;
    uint32_t at = calendar->count - 1;
    while (at > 0 && calendar->periods[at].from_ms > group_ms)
        at--;
    return shift(group_ms, calendar->periods[at].offset_ms);
}

void rk_calendar_request(int64_t offset_ms, struct rk_buf *out)
{
    struct rk_request request = {.op = RK_OP_CALENDAR, .delta = offset_ms};
    RK_SET(&request, DELTA);
    rk_request_encode(out, &request);
}

static enum rk_status enter(struct rk_machine *machine, uint64_t id)
{
    struct rk_calendar *calendar = rk_calloc(1, sizeof(*calendar));
    if (calendar == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &calendar->object, RK_OBJECT_CALENDAR, id) != RK_OK) {
        rk_free(calendar);
        return RK_ENOMEM;
    }
    calendar->count = 1;
    rk_object_count(machine, &calendar->object, CALENDAR_BYTES);
    machine->calendar = calendar;
    return RK_OK;
}

static void period_add(struct rk_calendar *calendar, struct period period)
{
    if (calendar->count == PERIODS_MAX)
        memmove(calendar->periods, calendar->periods + 1,
                --calendar->count * sizeof(period));
    calendar->periods[calendar->count++] = period;
}

enum rk_status rk_calendar_apply(struct rk_machine *machine, struct rk_apply *apply)
{
    int64_t offset_ms = apply->request->delta;
    apply->reply->ok = true;
    if (machine->version < RK_RECOVERY_VERSION || !is_offset(offset_ms) ||
        offset_ms == rk_calendar_offset(machine))
        return RK_OK;
    const struct rk_calendar_step step = {rk_calendar_time(machine, apply->now),
                                          shift(apply->now, offset_ms)};
    enum rk_status status = machine->calendar != NULL
                                ? rk_object_touch(machine, &machine->calendar->object)
                                : enter(machine, 0);
    if (status != RK_OK) return status;
    period_add(machine->calendar, (struct period){apply->now, offset_ms});
    rk_list_each (link, &machine->objects) {
        struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        const struct rk_object_class *class = machine->classes[object->kind];
        rk_timer_follow_calendar(machine, object);
        if (class->calendar_moved != NULL)
            status = class->calendar_moved(machine, object, step);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

static void encode(const struct rk_machine *machine, const struct rk_object *object,
                   struct rk_buf *out)
{
    const struct rk_calendar *calendar =
        RK_CONTAINER_CONST(object, struct rk_calendar, object);
    (void)machine;
    rk_buf_varint(out, calendar->count);
    for (uint32_t i = 0; i < calendar->count; i++) {
        rk_buf_varint(out, calendar->periods[i].from_ms);
        rk_buf_u64(out, (uint64_t)calendar->periods[i].offset_ms);
    }
}

static enum rk_status restore(struct rk_machine *machine, struct rk_reader *body,
                              uint64_t id, struct rk_object **out)
{
    uint64_t count = rk_read_varint(body);
    if (machine->calendar != NULL || count == 0 || count > PERIODS_MAX) return RK_EPROTO;
    enum rk_status status = enter(machine, id);
    if (status != RK_OK) return status;
    struct rk_calendar *calendar = machine->calendar;
    *out = &calendar->object;
    for (calendar->count = 0; calendar->count < count; calendar->count++) {
        struct period *period = &calendar->periods[calendar->count];
        period->from_ms = rk_read_varint(body);
        period->offset_ms = (int64_t)rk_read_u64(body);
        if (!is_offset(period->offset_ms)) return RK_EPROTO;
    }
    return RK_OK;
}

/* Older objects were restored before the offset was known. */
static enum rk_status restored(struct rk_machine *machine)
{
    if (machine->calendar == NULL) return RK_OK;
    rk_list_each (link, &machine->objects)
        rk_timer_follow_calendar(machine, RK_CONTAINER(link, struct rk_object, link));
    return RK_OK;
}

const struct rk_object_class rk_calendar_classes[] = {
    {RK_OBJECT_CALENDAR, "calendar", encode, restore, .restored = restored},
    {0},
};
