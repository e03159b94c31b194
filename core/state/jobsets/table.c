/* The indexes and the record of a job set. */
#include "state/jobsets/jobsets.h"

#include "api/contracts/outbox.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/containers/blob.h"
#include "base/hash.h"
#include "state/kernel/relocate.h"
#include "state/kernel/snapshot.h"
#include "state/outbox/outboxes.h"

_Static_assert(sizeof(struct rk_jobset) <= RK_SET_BYTES + RK_SET_BYTES / 8,
               "logical bytes follow memory");

static struct rk_tree_key tie_key(const struct rk_tree_node *node)
{
    const struct rk_jobset *set = RK_CONTAINER_CONST(node, struct rk_jobset, tie_node);
    return (struct rk_tree_key){set->incarnation, set->topic_hash, set->object.id};
}

static struct rk_topic *topic_of(const struct rk_machine *machine,
                                 const struct rk_jobset *set)
{
    return (void *)rk_object_find(machine, RK_OBJECT_TOPIC, set->topic_id);
}

struct rk_topic *rk_jobset_topic(const struct rk_machine *machine,
                                 const struct rk_jobset *set)
{
    struct rk_topic *topic = topic_of(machine, set);
    return topic != NULL && set->object.id > topic->dropped ? topic : NULL;
}

static bool is_in(const struct rk_machine *machine, const struct rk_jobset *set,
                  struct rk_slice topic)
{
    return rk_slice_is_equal(rk_jobset_topic_name(set), topic) &&
           rk_jobset_topic(machine, set) != NULL;
}

struct rk_jobset *rk_jobset_find(const struct rk_machine *machine, struct rk_slice topic,
                                 struct rk_slice name)
{
    uint8_t key[RK_JOBSET_KEY_MAX];
    struct rk_name_node *node =
        rk_names_find(&machine->jobsets->names, rk_jobset_key(key, topic, name));
    if (node == NULL) return NULL;
    struct rk_jobset *set = RK_CONTAINER(node, struct rk_jobset, name_node);
    return is_in(machine, set, topic) ? set : NULL;
}

struct rk_jobset *rk_jobset_find_incarnation(const struct rk_machine *machine,
                                             struct rk_slice topic, uint64_t incarnation)
{
    const struct rk_tree *ties = &machine->jobsets->ties;
    const struct rk_tree_key key = {incarnation, (uint32_t)rk_hash(topic), 0};
    for (struct rk_tree_node *node = rk_tree_seek(ties, key, tie_key); node != NULL;
         node = rk_tree_next(ties, node, tie_key)) {
        struct rk_jobset *set = RK_CONTAINER(node, struct rk_jobset, tie_node);
        if (set->incarnation != key.a || set->topic_hash != key.b) break;
        if (is_in(machine, set, topic)) return set;
    }
    return NULL;
}

uint32_t rk_jobset_step_bytes(size_t encoded_size, size_t key_size)
{
    enum { HEADERS_SIZE = 256 }; /* that it gets, without the names of the set */
    if (encoded_size == 0) return 0;
    return (uint32_t)(RK_MESSAGE_BYTES + HEADERS_SIZE + RK_SOURCE_BYTES + RK_TOPIC_BYTES +
                      encoded_size + 3 * key_size);
}

void rk_jobset_recount(struct rk_machine *machine, struct rk_jobset *set)
{
    size_t key_size = set->name_node.name.size,
           bytes = RK_SET_BYTES + key_size + set->tenant_size + set->owners.size;
    for (int step = 0; step < RK_JOBSET_STEPS; step++)
        bytes += rk_jobset_step_bytes(set->steps[step].size, key_size);
    rk_object_count(machine, &set->object, (uint32_t)bytes);
}

/* sign is 1 to add the set to the counts of its topic, or UINT32_MAX. */
static void topic_count(struct rk_machine *machine, const struct rk_jobset *set,
                        uint32_t sign)
{
    struct rk_topic *topic = topic_of(machine, set);
    RK_ASSERT(topic != NULL); /* a topic with sets is not removed */
    rk_topic_uncount(machine, topic);
    topic->jobsets.all += sign;
    if (set->state == RK_JOBSET_OPEN) topic->jobsets.open += sign;
    if (set->state == RK_JOBSET_RUNNING) topic->jobsets.running += sign;
}

void rk_jobset_set_state(struct rk_machine *machine, struct rk_jobset *set,
                         enum rk_jobset_state state)
{
    topic_count(machine, set, UINT32_MAX);
    set->state = (uint8_t)state;
    topic_count(machine, set, 1);
}

uint64_t rk_jobset_bytes(const struct rk_jobset *set)
{
    return set->object.bytes + (uint64_t)set->total * RK_ROW_BYTES + set->value_bytes +
           (uint64_t)rk_set_key_count(set) * RK_SET_KEY_BYTES;
}

