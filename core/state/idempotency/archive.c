#include "state/idempotency/archive.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "base/slot.h"
#include "state/kernel/owners.h"
#include "state/kernel/snapshot.h"
#include "state/kernel/relocate.h"

enum {
    DIGEST_SIZE = 16,
    ID_SIZE = sizeof(uint64_t),
    /* Logical bytes, without names and responses. */
    ARCHIVE_BYTES = 256,
    ARCHIVED_BYTES = 88,
    /* An archive takes no more responses from this size or age on. */
    FULL_BYTES = 16 << 10,
    OPEN_MS = 10000,
    KEYED_OPEN_MS = 60000,
};

struct archive {
    struct rk_object object; /* first */
    struct rk_name_node name_node;
    struct rk_list keyed_link;
    struct rk_payer *owner;
    struct rk_archived *first, *last;
    uint64_t opened_ms;
    uint64_t until_ms; /* 0: its topic was dropped */
    uint8_t name[];    /* blob topic, u8 kind, blob owner, the inverted ID in big-endian */
};

struct rk_archived {
    struct rk_map_node node;
    struct rk_archived *next;
    struct archive *archive;
    uint8_t digest[DIGEST_SIZE];
    uint32_t size;
    uint8_t response[];
};

_Static_assert(sizeof(struct archive) <= ARCHIVE_BYTES &&
                   sizeof(struct rk_archived) <= ARCHIVED_BYTES,
               "logical bytes follow memory");

void rk_archives_init(struct rk_archives *archives)
{
    rk_map_init(&archives->responses);
    rk_list_init(&archives->keyed);
}

void rk_archives_fini(struct rk_archives *archives)
{
    rk_map_fini(&archives->responses);
}

/* A token that is limited to some names cannot choose its client IDs, which the node has
 * hashed. So it cannot aim for a collision. */
static void digest_of(uint8_t out[DIGEST_SIZE], struct rk_slice client, uint64_t seq)
{
    uint8_t id[sizeof(seq) + RK_CLIENT_NAME_MAX];
    RK_ASSERT(client.size <= RK_CLIENT_NAME_MAX);
    rk_put_u64(id, seq);
    if (client.size != 0) memcpy(id + sizeof(seq), client.data, client.size);
    rk_put_u64(out, rk_hash_seeded(rk_slice_of(id, sizeof(seq) + client.size), 1));
    rk_put_u64(out + 8, rk_hash_seeded(rk_slice_of(id, sizeof(seq) + client.size), 2));
}

static struct archive *archive_at(struct rk_name_node *node)
{
    return node != NULL ? RK_CONTAINER(node, struct archive, name_node) : NULL;
}

static bool is_keyed(const struct archive *archive)
{
    return archive->object.kind == RK_OBJECT_KEYED_ARCHIVE;
}

/* Adds bytes, modulo 2^64. */
static void count(struct rk_machine *machine, struct archive *archive, uint64_t bytes)
{
    rk_object_count(machine, &archive->object, (uint32_t)(archive->object.bytes + bytes));
    rk_payer_charge(archive->owner,
                    is_keyed(archive) ? RK_HOLDS_KEYED_RESPONSES : RK_HOLDS_RESPONSES,
                    bytes);
    machine->dedup_bytes += bytes;
}

static void name_begin(struct rk_buf *name, struct rk_slice topic, uint8_t kind)
{
    rk_buf_blob(name, topic);
    rk_buf_u8(name, kind);
}

/* `start` is the name without the ID. */
static enum rk_status archive_enter(struct archive **out, struct rk_machine *machine,
                                    uint8_t kind, struct rk_slice start,
                                    struct rk_slice owner, uint64_t id)
{
    struct archive *archive = rk_calloc(1, sizeof(*archive) + start.size + ID_SIZE);
    if (archive == NULL) return RK_ENOMEM;
    if (rk_object_enter(machine, &archive->object, kind, id) != RK_OK) {
        rk_free(archive);
        return RK_ENOMEM;
    }
    memcpy(archive->name, start.data, start.size);
    rk_put_u64(archive->name + start.size, __builtin_bswap64(~archive->object.id));
    archive->name_node.name = rk_slice_of(archive->name, start.size + ID_SIZE);
    rk_names_insert(&machine->archives->names, &archive->name_node);
    if (is_keyed(archive))
        rk_list_push_back(&machine->archives->keyed, &archive->keyed_link);
    *out = archive;

