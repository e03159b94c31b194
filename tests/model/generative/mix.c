/* The mix of one seed, and what steers its requests towards states that matter. */
#include "generator.h"

#include "base/alloc.h"
#include "state/locks/locks.h"

#include <stdio.h>

/* --- values from responses */

static void recent_init(struct recent *recent, uint32_t room)
{
    *recent = (struct recent){.room = room, .texts = must(rk_malloc(room * TEXT_SIZE))};
}

static void recent_add(struct recent *recent, struct rk_slice text)
{
    if (text.size == 0 || text.size >= TEXT_SIZE) return;
    char *slot = recent->texts[recent->count++ % recent->room];
    memcpy(slot, text.data, text.size);
    slot[text.size] = '\0';
}

struct rk_slice recent_at(const struct recent *recent, uint64_t age)
{
    if (recent->count == 0) return RK_SLICE_LITERAL("none");
    age %= recent->count < recent->room ? recent->count : recent->room;
    return rk_slice_of_string(recent->texts[(recent->count - 1 - age) % recent->room]);
}

void generator_learn(struct generator *generator, const struct rk_reply *reply)
{
    if (reply->fence != 0) generator->fence = reply->fence;
    if (reply->version != 0) generator->version = reply->version;
    recent_add(&generator->sessions, reply->session);
    recent_add(&generator->cursors, reply->after);
    if (reply->op == RK_OP_QUEUE_CONSUME) generator->delivered_count = reply->message_count;
    for (uint32_t i = 0; i < reply->ids.count; i++)
        recent_add(&generator->messages, reply->ids.items[i]);
    for (uint32_t i = 0; reply->op == RK_OP_QUEUE_CONSUME && i < reply->message_count; i++)
        recent_add(&generator->deliveries, reply->messages[i].id);
}

/* Clients come and go: one that was closed is rejected from then on. */
struct rk_slice generator_client(struct generator *generator)
{
    static char name[RK_CLIENT_NAME_MAX + 1];
    unsigned number =
        (unsigned)(rk_machine_index(generator->machine) / 16 + below(generator->random, 4));
    (void)snprintf(name, sizeof(name), "%0*u", number % 4 == 0 ? RK_CLIENT_NAME_MAX : 1,
                   number);
    return rk_slice_of_string(name);
}

/* --- steering */

static bool has_field(enum rk_op op, uint16_t field)
{
    const struct rk_op_info *info = rk_op_info(op);
    for (uint32_t i = 0; i < info->rule_count; i++)
        if (info->rules[i].field == field) return true;
    return false;
}

static enum rk_op any_operation(struct generator *generator)
{
    uint64_t pick = below(generator->random, generator->weight_sum);
    uint32_t op = 0;
    for (; pick >= generator->weights[op]; op++)
        pick -= generator->weights[op];
    return (enum rk_op)op;
}

/* A consume is often followed by a request about its deliveries. */
enum rk_op mix_next_operation(struct generator *generator)
{
    enum rk_op op = any_operation(generator);
    if (generator->delivered_count == 0 || chance(generator->random, 40)) return op;
    for (int i = 0; i < 20 && !has_field(op, RK_FIELD_IDS); i++)
        op = any_operation(generator);
    return op;
}

#define UNSET(request, FIELD, member)                                                      \
    do {                                                                                   \
        (request)->present &= ~(uint64_t)RK_FIELD_BIT_##FIELD;                             \
        memset(&(request)->member, 0, sizeof((request)->member));                          \
    } while (0)

/* Some names are semaphores, whose limit changes often. */
static void contend(struct generator *generator, struct rk_request *request)
{
    struct rk_random *random = generator->random;
    const struct rk_lock *lock = rk_lock_find(generator->machine, request->resource);
    bool is_semaphore =
        request->resource.size == 2 && request->resource.data[1] < '3'; /* n0 to n2 */
    UNSET(request, LIMIT, limit);
    if (!is_semaphore) return;
    request->limit = lock != NULL && lock->limit != 0 && chance(random, 30)
                         ? lock->limit
                         : 1 + below(random, 4);
    RK_SET(request, LIMIT);
}

