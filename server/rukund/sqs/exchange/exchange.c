#include "rukund/sqs/exchange/exchange_internal.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/hash.h"

#include <event2/event.h>
#include <inttypes.h>
#include <stdio.h>

static struct exchange *exchange_of(struct rk_sqs_exchange *base)
{
    return RK_CONTAINER(base, struct exchange, base);
}

static const struct exchange *const_exchange_of(const struct rk_sqs_exchange *base)
{
    return RK_CONTAINER_CONST(base, struct exchange, base);
}

/* A long poll must not outlive its token. Other requests complete soon. */
static void on_login_ended(struct rk_login *login)
{
    struct rk_sqs_exchange *base = &RK_CONTAINER(login, struct exchange, login)->base;
    if (rk_sqs_exchange_is_waiting(base))
        rk_sqs_fail(base, RK_SQS_E_INVALID_CLIENT_TOKEN_ID,
                    "The token was revoked or has expired.");
}

struct rk_sqs_exchange *rk_sqs_exchange_new(struct rk_sqs_node *node,
                                            struct rk_sqs_client *client,
                                            const struct rk_login *login)
{
    struct exchange *exchange = rk_calloc(1, sizeof(*exchange));
    if (exchange == NULL) return NULL;
    exchange->base = (struct rk_sqs_exchange){.action = "",
                                              .base_url = "",
                                              .region = "us-east-1",
                                              .token_name = exchange->token_name,
                                              .services = node->services,
                                              .node = node};
    rk_arena_init(&exchange->base.arena);
    rk_list_push_back(&node->open, &exchange->link);
    exchange->client = client;
    exchange->is_background = client == NULL;
    if (client == NULL) return &exchange->base;
    exchange->login = *login;
    memcpy(exchange->token_name, login->who->name, sizeof(exchange->token_name));
    rk_access_hold(&exchange->login, on_login_ended);
    return &exchange->base;
}

struct rk_sqs_exchange *rk_sqs_background(struct rk_sqs_node *node)
{
    return rk_sqs_exchange_new(node, NULL, NULL);
}

void rk_sqs_exchange_cancel(struct rk_sqs_exchange *base)
{
    struct exchange *exchange = exchange_of(base);
    RK_ASSERT(!exchange->has_ended);
    exchange->has_ended = true;
    exchange->client = NULL;
    rk_calls_drop(base->services->calls, &exchange->call);
    rk_access_logout(&exchange->login);
    if (exchange->timer != NULL) (void)event_del(exchange->timer);
    rk_list_remove(&exchange->ready);
    rk_list_remove(&exchange->watch);
    rk_list_remove(&exchange->link);
    rk_list_push_back(&base->node->ended, &exchange->link);
}

void rk_sqs_exchange_release(struct exchange *exchange)
{
    if (exchange->base.released != NULL) exchange->base.released(&exchange->base);
    if (exchange->timer != NULL) event_free(exchange->timer);
    json_decref(exchange->base.input);
    json_decref(exchange->kept);
    rk_buf_fini(&exchange->deferred);
    rk_arena_fini(&exchange->base.arena);
    rk_list_remove(&exchange->link);
    rk_free(exchange);
}

bool rk_sqs_exchange_is_waiting(const struct rk_sqs_exchange *base)
{
    const struct rk_call *call = &const_exchange_of(base)->call;
    return call->number != 0 && call->is_wait;
}

static void finish(struct rk_sqs_exchange *base, json_t *output,
                   struct rk_sqs_failure *failure)
{
    struct rk_sqs_client *client = exchange_of(base)->client;
    rk_sqs_exchange_cancel(base);
    if (client != NULL) client->respond(client, output, failure);
}

void rk_sqs_respond(struct rk_sqs_exchange *base, json_t *output)
{
    struct rk_sqs_failure failure;
    if (output == NULL) (void)rk_sqs_reject_memory(&failure);
    finish(base, output, output == NULL ? &failure : NULL);
    json_decref(output);
}

void rk_sqs_fail(struct rk_sqs_exchange *base, enum rk_sqs_error error, const char *format,
                 ...)
{
    struct rk_sqs_failure failure;
    va_list arguments;
    va_start(arguments, format);
    failure.error = error;
    (void)vsnprintf(failure.text, sizeof(failure.text), format, arguments);
    va_end(arguments);
    finish(base, NULL, &failure);
}

