#include "base/alloc.h"
#include "base/assert.h"
#include "state/queues/cold/cold.h"
#include "state/kernel/relocate.h"
#include "state/queues/tenants/flow.h"

enum { KEY_HEAD = 9, KEY_MAX = KEY_HEAD + RK_STORED_KEY_MAX };

/* The rk_dedup.key for a stored name. */
static struct rk_slice key_build(uint8_t out[KEY_MAX], uint64_t topic_id, bool is_unique,
                                 struct rk_slice name)
{
    RK_ASSERT(name.size <= RK_STORED_KEY_MAX);
    rk_put_u64(out, topic_id);
    out[8] = is_unique;
    if (name.size != 0) memcpy(out + KEY_HEAD, name.data, name.size);
    return rk_slice_of(out, KEY_HEAD + name.size);
}

/* The two forms of rk_dedup.key for a key. The shorter one is a prefix of the other. */
struct forms {
    struct rk_slice current, unscoped;
    uint8_t bytes[KEY_MAX];
};

static void forms_init(struct forms *out, const struct rk_machine *machine,
                       const struct rk_topic *topic, bool is_unique, struct rk_key key)
{
    RK_ASSERT(key.name.size <= RK_NAME_MAX && key.tenant.size <= RK_NAME_MAX);
    out->current = out->unscoped =
        key_build(out->bytes, topic->object.id, is_unique, key.name);
    if (machine->version >= RK_COMPOSITION_VERSION && !rk_key_is_hidden(key.name))
        out->current.size = KEY_HEAD + rk_key_join(out->bytes + KEY_HEAD, key).size;
}

static struct rk_dedup *find_hot(const struct rk_machine *machine, struct rk_slice key)
{
    struct rk_map_node *node = rk_map_find(&machine->queues->dedups, key);
    return node != NULL ? RK_CONTAINER(node, struct rk_dedup, node) : NULL;
}

/* The key of a cold message has no record of its own. */
static struct rk_ref find_cold(const struct rk_machine *machine, struct rk_slice key)
{
    bool is_unique = key.data[KEY_HEAD - 1] != 0;
    return is_unique ? rk_cold_unique_find(machine, key) : (struct rk_ref){0};
}

/* The message with which the key goes, NULL if it stands for a window. */
static struct rk_message *holder_of(const struct rk_machine *machine,
                                    const struct rk_dedup *dedup)
{
    if (dedup->scope != RK_UNIQUE_QUEUED && dedup->scope != RK_UNIQUE_ACKED) return NULL;
    struct rk_object *object = rk_object_find(machine, RK_OBJECT_MESSAGE, dedup->message);
    return object != NULL ? RK_CONTAINER(object, struct rk_message, object) : NULL;
}

struct rk_topic *rk_dedup_topic(const struct rk_machine *machine,
                                const struct rk_dedup *dedup)
{
    return (void *)rk_object_find(machine, RK_OBJECT_TOPIC, rk_take_u64(dedup->key));
}

struct rk_slice rk_dedup_stored_name(const struct rk_dedup *dedup)
{
    return rk_slice_of(dedup->key + KEY_HEAD, dedup->key_size - KEY_HEAD);
}

struct rk_slice rk_dedup_key(const struct rk_dedup *dedup)
{
    return rk_key_name(rk_dedup_stored_name(dedup));
}

struct found {
    uint64_t number;      /* 0: the key is free */
    struct rk_ref holder; /* none for a window */
};

static struct found find(const struct rk_machine *machine, const struct rk_topic *topic,
                         struct rk_slice key, uint64_t now)
{
    const struct found none = {0};
    const struct rk_dedup *dedup = find_hot(machine, key);
    if (dedup == NULL) {
        const struct rk_ref cold = find_cold(machine, key);
        return cold.run != NULL && !rk_ref_is_purged(cold)
                   ? (struct found){rk_ref_number(cold), cold}
                   : none;
    }
    if (dedup->expires_at != 0 &&
        (now >= dedup->expires_at || dedup->object.id <= topic->dropped))
        return none;
    struct rk_message *holder = holder_of(machine, dedup);
    return holder == NULL || !rk_message_is_purged(holder)
               ? (struct found){dedup->message, {.hot = holder}}
               : none;
}