void mix_make_plausible(struct generator *generator, struct rk_request *request)
{
    const struct rk_machine *machine = generator->machine;
    if (chance(generator->random, 5)) return;
    broker_make_plausible(generator, request);
    if (rk_session_find(machine, request->session) == NULL)
        UNSET(request, SESSION, session);
    if (request->session.size != 0) UNSET(request, LEASE_MS, lease_ms);
    const struct rk_lock *lock = rk_lock_find(machine, request->resource);
    if (request->op == RK_OP_LOCK_RELEASE && lock != NULL && lock->hold_count != 0 &&
        chance(generator->random, 50)) {
        request->owner = rk_arena_copy(&generator->arena,
                                       rk_hold_at(lock->holds.prev)->grant->owner->name);
        UNSET(request, FENCE, fence);
    }
    if (request->op == RK_OP_LOCK_RETURN && lock != NULL && lock->hold_count != 0) {
        const struct rk_grant *grant = rk_hold_at(lock->holds.prev)->grant;
        request->owner = rk_arena_copy(&generator->arena, grant->owner->name);
        request->fence = grant->fence;
    }
    if (request->op != RK_OP_LOCK_ACQUIRE) return;
    if (generator->is_contended) contend(generator, request);
    if (lock == NULL || rk_hold_first(machine, lock, request->owner) == NULL)
        UNSET(request, FENCE, fence);
    if (request->is_bulk || (lock != NULL && lock->limit == 0))
        UNSET(request, LIMIT, limit);
    if (lock != NULL && lock->limit != 0 &&
        (request->limit == 0 || chance(generator->random, 50))) {
        request->limit = lock->limit;
        RK_SET(request, LIMIT);
    }
    if (request->limit != 0) UNSET(request, MODE, mode);
}

/* --- the mix of one seed */

/* Internal operations whose contents are not free are left to history.c. */
static bool is_drawn(const struct rk_machine *machine, const struct rk_op_info *op)
{
    if (op == NULL || machine->handlers[op->op] == NULL) return false;
    switch (op->op) {
    case RK_OP_DUE:
    case RK_OP_ELAPSED:
    case RK_OP_TOUCH:
    case RK_OP_EVICT:
    case RK_OP_BIRTH:
    case RK_OP_FENCE_FLOOR:
    case RK_OP_MEMBERS:
    case RK_OP_MACHINE_VERSION: return false;
    default:
        return op->group == RK_GROUP_NONE ||
               (op->group == RK_GROUP_ZERO) == (machine->group == 0);
    }
}

static void pick_operations(struct generator *generator)
{
    struct rk_random *random = generator->random;
    const struct rk_op_info *focus = generator->machine->group == 0 && chance(random, 60)
                                         ? rk_op_info(RK_OP_LOCK_ACQUIRE)
                                         : NULL;
    while (focus == NULL || !is_drawn(generator->machine, focus) ||
           focus->group == RK_GROUP_NONE || focus->is_internal)
        focus = rk_op_info((enum rk_op)below(random, RK_OP_MAX));
    bool has_sets = strncmp(focus->name, "jobset.", focus->area_size + 1) == 0;
    if (has_sets) focus = rk_op_info(RK_OP_QUEUE_PUBLISH);
    for (uint32_t i = 0; i < RK_OP_MAX; i++) {
        const struct rk_op_info *op = rk_op_info((enum rk_op)i);
        if (!is_drawn(generator->machine, op)) continue;
        uint32_t weight = op->is_write ? ONE_OF(random, 0, 1, 2, 6) : 1;
        /* Most requests are of one area, and make or take what the others work on. */
        bool is_focus = op->area_size == focus->area_size &&
                        memcmp(op->name, focus->name, op->area_size) == 0;
        if (op->op == RK_OP_QUEUE_CONFIGURE || op->op == RK_OP_QUEUE_ACK ||
            op->role == RK_ROLE_CREDENTIALS)
            weight += 2;
        if (is_focus && op->is_write) weight *= 5;
        if (has_sets && op->op == RK_OP_JOBSET_OPEN) weight = 30;
        if (op->op == RK_OP_DELIVER || op->op == RK_OP_OUTBOX_TRIM) weight *= 3;
        if (op->op == RK_OP_LOCK_ACQUIRE || op->op == RK_OP_QUEUE_PUBLISH ||
            op->op == RK_OP_QUEUE_CONSUME || op->op == RK_OP_CACHE_PUT)
            weight = !is_focus                        ? 10
                     : generator->machine->group == 0 ? ONE_OF(random, 150, 600)
                                                      : ONE_OF(random, 30, 100);
        generator->weights[i] = weight;
        generator->weight_sum += weight;
    }
}

