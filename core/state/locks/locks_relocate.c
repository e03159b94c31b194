/* Moves locks, sessions and their parts to other addresses. */
#include "state/idempotency/dedup.h"
#include "state/kernel/relocate.h"
#include "state/locks/locks.h"
#include "state/locks/parties.h"
#include "state/locks/sessions.h"

void rk_lock_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_lock *from = RK_CONTAINER(object, struct rk_lock, object);
    if (from->hold_count + from->place_count > RK_RELOCATE_REFERRERS_MAX) return;
    struct rk_lock *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->locks->by_name, &to->node, &from->node);
    rk_relink_names(&move->machine->locks->names, &to->order, &from->order);
    rk_relink_list(&to->holds, &from->holds);
    rk_relink_list(&to->places, &from->places);
    rk_relink_list(&to->exclusive, &from->exclusive);
    rk_relink_list(&to->dirty, &from->dirty);
    rk_relink_list(&to->abandoned_link, &from->abandoned_link);
    rk_relink_list(&to->by_waiters.link, &from->by_waiters.link);
    rk_list_each (link, &to->holds)
        RK_CONTAINER(link, struct rk_hold, link)->lock = to;
    rk_list_each (link, &to->places)
        RK_CONTAINER(link, struct rk_place, link)->lock = to;
}

void rk_session_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_session *from = RK_CONTAINER(object, struct rk_session, object);
    if (from->grant_count + from->wait_count > RK_RELOCATE_REFERRERS_MAX) return;
    struct rk_session *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->locks->sessions, &to->node, &from->node);
    rk_relink_names(&move->machine->locks->session_names, &to->order, &from->order);
    rk_relink_list(&to->grants, &from->grants);
    rk_relink_list(&to->waits, &from->waits);
    rk_list_each (link, &to->grants)
        RK_CONTAINER(link, struct rk_grant, session_link)->owner->session = to;
    rk_list_each (link, &to->waits)
        RK_CONTAINER(link, struct rk_wait, session_link)->owner->session = to;
}

/* Only a party of one owner moves. */
static void party_relocate(struct rk_relocation *move, struct rk_owner *owner)
{
    struct rk_party *from = owner->party;
    if (from == NULL || from->owners.next != from->owners.prev) return;
    struct rk_party *to = rk_relocate(move, from);
    if (to == NULL) return;
    rk_relink_map(&move->machine->locks->parties, &to->node, &from->node);
    rk_relink_list(&to->owners, &from->owners);
    owner->party = to;
}

/* Only a name with one grant moves. Its address is part of the keys of the holds. */
static void name_relocate(struct rk_relocation *move, struct rk_grant *grant)
{
    struct rk_owner_name *from = grant->owner->shared_name;
    if (from->references != 1 || grant->owner->references != 1) return;
    struct rk_owner_name *to = rk_relocate(move, from);
    if (to == NULL) return;
    rk_relink_map(&move->machine->locks->owner_names, &to->node, &from->node);
    grant->owner->shared_name = to;
    for (uint32_t i = 0; i < grant->hold_count; i++)
        rk_hold_reindex(move->machine, &grant->holds[i]);
}

/* An owner moves with its first grant or wait. */
static void owner_relocate(struct rk_relocation *move, struct rk_owner *from)
{
    if (from->references > RK_RELOCATE_REFERRERS_MAX) return;
    party_relocate(move, from);
    struct rk_owner *to = rk_relocate(move, from);
    if (to == NULL) return;
    to->name.data = rk_rebase(to, from, from->name.data);
    rk_relink_map(&move->machine->locks->owners, &to->node, &from->node);
    rk_relink_list(&to->grants, &from->grants);
    rk_relink_list(&to->waits, &from->waits);
    rk_relink_list(&to->party_link, &from->party_link);
    rk_relink_list(&to->suspect_link, &from->suspect_link);
    rk_list_each (link, &to->grants)
        RK_CONTAINER(link, struct rk_grant, owner_link)->owner = to;
    rk_list_each (link, &to->waits)
        RK_CONTAINER(link, struct rk_wait, owner_link)->owner = to;
}

void rk_grant_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_grant *from = RK_CONTAINER(object, struct rk_grant, object);
    if (from->owner->grants.next == &from->owner_link) owner_relocate(move, from->owner);
    name_relocate(move, from);
    struct rk_grant *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->locks->by_fence, &to->by_fence, &from->by_fence);
    rk_relink_list(&to->owner_link, &from->owner_link);
    rk_relink_list(&to->session_link, &from->session_link);
    for (uint32_t i = 0; i < to->hold_count; i++) {
        struct rk_hold *hold = &to->holds[i];
        hold->grant = to;
        rk_relink_list(&hold->link, &from->holds[i].link);
        rk_relink_map(&move->machine->locks->holds, &hold->node, &from->holds[i].node);
        if (hold->previous != NULL) hold->previous->next = hold;
        if (hold->next != NULL) hold->next->previous = hold;
    }
}

void rk_wait_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_wait *from = RK_CONTAINER(object, struct rk_wait, object);
    if (from->owner->waits.next == &from->owner_link) owner_relocate(move, from->owner);
    struct rk_wait *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    to->client.data = rk_rebase(to, from, from->client.data);
    rk_relink_list(&to->link, &from->link);
    rk_relink_list(&to->owner_link, &from->owner_link);
    rk_relink_list(&to->session_link, &from->session_link);
    if (move->machine->locks->looked == &from->link)
        move->machine->locks->looked = &to->link;
    for (uint32_t i = 0; i < to->place_count; i++) {
        struct rk_place *place = &to->places[i];
        place->wait = to;
        rk_relink_list(&place->link, &from->places[i].link);
        rk_relink_list(&place->exclusive_link, &from->places[i].exclusive_link);
        if (place->lock->finger == &from->places[i].exclusive_link)
            place->lock->finger = &place->exclusive_link;
    }
    struct rk_client *client = rk_client_find(move->machine, to->client);
    struct rk_answer *answer = client != NULL ? rk_answer_find(client, to->seq) : NULL;
    if (answer != NULL && answer->wait == object) answer->wait = &to->object;
}
