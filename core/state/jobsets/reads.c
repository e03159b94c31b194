/* jobset.info, jobset.list, jobset.results and jobset.hashes. */
#include "state/jobsets/jobsets.h"

#include "api/contracts/outbox.h"

#include <inttypes.h>
#include <stdio.h>

enum { CURSOR_DIGITS_MAX = 9 };

static struct rk_jobset_line line_of(const struct rk_machine *machine,
                                     const struct rk_jobset *set)
{
    return (struct rk_jobset_line){
        .topic = rk_jobset_topic_name(set),
        .name = set->name,
        .tenant = rk_jobset_tenant(set),
        .state = rk_jobset_state_text((enum rk_jobset_state)set->state),
        .incarnation = set->incarnation,
        .total = set->is_shrunk ? set->shrunk_total : set->total,
        .pending = set->counts[RK_ENDING_NONE],
        .done = set->is_shrunk ? set->shrunk_total : set->counts[RK_ENDING_DONE],
        .dead = set->counts[RK_ENDING_DEAD],
        .removed = set->counts[RK_ENDING_REMOVED],
        .added = set->added,
        .checksum = set->checksum,
        .bytes = rk_jobset_bytes(set),
        .keyed = rk_jobset_is_keyed(machine, set),
        .digest = set->digest,
        .origin = set->origin,
        .shrunk = set->is_shrunk,
        .created_at = rk_calendar_timestamp(machine, set->created_ms),
        .ended_at = rk_calendar_timestamp(machine, set->ended_ms),
        .expires_at = set->expires_ms != 0 ? rk_calendar_time(machine, set->expires_ms) : 0,
    };
}

enum rk_status rk_jobset_show(struct rk_reply *out, const struct rk_machine *machine,
                              const struct rk_jobset *set, struct rk_arena *arena)
{
    struct rk_jobset_line *line = rk_arena_alloc(arena, sizeof(*line));
    if (line == NULL) return RK_ENOMEM;
    *line = line_of(machine, set);
    out->jobset = line;
    return RK_OK;
}

static struct rk_jobset_line read_line_of(const struct rk_machine *machine,
                                          const struct rk_jobset *set, uint64_t now)
{
    struct rk_jobset_line line = line_of(machine, set);
    if (machine->version >= RK_SET_KEYS_VERSION && set->state == RK_JOBSET_OPEN &&
        now + set->ttl_ms > set->expires_ms)
        line.idle_ms = now + set->ttl_ms - set->expires_ms;
    return line;
}

static enum rk_status info(struct rk_machine *machine, const struct rk_request *request,
                           uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    const struct rk_jobset *set = rk_jobset_find(machine, request->topic, request->name);
    if (set == NULL) return rk_refuse(reply, RK_ERROR_IN(JOBSET_UNKNOWN, "name"));
    struct rk_jobset_line *line = rk_arena_alloc(arena, sizeof(*line));
    if (line == NULL) return RK_ENOMEM;
    *line = read_line_of(machine, set, now);
    reply->jobset = line;
    for (int i = 0; machine->version >= RK_SET_KEYS_VERSION && i < RK_JOBSET_STEPS; i++) {
        struct rk_message_in step;
        struct rk_reader reader;
        bool is_waiting = set->steps[i].size != 0;
        line->steps[i] = rk_step_state_text(
            is_waiting ? RK_STEP_WAITING : (enum rk_step_state)set->step_states[i]);
        if (!is_waiting) continue;
        rk_reader_init(&reader, set->steps[i]);
        enum rk_status status = rk_message_decode(&step, &reader, arena);
        if (status != RK_OK) return status;
        line->step_topics[i] = step.topic;
    }
    return RK_OK;
}

static bool contains(struct rk_slice text, struct rk_slice part)
{
    for (size_t at = 0; at + part.size <= text.size; at++)
        if (memcmp(text.data + at, part.data, part.size) == 0) return true;
    return false;
}

static bool matches(const struct rk_jobset *set, const struct rk_request *request)
{
    bool has_failed = set->state == RK_JOBSET_COMPLETE && set->counts[RK_ENDING_DEAD] != 0;
    if (request->set_state != RK_FILTER_ANY && request->set_state != 1 + set->state &&
        !(request->set_state == RK_FILTER_FAILED && has_failed))
        return false;
    return request->search.size == 0 || contains(set->name, request->search) ||
           contains(rk_jobset_topic_name(set), request->search) ||
           rk_slice_is_equal(rk_jobset_tenant(set), request->search);
}

static enum rk_status list(struct rk_machine *machine, const struct rk_request *request,
                           uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    uint8_t key[RK_JOBSET_KEY_MAX];
    const struct rk_slice topic =
        request->topic.size != 0 ? request->topic : request->prefix;
    if (topic.size != 0 && memchr(topic.data, RK_JOBSET_SEPARATOR, topic.size) != NULL)
        return RK_OK;
    reply->jobsets =
        rk_arena_calloc(arena, rk_list_limit(request), sizeof(*reply->jobsets));
    if (reply->jobsets == NULL) return RK_ENOMEM;
    struct rk_names_walk walk;
    struct rk_slice last = RK_SLICE_EMPTY;
    uint32_t examined = 0;
    bool is_unfinished =
        request->set_state != RK_FILTER_ANY && request->set_state != 1 + RK_JOBSET_COMPLETE;
    rk_names_walk_begin(
        &walk, is_unfinished ? &machine->jobsets->unfinished : &machine->jobsets->names,
        request->topic.size != 0 ? rk_jobset_key(key, topic, request->prefix) : topic,
        request->after);
    for (struct rk_name_node *node; (node = rk_names_walk_next(&walk)) != NULL;) {
        const struct rk_jobset *set =
            is_unfinished ? RK_CONTAINER(node, struct rk_jobset, unfinished_node)
                          : RK_CONTAINER(node, struct rk_jobset, name_node);
        if (rk_jobset_topic(machine, set) == NULL) continue;
        if (reply->jobset_count == rk_list_limit(request) ||
            examined++ == RK_JOBSET_EXAMINED_MAX) {
            reply->after = last;
            break;
        }
        if (matches(set, request))
            reply->jobsets[reply->jobset_count++] = read_line_of(machine, set, now);
        last = node->name;
    }
    return RK_OK;
}

