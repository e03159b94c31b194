/* list.c - converts the lines of a response to the public structs, driven by tables. */
#include "jobs/jobs.h"

#include "base/alloc.h"

enum column_kind {
    COLUMN_END = 0,
    COLUMN_TEXT,
    COLUMN_U64,
    COLUMN_U32,
    COLUMN_INDEX, /* an int32_t, as an int64_t */
    COLUMN_BYTE,  /* a uint8_t or a bool, as an int or an enum */
    COLUMN_WORD,  /* a text, as its index in `words` */
    COLUMN_MESSAGE,
    COLUMN_OPTIONAL, /* a message that stays empty if it is absent */
    COLUMN_JSON,     /* a value, as a JSON text */
    COLUMN_HEADERS,
    COLUMN_ENTRY, /* headers, as the value of the one that words[0] names */
};

struct column {
    enum column_kind kind;
    size_t from, to; /* offsets in the line and in the item */
    const char *const *words;
};

struct table {
    enum rk_op op;
    size_t lines, line_count; /* offsets in struct rk_reply */
    size_t line_size, item_size;
    const struct column *columns;
};

struct rukun_list {
    const struct table *table;
    struct rk_arena arena; /* holds the items and all that they point to */
    char *items;
    size_t count;
    uint64_t total;
    const char *after;
    rukun_job job; /* of queue.job */
};

/* LINE and ITEM are the two types of the table that is being defined. */
#define AS(kind, from, to)                                                                 \
    {                                                                                      \
        COLUMN_##kind, offsetof(LINE, from), offsetof(ITEM, to), NULL                      \
    }
#define SAME(kind, member) AS(kind, member, member)
#define WORD(member, words)                                                                \
    {                                                                                      \
        COLUMN_WORD, offsetof(LINE, member), offsetof(ITEM, member), words                 \
    }
#define ENTRY(from, to, words)                                                             \
    {                                                                                      \
        COLUMN_ENTRY, offsetof(LINE, from), offsetof(ITEM, to), words                      \
    }
#define WAITING_FOR                                                                        \
    ENTRY(waiting_for, waiting_for_topic, topic_word),                                     \
        ENTRY(waiting_for, waiting_for_name, name_word)
