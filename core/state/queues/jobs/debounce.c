#include "state/queues/jobs/debounce.h"

#include "state/queues/tenants/flow.h"

#include <inttypes.h>
#include <stdio.h>

static const struct rk_ref NONE;

static struct rk_key key_of(const struct rk_message *message)
{
    return (struct rk_key){rk_hidden_group_key(rk_message_group(message)),
                           rk_message_tenant(message)};
}

static struct rk_digest digest_of(struct rk_key key, enum rk_group_mark mark)
{
    uint8_t group[RK_GROUP_MAX];
    return rk_group_digest(rk_hidden_group(group, mark, key.name), key.tenant);
}

static bool is_in_group(struct rk_ref ref, struct rk_digest digest)
{
    return rk_ref_exists(ref) && rk_ref_group(ref) != NULL &&
           rk_digest_is_equal(*rk_ref_group(ref), digest);
}

/* Whether it is a debounced job with this key and tenant. A dead letter keeps its hidden
 * group, but is no debounced job of the topic it is in. */
static bool is_debounced(const struct rk_machine *machine, struct rk_ref ref,
                         struct rk_key key)
{
    if (!rk_ref_exists(ref) || rk_ref_has_source(ref) || rk_ref_is_purged(ref) ||
        !rk_ref_has_tenant(machine, ref, key.tenant))
        return false;
    return (key.tenant.size != 0 && is_in_group(ref, digest_of(key, RK_GROUP_OF_TENANT))) ||
           is_in_group(ref, digest_of(key, RK_GROUP_OF_TOPIC));
}

/* The holder of the key, if it is a debounced job. */
static struct rk_ref holder_of(const struct rk_machine *machine,
                               const struct rk_topic *topic, struct rk_key key)
{
    const struct rk_ref holder = rk_dedup_holder(machine, topic, key);
    return is_debounced(machine, holder, key) ? holder : NONE;
}

static bool has_job_in_topic_group(const struct rk_machine *machine,
                                   const struct rk_topic *topic, struct rk_key key)
{
    const struct rk_digest digest = digest_of(key, RK_GROUP_OF_TOPIC);
    struct rk_ref ref = rk_group_next(topic, digest, topic->purged_order);
    for (int i = 0; i < RK_GROUP_SEARCHED_MAX; i++) {
        if (!rk_ref_exists(ref)) return false;
        if (rk_ref_has_tenant(machine, ref, key.tenant)) return true;
        ref = rk_group_next(topic, digest, rk_ref_order(ref));
    }
    return is_in_group(holder_of(machine, topic, key), digest);
}

struct rk_slice rk_debounce_group(uint8_t out[RK_GROUP_MAX],
                                  const struct rk_machine *machine,
                                  const struct rk_topic *topic, struct rk_key key)
{
    bool is_own = machine->version >= RK_COMPOSITION_VERSION && key.tenant.size != 0 &&
                  !has_job_in_topic_group(machine, topic, key);
    return rk_hidden_group(out, is_own ? RK_GROUP_OF_TENANT : RK_GROUP_OF_TOPIC, key.name);
}

/* The index only shows the wait of a cold job until it becomes ready. */
static bool is_busy(struct rk_ref ref)
{
    if (ref.hot == NULL) return rk_slot_lane(ref)->requeue_order == RK_ORDER_WAITING;
    return ref.hot->state == RK_MESSAGE_IN_FLIGHT ||
           rk_message_header(ref.hot, RK_HEADER_WAITING).size != 0;
}

