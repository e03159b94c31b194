#include "state/locks/parties.h"

#include "base/alloc.h"

enum { VERSION = 4 };

static size_t digits_before(struct rk_slice name, size_t end)
{
    size_t at = end;
    while (at > 0 && name.data[at - 1] >= '0' && name.data[at - 1] <= '9')
        at--;
    return end - at;
}

/* The part that names the party; empty: the owner stands alone. */
static struct rk_slice party_of(struct rk_slice name)
{
    size_t end = name.size, digits = digits_before(name, end);
    if (digits > 0 && end > digits && name.data[end - digits - 1] == '-') {
        end -= digits + 1;
        digits = digits_before(name, end);
    }
    bool is_thread =
        digits > 0 && end >= digits + 2 && name.data[end - digits - 1] == 't' &&
        name.data[end - digits - 2] == '.' && memchr(name.data, '/', end) != NULL;
    return is_thread ? rk_slice_of(name.data, end) : RK_SLICE_EMPTY;
}

/* The same on every node, whoever came first there; what is new comes last. */
static bool is_before(const struct rk_owner *a, const struct rk_owner *b)
{
    if (a->name.size != b->name.size) return a->name.size < b->name.size;
    int order = memcmp(a->name.data, b->name.data, a->name.size);
    return order != 0 ? order < 0 : rk_take_u64(a->key) < rk_take_u64(b->key);
}

static void insert(struct rk_party *party, struct rk_owner *owner)
{
    struct rk_list *before = party->owners.prev;
    while (before != &party->owners &&
           is_before(owner, RK_CONTAINER(before, struct rk_owner, party_link)))
        before = before->prev;
    rk_list_insert_between(&owner->party_link, before, before->next);
}

enum rk_status rk_party_join(struct rk_machine *machine, struct rk_owner *owner)
{
    struct rk_map *parties = &machine->locks->parties;
    struct rk_slice name = party_of(owner->name);
    if (machine->version < VERSION || name.size == 0) return RK_OK;
    uint8_t key[sizeof(owner->scope) + RK_NAME_MAX];
    rk_put_u64(key, owner->scope);
    memcpy(key + sizeof(owner->scope), name.data, name.size);
    name = rk_slice_of(key, sizeof(owner->scope) + name.size);
    struct rk_map_node *node = rk_map_find(parties, name);
    struct rk_party *party =
        node != NULL ? RK_CONTAINER(node, struct rk_party, node) : NULL;
    if (party == NULL) {
        party = rk_calloc(1, sizeof(*party) + name.size);
        if (party == NULL) return RK_ENOMEM;
        memcpy(party->name, name.data, name.size);
        party->node.key = rk_slice_of(party->name, name.size);
        rk_list_init(&party->owners);
        if (rk_map_insert(parties, &party->node) != RK_OK) {
            rk_free(party);
            return RK_ENOMEM;
        }
    }
    owner->party = party;
    insert(party, owner);
    return RK_OK;
}

void rk_party_leave(struct rk_machine *machine, struct rk_owner *owner)
{
    struct rk_party *party = owner->party;
    if (party == NULL) return;
    rk_list_remove(&owner->party_link);
    owner->party = NULL;
    if (!rk_list_is_empty(&party->owners)) return;
    rk_map_remove(&machine->locks->parties, &party->node);
    rk_free(party);
}

enum rk_status rk_parties_begin(struct rk_machine *machine)
{
    struct rk_map_cursor cursor;
    enum rk_status status = RK_OK;
    rk_map_each (node, &machine->locks->owners, &cursor) {
        struct rk_owner *owner = RK_CONTAINER(node, struct rk_owner, node);
        if (status == RK_OK && owner->party == NULL) status = rk_party_join(machine, owner);
    }
    return status;
}

void rk_parties_free(struct rk_locks *locks)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &locks->parties, &cursor) {
        rk_map_remove(&locks->parties, node);
        rk_free(RK_CONTAINER(node, struct rk_party, node));
    }
    rk_map_fini(&locks->parties);
}
