/* fills.c - releases a fill token that arrives after its caller has given up. Otherwise the
 * other clients that wait for the key would wait until the token expires. */
#include "cache/cache.h"

#include "base/alloc.h"
#include "net/envelope.h"

enum { ABANDONED_MAX = 1024 };

struct abandoned_fill {
    struct rk_list link;
    uint64_t rpc_id;
    struct rk_buf request; /* a msgpack map */
};

static struct abandoned_fill *oldest(struct rukun_client *client)
{
    return RK_CONTAINER(rk_list_first(&client->fills->abandoned), struct abandoned_fill,
                        link);
}

static void forget(struct rukun_client *client, struct abandoned_fill *fill)
{
    rk_list_remove(&fill->link);
    client->fills->count--;
    rk_buf_fini(&fill->request);
    rk_free(fill);
}

static enum rk_status request_pack(struct rk_buf *out, const struct rk_call *call)
{
    rk_buf_init(out);
    rk_pack_map(out, call->field_count);
    rk_buf_append_slice(out, rk_buf_slice(&call->fields));
    return rk_buf_check(out);
}

void rk_fills_abandon(const struct rk_call *call)
{
    struct rukun_client *client = call->client;
    if (client->fills->count == ABANDONED_MAX) forget(client, oldest(client));
    struct abandoned_fill *fill = rk_calloc(1, sizeof(*fill));
    if (fill == NULL) return;
    fill->rpc_id = call->rpc_id;
    rk_list_push_back(&client->fills->abandoned, &fill->link);
    client->fills->count++;
    if (request_pack(&fill->request, call) != RK_OK) forget(client, fill);
}

static void released(struct rk_call *call, void *context)
{
    (void)context;
    rk_call_free(call);
}

/* A get with the token and without fill_ms passes the token to the next waiter. */
static void release_token(struct rukun_client *client, struct rk_slice fields,
                          struct rk_slice body)
{
    struct rk_reply reply = {0};
    struct rk_request request;
    struct rk_api_error problem;
    struct rk_arena arena;
    rk_arena_init(&arena);
    if (rk_reply_from_msgpack(&reply, RK_OP_CACHE_GET, false, body, &arena) == RK_OK &&
        reply.fill_token.size != 0 &&
        rk_request_from_msgpack(&request, RK_OP_CACHE_GET, fields, &arena, &problem) ==
            RK_OK) {
        request.fill_ms = request.wait_ms = 0;
        request.fill_token = reply.fill_token;
        RK_SET(&request, FILL_TOKEN);
        struct rk_call *call = NULL;
        if (rk_call_new(&call, client, &request, 0, NULL) == RK_OK)
            rk_call_start_background(call, released, NULL);
    }
    rk_arena_fini(&arena);
}

void rk_fills_release(const struct rk_call *call)
{
    struct rk_buf request;
    if (request_pack(&request, call) == RK_OK)
        release_token(call->client, rk_buf_slice(&request), rk_buf_slice(&call->body));
    rk_buf_fini(&request);
}

void rk_fills_respond(struct rukun_client *client, uint64_t rpc_id, bool is_problem,
                      struct rk_slice body)
{
    rk_list_each_safe (at, &client->fills->abandoned) {
        struct abandoned_fill *fill = RK_CONTAINER(at, struct abandoned_fill, link);
        if (fill->rpc_id != rpc_id) continue;
        if (!is_problem) release_token(client, rk_buf_slice(&fill->request), body);
        forget(client, fill);
        return;
    }
}

void rk_fills_fini(struct rukun_client *client)
{
    while (client->fills->count > 0)
        forget(client, oldest(client));
}