/* Few requests but acquires, so that the wait-for graph gets dense. */
static void make_contended(struct generator *generator)
{
    struct rk_random *random = generator->random;
    generator->is_contended = true;
    generator->name_count = ONE_OF(random, 4, 6, 6);
    generator->owner_count = 12;
    generator->long_percent = 100;
    generator->reserved_percent = generator->extreme_percent = 0;
    memset(generator->presence, 0, sizeof(generator->presence));
    generator->presence[RK_FIELD_WAIT_MS] = generator->presence[RK_FIELD_LEASE_MS] = 100;
    generator->presence[RK_FIELD_MODE] = (uint8_t)ONE_OF(random, 0, 50);
    generator->presence[RK_FIELD_PRIORITY] = (uint8_t)ONE_OF(random, 0, 50);
    generator->presence[RK_FIELD_TO] = (uint8_t)ONE_OF(random, 0, 50);
    memset(generator->weights, 0, sizeof(generator->weights));
    generator->weights[RK_OP_LOCK_ACQUIRE] = 60;
    generator->weights[RK_OP_LOCK_RELEASE] = ONE_OF(random, 10, 10, 60);
    generator->weights[RK_OP_LOCK_BREAK] = 2;
    generator->weight_sum = 62 + generator->weights[RK_OP_LOCK_RELEASE];
}

struct generator *generator_new(struct rk_random *random, const struct rk_machine *machine)
{
    struct generator *generator = must(rk_calloc(1, sizeof(*generator)));
    generator->random = random;
    generator->machine = machine;
    generator->salt = rk_random_next(random);
    generator->fence = 10;
    generator->name_count =
        machine->group == 0 ? ONE_OF(random, 2, 3, 4, 6) : ONE_OF(random, 1, 1, 2, 4);
    generator->owner_count = ONE_OF(random, 3, 6, 10, 16);
    generator->long_percent = ONE_OF(random, 20, 80, 100);
    generator->reserved_percent = ONE_OF(random, 0, 0, 10, 40);
    generator->extreme_percent = ONE_OF(random, 0, 3, 30);
    bool is_heavy = chance(random, machine->group == 0 ? 10 : 25);
    bool is_sparse = chance(random, 50); /* many optional fields hold messages back */
    generator->bulk_percent = is_heavy ? ONE_OF(random, 20, 80) : 0;
    for (size_t i = 0; i < RK_FIELD_END; i++) {
        generator->presence[i] =
            is_sparse && chance(random, 80) ? 0 : (uint8_t)ONE_OF(random, 0, 10, 50, 90);
        generator->largest[i] = is_heavy ? (uint8_t)ONE_OF(random, 0, 0, 5, 50) : 0;
    }
    /* Fields that open up whole features. */
    static const uint8_t frequent[] = {RK_FIELD_WAIT_MS, RK_FIELD_LIMIT, RK_FIELD_MAX,
                                       RK_FIELD_KEEP_MS, RK_FIELD_VALUE, RK_FIELD_HEADERS};
    generator->presence[RK_FIELD_TENANT] = (uint8_t)ONE_OF(random, 0, 50, 90);
    for (size_t i = 0; i < sizeof(frequent); i++)
        generator->presence[frequent[i]] = (uint8_t)ONE_OF(random, 10, 50, 50, 95);

    generator->presence[RK_FIELD_FENCE] /= 3;
    pick_operations(generator);
    if (machine->group == 0 && !is_heavy && chance(random, 50)) make_contended(generator);
    recent_init(&generator->deliveries, IDS_KEPT);
    recent_init(&generator->messages, IDS_KEPT);
    recent_init(&generator->sessions, FEW_KEPT);
    recent_init(&generator->cursors, 1);
    rk_arena_init(&generator->arena);
    rk_buf_init(&generator->encoded);
    size_t filler_size = is_heavy ? RK_VALUE_MAX : 4096;
    generator->filler = memset(must(rk_malloc(filler_size)), 'v', filler_size);
    return generator;
}

void generator_free(struct generator *generator)
{
    rk_free(generator->deliveries.texts);
    rk_free(generator->messages.texts);
    rk_free(generator->sessions.texts);
    rk_free(generator->cursors.texts);
    rk_free(generator->filler);
    rk_arena_fini(&generator->arena);
    rk_buf_fini(&generator->encoded);
    rk_free(generator);
}