struct rk_debounce_plan rk_debounce_plan(const struct rk_machine *machine,
                                         const struct rk_topic *topic, enum rk_op op,
                                         const struct rk_message_in *in)
{
    const struct rk_debounce_plan stays = {RK_HOLDER_STAYS, NONE};
    if (!in->replaces || topic == NULL || rk_machine_has_diverged(machine)) return stays;
    const struct rk_key key = {in->unique_key, in->tenant};
    bool is_current = machine->version >= RK_COMPOSITION_VERSION;
    struct rk_ref holder = holder_of(machine, topic, key);
    if (rk_ref_exists(holder)) {
        if (is_busy(holder)) return stays;
        bool changes = !is_current || (holder.hot != NULL && holder.hot->attempt == 0);
        return (struct rk_debounce_plan){changes ? RK_HOLDER_CHANGES : RK_HOLDER_ENDS,
                                         holder};
    }
    if (!is_current || op != RK_OP_QUEUE_PUBLISH) return stays;
    holder = rk_dedup_held_by(machine, topic, key);
    if (!rk_ref_exists(holder)) return stays;
    const struct rk_job_ref job = rk_job_at(holder);
    if (is_busy(holder) || rk_ref_group(holder) != NULL ||
        machine->queues->sets->set_bytes(machine, &job) != 0)
        return (struct rk_debounce_plan){RK_HOLDER_CONFLICTS, NONE};
    return (struct rk_debounce_plan){RK_HOLDER_ENDS, holder};
}

struct rk_ref rk_debounce_rival(const struct rk_machine *machine,
                                const struct rk_topic *topic, struct rk_slice group,
                                struct rk_slice tenant)
{
    if (topic == NULL || !rk_group_is_hidden(group) ||
        machine->version < RK_COMPOSITION_VERSION)
        return NONE;
    return holder_of(machine, topic, (struct rk_key){rk_hidden_group_key(group), tenant});
}

struct rk_ref rk_debounce_needed(const struct rk_machine *machine,
                                 const struct rk_topic *topic, enum rk_op op,
                                 const struct rk_message_in *in)
{
    if (in->replaces) return rk_debounce_plan(machine, topic, op, in).holder;
    return in->origin.is_dead_letter
               ? NONE
               : rk_debounce_rival(machine, topic, in->group, in->tenant);
}

static struct rk_ref successor_of(const struct rk_machine *machine,
                                  const struct rk_message *message)
{
    if (!rk_group_is_hidden(rk_message_group(message)) || message->source_size != 0 ||
        message->topic->is_dead)
        return NONE;
    const struct rk_ref holder = holder_of(machine, message->topic, key_of(message));
    return holder.hot != message ? holder : NONE;
}

uint64_t rk_debounce_successor(const struct rk_machine *machine,
                               const struct rk_message *message)
{
    const struct rk_ref successor = successor_of(machine, message);
    return rk_ref_exists(successor) ? rk_ref_number(successor) : 0;
}

enum rk_status rk_debounce_end(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_ref ref, uint64_t successor)
{
    struct rk_job *record = rk_job_find(machine, rk_ref_number(ref));
    if (record != NULL && machine->version >= RK_COMPOSITION_VERSION) {
        enum rk_status status = rk_object_touch(machine, &record->object);
        if (status != RK_OK) return status;
        record->replaced_by = successor;
    }
    return rk_ref_remove(machine, apply, ref);
}

/* Visits the debounced letters of a key in <topic>/dead, in both of its hidden groups. */
struct letters {
    struct rk_topic *dead; /* or NULL */
    struct rk_key key;
    enum rk_group_mark mark;
    uint64_t order; /* of the last message that was examined */
    int examined;
};

static struct letters letters_of(const struct rk_machine *machine,
                                 const struct rk_topic *topic,
                                 const struct rk_message_in *in)
{
    bool applies =
        in->replaces && topic != NULL && machine->version >= RK_COMPOSITION_VERSION;
    return (struct letters){.dead = applies ? rk_topic_dead(machine, topic) : NULL,
                            .key = {in->unique_key, in->tenant},
                            .mark = in->tenant.size != 0 ? RK_GROUP_OF_TENANT
                                                         : RK_GROUP_OF_TOPIC};
}

static struct rk_ref next_letter(struct letters *letters, const struct rk_machine *machine)
{
    while (letters->dead != NULL && letters->dead->message_count != 0) {
        if (letters->order == 0) letters->order = letters->dead->purged_order;
        const struct rk_ref ref = rk_group_next(
            letters->dead, digest_of(letters->key, letters->mark), letters->order);
        if (rk_ref_exists(ref) && letters->examined++ < RK_GROUP_SEARCHED_MAX) {
            letters->order = rk_ref_order(ref);
            if (is_debounced(machine, ref, letters->key)) return ref;
        } else if (letters->mark == RK_GROUP_OF_TENANT) {
            *letters =
                (struct letters){letters->dead, letters->key, RK_GROUP_OF_TOPIC, 0, 0};
        } else {
            break;
        }
    }
    return NONE;
}

