#include "state/idempotency/dedup.h"

#include "base/alloc.h"
#include "state/kernel/owners.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "state/kernel/relocate.h"

enum {
    CLIENT_BYTES = 160, /* logical, beside the name */
    ANSWER_BYTES = 128, /* logical, beside the body */
};

static struct rk_answer *answer_at(struct rk_tree_node *node)
{
    return node != NULL ? RK_CONTAINER(node, struct rk_answer, order) : NULL;
}

static struct rk_tree_key answer_key(const struct rk_tree_node *node)
{
    return (struct rk_tree_key){.a =
                                    RK_CONTAINER_CONST(node, struct rk_answer, order)->seq};
}

struct rk_client *rk_client_find(const struct rk_machine *machine, struct rk_slice name)
{
    struct rk_map_node *node = rk_map_find(&machine->clients, name);
    return node != NULL ? RK_CONTAINER(node, struct rk_client, node) : NULL;
}

struct rk_answer *rk_answer_find(const struct rk_client *client, uint64_t seq)
{
    struct rk_answer *answer = answer_at(
        rk_tree_seek(&client->answers, (struct rk_tree_key){.a = seq}, answer_key));
    return answer != NULL && answer->seq == seq ? answer : NULL;
}

struct rk_answer *rk_answer_first(const struct rk_client *client)
{
    return answer_at(rk_tree_first(&client->answers));
}

struct rk_answer *rk_answer_after(const struct rk_client *client, uint64_t seq)
{
    return answer_at(
        rk_tree_seek(&client->answers, (struct rk_tree_key){.a = seq, .b = 1}, answer_key));
}

/* --- entering and leaving ------------------------------------------------------------- */

struct rk_client *rk_client_enter(struct rk_machine *machine, struct rk_slice name,
                                  struct rk_slice owner, uint64_t id)
{
    struct rk_client *client = rk_calloc(1, sizeof(*client) + name.size);
    if (client == NULL) return NULL;
    memcpy(client->name, name.data, name.size);
    client->node.key = rk_slice_of(client->name, name.size);
    if (rk_map_insert(&machine->clients, &client->node) != RK_OK) {
        rk_free(client);
        return NULL;
    }
    if (rk_object_enter(machine, &client->object, RK_OBJECT_CLIENT, id) != RK_OK) {
        rk_map_remove(&machine->clients, &client->node);
        rk_free(client);
        return NULL;
    }
    rk_object_count(machine, &client->object, CLIENT_BYTES + (uint32_t)name.size);
    machine->dedup_bytes += client->object.bytes;
    if (rk_payer_retain(&client->owner, machine, owner) != RK_OK) return NULL;
    rk_payer_charge(client->owner, RK_HOLDS_RESPONSES, client->object.bytes);
    return client;
}

void rk_client_count(struct rk_machine *machine, struct rk_client *client, uint64_t bytes)
{
    machine->dedup_bytes += bytes;
    client->bytes += bytes;
    rk_payer_charge(client->owner, RK_HOLDS_RESPONSES, bytes);
}

static bool is_empty(const struct rk_client *client)
{
    return client->answer_count == 0 && client->packs.root == NULL;
}

static void client_remove(struct rk_machine *machine, struct rk_client *client)
{
    RK_ASSERT(is_empty(client));
    rk_payer_charge(client->owner, RK_HOLDS_RESPONSES, -(uint64_t)client->object.bytes);
    rk_payer_release(machine, client->owner);
    machine->dedup_bytes -= client->object.bytes;
    rk_object_leave(machine, &client->object);
    rk_map_remove(&machine->clients, &client->node);
    rk_free(client);
}

static void answer_count(struct rk_machine *machine, struct rk_answer *answer)
{
    uint32_t before = answer->object.bytes;
    rk_object_count(machine, &answer->object, ANSWER_BYTES + answer->body_size);
    rk_client_count(machine, answer->client, answer->object.bytes - (uint64_t)before);
}

static uint32_t size_of(struct rk_answer_body body)
{
    return (uint32_t)(body.held != NULL ? rk_kept_size(body.held) : body.bytes.size);
}

struct rk_answer *rk_answer_enter(struct rk_machine *machine, struct rk_client *client,
                                  uint64_t seq, enum rk_answer_state state,
                                  struct rk_answer_body body, uint64_t id)
{
    struct rk_answer *answer = rk_malloc(sizeof(*answer) + body.bytes.size);
    if (answer == NULL) {
        rk_answer_held_free(body.held);
        return NULL;
    }
    *answer = (struct rk_answer){.client = client,
                                 .body = answer->own,
                                 .seq = seq,
                                 .held = body.held,
                                 .body_size = size_of(body),
                                 .state = (uint8_t)state};
    if (body.bytes.size > 0) memcpy(answer->own, body.bytes.data, body.bytes.size);
    if (rk_object_enter(machine, &answer->object, RK_OBJECT_ANSWER, id) != RK_OK) {
        rk_answer_free(answer);
        return NULL;
    }
    rk_tree_insert(&client->answers, &answer->order, answer_key);
    client->answer_count++;
    if (state == RK_ANSWER_PENDING) client->pending_count++;
    answer_count(machine, answer);
    return answer;
}