static bool cursor_parse(uint32_t *out, struct rk_slice text)
{
    *out = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (i == CURSOR_DIGITS_MAX || text.data[i] < '0' || text.data[i] > '9')
            return false;
        *out = *out * 10 + (uint32_t)(text.data[i] - '0');
    }
    return true;
}

static enum rk_status cursor_print(struct rk_slice *out, uint32_t ordinal,
                                   struct rk_arena *arena)
{
    char digits[CURSOR_DIGITS_MAX + 2];
    (void)snprintf(digits, sizeof(digits), "%" PRIu32, ordinal);
    *out = rk_arena_copy(arena, rk_slice_of_string(digits));
    return out->size != 0 ? RK_OK : RK_ENOMEM;
}

static enum rk_status results(struct rk_machine *machine, const struct rk_request *request,
                              uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    struct rk_member_ref at = {.set =
                                   rk_jobset_find(machine, request->topic, request->name)};
    if (at.set == NULL) return rk_refuse(reply, RK_ERROR_IN(JOBSET_UNKNOWN, "name"));
    if (at.set->is_shrunk) return rk_refuse(reply, RK_ERROR(JOBSET_SHRUNK));
    if (!cursor_parse(&at.ordinal, request->after))
        return rk_refuse(reply, RK_ERROR(BAD_CURSOR));
    reply->members =
        rk_arena_calloc(arena, rk_list_limit(request), sizeof(*reply->members));
    if (reply->members == NULL) return RK_ENOMEM;

    const struct rk_topic *topic = rk_jobset_topic(machine, at.set);
    unsigned endings = request->ending == RK_ENDING_NONE      ? ~(1u << RK_ENDING_NONE)
                       : request->ending == RK_ENDING_PENDING ? 1u << RK_ENDING_NONE
                                                              : 1u << request->ending;
    for (size_t size = 0; (at.ordinal = rk_row_next(at, endings)) < at.set->total;
         at.ordinal++) {
        const struct rk_set_row *row = rk_row_at(at);
        const struct rk_value value = rk_row_value(row);
        size += value.bytes.size;
        if (reply->member_count == rk_list_limit(request) ||
            (reply->member_count != 0 && size > RK_JOBSET_RESULTS_SIZE))
            return cursor_print(&reply->after, at.ordinal, arena);
        struct rk_member_line *line = &reply->members[reply->member_count++];
        line->id = rk_message_id_text(machine, topic, row->number, 0, arena);
        line->index = row->index;
        line->state = rk_member_state_text((enum rk_ending)row->ending);
        if (row->ending == RK_ENDING_DEAD) line->reason = value.bytes;
        if (row->ending == RK_ENDING_DONE) line->result = value;
        if (line->id.size == 0) return RK_ENOMEM;
    }
    return RK_OK;
}

static enum rk_status hashes(struct rk_machine *machine, const struct rk_request *request,
                             uint64_t now, struct rk_arena *arena, struct rk_reply *reply)
{
    (void)now;
    struct rk_member_ref at = {.set =
                                   rk_jobset_find(machine, request->topic, request->name)};
    if (at.set == NULL) return rk_refuse(reply, RK_ERROR_IN(JOBSET_UNKNOWN, "name"));
    if (!cursor_parse(&at.ordinal, request->after))
        return rk_refuse(reply, RK_ERROR(BAD_CURSOR));
    if (at.set->is_shrunk || at.ordinal >= at.set->total) return RK_OK;
    uint32_t count = at.set->total - at.ordinal;
    if (count > RK_JOBSET_HASHES_PAGE) count = RK_JOBSET_HASHES_PAGE;
    struct rk_slice *items = rk_arena_alloc(arena, count * sizeof(*items));
    char *text = rk_arena_alloc(arena, (size_t)count * RK_JOBSET_HASH_DIGITS + 1);
    if (items == NULL || text == NULL) return RK_ENOMEM;
    reply->ids.items = items;
    for (uint32_t end = at.ordinal + count; at.ordinal < end; at.ordinal++) {
        const uint64_t *stored = rk_page_at(at)->hashes;
        uint64_t hash = stored != NULL ? stored[at.ordinal % RK_SET_PAGE_ROWS] : 0;
        if (hash == 0) continue;
        (void)snprintf(text, RK_JOBSET_HASH_DIGITS + 1, "%016" PRIx64, hash);
        items[reply->ids.count++] = rk_slice_of(text, RK_JOBSET_HASH_DIGITS);
        text += RK_JOBSET_HASH_DIGITS;
    }
    return at.ordinal < at.set->total ? cursor_print(&reply->after, at.ordinal, arena)
                                      : RK_OK;
}

const struct rk_op_handler rk_jobset_read_handlers[] = {
    {RK_OP_JOBSET_INFO, NULL, info},
    {RK_OP_JOBSET_LIST, NULL, list},
    {RK_OP_JOBSET_RESULTS, NULL, results},
    {RK_OP_JOBSET_HASHES, NULL, hashes},
    {RK_OP_SET_OWNERS, NULL, rk_set_owners_read},
    {RK_OP_NONE, NULL, NULL},
};