#define TABLE(name, op, lines, count, ...)                                                 \
    static const struct column name##_columns[] = {__VA_ARGS__, {COLUMN_END, 0, 0, NULL}}; \
    static const struct table name = {RK_OP_##op,                                          \
                                      offsetof(struct rk_reply, lines),                    \
                                      offsetof(struct rk_reply, count),                    \
                                      sizeof(LINE),                                        \
                                      sizeof(ITEM),                                        \
                                      name##_columns}

static const char *const missed_words[] = {"once", "skip", "all", NULL};
static const char *const overlap_words[] = {"allow", "skip", NULL};
static const char *const topic_word[] = {"topic"}, *const name_word[] = {"name"};

#define LINE struct rk_subscription_line
#define ITEM rukun_subscription
TABLE(subscription_table, QUEUE_SUBSCRIPTIONS, subscriptions, subscription_count,
      SAME(TEXT, topic), SAME(TEXT, to), SAME(JSON, filter),
      AS(U64, created_at, created_at_ms));
#undef LINE
#undef ITEM

#define LINE struct rk_tenant_line
#define ITEM rukun_tenant
TABLE(tenant_table, QUEUE_TENANTS, tenants, tenant_count, AS(TEXT, tenant, name),
      SAME(U64, ready), SAME(U64, delayed), SAME(U64, in_flight), SAME(U64, bytes));
#undef LINE
#undef ITEM

#define LINE struct rk_control_line
#define ITEM rukun_control
TABLE(control_table, QUEUE_CONTROLS, controls, control_count, SAME(TEXT, tenant),
      SAME(TEXT, group), SAME(U64, in_flight_max), SAME(U64, rate_max),
      SAME(U64, rate_period_ms), SAME(BYTE, paused), AS(U64, resume_at, resume_at_ms));
#undef LINE
#undef ITEM

#define LINE struct rk_group_line
#define ITEM rukun_blocked_group
TABLE(group_table, QUEUE_GROUPS, groups, group_count, SAME(TEXT, group),
      AS(TEXT, id, message_id), SAME(TEXT, state), SAME(TEXT, reason), SAME(TEXT, tenant),
      SAME(U64, messages));
#undef LINE
#undef ITEM

#define LINE struct rk_outbox_line
#define ITEM rukun_outbox
TABLE(outbox_table, QUEUE_OUTBOX, outboxes, outbox_count, SAME(TEXT, topic), SAME(TEXT, to),
      SAME(U64, count), SAME(U64, bytes), SAME(U64, oldest_ms));
#undef LINE
#undef ITEM

#define LINE struct rk_consumer_line
#define ITEM rukun_consumer
TABLE(consumer_table, QUEUE_CONSUMERS, consumers, consumer_count, AS(TEXT, consumer, name),
      SAME(TEXT, address), SAME(U64, waiting), AS(U64, last_seen_at, last_seen_at_ms));
#undef LINE
#undef ITEM

#define LINE struct rk_delivery_out
#define ITEM rukun_peeked
TABLE(peeked_table, QUEUE_PEEK, messages, message_count, SAME(TEXT, message_id),
      SAME(TEXT, id), SAME(TEXT, state), SAME(MESSAGE, message), SAME(HEADERS, headers),
      SAME(TEXT, group), SAME(TEXT, tenant), SAME(U32, attempt), SAME(BYTE, priority),
      AS(U64, published_at, published_at_ms), AS(U64, due_at, due_at_ms),
      AS(U64, failed_at, failed_at_ms), SAME(TEXT, unique_key), WAITING_FOR);
#undef LINE
#undef ITEM

#define LINE struct rk_try_out
#define ITEM rukun_failure
TABLE(failure_table, QUEUE_JOB, tries, try_count, SAME(TEXT, consumer), SAME(TEXT, end),
      SAME(TEXT, reason), AS(U64, taken_at, taken_at_ms), AS(U64, ended_at, ended_at_ms));
#undef LINE
#undef ITEM

#define LINE struct rk_job_out
#define ITEM rukun_job
static const struct column job_columns[] = {SAME(TEXT, topic),
                                            SAME(TEXT, state),
                                            SAME(U32, attempts),
                                            SAME(U32, failures),
                                            AS(U64, published_at, published_at_ms),
                                            SAME(TEXT, reason),
                                            SAME(TEXT, consumer),
                                            AS(U64, taken_at, taken_at_ms),
                                            AS(U64, ended_at, ended_at_ms),
                                            SAME(OPTIONAL, progress),
                                            SAME(OPTIONAL, result),
                                            SAME(TEXT, tenant),
                                            SAME(TEXT, replaced_by),
                                            WAITING_FOR,
                                            {COLUMN_END, 0, 0, NULL}};
#undef LINE
#undef ITEM

#define LINE struct rk_holder
#define ITEM rukun_holder
TABLE(holder_table, LOCK_INFO, holders, holder_count, SAME(TEXT, owner),
      SAME(TEXT, session), SAME(TEXT, session_name), SAME(BYTE, mode), SAME(U64, fence),
      SAME(U64, lease_left_ms), AS(U64, granted_at, granted_at_ms));
#undef LINE
#undef ITEM

#define LINE struct rk_schedule_line
#define ITEM rukun_schedule
TABLE(schedule_table, SCHEDULE_LIST, schedules, schedule_count, SAME(TEXT, name),
      SAME(TEXT, topic), AS(MESSAGE, data, message), SAME(TEXT, cron), SAME(U64, every_ms),
      SAME(TEXT, timezone), WORD(missed, missed_words), WORD(overlap, overlap_words),
      SAME(HEADERS, headers), SAME(TEXT, group), SAME(TEXT, tenant), SAME(U64, ttl_ms),
      SAME(BYTE, priority), SAME(BYTE, paused), AS(U64, next_at, next_at_ms),
      AS(U64, last_at, last_at_ms), SAME(U64, fired));
#undef LINE
#undef ITEM

#define LINE struct rk_quota_line
#define ITEM rukun_quota
TABLE(quota_table, QUOTA_LIST, quotas, quota_count, SAME(TEXT, prefix),
      SAME(U64, bytes_max), SAME(U64, objects_max), SAME(U64, bytes), SAME(U64, objects));
#undef LINE
#undef ITEM

#define LINE struct rk_member_line
#define ITEM rukun_jobset_result
TABLE(member_table, JOBSET_RESULTS, members, member_count, SAME(TEXT, id),
      SAME(INDEX, index), SAME(TEXT, state), SAME(OPTIONAL, result), SAME(TEXT, reason));
#undef LINE
#undef ITEM

static const struct table *table_of(enum rk_op op)
{
    static const struct table *const tables[] = {
        &subscription_table, &tenant_table, &outbox_table,   &consumer_table,
        &peeked_table,       &holder_table, &schedule_table, &quota_table,
        &failure_table,      &member_table, &control_table,  &group_table};
    for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++)
        if (tables[i]->op == op) return tables[i];
    return NULL;
}

