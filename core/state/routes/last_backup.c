/* When the last complete backup was saved, for monitoring. */
#include "state/routes/routes_internal.h"

#include "base/alloc.h"
#include "state/calendar.h"

enum { LAST_BACKUP_BYTES = 128 };

struct rk_last_backup {
    struct rk_object object;
    uint64_t saved_ms;    /* what the calendar showed */
    uint64_t reported_ms; /* earlier than that, if the calendar has gone back before it */
};

static enum rk_status enter(struct rk_machine *machine, uint64_t id)
{
    struct rk_last_backup *backup = rk_calloc(1, sizeof(*backup));
    if (backup == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &backup->object, RK_OBJECT_LAST_BACKUP, id) != RK_OK) {
        rk_free(backup);
        return RK_ENOMEM;
    }
    rk_object_count(machine, &backup->object, LAST_BACKUP_BYTES);
    machine->route_table->last_backup = backup;
    return RK_OK;
}

enum rk_status rk_backup_saved_apply(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_last_backup **backup = &machine->route_table->last_backup;
    enum rk_status status =
        *backup != NULL ? rk_object_touch(machine, &(*backup)->object) : enter(machine, 0);
    if (status != RK_OK) return status;
    (*backup)->saved_ms = (*backup)->reported_ms = rk_calendar_time(machine, apply->now);
    apply->reply->ok = true;
    return RK_OK;
}

uint64_t rk_machine_last_backup(const struct rk_machine *machine)
{
    const struct rk_last_backup *backup = machine->route_table->last_backup;
    return backup != NULL ? backup->reported_ms : 0;
}

/* A backup from the time of a fast clock must not look new until the calendar gets there.
 */
static enum rk_status calendar_moved(struct rk_machine *machine, struct rk_object *object,
                                     struct rk_calendar_step step)
{
    struct rk_last_backup *backup = RK_CONTAINER(object, struct rk_last_backup, object);
    uint64_t age_ms =
        step.before_ms > backup->reported_ms ? step.before_ms - backup->reported_ms : 0;
    enum rk_status status = rk_object_touch(machine, object);
    if (backup->saved_ms <= step.after_ms)
        backup->reported_ms = backup->saved_ms;
    else
        backup->reported_ms = step.after_ms > age_ms ? step.after_ms - age_ms : 1;
    return status;
}

static void encode(const struct rk_machine *machine, const struct rk_object *object,
                   struct rk_buf *out)
{
    (void)object;
    rk_buf_varint(out, machine->route_table->last_backup->saved_ms);
    rk_buf_varint(out, machine->route_table->last_backup->reported_ms);
}

static enum rk_status restore(struct rk_machine *machine, struct rk_reader *body,
                              uint64_t id, struct rk_object **out)
{
    if (machine->route_table->last_backup != NULL) return RK_EPROTO;
    enum rk_status status = enter(machine, id);
    if (status != RK_OK) return status;
    machine->route_table->last_backup->saved_ms = rk_read_varint(body);
    machine->route_table->last_backup->reported_ms = rk_read_varint(body);
    *out = &machine->route_table->last_backup->object;
    return RK_OK;
}

const struct rk_object_class rk_last_backup_classes[] = {
    {RK_OBJECT_LAST_BACKUP, "last_backup", encode, restore,
     .calendar_moved = calendar_moved},
    {0},
};