/* What a key that was stored without its tenant means for this tenant. */
static struct found find_unscoped(const struct rk_machine *machine,
                                  const struct rk_topic *topic, const struct forms *forms,
                                  struct rk_slice tenant, uint64_t now)
{
    if (forms->unscoped.size == forms->current.size) return (struct found){0};
    const struct found found = find(machine, topic, forms->unscoped, now);
    return !rk_ref_exists(found.holder) || rk_ref_has_tenant(machine, found.holder, tenant)
               ? found
               : (struct found){0};
}

static struct found find_either(const struct rk_machine *machine,
                                const struct rk_topic *topic, bool is_unique,
                                struct rk_key key, uint64_t now)
{
    struct forms forms;
    forms_init(&forms, machine, topic, is_unique, key);
    const struct found found = find(machine, topic, forms.current, now);
    return found.number != 0 ? found
                             : find_unscoped(machine, topic, &forms, key.tenant, now);
}

uint64_t rk_dedup_find(const struct rk_machine *machine, const struct rk_topic *topic,
                       bool is_unique, struct rk_key key, uint64_t now)
{
    return find_either(machine, topic, is_unique, key, now).number;
}

struct rk_ref rk_dedup_held_by(const struct rk_machine *machine,
                               const struct rk_topic *topic, struct rk_key key)
{
    const struct rk_ref ref =
        find_either(machine, topic, true, key, machine->time_ms).holder;
    return rk_ref_exists(ref) && rk_ref_topic(ref) == topic ? ref : (struct rk_ref){0};
}

struct rk_ref rk_dedup_holder(const struct rk_machine *machine,
                              const struct rk_topic *topic, struct rk_key key)
{
    return rk_topic_message(machine, topic,
                            rk_dedup_find(machine, topic, true, key, machine->time_ms));
}

uint64_t rk_dedup_find_requested(const struct rk_machine *machine,
                                 const struct rk_topic *topic,
                                 const struct rk_request *request, uint64_t now)
{
    const struct rk_key key = {request->unique_key, request->tenant};
    uint64_t number = topic != NULL ? rk_dedup_find(machine, topic, true, key, now) : 0;
    if (number == 0 || machine->version < RK_COMPOSITION_VERSION) return number;
    /* A window without a tenant can lead to the job of another one. */
    const struct rk_ref ref = rk_topic_message(machine, topic, number);
    bool is_foreign = rk_ref_exists(ref) && !rk_ref_is_purged(ref) &&
                      !rk_ref_has_tenant(machine, ref, key.tenant);
    return is_foreign ? 0 : number;
}

bool rk_request_lacks_tenant(const struct rk_machine *machine, const struct rk_topic *topic,
                             const struct rk_request *request)
{
    return machine->version >= RK_COMPOSITION_VERSION && !RK_HAS(request, BY_TENANT) &&
           request->tenant.size == 0 && topic != NULL && topic->flow != NULL &&
           topic->flow->active_count != 0;
}

static enum rk_status dedup_remove(struct rk_machine *machine, struct rk_dedup *dedup)
{
    enum rk_status status = rk_object_touch(machine, &dedup->object);
    if (status != RK_OK) return status;
    rk_map_remove(&machine->queues->dedups, &dedup->node);
    rk_list_remove(&dedup->window_link);
    rk_object_leave(machine, &dedup->object);
    rk_free(dedup);
    return RK_OK;
}

static enum rk_status dedup_enter(struct rk_machine *machine, struct rk_slice key,
                                  uint64_t id, struct rk_dedup **out)
{
    struct rk_dedup *dedup = rk_calloc(1, sizeof(*dedup) + key.size);
    if (dedup == NULL) return RK_ENOMEM;
    memcpy(dedup->key, key.data, key.size);
    dedup->key_size = key.size;
    dedup->node.key = rk_slice_of(dedup->key, key.size);
    enum rk_status status = rk_map_insert(&machine->queues->dedups, &dedup->node);
    if (status == RK_OK) {
        status = rk_object_insert(machine, &dedup->object, RK_OBJECT_DEDUP, id);
        if (status != RK_OK) rk_map_remove(&machine->queues->dedups, &dedup->node);
    }
    if (status != RK_OK) {
        rk_free(dedup);
        return status == RK_EEXIST ? RK_EPROTO : status;
    }
    rk_object_count(machine, &dedup->object, (uint32_t)(RK_DEDUP_BYTES + key.size));
    *out = dedup;
    return RK_OK;
}