void rk_sqs_fail_reply(struct rk_sqs_exchange *base, const struct rk_reply *reply)
{
    const struct rk_sqs_client *client = exchange_of(base)->client;
    bool is_sns = client != NULL && client->is_sns;
    rk_sqs_fail(
        base, rk_sqs_error_of_status(reply->status, is_sns), "%s%s",
        reply->text[0] != '\0' ? reply->text : rk_status_text(reply->status),
        reply->outcome == RK_OUTCOME_UNKNOWN ? " (the request may still take effect)" : "");
}

static void on_done(struct rk_call *call, const struct rk_reply *reply)
{
    struct exchange *exchange = RK_CONTAINER(call, struct exchange, call);
    struct rk_sqs_node *node = exchange->base.node;
    node->callback_depth++;
    exchange->done(&exchange->base, reply);
    node->callback_depth--;
}

static void fail_call(struct exchange *exchange, enum rk_op op, enum rk_status status,
                      const char *text)
{
    struct rk_reply reply;
    rk_reply_problem(&reply, op, status, NULL, "%s", text);
    on_done(&exchange->call, &reply);
}

static void start_call(struct exchange *exchange, struct rk_request *request)
{
    struct rk_sqs_node *node = exchange->base.node;
    const struct rk_sqs_client *client = exchange->client;
    bool is_internal = exchange->is_internal;
    exchange->call = (struct rk_call){
        .done = on_done,
        .login = is_internal ? &node->own_login : &exchange->login,
        .on_behalf = exchange->is_background ? NULL : &exchange->login,
        .client = is_internal ? NULL : client->program,
        .address = client != NULL ? client->address : NULL,
        .is_internal = is_internal,
        .must_forward = true,
    };
    rk_calls_start(node->services->calls, &exchange->call, node->metrics, request);
}

static void start_deferred(struct rk_sqs_exchange *base)
{
    struct exchange *exchange = exchange_of(base);
    const struct rk_request *envelope = exchange->envelope;
    struct rk_buf bytes = exchange->deferred; /* `done` may defer the next request */
    struct rk_request request;
    rk_buf_init(&exchange->deferred);
    enum rk_status status =
        rk_request_decode(&request, rk_buf_slice(&bytes), base->services->arena);
    request.client = envelope->client;
    request.seq = envelope->seq;
    request.deadline_ms = envelope->deadline_ms;
    request.consistency = envelope->consistency;
    request.is_kept = envelope->is_kept;
    request.forward = request.has_wide_limits = true;
    if (status == RK_OK)
        start_call(exchange, &request);
    else
        fail_call(exchange, envelope->op, status, "cannot copy the request; retry later");
    rk_buf_fini(&bytes);
}

/* The engine is not reentrant, so a request from its callback waits for `prepare`. */
static void defer_call(struct exchange *exchange, const struct rk_request *request)
{
    struct rk_arena *arena = &exchange->base.arena;
    struct rk_slice client = rk_arena_copy(arena, request->client);
    if (exchange->envelope == NULL)
        exchange->envelope = rk_arena_alloc(arena, sizeof(*request));
    rk_buf_reset(&exchange->deferred);
    rk_request_encode(&exchange->deferred, request);
    if (exchange->envelope == NULL || exchange->deferred.is_failed ||
        client.size != request->client.size) {
        fail_call(exchange, request->op, RK_ENOMEM, "out of memory; retry later");
        return;
    }
    *exchange->envelope = *request;
    exchange->envelope->client = client;
    rk_sqs_sleep(&exchange->base, 0, start_deferred);
}

static void call(struct exchange *exchange, struct rk_request *request, rk_sqs_done done,
                 bool is_internal)
{
    struct rk_api_error error;
    RK_ASSERT(!exchange->has_ended && exchange->call.number == 0);
    exchange->done = done;
    exchange->is_internal = is_internal || exchange->is_background;
    request->has_wide_limits = true;
    enum rk_status status = rk_request_check(request, &error);
    if (status != RK_OK)
        fail_call(exchange, request->op, status, error.text);
    else if (exchange->base.node->callback_depth > 0)
        defer_call(exchange, request);
    else
        start_call(exchange, request);
}

void rk_sqs_call(struct rk_sqs_exchange *base, struct rk_request *request, rk_sqs_done done)
{
    call(exchange_of(base), request, done, false);
}

void rk_sqs_call_internal(struct rk_sqs_exchange *base, struct rk_request *request,
                          rk_sqs_done done)
{
    call(exchange_of(base), request, done, true);
}