void rk_answer_free(struct rk_answer *answer)
{
    if (answer->body != answer->own) rk_free(answer->body);
    rk_answer_held_free(answer->held);
    rk_free(answer);
}

void rk_answer_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_answer *from = RK_CONTAINER(object, struct rk_answer, object);
    if (from->body != from->own) from->body = rk_relocate_bytes(move, from->body);
    struct rk_answer *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    if (from->body == from->own) to->body = to->own;
    rk_relink_tree(&to->client->answers, &to->order, &from->order, answer_key);
    rk_relink_heap(&move->machine->kept, &to->kept, &from->kept);
}

enum rk_status rk_answer_give(struct rk_machine *machine, struct rk_answer *answer,
                              struct rk_answer_body body)
{
    if (answer->body != answer->own) rk_free(answer->body);
    rk_answer_held_free(answer->held);
    answer->held = body.held;
    answer->body = rk_memdup(body.bytes.data, body.bytes.size);
    if (answer->body == NULL) return RK_ENOMEM;
    answer->body_size = size_of(body);
    answer_count(machine, answer);
    return RK_OK;
}

enum rk_status rk_answer_drop(struct rk_machine *machine, struct rk_answer *answer)
{
    struct rk_client *client = answer->client;
    RK_ASSERT(answer->state != RK_ANSWER_PENDING);
    enum rk_status status = rk_object_touch(machine, &answer->object);
    if (status != RK_OK) return status;
    if (rk_heap_has(&answer->kept)) {
        rk_heap_remove(&machine->kept, &answer->kept);
        client->kept_count--;
    }
    rk_client_count(machine, client, -(uint64_t)answer->object.bytes);
    rk_object_leave(machine, &answer->object);
    rk_tree_remove(&client->answers, &answer->order, answer_key);
    client->answer_count--;
    rk_answer_free(answer);
    return RK_OK;
}

enum rk_status rk_client_forget(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_client *client, uint64_t first_unanswered,
                                uint32_t max)
{
    if (first_unanswered > client->first_unanswered)
        client->first_unanswered = first_unanswered;
    for (; max > 0; max--) {
        struct rk_answer *answer = rk_answer_first(client);
        if (answer == NULL || answer->seq >= client->first_unanswered) break;
        enum rk_status status = RK_OK;
        if (answer->state == RK_ANSWER_PENDING)
            status =
                machine->classes[answer->wait->kind]->cancel(machine, apply, answer->wait);
        if (status == RK_OK) status = rk_answer_drop(machine, answer);
        if (status != RK_OK) return status;
    }
    return rk_packs_forget(machine, client, max);
}

enum rk_status rk_client_drop(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_client *client)
{
    enum rk_status status =
        rk_client_forget(machine, apply, client, UINT64_MAX, UINT32_MAX);
    if (status == RK_OK && client->answer_count != 0) /* the one of the highest seq */
        status = rk_answer_drop(machine, rk_answer_first(client));
    if (status == RK_OK) client_remove(machine, client);
    return status;
}

/* --- how long they stay ---------------------------------------------------------------
 *
 * What says that something is over is a timer with a duration, which a new leader begins
 * anew. Group time alone would not do: it may leap when the leader changes, and a request
 * that was answered before would be carried out again. */

static uint64_t client_end(const struct rk_client *client)
{
    uint64_t former = client->active_ms != 0 ? client->active_ms + RK_CLIENT_IDLE_MS : 0;
    return client->until_ms > former ? client->until_ms : former;
}

static uint64_t answer_end(const struct rk_answer *answer)
{
    return answer->until_ms != 0 ? answer->until_ms
                                 : answer->client->active_ms + RK_CLIENT_IDLE_MS;
}

void rk_client_need(struct rk_client *client, uint64_t until_ms)
{
    if (client->until_ms < until_ms) client->until_ms = until_ms;
}

/* A total order, whatever came in between: what goes first is the same on every node. */
bool rk_answer_is_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    const struct rk_answer *left = RK_CONTAINER_CONST(a, struct rk_answer, kept);
    const struct rk_answer *right = RK_CONTAINER_CONST(b, struct rk_answer, kept);
    if (left->until_ms != right->until_ms) return left->until_ms < right->until_ms;
    return left->object.id < right->object.id;
}

void rk_client_watch(struct rk_machine *machine, struct rk_client *client, uint64_t now)
{
    /* Waits and kept answers say themselves when they are over. */
    uint32_t held = client->pending_count + client->kept_count;
    if (rk_timer_is_armed(&client->object)) return;
    if (client->answer_count != 0 && client->answer_count == held) return;
    uint64_t end = client_end(client);
    uint64_t left_ms = end > now ? end - now : 0;
    if (left_ms == 0 && !is_empty(client)) left_ms = RK_RETRY_MARGIN_MS;
    rk_timer_start(machine, &client->object, now, left_ms);
}