void rk_jobset_forget_step(struct rk_machine *machine, struct rk_jobset *set,
                           enum rk_jobset_step step, enum rk_step_state state)
{
    if (set->steps[step].size == 0) return;
    if (machine->version >= RK_SET_KEYS_VERSION) set->step_states[step] = (uint8_t)state;
    rk_blob_drop(set->steps[step].data);
    set->steps[step] = (struct rk_slice){NULL, 0};
    rk_jobset_recount(machine, set);
}

void rk_jobset_unlink(struct rk_machine *machine, struct rk_jobset *set)
{
    rk_jobset_unshelve(machine, set);
    topic_count(machine, set, UINT32_MAX);
    rk_names_remove(&machine->jobsets->names, &set->name_node);
    rk_tree_remove(&machine->jobsets->ties, &set->tie_node, tie_key);
    set->topic_id = 0;
}

void rk_jobset_free(struct rk_object *object)
{
    struct rk_jobset *set = (void *)object;
    for (int step = 0; step < RK_JOBSET_STEPS; step++)
        rk_blob_drop(set->steps[step].data);
    rk_blob_drop(set->owners.data);
    rk_set_keys_free(set->keys);
    rk_free(set->pages);
    rk_free(set);
}

static enum rk_status step_copy(struct rk_slice *out, struct rk_slice encoded)
{
    struct rk_message_in message;
    struct rk_reader reader;
    struct rk_arena arena;
    if (encoded.size == 0) return RK_OK;
    rk_arena_init(&arena);
    rk_reader_init(&reader, encoded);
    enum rk_status status = rk_message_decode(&message, &reader, &arena);
    rk_arena_fini(&arena);
    if (status != RK_OK) return status;
    if (message.topic.size == 0 || message.topic.size > RK_NAME_MAX) return RK_EPROTO;
    *out = rk_slice_of(rk_blob_new(encoded), encoded.size);
    return out->data != NULL ? RK_OK : RK_ENOMEM;
}

/* NULL without memory. */
static struct rk_jobset *set_new(const struct rk_content *content, struct rk_slice key)
{
    const struct rk_content_jobset *from = &content->jobset;
    struct rk_jobset *set = rk_malloc(sizeof(*set) + key.size + from->tenant.size);
    if (set == NULL) return NULL;
    *set = (struct rk_jobset){
        .name_node.name = {set->key, key.size},
        .name = {set->key + content->name.size + 1, content->key.size},
        .topic_hash = (uint32_t)rk_hash(content->name),
        .tenant_size = (uint16_t)from->tenant.size,
        .incarnation = from->incarnation,
        .fingerprint = from->fingerprint,
        .added = (uint32_t)from->added,
        .checksum = from->checksum,
        .digest = from->digest,
        .is_shrunk = from->is_shrunk,
        .shrunk_total = (uint32_t)from->shrunk_total,
        .ttl_ms = from->ttl_ms,
        .keep_ms = from->keep_ms,
        .created_ms = from->created_at,
        .ended_ms = from->ended_at,
        .expires_ms = from->expires_at,
        .state = from->state,
    };
    memcpy(set->key, key.data, key.size);
    if (from->tenant.size != 0)
        memcpy(set->key + key.size, from->tenant.data, from->tenant.size);
    return set;
}

struct rk_content rk_jobset_content(const struct rk_jobset *set)
{
    return (struct rk_content){
        .kind = RK_CONTENT_JOBSET,
        .name = rk_jobset_topic_name(set),
        .key = set->name,
        .jobset = {.tenant = rk_jobset_tenant(set),
                   .incarnation = set->incarnation,
                   .fingerprint = set->fingerprint,
                   .added = set->added,
                   .checksum = set->checksum,
                   .digest = set->digest,
                   .is_shrunk = set->is_shrunk,
                   .shrunk_total = set->shrunk_total,
                   .ttl_ms = set->ttl_ms,
                   .keep_ms = set->keep_ms,
                   .created_at = set->created_ms,
                   .ended_at = set->ended_ms,
                   .expires_at = set->expires_ms,
                   .steps = {set->steps[RK_ON_COMPLETE], set->steps[RK_ON_SUCCESS],
                             set->steps[RK_ON_ABORT]},
                   .state = set->state},
    };
}

