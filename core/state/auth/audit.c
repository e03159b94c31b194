/* The audit: who did what, as the nodes that took the calls say, for a time and a number of
 * lines. Operations are kept by their numbers, which never mean something else.
 *
 * From machine version 6 on, repeating an operation cannot flush other entries. Entries
 * about tokens, roles, members and backups have a pool of their own, and a full pool drops
 * the oldest entry of its longest series: the entries of one token and one operation. */
#include "state/auth/tokens_internal.h"

#include "api/rights.h"
#include "base/alloc.h"
#include "state/calendar.h"

#include <inttypes.h>
#include <stdio.h>

enum { NOTE_BYTES = 192, AFTER_SIZE = 24 };

enum pool { POOL_DATA, POOL_SECURITY };

/* Derived from the notes, so it is in no record. */
struct series {
    struct rk_map_node node; /* in tokens->note_series */
    struct rk_list notes;    /* the oldest first; never empty */
    uint32_t count;
    enum pool pool;
    uint8_t key[]; /* u32 operation, token name */
};

struct note {
    struct rk_object object;
    struct rk_list link; /* in tokens->notes */
    struct rk_list series_link;
    struct series *series;
    uint64_t at;
    uint32_t op;
    struct rk_slice token, name, from, tenant, group; /* behind it */
    uint8_t text[];
};

static enum pool pool_of(uint32_t op)
{
    const struct rk_op_info *info = rk_op_info((enum rk_op)op);
    bool is_security =
        info != NULL ? info->audit == RK_AUDIT_SECURITY : op == RK_RIGHT_BACKUP;
    return is_security ? POOL_SECURITY : POOL_DATA;
}

static enum rk_status series_join(struct rk_tokens *tokens, struct note *note)
{
    size_t size = 4 + note->token.size;
    struct series *series = rk_calloc(1, sizeof(*series) + size);
    if (series == NULL) return RK_ENOMEM;
    rk_put_u32(series->key, note->op);
    if (note->token.size > 0) memcpy(series->key + 4, note->token.data, note->token.size);
    series->node.key = rk_slice_of(series->key, size);
    series->pool = pool_of(note->op);
    rk_list_init(&series->notes);
    struct rk_map_node *known = rk_map_find(&tokens->note_series, series->node.key);
    if (known != NULL) {
        rk_free(series);
        series = RK_CONTAINER(known, struct series, node);
    } else if (rk_map_insert(&tokens->note_series, &series->node) != RK_OK) {
        rk_free(series);
        return RK_ENOMEM;
    }
    note->series = series;
    rk_list_push_back(&series->notes, &note->series_link);
    series->count++;
    tokens->note_counts[series->pool]++;
    return RK_OK;
}

static void series_leave(struct rk_tokens *tokens, struct note *note)
{
    struct series *series = note->series;
    rk_list_remove(&note->series_link);
    tokens->note_counts[series->pool]--;
    if (--series->count > 0) return;
    rk_map_remove(&tokens->note_series, &series->node);
    rk_free(series);
}

void rk_audit_fini(struct rk_tokens *tokens)
{
    struct rk_map_cursor cursor;
    rk_map_each (node, &tokens->note_series, &cursor) {
        rk_map_remove(&tokens->note_series, node);
        rk_free(RK_CONTAINER(node, struct series, node));
    }
    rk_map_fini(&tokens->note_series);
}

static struct rk_slice keep(uint8_t **room, struct rk_slice text)
{
    struct rk_slice kept = rk_slice_of(*room, text.size);
    if (text.size > 0) memcpy(*room, text.data, text.size);
    *room += text.size;
    return kept;
}

static enum rk_status note_enter(struct rk_machine *machine, const struct note *as,
                                 uint64_t id, struct note **out)
{
    size_t size =
        as->token.size + as->name.size + as->from.size + as->tenant.size + as->group.size;
    struct note *note = rk_calloc(1, sizeof(*note) + size);
    if (note == NULL) return RK_ENOMEM;
    uint8_t *room = note->text;
    note->at = as->at;
    note->op = as->op;
    note->token = keep(&room, as->token);
    note->name = keep(&room, as->name);
    note->from = keep(&room, as->from);
    note->tenant = keep(&room, as->tenant);
    note->group = keep(&room, as->group);
    if (series_join(machine->tokens, note) != RK_OK) {
        rk_free(note);
        return RK_ENOMEM;
    }
    if (rk_object_enter(machine, &note->object, RK_OBJECT_NOTE, id) != RK_OK) {
        series_leave(machine->tokens, note);
        rk_free(note);
        return RK_ENOMEM;
    }
    rk_list_push_back(&machine->tokens->notes, &note->link);
    rk_object_count(machine, &note->object, (uint32_t)(NOTE_BYTES + size));
    *out = note;
    return RK_OK;
}

static enum rk_status note_end(struct rk_machine *machine, struct note *note)
{
    enum rk_status status = rk_object_touch(machine, &note->object);
    if (status != RK_OK) return status;
    rk_list_remove(&note->link);
    series_leave(machine->tokens, note);
    rk_object_leave(machine, &note->object);
    rk_free(note);
    return RK_OK;
}

/* The note that has to go before one about `op` is added, or NULL. Between series of equal
 * length the older note goes, so the order of the map decides nothing. */