    enum rk_status status = rk_payer_retain(&archive->owner, machine, owner);
    if (status == RK_OK) count(machine, archive, ARCHIVE_BYTES + start.size);
    return status;
}

/* RK_EEXIST: the digest is known. */
static enum rk_status append(struct rk_machine *machine, struct archive *archive,
                             const uint8_t digest[DIGEST_SIZE], struct rk_slice response)
{
    struct rk_archived *archived = rk_malloc(sizeof(*archived) + response.size);
    if (archived == NULL) return RK_ENOMEM;
    *archived = (struct rk_archived){.archive = archive, .size = (uint32_t)response.size};
    memcpy(archived->digest, digest, DIGEST_SIZE);
    if (response.size != 0) memcpy(archived->response, response.data, response.size);
    archived->node.key = rk_slice_of(archived->digest, DIGEST_SIZE);
    enum rk_status status = rk_map_insert(&machine->archives->responses, &archived->node);
    if (status != RK_OK) {
        rk_free(archived);
        return status;
    }
    *(archive->last != NULL ? &archive->last->next : &archive->first) = archived;
    archive->last = archived;
    count(machine, archive, ARCHIVED_BYTES + response.size);
    return RK_OK;
}

/* The timer is a duration, because group time may leap when the leader changes. */
static void keep(struct rk_machine *machine, struct archive *archive, uint64_t until_ms)
{
    uint64_t now = machine->time_ms;
    if (is_keyed(archive)) {
        until_ms = now + RK_KEY_MS;
        rk_list_remove(&archive->keyed_link);
        rk_list_push_back(&machine->archives->keyed, &archive->keyed_link);
    }
    if (archive->until_ms < until_ms) archive->until_ms = until_ms;
    rk_timer_start(machine, &archive->object, now, archive->until_ms - now);
}

static bool is_open(const struct archive *archive, uint64_t now)
{
    return archive != NULL && archive->until_ms != 0 &&
           archive->object.bytes < FULL_BYTES &&
           now < archive->opened_ms + (is_keyed(archive) ? KEYED_OPEN_MS : OPEN_MS);
}

enum rk_status rk_archive_add(struct rk_machine *machine, const struct rk_apply *apply,
                              struct rk_slice response, uint64_t until_ms)
{
    const struct rk_command *command = apply->command;
    uint8_t kind = command->is_kept ? RK_OBJECT_KEYED_ARCHIVE : RK_OBJECT_ARCHIVE;
    struct rk_slice topic = apply->topic.size != 0 ? apply->topic : apply->request->topic;
    uint8_t digest[DIGEST_SIZE];
    struct rk_buf start;

    rk_buf_init(&start);
    name_begin(&start, command->is_kept ? rk_topic_base(topic) : RK_SLICE_EMPTY, kind);
    rk_buf_blob(&start, command->owner);
    enum rk_status status = rk_buf_check(&start);
    struct archive *archive = archive_at(
        rk_names_next(&machine->archives->names, rk_buf_slice(&start), RK_SLICE_EMPTY));
    if (status == RK_OK && is_open(archive, apply->now)) {
        status = rk_object_touch(machine, &archive->object);
    } else if (status == RK_OK) {
        status =
            archive_enter(&archive, machine, kind, rk_buf_slice(&start), command->owner, 0);
        if (status == RK_OK) archive->opened_ms = apply->now;
    }
    rk_buf_fini(&start);
    if (status != RK_OK) return status;

    keep(machine, archive, until_ms);
    digest_of(digest, command->client, command->seq);
    status = append(machine, archive, digest, response);
    RK_ASSERT(status != RK_EEXIST || RK_MUTANT(dedup_skipped));
    return status == RK_EEXIST ? RK_OK : status;
}