enum rk_status rk_jobset_enter(struct rk_jobset **out, struct rk_machine *machine,
                               const struct rk_content *content, struct rk_topic *topic,
                               uint64_t id)
{
    uint8_t bytes[RK_JOBSET_KEY_MAX];
    const struct rk_slice key = rk_jobset_key(bytes, content->name, content->key);
    if (!rk_jobset_topic_is_valid(content->name) || content->key.size == 0 ||
        content->key.size > RK_NAME_MAX || content->jobset.tenant.size > RK_NAME_MAX ||
        content->jobset.state > RK_JOBSET_EXPIRED || content->jobset.incarnation == 0 ||
        content->jobset.added > RK_JOBSET_JOBS_MAX ||
        content->jobset.shrunk_total > RK_JOBSET_JOBS_MAX ||
        (content->jobset.is_shrunk && content->jobset.state != RK_JOBSET_COMPLETE) ||
        (topic != NULL && rk_names_find(&machine->jobsets->names, key) != NULL))
        return RK_EPROTO;
    struct rk_jobset *set = set_new(content, key);
    if (set == NULL) return RK_ENOMEM;
    enum rk_status status = RK_OK;
    for (int step = 0; status == RK_OK && step < RK_JOBSET_STEPS; step++)
        status = step_copy(&set->steps[step], content->jobset.steps[step]);
    if (status == RK_OK)
        status = rk_object_enter(machine, &set->object, RK_OBJECT_JOBSET, id);
    if (status != RK_OK) {
        rk_jobset_free(&set->object);
        return status;
    }
    rk_jobset_recount(machine, set);
    *out = set;
    if (topic == NULL) return RK_OK; /* the rest of a deleted one */
    set->topic_id = topic->object.id;
    rk_names_insert(&machine->jobsets->names, &set->name_node);
    rk_tree_insert(&machine->jobsets->ties, &set->tie_node, tie_key);
    topic_count(machine, set, 1);
    return RK_OK;
}

/* --- the record */

enum { FLAG_SHRUNK = 1, FLAG_RELEASED = 2, STATE_BITS = 2 };
enum {
    ORIGIN_MARK = 0, /* in place of the time of a retention, which is never 0 */
    TENANT_MARK = 0, /* in place of an origin, likewise */
};

static uint8_t flags_of(const struct rk_jobset *set)
{
    unsigned flags =
        (set->is_shrunk ? FLAG_SHRUNK : 0) | (set->is_released ? FLAG_RELEASED : 0);
    for (int step = 0; step < RK_JOBSET_STEPS; step++)
        flags |= (unsigned)set->step_states[step] << STATE_BITS * (step + 1);
    return (uint8_t)flags;
}

/* Whether the record has the part that machine version 20 added. */
static bool is_extended(const struct rk_jobset *set)
{
    return set->steps[RK_ON_ABORT].size != 0 || flags_of(set) != 0 || set->digest != 0 ||
           set->shrunk_total != 0 || set->letters_from != 0 || set->retained_ms != 0 ||
           set->origin != 0 || set->tenant_size != 0;
}

static void set_encode(const struct rk_machine *machine, const struct rk_object *object,
                       struct rk_buf *out)
{
    (void)machine;
    const struct rk_jobset *set = (const void *)object;
    const uint64_t numbers[] = {
        set->topic_id, set->incarnation, set->fingerprint, set->added,    set->checksum,
        set->ttl_ms,   set->keep_ms,     set->created_ms,  set->ended_ms, set->expires_ms};
    rk_buf_blob(out, rk_jobset_topic_name(set));
    rk_buf_blob(out, set->name);
    rk_buf_u8(out, set->state);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        rk_buf_varint(out, numbers[i]);
    rk_buf_blob(out, set->steps[RK_ON_COMPLETE]);
    rk_buf_blob(out, set->steps[RK_ON_SUCCESS]);
    if (!is_extended(set)) return;
    rk_buf_blob(out, set->steps[RK_ON_ABORT]);
    rk_buf_u8(out, flags_of(set));
    rk_buf_varint(out, set->digest);
    rk_buf_varint(out, set->shrunk_total);
    rk_buf_varint(out, set->letters_from);
    if (set->tenant_size != 0) {
        rk_buf_varint(out, ORIGIN_MARK);
        rk_buf_varint(out, TENANT_MARK);
        rk_buf_blob(out, rk_jobset_tenant(set));
    }
    if (set->origin != 0) {
        rk_buf_varint(out, ORIGIN_MARK);
        rk_buf_varint(out, set->origin);
    }
    if (set->retained_ms == 0) return;
    rk_buf_varint(out, set->retained_ms);
    rk_buf_varint(out, set->retainer);
    if (set->owners.data != NULL) rk_buf_blob(out, set->owners);
}