static void on_synced(struct rk_sqs_exchange *base, const struct rk_reply *reply)
{
    if (reply->status == RK_OK)
        exchange_of(base)->synced(base);
    else
        rk_sqs_fail_reply(base, reply);
}

void rk_sqs_sync(struct rk_sqs_exchange *base, rk_sqs_step next)
{
    struct rk_request request;
    rk_request_init(&request, RK_OP_DEFINITIONS_SYNC);
    exchange_of(base)->synced = next;
    rk_sqs_call_internal(base, &request, on_synced);
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    struct exchange *exchange = context;
    (void)fd;
    (void)what;
    rk_list_push_back(&exchange->base.node->ready, &exchange->ready);
}

void rk_sqs_sleep(struct rk_sqs_exchange *base, unsigned delay_ms, rk_sqs_step next)
{
    struct exchange *exchange = exchange_of(base);
    const struct timeval delay = {delay_ms / 1000, (suseconds_t)(delay_ms % 1000 * 1000)};
    exchange->next = next;
    if (delay_ms == 0) {
        rk_list_push_back(&base->node->ready, &exchange->ready);
        return;
    }
    if (exchange->timer == NULL)
        exchange->timer = evtimer_new(base->services->reactor->base, on_timer, exchange);
    if (exchange->timer == NULL || evtimer_add(exchange->timer, &delay) != 0)
        rk_sqs_respond(base, NULL);
}

bool rk_sqs_allows(const struct rk_sqs_exchange *base, enum rk_op op, struct rk_slice topic)
{
    const struct exchange *exchange = const_exchange_of(base);
    if (exchange->is_background) return true;
    const struct rk_rights *rights = &exchange->login.who->rights;
    return rk_rights_have(rights->all, op) || rk_rights_cover_topic(rights, op, topic);
}

bool rk_sqs_charge(struct rk_sqs_exchange *base)
{
    struct exchange *exchange = exchange_of(base);
    struct rk_reply reply;
    if (exchange->is_background || rk_access_charge(&exchange->login, &reply)) return true;
    rk_sqs_fail_reply(base, &reply);
    return false;
}

void rk_sqs_audit(struct rk_sqs_exchange *base, enum rk_op op, struct rk_slice topic)
{
    const struct rk_call call = {.login = &exchange_of(base)->login};
    struct rk_request request;
    rk_request_init(&request, op);
    request.topic = topic;
    rk_access_note(base->services->access, &call, &request);
    rk_access_note_end(base->services->access, &call, RK_OK);
}

void rk_sqs_identify(struct rk_sqs_exchange *base, struct rk_request *request)
{
    enum { ID_SIZE = 4 + 32 };
    struct exchange *exchange = exchange_of(base);
    if (exchange->is_background) return;
    const struct rk_http_parser *http = exchange->client->request;
    const struct rk_http_header *invocation =
        rk_http_parser_find(http, "amz-sdk-invocation-id", NULL);
    if (invocation == NULL || invocation->value_size == 0) return;
    /* A client that reuses the header for another request must not lose that one. */
    const struct rk_slice parts[] = {
        rk_slice_of_string(invocation->value), rk_slice_of_string(base->token_name),
        rk_slice_of_string(http->path),
        rk_slice_of_string(http->query != NULL ? http->query : ""),
        rk_buf_slice(&http->body)};
    uint64_t high = 1, low = 2;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        high = rk_hash_seeded(parts[i], high);
        low = rk_hash_seeded(parts[i], low);
    }
    char *id = rk_arena_alloc(&base->arena, ID_SIZE + 1);
    if (id == NULL) return; /* SQS delivers at least once, so a duplicate is allowed */
    (void)snprintf(id, ID_SIZE + 1, "sqs#%016" PRIx64 "%016" PRIx64, high, low);
    request->client = rk_slice_of(id, ID_SIZE);
    request->seq = ++exchange->id_count;
}

json_t *rk_sqs_keep(struct rk_sqs_exchange *base, json_t *value)
{
    struct exchange *exchange = exchange_of(base);
    if (exchange->kept == NULL) exchange->kept = json_array();
    return json_array_append_new(exchange->kept, value) == 0 ? value : NULL;
}

void rk_sqs_watch(struct rk_sqs_exchange *base, rk_sqs_step changed)
{
    struct exchange *exchange = exchange_of(base);
    exchange->changed = changed;
    rk_list_remove(&exchange->watch);
    rk_list_push_back(&base->node->watching, &exchange->watch);
}