const struct rk_archived *rk_archive_find(const struct rk_machine *machine,
                                          struct rk_slice client, uint64_t seq)
{
    const struct rk_map *responses = &machine->archives->responses;
    uint8_t digest[DIGEST_SIZE];
    if (responses->count == 0 || client.size > RK_CLIENT_NAME_MAX) return NULL;
    digest_of(digest, client, seq);
    struct rk_map_node *node = rk_map_find(responses, rk_slice_of(digest, DIGEST_SIZE));
    return node != NULL ? RK_CONTAINER(node, struct rk_archived, node) : NULL;
}

struct rk_slice rk_archived_response(const struct rk_archived *archived)
{
    return rk_slice_of(archived->response, archived->size);
}

enum rk_status rk_archived_use(struct rk_machine *machine,
                               const struct rk_archived *archived, uint64_t until_ms)
{
    enum rk_status status = rk_object_touch(machine, &archived->archive->object);
    if (status == RK_OK) keep(machine, archived->archive, until_ms);
    return status;
}

enum rk_status rk_archives_drop(struct rk_machine *machine, struct rk_slice topic)
{
    struct rk_archives *archives = machine->archives;
    struct rk_names_walk walk;
    struct archive *archive;
    if (topic.size == 0) return RK_OK;
    rk_buf_reset(&machine->scratch);
    name_begin(&machine->scratch, topic, RK_OBJECT_KEYED_ARCHIVE);
    enum rk_status status = rk_buf_check(&machine->scratch);
    rk_names_walk_begin(&walk, &archives->names, rk_buf_slice(&machine->scratch),
                        RK_SLICE_EMPTY);
    while (status == RK_OK && (archive = archive_at(rk_names_walk_next(&walk))) != NULL) {
        if (archive->until_ms == 0) continue;
        status = rk_object_touch(machine, &archive->object);
        archive->until_ms = 0;
        rk_timer_start(machine, &archive->object, machine->time_ms, RK_RETRY_MARGIN_MS);
        rk_list_remove(&archive->keyed_link);
        rk_list_push_front(&archives->keyed, &archive->keyed_link);
    }
    return status;
}

uint32_t rk_archives_idle(const struct rk_machine *machine, uint64_t now,
                          struct rk_due_in *out, uint32_t max)
{
    uint32_t count = 0, looks = 0;
    rk_list_each (link, &machine->archives->keyed) {
        const struct archive *archive =
            RK_CONTAINER_CONST(link, struct archive, keyed_link);
        if (looks++ == max) break;
        if (archive->until_ms + RK_KEY_LEAST_MS <= now + RK_KEY_MS)
            out[count++] = rk_object_due(&archive->object);
    }
    return count;
}

static void archive_free(struct rk_object *object)
{
    struct archive *archive = RK_CONTAINER(object, struct archive, object);
    for (struct rk_archived *next; archive->first != NULL; archive->first = next) {
        next = archive->first->next;
        rk_free(archive->first);
    }
    rk_free(archive);
}

static enum rk_status archive_due(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_object *object)
{
    struct archive *archive = RK_CONTAINER(object, struct archive, object);
    (void)apply;
    for (struct rk_archived *at = archive->first; at != NULL; at = at->next) {
        rk_map_remove(&machine->archives->responses, &at->node);
        machine->work++;
    }
    count(machine, archive, -(uint64_t)object->bytes);
    rk_payer_release(machine, archive->owner);
    rk_names_remove(&machine->archives->names, &archive->name_node);
    rk_list_remove(&archive->keyed_link);
    rk_object_leave(machine, object);
    archive_free(object);
    return RK_OK;
}

enum rk_status rk_archives_clear(struct rk_machine *machine)
{
    enum rk_status status = RK_OK;
    while (status == RK_OK && machine->archives->names.root != NULL) {
        struct rk_object *object = &archive_at(machine->archives->names.root)->object;
        status = rk_object_touch(machine, object);
        if (status == RK_OK) status = archive_due(machine, NULL, object);
    }
    return status;
}