/* NUL-terminated; NULL: out of memory. */
static const char *copy(rukun_list *list, struct rk_slice bytes)
{
    char *text = rk_arena_calloc(&list->arena, bytes.size + 1, 1);
    if (text != NULL && bytes.size > 0) memcpy(text, bytes.data, bytes.size);
    return text;
}

static enum rk_status text_take(const char **out, rukun_list *list, struct rk_slice text)
{
    if (text.size == 0) return RK_OK;
    *out = copy(list, text);
    return *out != NULL ? RK_OK : RK_ENOMEM;
}

static enum rk_status headers_take(const rukun_header **out, rukun_list *list,
                                   const struct rk_headers *from)
{
    if (from->count == 0) return RK_OK;
    rukun_header *headers =
        rk_arena_calloc(&list->arena, from->count + 1, sizeof(*headers));
    if (headers == NULL) return RK_ENOMEM;
    for (uint32_t i = 0; i < from->count; i++) {
        headers[i] = (rukun_header){copy(list, from->items[i].name),
                                    copy(list, from->items[i].value)};
        if (headers[i].name == NULL || headers[i].value == NULL) return RK_ENOMEM;
    }
    *out = headers;
    return RK_OK;
}

static enum rk_status entry_take(const char **out, rukun_list *list,
                                 const struct rk_headers *from, const char *name)
{
    for (uint32_t i = 0; i < from->count; i++)
        if (rk_slice_is_equal(from->items[i].name, rk_slice_of_string(name)))
            return text_take(out, list, from->items[i].value);
    return RK_OK;
}

static enum rk_status message_take(rukun_message *out, rukun_list *list,
                                   const rukun_client *client, struct rk_value value)
{
    if (value.encoding == RK_ENCODING_NONE)
        value = (struct rk_value){RK_SLICE_LITERAL("null"), RK_ENCODING_JSON};
    enum rk_status status = rk_call_value(client, &value, &list->arena);
    if (status != RK_OK) return status;
    *out = (rukun_message){copy(list, value.bytes), value.bytes.size,
                           (rukun_encoding)value.encoding};
    return out->data != NULL ? RK_OK : RK_ENOMEM;
}

static enum rk_status json_take(const char **out, rukun_list *list, struct rk_value value)
{
    if (value.encoding == RK_ENCODING_NONE) return RK_OK;
    struct rk_value json;
    enum rk_status status = rk_value_convert(&json, value, RK_ENCODING_JSON, &list->arena);
    return status == RK_OK ? text_take(out, list, json.bytes) : status;
}

