/* The audit: what a call with consequences did, and for whom. It goes into the log of this
 * node as a line, and to the cluster, which keeps it for a while. */
#include "rukund/auth/access_internal.h"

#include "base/alloc.h"
#include "rukund/sys/address.h"

#include <stdio.h>

struct note {
    struct rk_list link;
    const struct rk_call *call; /* NULL: it is done */
    uint32_t op;                /* enum rk_op or enum rk_right */
    char token[RK_ACCESS_NAME_MAX + 1];
    char from[RK_ADDRESS_MAX];
    char name[RK_SUBJECT_MAX + 1];
    char tenant[RK_SUBJECT_MAX + 1], group[RK_SUBJECT_MAX + 1];
    char trace[RK_TRACE_SIZE + 1];
};

static void note_free(struct note *note)
{
    rk_list_remove(&note->link);
    rk_free(note);
}

void rk_access_notes_free(struct rk_access *access)
{
    rk_list_each_safe (link, &access->notes)
        note_free(RK_CONTAINER(link, struct note, link));
}

/* To what it is done. */
static struct rk_slice subject_of(const struct rk_request *request)
{
    const struct rk_slice names[] = {request->name,     request->topic, request->cache,
                                     request->resource, request->to,    request->prefix};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (names[i].size > 0) return names[i];
    return RK_SLICE_EMPTY;
}

/* NULL: nothing is audited, or there is no memory. */
static struct note *note_new(struct rk_access *access, const struct rk_login *login,
                             uint32_t op)
{
    if (access->anyone.is_known && rk_access_token_count(access) == 0) return NULL;
    struct note *note = rk_calloc(1, sizeof(*note));
    if (note == NULL) return NULL;
    note->op = op;
    (void)snprintf(note->token, sizeof(note->token), "%s", login->who->name);
    rk_address_print_peer(note->from, sizeof(note->from), login->fd);
    rk_list_push_back(&access->notes, &note->link);
    return note;
}

void rk_access_note(struct rk_access *access, const struct rk_call *call,
                    const struct rk_request *request)
{
    struct note *note = note_new(access, call->login, request->op);
    if (note == NULL) return;
    note->call = call;
    rk_call_subject_put(note->name, access, subject_of(request));
    rk_call_subject_put(note->tenant, access, request->tenant);
    rk_call_subject_put(note->group, access, request->group);
    rk_call_trace_put(note->trace, call, request);
}

static void log_note(struct rk_access *access, const struct note *note,
                     enum rk_status status)
{
    enum { ALWAYS_COUNT = 5, FIELDS_MAX = ALWAYS_COUNT + 3 };
    struct rk_log_field fields[FIELDS_MAX] = {
        RK_LOG_TEXT("operation", rk_right_name(note->op)),
        RK_LOG_TEXT("name", note->name),
        RK_LOG_TEXT("token", note->token),
        RK_LOG_TEXT("from", note->from),
        RK_LOG_TEXT("answer", status == RK_OK ? "ok" : rk_status_text(status)),
        RK_LOG_TEXT("tenant", note->tenant),
        RK_LOG_TEXT("group", note->group),
        RK_LOG_TEXT("traceparent", note->trace)};
    const char *const optional[] = {note->tenant, note->group, note->trace};
    size_t count = ALWAYS_COUNT;
    for (size_t i = ALWAYS_COUNT; i < FIELDS_MAX; i++)
        if (optional[i - ALWAYS_COUNT][0] != '\0') fields[count++] = fields[i];
    rk_log_write(access->options.log, RK_LOG_INFO, "audit", fields, count);
}

void rk_access_note_right(struct rk_access *access, const struct rk_login *login,
                          uint32_t right)
{
    struct note *note = note_new(access, login, right);
    if (note == NULL) return;
    (void)snprintf(note->name, sizeof(note->name), "%s", access->options.config->name);
    log_note(access, note, RK_OK);
}

void rk_access_note_end(struct rk_access *access, const struct rk_call *call,
                        enum rk_status status)
{
    rk_list_each_safe (link, &access->notes) {
        struct note *note = RK_CONTAINER(link, struct note, link);
        if (note->call != call) continue;
        log_note(access, note, status);
        note->call = NULL;
        if (status != RK_OK && status != RK_EUNKNOWN) note_free(note);
        return;
    }
}

static void set_text(struct rk_request *request, struct rk_slice *member,
                     enum rk_field field, const char *text)
{
    if (text[0] == '\0') return;
    *member = rk_slice_of_string(text);
    rk_fields_add(request->given, field);
}

bool rk_access_notes_run(struct rk_access *access)
{
    bool has_some = false;
    rk_list_each_safe (link, &access->notes) {
        struct note *note = RK_CONTAINER(link, struct note, link);
        struct rk_request request;
        if (note->call != NULL) continue;
        rk_request_init(&request, RK_OP_AUDIT);
        request.number = note->op;
        RK_SET(&request, NUMBER);
        set_text(&request, &request.name, RK_FIELD_NAME, note->token);
        set_text(&request, &request.resource, RK_FIELD_RESOURCE, note->name);
        set_text(&request, &request.owner, RK_FIELD_OWNER, note->from);
        const struct rk_machine *machine = rk_host_machine(access->options.host, 0);
        if (machine != NULL && rk_machine_version(machine) >= RK_COMPOSITION_VERSION) {
            set_text(&request, &request.tenant, RK_FIELD_BY_TENANT, note->tenant);
            set_text(&request, &request.group, RK_FIELD_BY_GROUP, note->group);
        }
        rk_reactor_touch(access->options.reactor);
        rk_host_note(access->options.host, &request);
        note_free(note);
        has_some = true;
    }
    return has_some;
}