uint32_t rk_debounce_letter_count(const struct rk_machine *machine,
                                  const struct rk_topic *topic,
                                  const struct rk_message_in *in)
{
    struct letters letters = letters_of(machine, topic, in);
    uint32_t count = 0;
    while (rk_ref_exists(next_letter(&letters, machine)))
        count++;
    return count;
}

enum rk_status rk_debounce_end_letters(struct rk_machine *machine, struct rk_apply *apply,
                                       const struct rk_topic *topic,
                                       const struct rk_message_in *in, uint64_t successor)
{
    struct letters letters = letters_of(machine, topic, in);
    enum rk_status status = RK_OK;
    while (status == RK_OK) {
        const struct rk_ref ref = next_letter(&letters, machine);
        if (!rk_ref_exists(ref)) break;
        status = rk_object_touch(machine, &letters.dead->object);
        if (status == RK_OK) status = rk_debounce_end(machine, apply, ref, successor);
    }
    return status;
}

struct rk_ref rk_debounce_predecessor(const struct rk_machine *machine,
                                      struct rk_ref holder, struct rk_slice name)
{
    const struct rk_topic *topic = rk_ref_topic(holder);
    const struct rk_key key = {name, rk_ref_tenant_name(machine, holder)};
    if (!is_debounced(machine, holder, key)) return NONE;
    const struct rk_ref first =
        rk_group_next(topic, *rk_ref_group(holder), topic->purged_order);
    return rk_ref_order(first) < rk_ref_order(holder) && is_debounced(machine, first, key)
               ? first
               : NONE;
}

/* A job without a time was published before machine version 26, and is the older one. */
static bool is_newer(struct rk_ref holder, const struct rk_message *letter)
{
    int order = holder.hot != NULL
                    ? rk_slice_compare(rk_message_header(holder.hot, RK_HEADER_PUBLISHED),
                                       rk_message_header(letter, RK_HEADER_PUBLISHED))
                    : 0;
    return order != 0 ? order > 0 : rk_ref_number(holder) > letter->object.id;
}

enum rk_status rk_debounce_return(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_message *message)
{
    struct rk_topic *topic = message->topic;
    if (!rk_group_is_hidden(rk_message_group(message)) || message->source_size != 0 ||
        message->unique != NULL)
        return RK_OK;
    const struct rk_key key = key_of(message);
    const struct rk_ref other = successor_of(machine, message);
    if (rk_ref_exists(other) && is_newer(other, message))
        return rk_debounce_end(machine, apply, (struct rk_ref){.hot = message},
                               rk_ref_number(other));
    if (!rk_ref_exists(other) && rk_dedup_find(machine, topic, true, key, apply->now) != 0)
        return RK_OK;
    enum rk_status status = rk_dedup_remember(machine, apply, topic, RK_UNIQUE_ACKED, key,
                                              message->object.id, message);
    if (status != RK_OK || machine->version < RK_COMPOSITION_VERSION ||
        !rk_ref_exists(other) || is_busy(other))
        return status;
    return rk_debounce_end(machine, apply, other, message->object.id);
}

/* Moves the due time forward to delay_max_ms after `first_at`, if it is later. */
static void limit_delay(struct rk_message_in *in, uint64_t first_at, uint64_t now)
{
    uint64_t latest = first_at + in->delay_max_ms;
    uint64_t due = in->deliver_at != 0 ? in->deliver_at : now + in->delay_ms;
    if (in->delay_max_ms == 0 || due <= latest) return;
    in->deliver_at = 0;
    in->delay_ms = latest > now ? latest - now : 0;
}