enum rk_status rk_answer_need(struct rk_machine *machine, struct rk_answer *answer,
                              uint64_t now, uint64_t until_ms)
{
    struct rk_client *client = answer->client;
    if (answer->is_kept && answer->state == RK_ANSWER_GIVEN) {
        answer->until_ms = now + RK_KEY_MS;
        rk_timer_start(machine, &answer->object, now, RK_KEY_MS);
        if (rk_heap_has(&answer->kept)) {
            rk_heap_update(&machine->kept, &answer->kept);
        } else {
            if (rk_heap_push(&machine->kept, &answer->kept) != RK_OK) return RK_ENOMEM;
            client->kept_count++;
        }
    } else if (answer->until_ms < until_ms) {
        answer->until_ms = until_ms;
    }
    rk_client_watch(machine, client, now);
    return RK_OK;
}

/* An answer went by its own time: the client goes with the last one, unless one of its
 * requests can still come. */
static enum rk_status client_rest(struct rk_machine *machine, struct rk_client *client,
                                  uint64_t now)
{
    enum rk_status status = rk_object_touch(machine, &client->object);
    if (status != RK_OK) return status;
    if (is_empty(client) && client_end(client) <= now)
        client_remove(machine, client);
    else
        rk_client_watch(machine, client, now);
    return RK_OK;
}

static enum rk_status answer_over(struct rk_machine *machine, struct rk_answer *answer,
                                  uint64_t now)
{
    struct rk_client *client = answer->client;
    enum rk_status status = rk_answer_drop(machine, answer);
    return status == RK_OK ? client_rest(machine, client, now) : status;
}

enum rk_status rk_answer_due(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object)
{
    return answer_over(machine, RK_CONTAINER(object, struct rk_answer, object), apply->now);
}

bool rk_answers_can_give(const struct rk_machine *machine, uint64_t now)
{
    struct rk_heap_node *top = rk_heap_top(&machine->kept);
    return top != NULL && RK_CONTAINER(top, struct rk_answer, kept)->until_ms - RK_KEY_MS +
                                  RK_KEY_LEAST_MS <=
                              now;
}

enum rk_status rk_answers_give(struct rk_machine *machine, uint64_t now, uint64_t room,
                               uint32_t *steps)
{
    enum rk_status status = RK_OK;
    for (; status == RK_OK && machine->dedup_bytes > room && *steps > 0 &&
           rk_answers_can_give(machine, now);
         (*steps)--)
        status = answer_over(
            machine, RK_CONTAINER(rk_heap_top(&machine->kept), struct rk_answer, kept),
            now);
    return status;
}

/* What is over of the first answers, by seq; the others, if any, in a later entry. */
static enum rk_status drop_over(struct rk_machine *machine, struct rk_client *client,
                                uint64_t now, bool *has_more)
{
    uint64_t seq = 0;
    uint32_t dropped = 0;
    for (uint32_t i = 0; i < rk_machine_step(machine, RK_FORGET_STEP); i++) {
        struct rk_answer *answer =
            i == 0 ? rk_answer_first(client) : rk_answer_after(client, seq);
        *has_more = answer != NULL && dropped > 0;
        if (answer == NULL) break;
        seq = answer->seq;
        if (answer->state == RK_ANSWER_PENDING || rk_heap_has(&answer->kept) ||
            answer_end(answer) > now)
            continue;
        enum rk_status status = rk_answer_drop(machine, answer);
        if (status != RK_OK) return status;
        dropped++;
    }
    return RK_OK;
}

/* The timer is not moved by each request; when it runs out, what is left is waited for. */
static enum rk_status client_due_1(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_client *client)
{
    uint64_t idle_ms = apply->now - client->active_ms;
    if (client->pending_count != 0) idle_ms = 0;
    if (idle_ms < RK_CLIENT_IDLE_MS) {
        rk_timer_start(machine, &client->object, apply->now, RK_CLIENT_IDLE_MS - idle_ms);
        return RK_OK;
    }
    return rk_client_drop(machine, apply, client);
}

enum rk_status rk_client_due(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object)
{
    struct rk_client *client = RK_CONTAINER(object, struct rk_client, object);
    bool has_more = false;
    if (machine->version < 2) return client_due_1(machine, apply, client);
    if (RK_MUTANT(clients_kept)) {
        rk_timer_start(machine, object, apply->now, RK_KEY_MS);
        return RK_OK;
    }
    enum rk_status status = rk_client_forget(machine, apply, client, 0,
                                             rk_machine_step(machine, RK_FORGET_STEP));
    if (status == RK_OK) status = drop_over(machine, client, apply->now, &has_more);
    if (status != RK_OK) return status;
    if (has_more) {
        rk_timer_start(machine, object, apply->now, 0);
        return RK_OK;
    }
    return client_rest(machine, client, apply->now);
}
