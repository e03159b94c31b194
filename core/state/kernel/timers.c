#include "state/kernel/timers.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "state/calendar.h"
#include "state/durations.h"

/* An elected leader restarts every duration, because keepalives are not in the log. So that
 * repeated elections do not keep a dead owner's long lease forever, a leader logs how much
 * of it has passed, in steps of at least a minute and about a sixteenth.
 *
 * Takeovers and pauses visit no timer. They can only delay a deadline, so each timer is
 * corrected when it reaches the top of the heap or is renewed. */

enum {
    PROPOSE_AGAIN_MS = 2000, /* a proposal that was lost (refused before append) */
    STEP_MS = RK_ELAPSED_FROM_MS / 2,
    STEPS = 16,
    LOOKS_MAX = 4096, /* timers of an earlier leadership corrected in one call */
};

static struct rk_object *object_of(struct rk_heap_node *node)
{
    return RK_CONTAINER(node, struct rk_object, timer.node);
}

static bool timer_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_object *left = RK_CONTAINER_CONST(a, struct rk_object, timer.node);
    const struct rk_object *right = RK_CONTAINER_CONST(b, struct rk_object, timer.node);
    if (left->timer.look_ms != right->timer.look_ms)
        return left->timer.look_ms < right->timer.look_ms;
    return left->id < right->id;
}

void rk_timers_init(struct rk_machine *machine)
{
    rk_heap_init(&machine->timers, timer_before);
}

