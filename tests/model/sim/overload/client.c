/* Clients with one request in flight. They retry under the same request ID until they know
 * the outcome, and leave a rejection to their role. */
#include "overload.h"

#include "policy/admission.h"
#include "api/request_parts.h"
#include "api/table.h"
#include "base/assert.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    TEXT_SIZE = 64,
    PATIENCE_US = 60 * SECOND_US, /* for an outcome, beyond the request's own wait */
    RETRY_US = 50000,
};

static void wake(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    struct load_client *client = context;
    (void)sim;
    (void)node;
    (void)number;
    client->is_waiting = false;
    if (client->role != NULL) client->role(client);
}

static void wake_after_sleep(struct sim *sim, struct sim_node *node, void *context,
                             uint64_t number)
{
    struct load_client *client = context;
    client->outcome.op = RK_OP_NONE;
    wake(sim, node, client, number);
}

void load_sleep(struct load_client *client, uint64_t mean_us)
{
    struct sim *sim = client->sim;
    sim_world_after(sim, sim_between(sim, mean_us / 2, mean_us * 3 / 2), NULL,
                    wake_after_sleep, client, 0);
}

struct load_client *load_client_new(struct sim *sim, const struct team *team,
                                    load_role role)
{
    struct sim_overload *overload = sim->overload;
    RK_ASSERT(overload->client_count < LOAD_CLIENTS_MAX);
    struct load_client *client = &overload->clients[overload->client_count++];
    *client = (struct load_client){.sim = sim, .team = team, .role = role};
    (void)snprintf(client->name, sizeof(client->name), "%c%u", team->prefix[0],
                   overload->client_count);
    rk_arena_init(&client->arena);
    if (role != NULL) load_sleep(client, 20000);
    return client;
}

/* --- building a request -------------------------------------------------------------- */

struct rk_request *load_begin(struct load_client *client, enum rk_op op)
{
    RK_ASSERT(!client->is_waiting);
    rk_arena_reset(&client->arena);
    rk_request_init(&client->request, op);
    return &client->request;
}

__attribute__((format(printf, 3, 0))) static struct rk_slice
text_of(struct load_client *client, const char *prefix, const char *format,
        va_list arguments)
{
    char text[TEXT_SIZE];
    size_t size = (size_t)snprintf(text, sizeof(text), "%s", prefix);
    (void)vsnprintf(text + size, sizeof(text) - size, format, arguments);
    return rk_arena_copy(&client->arena, rk_slice_of_string(text));
}

struct rk_slice load_text(struct load_client *client, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct rk_slice text = text_of(client, "", format, arguments);
    va_end(arguments);
    return text;
}

struct rk_slice load_name(struct load_client *client, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct rk_slice text = text_of(client, client->team->prefix, format, arguments);
    va_end(arguments);
    return text;
}

struct rk_value load_value(const struct load_client *client, uint64_t size)
{
    return (struct rk_value){rk_slice_of(client->sim->overload->filler, size),
                             RK_ENCODING_RAW};
}

struct rk_message_in *load_messages(struct load_client *client, uint32_t count)
{
    struct rk_request *request = &client->request;
    request->message_count = count;
    request->messages = rk_arena_calloc(&client->arena, count, sizeof(*request->messages));
    return request->messages;
}

void load_name_held(struct load_client *client, uint32_t first)
{
    struct rk_request *request = &client->request;
    uint32_t count = client->held_count - first;
    if (count == 1) {
        request->id =
            rk_arena_copy(&client->arena, rk_slice_of_string(client->held[first]));
        return;
    }
    request->is_bulk = true;
    request->ids.count = count;
    request->ids.items = rk_arena_calloc(&client->arena, count, sizeof(struct rk_slice));
    for (uint32_t i = 0; i < count; i++)
        request->ids.items[i] =
            rk_arena_copy(&client->arena, rk_slice_of_string(client->held[first + i]));
}

/* --- sending ------------------------------------------------------------------------- */

/* As in rukund, which rejects such a request before the broker sees it. */
static bool is_too_large(const struct sim_node *node, const struct rk_request *request)
{
    const struct sim_overload *overload = node->sim->overload;
    const struct node_usage *usage = &overload->nodes[node->at];
    uint64_t size = request->value.bytes.size, limit = overload->plan.memory_bytes;
    for (uint32_t i = 0; i < request->message_count; i++)
        size += request->messages[i].data.bytes.size;
    return usage->level != RK_LEVEL_CALM &&
           !rk_request_fits(size, limit / VALUE_SHARE, limit, usage->heap_bytes);
}

static void arrive(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    struct load_client *client = context;
    if (client->call != number) return;
    sim->counts.calls++;
    if (is_too_large(node, &client->request)) {
        const struct rk_reply reply = {.status = RK_EFULL,
                                       .text = "the request is too large"};
        overload_node_reply(node, number, &reply);
        return;
    }
    sim_node_touch(node);
    rk_broker_call(node->broker, number, &client->request);
}

static bool is_usable(const struct sim_node *node)
{
    return node != NULL && sim_node_is_up(node) &&
           !node->sim->overload->nodes[node->at].is_faulty;
}

static void attempt(struct load_client *client, uint64_t delay_us)
{
    struct sim *sim = client->sim;
    if (sim->now_us > client->sent_us + 1000 * client->request.wait_ms + PATIENCE_US) {
        check_print_state(sim);
        sim_fail(sim, "service: %s of %s has no outcome after %d s: %s",
                 rk_op_info(client->request.op)->name, client->name,
                 PATIENCE_US / SECOND_US, client->outcome.text);
    }
    while (!is_usable(client->node))
        client->node = &sim->nodes[sim_below(sim, sim->config.nodes)];
    /* The low bits name the client, and leave the broker's own numbers alone. */
    client->call = ++sim->calls << 32 | (uint64_t)(client - sim->overload->clients + 1);
    sim_after(sim, delay_us + sim_between(sim, 50, 500), client->node, arrive, client,
              client->call);
}