static void archive_encode(const struct rk_machine *machine, const struct rk_object *object,
                           struct rk_buf *out)
{
    const struct archive *archive = RK_CONTAINER_CONST(object, struct archive, object);
    (void)machine;
    rk_buf_append(out, archive->name, archive->name_node.name.size - ID_SIZE);
    rk_buf_varint(out, archive->opened_ms);
    rk_buf_varint(out, archive->until_ms);
    for (const struct rk_archived *at = archive->first; at != NULL; at = at->next) {
        rk_buf_append(out, at->digest, DIGEST_SIZE);
        rk_buf_blob(out, rk_archived_response(at));
    }
}

static enum rk_status restore(struct rk_machine *machine, struct rk_reader *body,
                              uint64_t id, uint8_t kind, struct rk_object **out)
{
    struct rk_slice start = rk_slice_of(body->at, rk_reader_left(body));
    struct archive *archive;
    (void)rk_read_blob(body);
    bool has_kind = rk_read_u8(body) == kind;
    struct rk_slice owner = rk_read_blob(body);
    start.size -= rk_reader_left(body);
    if (body->is_failed || !has_kind) return RK_EPROTO;

    enum rk_status status = archive_enter(&archive, machine, kind, start, owner, id);
    if (status != RK_OK) return status;
    *out = &archive->object;
    archive->opened_ms = rk_read_varint(body);
    archive->until_ms = rk_read_varint(body);
    if (is_keyed(archive) && archive->until_ms == 0) {
        rk_list_remove(&archive->keyed_link);
        rk_list_push_front(&machine->archives->keyed, &archive->keyed_link);
    }
    while (status == RK_OK && rk_reader_left(body) != 0) {
        struct rk_slice digest = rk_read_bytes(body, DIGEST_SIZE);
        struct rk_slice response = rk_read_blob(body);
        status =
            body->is_failed ? RK_EPROTO : append(machine, archive, digest.data, response);
    }
    return status == RK_EEXIST ? RK_EPROTO : status;
}

static enum rk_status archive_restore(struct rk_machine *machine, struct rk_reader *body,
                                      uint64_t id, struct rk_object **out)
{
    return restore(machine, body, id, RK_OBJECT_ARCHIVE, out);
}

static enum rk_status keyed_restore(struct rk_machine *machine, struct rk_reader *body,
                                    uint64_t id, struct rk_object **out)
{
    return restore(machine, body, id, RK_OBJECT_KEYED_ARCHIVE, out);
}

static void responses_relocate(struct rk_relocation *move, struct archive *archive)
{
    for (struct rk_archived **at = &archive->first; *at != NULL; at = &(*at)->next) {
        struct rk_archived *from = *at, *to = rk_relocate(move, from);
        if (to == NULL) continue;
        rk_relink_map(&move->machine->archives->responses, &to->node, &from->node);
        if (archive->last == from) archive->last = to;
        *at = to;
    }
}

static void archive_relocate(struct rk_relocation *move, struct rk_object *object)
{
    struct archive *from = RK_CONTAINER(object, struct archive, object);
    responses_relocate(move, from);
    struct archive *to = rk_relocate_object(move, object);
    if (to == NULL) return;
    rk_relink_names(&move->machine->archives->names, &to->name_node, &from->name_node);
    rk_relink_list(&to->keyed_link, &from->keyed_link);
    for (struct rk_archived *at = to->first; at != NULL; at = at->next)
        at->archive = to;
}

const struct rk_object_class rk_archive_classes[] = {
    {RK_OBJECT_ARCHIVE, "archive", archive_encode, archive_restore, .due = archive_due,
     .free = archive_free, .relocate = archive_relocate},
    {RK_OBJECT_KEYED_ARCHIVE, "keyed archive", archive_encode, keyed_restore,
     .due = archive_due, .free = archive_free, .relocate = archive_relocate},
    {0},
};
