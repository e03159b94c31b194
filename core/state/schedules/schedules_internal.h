/* schedules_internal.h - the table of schedules, inside core/state. */
#ifndef RK_STATE_SCHEDULES_INTERNAL_H
#define RK_STATE_SCHEDULES_INTERNAL_H

#include "state/calendar.h"
#include "state/kernel/object.h"
#include "state/schedules.h"

struct rk_schedule_object {
    struct rk_object object;
    struct rk_schedule schedule;
    uint8_t *texts; /* owned: the bytes of the schedule's slices */
    struct rk_name_node order;
    /* Not replicated: see rk_schedules_take. */
    struct rk_heap_node queued;
    uint64_t due_at;
    bool is_taken;
};

struct rk_schedules {
    struct rk_names names;
    struct rk_heap queue;
    uint64_t count, bytes;
};

extern const struct rk_op_handler rk_schedule_handlers[];
extern const struct rk_object_class rk_schedule_classes[];

void rk_schedules_init(struct rk_schedules *schedules);
void rk_schedules_fini(struct rk_schedules *schedules);

struct rk_schedule_object *rk_schedule_find(const struct rk_machine *machine,
                                            struct rk_slice name);
struct rk_schedule_object *rk_schedule_with_id(const struct rk_machine *machine,
                                               uint64_t id);
/* The logical bytes of a schedule. */
uint64_t rk_schedule_cost(const struct rk_schedule *schedule);
/* Adds a copy of the schedule. `id` is 0 unless restoring. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_schedule_add(struct rk_schedule_object **out,
                                             struct rk_machine *machine,
                                             const struct rk_schedule *schedule,
                                             uint64_t id);
/* These two need a touched object. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_schedule_replace(struct rk_machine *machine,
                                                 struct rk_schedule_object *object,
                                                 const struct rk_schedule *schedule);
void rk_schedule_remove(struct rk_machine *machine, struct rk_schedule_object *object);
/* Updates its place in the queue after a change. */
void rk_schedule_requeue(const struct rk_machine *machine,
                         struct rk_schedule_object *object, uint64_t not_before);
void rk_schedule_timing_encode(struct rk_buf *out, const struct rk_schedule_timing *timing);

/* corrections.c: keeps schedules right when the calendar is corrected. */

/* Records the firing of a cron schedule, before last_at is changed. */
void rk_schedule_note_firing(struct rk_schedule *schedule, uint64_t time, bool is_planned);
/* Prepares a schedule for a change between cron and an interval. */
void rk_schedule_change_clock(const struct rk_machine *machine,
                              struct rk_schedule *schedule);
/* Applies a deferred step back, if there is one. It drops the firings that are still due.
 */
void rk_schedule_finish_step(const struct rk_machine *machine,
                             struct rk_schedule *schedule);
RK_MUST_CHECK enum rk_status rk_schedule_calendar_moved(struct rk_machine *machine,
                                                        struct rk_object *object,
                                                        struct rk_calendar_step step);
#endif