static enum rk_status set_restore(struct rk_machine *machine, struct rk_reader *body,
                                  uint64_t id, struct rk_object **out)
{
    struct rk_content content = {.kind = RK_CONTENT_JOBSET};
    struct rk_content_jobset *to = &content.jobset;
    uint64_t topic_id = 0;
    uint64_t *const numbers[] = {
        &topic_id,   &to->incarnation, &to->fingerprint, &to->added,    &to->checksum,
        &to->ttl_ms, &to->keep_ms,     &to->created_at,  &to->ended_at, &to->expires_at};
    content.name = rk_read_blob(body);
    content.key = rk_read_blob(body);
    to->state = rk_read_u8(body);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        *numbers[i] = rk_read_varint(body);
    to->steps[RK_ON_COMPLETE] = rk_read_blob(body);
    to->steps[RK_ON_SUCCESS] = rk_read_blob(body);
    bool has_more = rk_reader_left(body) != 0;
    uint32_t flags = 0, letters_from = 0;
    if (has_more) {
        to->steps[RK_ON_ABORT] = rk_read_blob(body);
        flags = rk_read_u8(body);
        to->is_shrunk = (flags & FLAG_SHRUNK) != 0;
        to->digest = rk_read_varint(body);
        to->shrunk_total = rk_read_varint(body);
        letters_from = rk_record_u32(body);
    }
    bool is_retained = rk_reader_left(body) != 0;
    uint64_t retained_ms = is_retained ? rk_read_varint(body) : 0;
    uint32_t origin = 0;
    while (is_retained && retained_ms == ORIGIN_MARK && origin == 0) {
        origin = rk_record_u32(body);
        if (origin == TENANT_MARK &&
            (to->tenant.size != 0 || (to->tenant = rk_read_blob(body)).size == 0))
            return RK_EPROTO;
        is_retained = rk_reader_left(body) != 0;
        retained_ms = is_retained ? rk_read_varint(body) : 0;
    }
    uint32_t retainer = is_retained ? rk_record_u32(body) : 0;
    bool has_owners = rk_reader_left(body) != 0;
    const struct rk_slice owners = has_owners ? rk_read_blob(body) : RK_SLICE_EMPTY;
    if (is_retained && retained_ms == 0) return RK_EPROTO;
    struct rk_topic *topic = topic_id != 0 ? rk_topic_find(machine, content.name) : NULL;
    if (body->is_failed || topic_id != (topic != NULL ? topic->object.id : 0))
        return RK_EPROTO;
    struct rk_jobset *set;
    enum rk_status status = rk_jobset_enter(&set, machine, &content, topic, id);
    if (status != RK_OK) return status;
    *out = &set->object;
    set->is_released = (flags & FLAG_RELEASED) != 0;
    set->letters_from = letters_from;
    set->retained_ms = retained_ms;
    set->retainer = retainer;
    set->origin = origin;
    for (int step = 0; step < RK_JOBSET_STEPS; step++)
        set->step_states[step] = flags >> STATE_BITS * (step + 1) & 3;
    if (has_more != is_extended(set)) return RK_EPROTO;
    return has_owners ? rk_set_owners_replace(machine, set, owners) : RK_OK;
}

/* The shelf of a set depends on its rows. */
static enum rk_status sets_restored(struct rk_machine *machine)
{
    struct rk_names_walk walk;
    rk_names_walk_begin(&walk, &machine->jobsets->names, RK_SLICE_EMPTY, RK_SLICE_EMPTY);
    for (struct rk_name_node *node; (node = rk_names_walk_next(&walk)) != NULL;)
        rk_jobset_shelve(machine, RK_CONTAINER(node, struct rk_jobset, name_node));
    return RK_OK;
}

static void set_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct rk_jobset *from = (void *)object;
    from->pages = rk_relocate_bytes(move, from->pages);
    for (int step = 0; step < RK_JOBSET_STEPS; step++)
        from->steps[step].data =
            rk_relocate_blob(move, (void *)(uintptr_t)from->steps[step].data);
    from->owners.data = rk_relocate_blob(move, (void *)(uintptr_t)from->owners.data);
    if (from->topic_id == 0 || from->total > RK_RELOCATE_REFERRERS_MAX ||
        from->keys != NULL)
        return;
    struct rk_jobset *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    to->name.data = rk_rebase(to, from, from->name.data);
    rk_relink_names(&move->machine->jobsets->names, &to->name_node, &from->name_node);
    rk_relink_tree(&move->machine->jobsets->ties, &to->tie_node, &from->tie_node, tie_key);
    rk_jobset_unshelve(move->machine, from);
    to->shelf = RK_SHELF_NONE;
    rk_jobset_shelve(move->machine, to);
    for (struct rk_member_ref at = {to, 0}; at.ordinal < to->total; at.ordinal++) {
        rk_page_at(at)->part.set = to;
        if (rk_row_at(at)->size > RK_ROW_SMALL_MAX) rk_row_at(at)->large->part.set = to;
    }
}

const struct rk_object_class rk_jobset_classes[] = {
    {RK_OBJECT_JOBSET, "job set", set_encode, set_restore, .due = rk_jobset_due,
     .restored = sets_restored, .free = rk_jobset_free, .usage = rk_jobset_usage,
     .relocate = set_relocate},
    {0},
};