static uint64_t add_time(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Such timers may run longer without harm. */
static bool only_limits_memory(const struct rk_object *object)
{
    return object->kind == RK_OBJECT_CLIENT || object->kind == RK_OBJECT_ANSWER ||
           object->kind == RK_OBJECT_FENCE || object->kind == RK_OBJECT_TOPIC ||
           object->kind == RK_OBJECT_CACHE;
}

/* Of what runs for so long, this much is written off at a time; 0: nothing. Equal steps go
 * in one entry. */
static uint64_t step_of(const struct rk_object *object)
{
    uint64_t duration_ms = object->timer.duration_ms;
    uint64_t step = STEP_MS;
    if (object->timer.is_absolute || duration_ms < UINT64_C(2) * STEP_MS ||
        only_limits_memory(object))
        return 0;
    while (2 * step <= duration_ms / STEPS)
        step *= 2;
    return step;
}

static uint64_t next_look(const struct rk_object *object)
{
    uint64_t step = step_of(object);
    uint64_t look = step == 0 ? UINT64_MAX : add_time(object->timer.counted_ms, step);
    return look < object->timer.deadline_ms ? look : object->timer.deadline_ms;
}

static void look_at(struct rk_machine *machine, struct rk_object *object, uint64_t look_ms)
{
    object->timer.look_ms = look_ms;
    rk_heap_update(&machine->timers, &object->timer.node);
}

static void arm(struct rk_machine *machine, struct rk_object *object, uint64_t now,
                uint64_t deadline_ms)
{
    object->timer.deadline_ms = deadline_ms;
    object->timer.counted_ms = now;
    object->timer.look_ms = next_look(object);
    object->timer.begins_again = false;
    object->timer.basis = RK_DEADLINE_KNOWN;
    object->timer.graced_ms = 0;
    object->timer.settled_lead = machine->lead_count;
    object->timer.paused_ms = machine->paused_ms;
    object->noted_lead = 0;
    if (rk_heap_has(&object->timer.node)) {
        rk_heap_update(&machine->timers, &object->timer.node);
        return;
    }
    enum rk_status status = rk_heap_push(&machine->timers, &object->timer.node);
    RK_ASSERT(status == RK_OK); /* room was reserved when the object was entered */
}

void rk_timer_start(struct rk_machine *machine, struct rk_object *object, uint64_t now,
                    uint64_t duration_ms)
{
    object->generation++;
    object->timer.is_absolute = object->timer.is_calendar = false;
    object->timer.duration_ms = duration_ms;
    arm(machine, object, now, add_time(now, duration_ms));
}

void rk_timer_start_at(struct rk_machine *machine, struct rk_object *object, uint64_t at)
{
    object->generation++;
    object->timer.is_absolute = true;
    object->timer.is_calendar = false;
    object->timer.duration_ms = at;
    arm(machine, object, at, at);
}

void rk_timer_start_calendar(struct rk_machine *machine, struct rk_object *object,
                             uint64_t calendar_ms)
{
    rk_timer_start_at(machine, object, calendar_ms);
    object->timer.is_calendar = true;
    rk_timer_follow_calendar(machine, object);
}

void rk_timer_follow_calendar(struct rk_machine *machine, struct rk_object *object)
{
    if (!object->timer.is_calendar || !rk_timer_is_armed(object)) return;
    uint64_t at = rk_calendar_group_time(machine, object->timer.duration_ms);
    arm(machine, object, at, at);
}

void rk_timer_start_delay(struct rk_machine *machine, struct rk_object *object,
                          uint64_t now, uint64_t delay_ms)
{
    if (machine->version >= 6)
        rk_timer_start_at(machine, object, add_time(now, delay_ms));
    else
        rk_timer_start(machine, object, now, delay_ms);
}

void rk_timer_stop(struct rk_machine *machine, struct rk_object *object)
{
    object->generation++;
    rk_heap_remove(&machine->timers, &object->timer.node);
}

static void delay_to(struct rk_timer *timer, uint64_t deadline_ms)
{
    if (deadline_ms > timer->deadline_ms) timer->deadline_ms = deadline_ms;
}

/* Nobody renews these timers, so a pause of the leader costs nobody anything. */
static bool ignores_pauses(const struct rk_object *object)
{
    return only_limits_memory(object) || object->kind == RK_OBJECT_ARCHIVE ||
           object->kind == RK_OBJECT_KEYED_ARCHIVE;
}

static uint64_t grace_end(struct rk_timer_grace grace, const struct rk_timer *timer)
{
    return grace.from_ms + least(grace.length_ms, timer->duration_ms);
}

/* Returns how much of wanted_ms a stall may add to the timer. One stall of any length is
 * granted in full, but recurring ones would keep a dead holder's lease forever. */
static uint64_t charge_stall(const struct rk_machine *machine, struct rk_timer *timer,
                             uint64_t wanted_ms)
{
    enum { GRACED_MAX = (1 << RK_GRACED_BITS) - 1 };
    uint64_t limit_ms =
        least(add_time(timer->duration_ms, machine->stall_grace.length_ms), GRACED_MAX);
    if (timer->graced_ms >= limit_ms) return 0;
    uint64_t added_ms = least(wanted_ms, limit_ms - timer->graced_ms);
    timer->graced_ms = (timer->graced_ms + added_ms) & GRACED_MAX;
    return added_ms;
}

/* A renewal that has waited for the stall has an old timestamp, so its deadline may be
 * before the grace. Only the time that it gains after the stall counts toward the limit. */
static void grant_stall_grace(const struct rk_machine *machine, struct rk_timer *timer)
{
    const struct rk_timer_grace grace = machine->stall_grace;
    uint64_t from_ms =
        timer->deadline_ms > grace.from_ms ? timer->deadline_ms : grace.from_ms;
    if (grace_end(grace, timer) <= from_ms) return;
    uint64_t added_ms = charge_stall(machine, timer, grace_end(grace, timer) - from_ms);
    if (added_ms != 0) timer->deadline_ms = from_ms + added_ms;
}

/* Corrects the timer for the takeover and the pauses since it was last looked at. */
static void settle(const struct rk_machine *machine, struct rk_timer *timer)
{
    uint32_t lost_ms = machine->paused_ms - timer->paused_ms;
    bool is_inherited = timer->settled_lead != machine->lead_count;
    timer->paused_ms = machine->paused_ms;
    timer->settled_lead = machine->lead_count;
    if (is_inherited) timer->basis = RK_DEADLINE_RESTARTED;
    if (timer->is_absolute) return;
    if (!ignores_pauses(object_of(&timer->node))) {
        uint64_t stalled_ms = least(lost_ms, machine->stalled_ms);
        uint64_t added_ms = lost_ms - stalled_ms + charge_stall(machine, timer, stalled_ms);
        timer->deadline_ms = add_time(timer->deadline_ms, added_ms);
        timer->counted_ms += added_ms;
        delay_to(timer, grace_end(machine->freeze_grace, timer));
        grant_stall_grace(machine, timer);
    }
    if (!is_inherited) return;
    timer->graced_ms = 0;
    delay_to(timer, add_time(machine->lead_ms, timer->duration_ms));
    if (timer->counted_ms < machine->lead_ms) timer->counted_ms = machine->lead_ms;
}

uint64_t rk_timer_left(const struct rk_object *object, uint64_t now)
{
    if (!rk_timer_is_armed(object)) return 0;
    uint64_t deadline = object->timer.deadline_ms;
    return deadline > now ? deadline - now : 0;
}

void rk_timer_restore(struct rk_machine *machine, struct rk_object *object,
                      bool is_absolute, bool is_calendar, uint64_t duration_ms)
{
    object->timer.is_absolute = is_absolute;
    object->timer.is_calendar = is_calendar;
    object->timer.duration_ms = duration_ms;
    arm(machine, object, machine->time_ms,
        is_absolute ? duration_ms : add_time(machine->time_ms, duration_ms));
}

bool rk_timer_prolong(struct rk_machine *machine, struct rk_object *object, uint64_t now,
                      uint64_t full_ms)
{
    struct rk_timer *timer = &object->timer;
    if (!rk_timer_is_armed(object)) return false;
    settle(machine, timer);
    if (machine->lead_count != 0 && timer->basis == RK_DEADLINE_PROPOSED) return false;
    timer->basis = RK_DEADLINE_KNOWN;
    timer->graced_ms = 0;
    /* What was answered now would be shorter at the next leader. */
    if (timer->duration_ms != full_ms ||
        (machine->lead_count != 0 && object->noted_lead == machine->lead_count)) {
        if (!timer->begins_again) look_at(machine, object, 0);
        timer->begins_again = true;
        return false;
    }
    uint64_t deadline = add_time(now, full_ms);
    if (deadline > timer->deadline_ms) {
        timer->deadline_ms = deadline;
        timer->counted_ms = now;
        look_at(machine, object, next_look(object));
    }
    return true;
}

void rk_timer_postpone(const struct rk_machine *machine, struct rk_object *object,
                       uint64_t by_ms, uint64_t latest_ms)
{
    struct rk_timer *timer = &object->timer;
    settle(machine, timer);
    uint64_t deadline = timer->deadline_ms;
    if (timer->is_absolute || deadline >= latest_ms) return;
    if (by_ms > latest_ms - deadline) by_ms = latest_ms - deadline;
    timer->deadline_ms = deadline + by_ms;
    timer->counted_ms += by_ms;
}

void rk_machine_lead(struct rk_machine *machine, uint64_t now)
{
    machine->lead_ms = now;
    machine->lead_count++; /* what an earlier leadership proposed counts no more */
    machine->freeze_grace = machine->stall_grace = (struct rk_timer_grace){0, 0};
}

void rk_machine_pause(struct rk_machine *machine, uint64_t now, struct rk_pause pause)
{
    uint32_t lost_ms = (uint32_t)least(pause.lost_ms, INT32_MAX);
    machine->paused_ms += lost_ms;
    machine->stalled_ms = pause.is_stall ? machine->stalled_ms + lost_ms : 0;
    machine->lead_ms += lost_ms;
    machine->freeze_grace.from_ms += lost_ms;
    machine->stall_grace.from_ms += lost_ms;
    struct rk_timer_grace *grace =
        pause.is_stall ? &machine->stall_grace : &machine->freeze_grace;
    if (pause.grace_ms != 0 && now + pause.grace_ms > grace->from_ms + grace->length_ms)
        *grace = (struct rk_timer_grace){now, pause.grace_ms};
}

/* The list: u64 history, and for each timer u8 kind, varint ID, generation, remaining ms.
 */
void rk_machine_durations_encode(struct rk_machine *machine, uint64_t now,
                                 struct rk_buf *out)
{
    uint64_t visits = least(machine->timers.count, RK_CARRY_VISITS_MAX);
    rk_buf_u64(out, machine->history);
    for (uint32_t i = 0, count = 0; i < visits && count < RK_CARRY_TIMERS_MAX; i++) {
        struct rk_object *object = object_of(rk_heap_at(&machine->timers, i));
        struct rk_timer *timer = &object->timer;
        if (timer->is_absolute || only_limits_memory(object)) continue;
        settle(machine, timer);
        rk_buf_u8(out, object->kind);
        rk_buf_varint(out, object->id);
        rk_buf_varint(out, object->generation);
        rk_buf_varint(
            out, timer->basis == RK_DEADLINE_PROPOSED ? 0 : rk_timer_left(object, now));
        count++;
    }
}

void rk_machine_durations_resume(struct rk_machine *machine, uint64_t now,
                                 struct rk_slice list)
{
    struct rk_reader in;
    rk_reader_init(&in, list);
    /* A lock store that has lost data starts a new history, which can reuse IDs. */
    if (rk_read_u64(&in) != machine->history) return;
    while (rk_reader_left(&in) > 0) {
        uint8_t kind = rk_read_u8(&in);
        uint64_t id = rk_read_varint(&in);
        uint64_t generation = rk_read_varint(&in);
        uint64_t deadline_ms = add_time(now, rk_read_varint(&in));
        if (in.is_failed) return;
        struct rk_object *object = rk_object_find(machine, kind, id);
        if (object == NULL || object->generation != generation ||
            !rk_timer_is_armed(object) || object->timer.is_absolute)
            continue;
        struct rk_timer *timer = &object->timer;
        settle(machine, timer);
        if (timer->basis != RK_DEADLINE_RESTARTED) continue;
        timer->basis = RK_DEADLINE_KNOWN;
        timer->deadline_ms = least(timer->deadline_ms, deadline_ms);
        look_at(machine, object, least(timer->look_ms, timer->deadline_ms));
    }
}

uint64_t rk_machine_next_due(const struct rk_machine *machine)
{
    struct rk_heap_node *top = rk_heap_top(&machine->timers);
    if (top == NULL) return UINT64_MAX;
    /* Uncorrected for this leadership: others may be due before the top's later time. */
    return object_of(top)->timer.look_ms;
}

/* What there is to say of a timer. */
struct word {
    struct rk_object *object; /* NULL: nothing */
    enum rk_op op;
    uint64_t number;
};

/* The first timer with something to say, corrected for this leadership. A new leader has
 * many to correct at once: it looks at so many in one call. */
static struct word first_word(struct rk_machine *machine, uint64_t now, uint32_t *looks)
{
    for (; *looks > 0; (*looks)--) {
        struct rk_heap_node *top = rk_heap_top(&machine->timers);
        struct rk_object *object = top == NULL ? NULL : object_of(top);
        if (object == NULL || object->timer.look_ms > now) return (struct word){0};
        struct rk_timer *timer = &object->timer;
        settle(machine, timer);
        if (timer->begins_again) return (struct word){object, RK_OP_ELAPSED, 0};
        if (timer->deadline_ms <= now) return (struct word){object, RK_OP_DUE, 0};
        uint64_t step = step_of(object);
        if (step != 0 && add_time(timer->counted_ms, step) <= now)
            return (struct word){object, RK_OP_ELAPSED, step};
        look_at(machine, object, next_look(object));
    }
    return (struct word){0};
}

static void said(struct rk_machine *machine, const struct word *word, uint64_t now)
{
    struct rk_timer *timer = &word->object->timer;
    if (word->op == RK_OP_DUE) {
        timer->basis = RK_DEADLINE_PROPOSED;
        timer->deadline_ms = add_time(now, PROPOSE_AGAIN_MS);
        look_at(machine, word->object, timer->deadline_ms);
        return;
    }
    /* Where this entry is lost, less is written off than could be. */
    timer->counted_ms = word->number == 0 ? now : timer->counted_ms + word->number;
    timer->begins_again = false;
    word->object->noted_lead = machine->lead_count;
    look_at(machine, word->object, next_look(word->object));
}

uint32_t rk_machine_due(struct rk_machine *machine, uint64_t now, uint32_t max,
                        struct rk_buf *out)
{
    struct rk_due_in due[RK_DUE_BATCH];
    uint32_t looks = LOOKS_MAX;
    struct word word = first_word(machine, now, &looks);
    struct rk_request request = {.op = word.op, .number = word.number, .due = due};
    if (max > RK_DUE_BATCH) max = RK_DUE_BATCH;
    while (word.object != NULL && request.due_count < max && word.op == request.op &&
           word.number == request.number) {
        due[request.due_count++] =
            (struct rk_due_in){word.object->kind, word.object->id, word.object->generation};
        said(machine, &word, now);
        word = first_word(machine, now, &looks);
    }
    if (request.due_count == 0) return 0;
    RK_SET(&request, DUE);
    if (request.op == RK_OP_ELAPSED) RK_SET(&request, NUMBER);
    rk_request_encode(out, &request);
    return request.due_count;
}

enum rk_status rk_timers_apply_due(struct rk_machine *machine, struct rk_apply *apply)
{
    for (uint32_t i = 0; i < apply->request->due_count; i++) {
        const struct rk_due_in *due = &apply->request->due[i];
        struct rk_object *object = rk_object_find(machine, due->kind, due->id);
        if (object == NULL || !rk_timer_is_armed(object)) continue;
        if (!RK_MUTANT(expiry_without_generation) && object->generation != due->generation)
            continue;
        const struct rk_object_class *class = machine->classes[object->kind];
        if (class->due == NULL) return RK_EPROTO;
        /* A correction may have been ahead of this entry in the log. */
        if (object->timer.is_calendar &&
            object->timer.duration_ms > rk_calendar_time(machine, apply->now)) {
            rk_timer_follow_calendar(machine, object);
            continue;
        }
        enum rk_status status = rk_object_touch(machine, object);
        if (status != RK_OK) return status;
        rk_timer_stop(machine, object);
        status = class->due(machine, apply, object);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

enum rk_status rk_timers_apply_elapsed(struct rk_machine *machine, struct rk_apply *apply)
{
    uint64_t number = apply->request->number;
    for (uint32_t i = 0; i < apply->request->due_count; i++) {
        const struct rk_due_in *due = &apply->request->due[i];
        struct rk_object *object = rk_object_find(machine, due->kind, due->id);
        if (object == NULL || !rk_timer_is_armed(object) || object->timer.is_absolute ||
            object->generation != due->generation ||
            (number == 0 ? machine->classes[object->kind]->ttl_ms == NULL
                         : object->timer.duration_ms <= number))
            continue;
        enum rk_status status = rk_object_touch(machine, object);
        if (status != RK_OK) return status;
        object->noted_lead = 0;
        if (number > 0)
            object->timer.duration_ms -= number;
        else
            object->timer.duration_ms = machine->classes[object->kind]->ttl_ms(object);
    }
    return RK_OK;
}