static void word_take(int *out, const char *const *words, struct rk_slice text)
{
    for (int i = 0; words[i] != NULL; i++)
        if (rk_slice_is_equal(text, rk_slice_of_string(words[i]))) *out = i;
}

static enum rk_status column_take(void *to, rukun_list *list, const rukun_client *client,
                                  const struct column *column, const void *from)
{
    switch (column->kind) {
    case COLUMN_TEXT: return text_take(to, list, *(const struct rk_slice *)from);
    case COLUMN_MESSAGE:
        return message_take(to, list, client, *(const struct rk_value *)from);
    case COLUMN_OPTIONAL:
        if (((const struct rk_value *)from)->encoding == RK_ENCODING_NONE) break;
        return message_take(to, list, client, *(const struct rk_value *)from);
    case COLUMN_JSON: return json_take(to, list, *(const struct rk_value *)from);
    case COLUMN_HEADERS: return headers_take(to, list, from);
    case COLUMN_ENTRY: return entry_take(to, list, from, column->words[0]);
    case COLUMN_U64: *(uint64_t *)to = *(const uint64_t *)from; break;
    case COLUMN_U32: *(uint32_t *)to = *(const uint32_t *)from; break;
    case COLUMN_INDEX: *(int64_t *)to = *(const int32_t *)from; break;
    case COLUMN_BYTE: *(int *)to = *(const uint8_t *)from; break;
    case COLUMN_WORD: word_take(to, column->words, *(const struct rk_slice *)from); break;
    case COLUMN_END: break;
    }
    return RK_OK;
}

static enum rk_status item_take(char *item, rukun_list *list, const rukun_client *client,
                                const struct column *columns, const char *line)
{
    enum rk_status status = RK_OK;
    for (const struct column *at = columns; status == RK_OK && at->kind != COLUMN_END; at++)
        status = column_take(item + at->to, list, client, at, line + at->from);
    return status;
}

bool rk_job_has_ended(const struct rk_job_out *job)
{
    return rk_slice_is_equal(job->state, RK_SLICE_LITERAL("done")) ||
           rk_slice_is_equal(job->state, RK_SLICE_LITERAL("dead")) ||
           rk_slice_is_equal(job->state, RK_SLICE_LITERAL("removed"));
}

static enum rk_status job_take(rukun_list *list, const rukun_client *client,
                               const struct rk_job_out *job)
{
    if (job == NULL) return RK_EPROTO;
    list->job.has_ended = rk_job_has_ended(job);
    return item_take((char *)&list->job, list, client, job_columns, (const char *)job);
}

static enum rk_status items_take(rukun_list *list, const rukun_client *client,
                                 const struct rk_reply *reply)
{
    const struct table *table = list->table;
    const char *lines = NULL;
    uint32_t count = 0;
    memcpy(&lines, (const char *)reply + table->lines, sizeof(lines));
    memcpy(&count, (const char *)reply + table->line_count, sizeof(count));
    list->items = rk_arena_calloc(&list->arena, count + 1, table->item_size);
    list->count = count;
    enum rk_status status = list->items != NULL ? RK_OK : RK_ENOMEM;
    for (size_t i = 0; status == RK_OK && i < count; i++)
        status = item_take(list->items + i * table->item_size, list, client, table->columns,
                           lines + i * table->line_size);
    return status;
}

