#include "state/kernel/owners.h"

#include "base/alloc.h"

enum rk_status rk_payer_retain(struct rk_payer **out, struct rk_machine *machine,
                               struct rk_slice name)
{
    *out = NULL;
    if (name.size > RK_OWNER_SIZE_MAX) return RK_EPROTO;
    struct rk_name_node *node = rk_names_find(&machine->owners, name);
    if (node == NULL) {
        struct rk_payer *owner = rk_calloc(1, sizeof(*owner) + name.size);
        if (owner == NULL) return RK_ENOMEM;
        if (name.size != 0) memcpy(owner->name, name.data, name.size);
        node = &owner->name_node;
        node->name = rk_slice_of(owner->name, name.size);
        rk_names_insert(&machine->owners, node);
    }
    *out = RK_CONTAINER(node, struct rk_payer, name_node);
    (*out)->references++;
    return RK_OK;
}

static void owner_free(struct rk_machine *machine, struct rk_payer *owner)
{
    rk_names_remove(&machine->owners, &owner->name_node);
    rk_free(owner);
}

void rk_payer_release(struct rk_machine *machine, struct rk_payer *owner)
{
    if (--owner->references == 0) owner_free(machine, owner);
}

void rk_payers_fini(struct rk_machine *machine)
{
    while (machine->owners.root != NULL)
        owner_free(machine, RK_CONTAINER(machine->owners.root, struct rk_payer, name_node));
}
