/* Leases that stop the relay from trimming outboxes while a backup is taken.
 * server/broker/backup.c explains why. */
#include "state/routes/routes_internal.h"

#include "base/alloc.h"

enum { HOLD_BYTES = 128 };

/* A node takes one backup at a time, so the list is short. */
struct rk_backup_hold {
    struct rk_object object;
    struct rk_backup_hold *next;
    uint64_t number;
};

static struct rk_backup_hold **find(const struct rk_machine *machine, uint64_t number)
{
    struct rk_backup_hold **at = &machine->route_table->holds;
    while (*at != NULL && (*at)->number != number)
        at = &(*at)->next;
    return at;
}

static enum rk_status add(struct rk_machine *machine, uint64_t number, uint64_t id)
{
    struct rk_backup_hold *hold = rk_calloc(1, sizeof(*hold));
    if (hold == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &hold->object, RK_OBJECT_BACKUP_HOLD, id) != RK_OK) {
        rk_free(hold);
        return RK_ENOMEM;
    }
    hold->number = number;
    *find(machine, number) = hold;
    rk_object_count(machine, &hold->object, HOLD_BYTES);
    return RK_OK;
}

static enum rk_status release(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_object *object)
{
    struct rk_backup_hold *hold = RK_CONTAINER(object, struct rk_backup_hold, object);
    (void)apply;
    enum rk_status status = rk_object_touch(machine, object);
    *find(machine, hold->number) = hold->next;
    rk_object_leave(machine, object);
    rk_free(hold);
    return status;
}

enum rk_status rk_backup_hold_apply(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    struct rk_backup_hold **at = find(machine, request->number);
    if (*at == NULL && request->if_absent && add(machine, request->number, 0) != RK_OK)
        return RK_ENOMEM;
    if (*at == NULL) return RK_OK;
    struct rk_object *object = &(*at)->object;
    apply->reply->ok = true;
    if (request->ttl_ms == 0) return release(machine, apply, object);
    enum rk_status status = rk_object_touch(machine, object);
    rk_timer_start(machine, object, apply->now, request->ttl_ms);
    return status;
}

enum rk_status rk_backup_holds_clear(struct rk_machine *machine)
{
    enum rk_status status = RK_OK;
    while (status == RK_OK && machine->route_table->holds != NULL)
        status = release(machine, NULL, &machine->route_table->holds->object);
    return status;
}

bool rk_machine_has_backup_hold(const struct rk_machine *machine)
{
    return machine->route_table->holds != NULL;
}

static void encode(const struct rk_machine *machine, const struct rk_object *object,
                   struct rk_buf *out)
{
    (void)machine;
    rk_buf_varint(out, RK_CONTAINER_CONST(object, struct rk_backup_hold, object)->number);
}

static enum rk_status restore(struct rk_machine *machine, struct rk_reader *body,
                              uint64_t id, struct rk_object **out)
{
    uint64_t number = rk_read_varint(body);
    struct rk_backup_hold **at = find(machine, number);
    if (body->is_failed || *at != NULL) return RK_EPROTO;
    enum rk_status status = add(machine, number, id);
    if (status == RK_OK) *out = &(*at)->object;
    return status;
}

const struct rk_object_class rk_backup_hold_classes[] = {
    {RK_OBJECT_BACKUP_HOLD, "backup_hold", encode, restore, .due = release},
    {0},
};