static enum rk_status forget(struct rk_machine *machine, struct rk_slice key)
{
    struct rk_dedup *dedup = find_hot(machine, key);
    if (dedup == NULL) {
        const struct rk_ref cold = find_cold(machine, key);
        return cold.run != NULL ? rk_slot_release_unique(machine, cold) : RK_OK;
    }
    struct rk_message *last = holder_of(machine, dedup);
    if (last != NULL) last->unique = NULL;
    return dedup_remove(machine, dedup);
}

enum rk_status rk_dedup_remember(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_topic *topic, enum rk_unique_scope scope,
                                 struct rk_key key, uint64_t message,
                                 struct rk_message *holder)
{
    bool is_unique = scope != RK_UNIQUE_NONE;
    bool is_window = scope == RK_UNIQUE_NONE || scope == RK_UNIQUE_WINDOW;
    if (is_window && topic->settings.dedup_ms == 0) return RK_OK;
    struct forms forms;
    struct rk_dedup *dedup = NULL;
    forms_init(&forms, machine, topic, is_unique, key);
    enum rk_status status = forget(machine, forms.current);
    if (status == RK_OK && is_unique &&
        rk_ref_exists(
            find_unscoped(machine, topic, &forms, key.tenant, machine->time_ms).holder))
        status = forget(machine, forms.unscoped);
    if (status == RK_OK) status = dedup_enter(machine, forms.current, 0, &dedup);
    if (status != RK_OK) return status;
    dedup->scope = (uint8_t)scope;
    dedup->message = message;
    if (is_window) {
        dedup->expires_at = apply->now + topic->settings.dedup_ms;
        rk_list_push_back(&topic->windows, &dedup->window_link);
        rk_timer_start_at(machine, &dedup->object, dedup->expires_at);
    } else {
        RK_ASSERT(holder != NULL && holder->unique == NULL);
        holder->unique = dedup;
    }
    return RK_OK;
}

enum rk_status rk_dedup_fill(struct rk_machine *machine, struct rk_topic *topic,
                             bool is_unique, struct rk_slice key, uint64_t message,
                             uint64_t expires_at)
{
    uint8_t bytes[KEY_MAX];
    struct rk_dedup *dedup = NULL;
    struct rk_slice full = key_build(bytes, topic->object.id, is_unique, key);
    if (find_hot(machine, full) != NULL || find_cold(machine, full).run != NULL)
        return RK_OK;
    enum rk_status status = dedup_enter(machine, full, 0, &dedup);
    if (status != RK_OK) return status;
    dedup->scope = is_unique ? RK_UNIQUE_WINDOW : RK_UNIQUE_NONE;
    dedup->message = message;
    dedup->expires_at = expires_at;
    rk_list_push_back(&topic->windows, &dedup->window_link);
    rk_timer_start_at(machine, &dedup->object, expires_at);
    return RK_OK;
}

enum rk_status rk_dedup_thaw(struct rk_machine *machine, struct rk_message *holder,
                             uint64_t id, uint8_t scope, struct rk_slice key)
{
    if (key.size < KEY_HEAD || key.size > KEY_MAX || rk_object_has(machine, id) ||
        (scope != RK_UNIQUE_QUEUED && scope != RK_UNIQUE_ACKED))
        return RK_EPROTO;
    enum rk_status status = dedup_enter(machine, key, id, &holder->unique);
    if (status != RK_OK) return status;
    holder->unique->scope = scope;
    holder->unique->message = holder->object.id;
    return RK_OK;
}

