#include "state/kernel/meter.h"

#include "base/alloc.h"

static struct rk_account usage_of(const struct rk_machine *machine,
                                  const struct rk_object *object)
{
    const struct rk_object_class *class = machine->classes[object->kind];
    return class->usage != NULL ? class->usage(object)
                                : (struct rk_account){object->bytes, 1};
}

static void charge(struct rk_machine *machine, struct rk_object *object)
{
    const struct rk_account usage = usage_of(machine, object);
    object->account = machine->meter.assign(machine, object);
    machine->meter.accounts[object->account].bytes += usage.bytes;
    machine->meter.accounts[object->account].objects += usage.objects;
}

void rk_meter_subtract(struct rk_machine *machine, const struct rk_object *object,
                       struct rk_account amount)
{
    if (!rk_meter_has(&machine->meter, object)) return;
    machine->meter.accounts[object->account].bytes -= amount.bytes;
    machine->meter.accounts[object->account].objects -= amount.objects;
}

enum rk_status rk_meter_reset(struct rk_machine *machine, uint32_t count,
                              rk_meter_assign assign)
{
    struct rk_meter *meter = &machine->meter;
    rk_free(meter->accounts);
    *meter = (struct rk_meter){.assign = assign, .cursor = &machine->objects};
    if (count == 0) return RK_OK;
    meter->accounts = rk_calloc(count, sizeof(*meter->accounts));
    return meter->accounts != NULL ? RK_OK : RK_ENOMEM;
}

bool rk_meter_advance(struct rk_machine *machine, uint32_t steps)
{
    struct rk_meter *meter = &machine->meter;
    if (meter->accounts == NULL) return true;
    for (; steps > 0 && meter->cursor->next != &machine->objects; steps--) {
        meter->cursor = meter->cursor->next;
        struct rk_object *object = RK_CONTAINER(meter->cursor, struct rk_object, link);
        meter->last_place = object->place;
        charge(machine, object);
    }
    return meter->cursor->next == &machine->objects;
}

void rk_meter_reassign(struct rk_machine *machine, struct rk_object *object)
{
    if (!rk_meter_has(&machine->meter, object)) return;
    rk_meter_subtract(machine, object, usage_of(machine, object));
    charge(machine, object);
}

void rk_meter_leave(struct rk_machine *machine, struct rk_object *object)
{
    rk_meter_subtract(machine, object, usage_of(machine, object));
    if (machine->meter.cursor == &object->link) machine->meter.cursor = object->link.prev;
}