enum rk_status rk_listing_take(rukun_list **out, const struct rk_call *call,
                               const struct rk_reply *reply, rukun_error *err)
{
    rukun_list *list = rk_calloc(1, sizeof(*list));
    if (list == NULL) return rk_error_set(err, RK_ENOMEM, "out of memory");
    rk_arena_init(&list->arena);
    list->table = table_of(call->op);
    list->total = reply->count;
    enum rk_status status = items_take(list, call->client, reply);
    if (status == RK_OK && list->table == &failure_table)
        status = job_take(list, call->client, reply->job);
    if (status == RK_OK && list->table == &failure_table)
        status = text_take(&list->job.revision, list, reply->revision);
    if (status == RK_OK && list->table == &failure_table)
        status = text_take(&list->job.message_id, list, reply->id);
    if (status == RK_OK) status = text_take(&list->after, list, reply->after);
    if (status != RK_OK) {
        rukun_list_free(list);
        return rk_error_set(err, status, "%s",
                            status == RK_ENOMEM ? "out of memory"
                                                : "cannot decode the node's response");
    }
    *out = list;
    return RK_OK;
}

rukun_status rk_wait_list(rukun_list **out, enum rk_status status, struct rk_call *call,
                          rukun_error *err)
{
    if (out == NULL) {
        rk_call_free(call);
        return (rukun_status)rk_error_set(err, RK_EINVAL, "out is NULL");
    }
    *out = NULL;
    if (status != RK_OK) return (rukun_status)status;
    struct rk_arena arena;
    rk_arena_init(&arena);
    struct rk_reply reply;
    status = rk_call_wait(call, &arena, &reply, err);
    if (status == RK_OK) {
        status = rk_listing_take(out, call, &reply, err);
        rk_call_free(call);
    }
    rk_arena_fini(&arena);
    return (rukun_status)status;
}

size_t rukun_list_count(const rukun_list *list)
{
    return list != NULL ? list->count : 0;
}

const char *rukun_list_after(const rukun_list *list)
{
    return list != NULL ? list->after : NULL;
}

uint64_t rukun_list_tenant_total(const rukun_list *list)
{
    return list != NULL && list->table == &tenant_table ? list->total : 0;
}

void rukun_list_free(rukun_list *list)
{
    if (list == NULL) return;
    rk_arena_fini(&list->arena);
    rk_free(list);
}

static const void *item_at(const rukun_list *list, const struct table *table, size_t index)
{
    if (list == NULL || list->table != table || index >= list->count) return NULL;
    return list->items + index * table->item_size;
}

const rukun_subscription *rukun_list_subscription(const rukun_list *list, size_t index)
{
    return item_at(list, &subscription_table, index);
}

const rukun_tenant *rukun_list_tenant(const rukun_list *list, size_t index)
{
    return item_at(list, &tenant_table, index);
}

const rukun_control *rukun_list_control(const rukun_list *list, size_t index)
{
    return item_at(list, &control_table, index);
}

const rukun_blocked_group *rukun_list_blocked_group(const rukun_list *list, size_t index)
{
    return item_at(list, &group_table, index);
}

const rukun_outbox *rukun_list_outbox(const rukun_list *list, size_t index)
{
    return item_at(list, &outbox_table, index);
}

const rukun_consumer *rukun_list_consumer(const rukun_list *list, size_t index)
{
    return item_at(list, &consumer_table, index);
}

const rukun_peeked *rukun_list_peeked(const rukun_list *list, size_t index)
{
    return item_at(list, &peeked_table, index);
}

const rukun_job *rukun_list_job(const rukun_list *list)
{
    return list != NULL && list->table == &failure_table ? &list->job : NULL;
}

const rukun_failure *rukun_list_failure(const rukun_list *list, size_t index)
{
    return item_at(list, &failure_table, index);
}

const rukun_holder *rukun_list_holder(const rukun_list *list, size_t index)
{
    return item_at(list, &holder_table, index);
}

const rukun_schedule *rukun_list_schedule(const rukun_list *list, size_t index)
{
    return item_at(list, &schedule_table, index);
}

const rukun_quota *rukun_list_quota(const rukun_list *list, size_t index)
{
    return item_at(list, &quota_table, index);
}

const rukun_jobset_result *rukun_list_jobset_result(const rukun_list *list, size_t index)
{
    return item_at(list, &member_table, index);
}