static struct note *note_to_drop(struct rk_machine *machine, uint32_t op)
{
    struct rk_tokens *tokens = machine->tokens;
    const uint32_t *counts = tokens->note_counts;
    struct rk_map_cursor cursor;
    struct note *chosen = NULL;
    enum pool pool = pool_of(op);
    if (machine->version < 6)
        return counts[POOL_DATA] + counts[POOL_SECURITY] < RK_NOTES_MAX
                   ? NULL
                   : RK_CONTAINER(tokens->notes.next, struct note, link);
    if (counts[pool] < RK_NOTES_MAX) return NULL;
    rk_map_each (node, &tokens->note_series, &cursor) {
        struct series *series = RK_CONTAINER(node, struct series, node);
        struct note *oldest = RK_CONTAINER(series->notes.next, struct note, series_link);
        if (series->pool != pool) continue;
        if (chosen == NULL || series->count > chosen->series->count ||
            (series->count == chosen->series->count &&
             oldest->object.id < chosen->object.id))
            chosen = oldest;
    }
    return chosen;
}

static enum rk_status apply_note(struct rk_machine *machine, struct rk_apply *apply)
{
    const struct rk_request *request = apply->request;
    const struct note as = {.at = apply->now,
                            .op = (uint32_t)request->number,
                            .token = request->name,
                            .name = request->resource,
                            .from = request->owner,
                            .tenant = request->tenant,
                            .group = request->group};
    struct note *note = note_to_drop(machine, as.op);
    if (note != NULL) {
        enum rk_status status = note_end(machine, note);
        if (status != RK_OK) return status;
    }
    if (note_enter(machine, &as, 0, &note) != RK_OK) return RK_ENOMEM;
    rk_timer_start_at(machine, &note->object, apply->now + RK_NOTE_MS);
    apply->reply->ok = true;
    return RK_OK;
}

static enum rk_status note_due(struct rk_machine *machine, struct rk_apply *apply,
                               struct rk_object *object)
{
    (void)apply;
    return note_end(machine, RK_CONTAINER(object, struct note, object));
}

static struct rk_slice name_of(uint32_t op)
{
    const char *name = op < RK_OP_MAX ? rk_right_name(op) : NULL;
    return rk_slice_of_string(name != NULL ? name : "unknown");
}

/* The number that `after` was printed from; UINT64_MAX: there is none. */
static uint64_t number_of(struct rk_slice after)
{
    uint64_t number = 0;
    if (after.size == 0 || after.size >= AFTER_SIZE) return UINT64_MAX;
    for (size_t i = 0; i < after.size; i++) {
        if (after.data[i] < '0' || after.data[i] > '9') return UINT64_MAX;
        number = number * 10 + (after.data[i] - '0');
    }
    return number;
}

static enum rk_status query_list(struct rk_machine *machine,
                                 const struct rk_request *request, uint64_t now,
                                 struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    const struct rk_list *notes = &machine->tokens->notes;
    uint64_t limit = rk_list_limit(request);
    uint64_t below = number_of(request->after), last = 0;
    if (request->after.size != 0 && below == UINT64_MAX)
        return rk_refuse(reply, RK_ERROR(BAD_CURSOR));
    reply->notes = rk_arena_calloc(arena, limit, sizeof(*reply->notes));
    char *after = rk_arena_alloc(arena, AFTER_SIZE);
    if (reply->notes == NULL || after == NULL) return RK_ENOMEM;
    for (const struct rk_list *link = notes->prev; link != notes; link = link->prev) {
        const struct note *note = RK_CONTAINER_CONST(link, struct note, link);
        if (note->object.id >= below ||
            !rk_slice_has_prefix(name_of(note->op), request->prefix))
            continue;
        if (reply->note_count == limit) {
            int size = snprintf(after, AFTER_SIZE, "%" PRIu64, last);
            reply->after = rk_slice_of(after, (size_t)size);
            break;
        }
        last = note->object.id;
        reply->notes[reply->note_count++] =
            (struct rk_note_out){.at = rk_calendar_timestamp(machine, note->at),
                                 .token = note->token,
                                 .operation = name_of(note->op),
                                 .name = note->name,
                                 .from = note->from,
                                 .tenant = note->tenant,
                                 .group = note->group};
    }
    return RK_OK;
}

/* --- records ------------------------------------------------------------------------- */

static void note_encode(const struct rk_machine *machine, const struct rk_object *object,
                        struct rk_buf *out)
{
    const struct note *note = RK_CONTAINER_CONST(object, struct note, object);
    (void)machine;
    rk_buf_varint(out, note->at);
    rk_buf_varint(out, note->op);
    rk_buf_blob(out, note->token);
    rk_buf_blob(out, note->name);
    rk_buf_blob(out, note->from);
    if (note->tenant.size == 0 && note->group.size == 0) return;
    rk_buf_blob(out, note->tenant);
    rk_buf_blob(out, note->group);
}

static enum rk_status note_restore(struct rk_machine *machine, struct rk_reader *body,
                                   uint64_t id, struct rk_object **out)
{
    struct note as = {.at = rk_read_varint(body)}, *note = NULL;
    as.op = (uint32_t)rk_read_varint(body);
    as.token = rk_read_blob(body);
    as.name = rk_read_blob(body);
    as.from = rk_read_blob(body);
    if (rk_reader_left(body) != 0) { /* since machine version 26 */
        as.tenant = rk_read_blob(body);
        as.group = rk_read_blob(body);
        if (as.tenant.size == 0 && as.group.size == 0) return RK_EPROTO;
    }
    if (body->is_failed || machine->tokens->note_counts[pool_of(as.op)] == RK_NOTES_MAX)
        return RK_EPROTO;
    enum rk_status status = note_enter(machine, &as, id, &note);
    if (status == RK_OK) *out = &note->object;
    return status;
}

const struct rk_op_handler rk_audit_handlers[] = {
    {RK_OP_AUDIT, apply_note, NULL},
    {RK_OP_AUDIT_LIST, NULL, query_list},
    {RK_OP_NONE, NULL, NULL},
};

const struct rk_object_class rk_audit_classes[] = {
    {RK_OBJECT_NOTE, "note", note_encode, note_restore, .due = note_due},
    {0},
};