static enum rk_status add_header(struct rk_headers *headers, struct rk_slice name,
                                 const char *text, struct rk_arena *arena)
{
    struct rk_header *items = rk_arena_calloc(arena, headers->count + 1, sizeof(*items));
    const struct rk_slice value = rk_arena_copy(arena, rk_slice_of_string(text));
    if (items == NULL || value.size == 0) return RK_ENOMEM;
    if (headers->count != 0) memcpy(items, headers->items, headers->count * sizeof(*items));
    items[headers->count] = (struct rk_header){name, value};
    *headers = (struct rk_headers){items, headers->count + 1};
    return RK_OK;
}

static enum rk_status add_restart(struct rk_headers *headers, struct rk_restart restart,
                                  struct rk_arena *arena)
{
    char text[48];
    (void)snprintf(text, sizeof(text), "%" PRIu64 ",%" PRIu64, restart.attempts,
                   restart.at);
    return add_header(headers, RK_HEADER_ATTEMPTS, text, arena);
}

enum rk_status rk_debounce_stamp(struct rk_message_in *in, const struct rk_machine *machine,
                                 struct rk_apply *apply)
{
    char text[RK_PUBLISHED_DIGITS + 1];
    if (machine->version < RK_COMPOSITION_VERSION) return RK_OK;
    (void)snprintf(text, sizeof(text), "%0*" PRIu64, RK_PUBLISHED_DIGITS,
                   rk_calendar_time(machine, apply->now));
    return add_header(&in->headers, RK_HEADER_PUBLISHED, text, apply->arena);
}

uint32_t rk_debounce_cost(const struct rk_machine *machine, const struct rk_message_in *in)
{
    if (!in->replaces || machine->version < RK_COMPOSITION_VERSION)
        return rk_publish_cost(in);
    struct rk_message_in sized = *in;
    sized.data.bytes.size += 2 + RK_HEADER_PUBLISHED.size + RK_PUBLISHED_DIGITS +
                             (in->headers.count == 0); /* two sizes, and the count */
    return rk_publish_cost(&sized);
}

enum rk_status rk_debounce_replace(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_message *old, const struct rk_message_in *in)
{
    struct rk_message_in next = *in;
    uint8_t group[RK_GROUP_MAX];
    next.group = rk_slice_of(memcpy(group, rk_message_group(old).data, old->group_size),
                             old->group_size);
    struct rk_message fields = {.topic = old->topic,
                                .unique = old->unique,
                                .order = old->order,
                                .published_ms = old->published_ms,
                                .attempt = old->attempt,
                                .is_settled = old->attempt != 0};
    uint64_t number = old->object.id, now = rk_calendar_time(machine, apply->now);
    struct rk_restart restart =
        rk_restart_parse(rk_message_header(old, RK_HEADER_ATTEMPTS));
    if (old->attempt > restart.attempts) restart = (struct rk_restart){old->attempt, now};
    if (restart.at == 0) restart.at = rk_calendar_time(machine, old->published_ms);
    limit_delay(&next, restart.at, now);

    struct rk_job *record = rk_job_find(machine, number);
    enum rk_status status = record != NULL ? rk_job_remove(machine, record) : RK_OK;
    if (status == RK_OK && old->attempt != 0)
        status = add_restart(&next.headers, restart, apply->arena);
    if (status == RK_OK) status = rk_object_touch(machine, &old->object);
    if (status != RK_OK) return status;

    /* A placeholder in the counts keeps the tenant, and with it its turn. */
    struct rk_topic *topic = old->topic;
    struct rk_tenant *tenant = rk_tenant_find(topic, in->tenant);
    struct rk_message *message;
    rk_topic_count(topic, tenant, RK_MESSAGE_DELAYED, 1, 0);
    status = rk_message_lift(machine, apply, old);
    if (status != RK_OK) return status;
    rk_object_leave(machine, &old->object);
    rk_message_free(&old->object);
    status =
        rk_message_store(&message, machine, apply, &fields, &next, RK_SLICE_EMPTY, number);
    rk_topic_count(topic, tenant, RK_MESSAGE_DELAYED, UINT64_MAX, 0);
    if (tenant != NULL) rk_tenant_rank(tenant);
    rk_job_announce(apply, topic, number);
    return status;
}