static void identify(struct load_client *client)
{
    struct rk_request *request = &client->request;
    struct load_client *sibling = client->sibling;
    struct load_client *first = sibling != NULL && sibling < client ? sibling : client;
    request->client = rk_slice_of_string(first->name);
    request->first_unanswered = request->seq = ++first->seq;
    if (sibling != NULL && sibling->is_waiting && !sibling->request.is_kept)
        request->first_unanswered = sibling->request.seq;
}

/* The state machine ignores an optional field that has a value but no bit in `given`. */
static void mark_given(struct rk_request *request)
{
    const struct rk_op_info *info = rk_op_info(request->op);
    for (uint32_t i = 0; i < info->rule_count; i++) {
        uint16_t field = info->rules[i].field;
        if (rk_field_is_tracked(field) && rk_request_carries(request, field))
            rk_fields_add(request->given, field);
    }
}

void load_send(struct load_client *client, bool is_keyed)
{
    struct sim *sim = client->sim;
    struct rk_request *request = &client->request;
    struct rk_api_error error = {0};
    request->is_kept = is_keyed;
    if (sim->overload->plan.has_tokens)
        request->caller = rk_slice_of_string(client->team->prefix);
    if (is_keyed) {
        request->client =
            load_text(client, "key:%llu", (unsigned long long)++sim->overload->serial);
        request->seq = 1;
    } else {
        identify(client);
    }
    mark_given(request);
    if (rk_request_check(request, &error) != RK_OK)
        sim_fail(sim, "an invalid request for %s: %s", rk_op_info(request->op)->name,
                 error.text);
    client->is_waiting = true;
    client->sent_us = sim->now_us;
    attempt(client, 0);
}

enum rk_status load_call(struct load_client *client, bool is_keyed)
{
    load_send(client, is_keyed);
    while (client->is_waiting)
        sim_run_until(client->sim, client->sim->now_us + 1000);
    return client->outcome.status;
}

void load_leave(struct sim_node *node)
{
    struct sim_overload *overload = node->sim->overload;
    for (uint32_t i = 0; i < overload->client_count; i++) {
        struct load_client *client = &overload->clients[i];
        if (client->call != 0 && client->node == node) attempt(client, RETRY_US);
    }
}

/* --- responses ----------------------------------------------------------------------- */

bool load_is_rejection(enum rk_status status)
{
    return status == RK_EFULL || status == RK_EBUSY || status == RK_ENOMEM ||
           status == RK_ELIMIT;
}

static void text_keep(char out[ID_SIZE], struct rk_slice text)
{
    RK_ASSERT(text.size < ID_SIZE);
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
}

static void result_keep(struct load_client *client, const struct rk_reply *reply)
{
    if (reply->op == RK_OP_SESSION_OPEN) text_keep(client->session, reply->session);
    if (reply->op != RK_OP_QUEUE_CONSUME) return;
    RK_ASSERT(reply->message_count <= HELD_MAX);
    client->held_count = reply->message_count;
    for (uint32_t i = 0; i < reply->message_count; i++)
        text_keep(client->held[i], reply->messages[i].id);
}

static void retry(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    struct load_client *client = context;
    (void)sim;
    (void)node;
    (void)number;
    client->node = NULL;
    attempt(client, RETRY_US);
}

static bool must_retry(const struct load_client *client, enum rk_status status)
{
    /* These take several writes. If only a later one is rejected, the outcome is unknown
     * for as long as the shortage lasts. The operator still insists. */
    const struct rk_request *request = &client->request;
    bool has_steps = RK_HAS(request, DEAD_TOPIC) || request->op == RK_OP_QUEUE_DROP ||
                     request->op == RK_OP_QUEUE_PURGE;
    if (status == RK_EUNKNOWN) return client->role == NULL || !has_steps;
    return status == RK_EUNAVAILABLE || status == RK_ENOTLEADER || status == RK_EDROPPED;
}

void overload_node_reply(struct sim_node *node, uint64_t call, const struct rk_reply *reply)
{
    struct sim *sim = node->sim;
    struct sim_overload *overload = sim->overload;
    struct load_client *client = &overload->clients[(uint32_t)call - 1];
    enum rk_status status = reply->status;
    const char *name = rk_op_info(client->request.op)->name;
    if (client->call != call) return;
    client->call = 0;
    client->outcome = (struct outcome){client->request.op, status, ""};
    if (status != RK_OK) memcpy(client->outcome.text, reply->text, sizeof(reply->text));
    sim_trace(sim, call + (uint64_t)(int64_t)status);
    sim_say(sim, "%s: %s%s %.*s: %s %s", client->name,
            client->request.is_kept ? "keyed " : "", name, (int)client->request.topic.size,
            client->request.topic.size != 0 ? (const char *)client->request.topic.data : "",
            rk_status_text(status), client->outcome.text);
    if (must_retry(client, status)) {
        sim_world_after(sim, 0, NULL, retry, client, 0);
        return;
    }
    if (status == RK_OK) result_keep(client, reply);
    sim->counts.ok += status == RK_OK;
    sim->counts.refused += status != RK_OK;
    if (load_is_rejection(status)) {
        sim->counts.full_refused++;
        overload->backlog_quota_rejections +=
            strstr(reply->text, "quota \"a/\" exceeded") != NULL;
        (void)snprintf(overload->last_rejection, sizeof(overload->last_rejection),
                       "%s of %s: %s", name, client->name, reply->text);
    }
    sim_world_after(sim, sim_between(sim, 50, 500), NULL, wake, client, 0);
}