enum rk_status rk_dedup_release(struct rk_machine *machine, struct rk_message *message)
{
    struct rk_dedup *dedup = message->unique;
    message->unique = NULL;
    return dedup != NULL ? dedup_remove(machine, dedup) : RK_OK;
}

enum rk_status rk_windows_sweep(struct rk_machine *machine, struct rk_topic *topic,
                                bool *has_more)
{
    uint32_t left = rk_machine_step(machine, RK_PURGE_SLICE);
    rk_list_each_safe (link, &topic->windows) {
        struct rk_dedup *dedup = RK_CONTAINER(link, struct rk_dedup, window_link);
        if (dedup->object.id > topic->dropped) break;
        *has_more = left-- == 0;
        if (*has_more) break;
        enum rk_status status = dedup_remove(machine, dedup);
        if (status != RK_OK) return status;
    }
    return RK_OK;
}

static void dedup_encode(const struct rk_machine *machine, const struct rk_object *object,
                         struct rk_buf *out)
{
    (void)machine;
    const struct rk_dedup *dedup = (const void *)object;
    rk_buf_blob(out, rk_slice_of(dedup->key, dedup->key_size));
    rk_buf_varint(out, dedup->message);
    rk_buf_varint(out, dedup->expires_at);
    rk_buf_u8(out, dedup->scope);
}

static enum rk_status dedup_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    struct rk_slice key = rk_read_blob(body);
    uint64_t message = rk_read_varint(body);
    uint64_t expires_at = rk_read_varint(body);
    uint8_t scope = rk_read_u8(body);
    enum rk_status status = rk_reader_check(body, true);
    if (status != RK_OK) return status;
    if (key.size < KEY_HEAD || key.size > KEY_MAX || scope > RK_UNIQUE_WINDOW)
        return RK_EPROTO;
    struct rk_dedup *dedup;
    status = dedup_enter(machine, key, id, &dedup);
    if (status != RK_OK) return status;
    dedup->message = message;
    dedup->expires_at = expires_at;
    dedup->scope = scope;
    *out = &dedup->object;
    return RK_OK;
}

static enum rk_status dedup_attach(struct rk_machine *machine, struct rk_dedup *dedup)
{
    /* Topics are removed since machine version 2. A window outlives its topic, and so does
     * the unique key of a dead letter that was redriven. */
    struct rk_topic *topic = rk_dedup_topic(machine, dedup);
    if (topic == NULL && machine->version < 2) return RK_EPROTO;
    if (dedup->scope != RK_UNIQUE_QUEUED && dedup->scope != RK_UNIQUE_ACKED) {
        if (topic != NULL) rk_list_push_back(&topic->windows, &dedup->window_link);
        return RK_OK;
    }

    struct rk_message *message = holder_of(machine, dedup);
    if (message == NULL || message->unique != NULL) return RK_EPROTO;
    if (rk_timer_is_armed(&dedup->object)) return RK_EPROTO; /* it goes with the message */
    message->unique = dedup;
    return RK_OK;
}

static enum rk_status dedup_due(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_object *object)
{
    (void)apply;
    return dedup_remove(machine, RK_CONTAINER(object, struct rk_dedup, object));
}

static enum rk_status dedups_restored(struct rk_machine *machine)
{
    enum rk_status status = RK_OK;
    rk_list_each (link, &machine->objects) {
        struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        if (status == RK_OK && object->kind == RK_OBJECT_DEDUP)
            status = dedup_attach(machine, RK_CONTAINER(object, struct rk_dedup, object));
    }
    return status;
}

static void dedup_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_dedup *from = RK_CONTAINER(object, struct rk_dedup, object);
    struct rk_dedup *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_map(&move->machine->queues->dedups, &to->node, &from->node);
    rk_relink_list(&to->window_link, &from->window_link);
    struct rk_message *holder = holder_of(move->machine, to);
    if (holder != NULL && holder->unique == from) holder->unique = to;
}

const struct rk_object_class rk_publish_dedup_classes[] = {
    {RK_OBJECT_DEDUP, "dedup", dedup_encode, dedup_restore, .due = dedup_due,
     .restored = dedups_restored, .relocate = dedup_relocate},
    {0},
};
