/* Rights to fill a missing entry of a cache, by the connection that got them: when it ends
 * before the value came, another caller fills, and who waits for it does not wait for
 * somebody who is gone. If he lives all the same, what he found still counts. */
#include "rukund/rpc/rpc_internal.h"

#include "api/delivery_id.h"
#include "base/alloc.h"

enum { RIGHTS_MAX = 256 }; /* of one connection; older ones end by their time */

struct rpc_right {
    struct rk_list link; /* in connection->rights, once it was given */
    size_t cache_size, key_size, token_size;
    uint8_t token[RK_DELIVERY_ID_SIZE];
    uint8_t names[]; /* cache, key */
};

static void right_free(struct rpc_connection *connection, struct rpc_right *right)
{
    if (rk_list_is_linked(&right->link)) connection->right_count--;
    rk_list_remove(&right->link);
    rk_free(right);
}

static struct rpc_right *right_at(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rpc_right, link);
}

/* Who shows a right has used it, or gives it back. */
static void show(struct rpc_connection *connection, struct rk_slice token)
{
    rk_list_each_safe (link, &connection->rights) {
        struct rpc_right *right = right_at(link);
        if (rk_slice_is_equal(rk_slice_of(right->token, right->token_size), token))
            right_free(connection, right);
    }
}

void rk_rpc_right_ask(struct rpc_call *call, const struct rk_request *request)
{
    struct rk_slice cache = request->cache, key = request->key;
    if (RK_HAS(request, FILL_TOKEN)) show(call->connection, request->fill_token);
    if (request->op != RK_OP_CACHE_GET || request->is_bulk || request->fill_ms == 0) return;
    struct rpc_right *right = rk_calloc(1, sizeof(*right) + cache.size + key.size);
    if (right == NULL) return; /* it ends by its time */
    rk_list_init(&right->link);
    right->cache_size = cache.size;
    right->key_size = key.size;
    if (cache.size > 0) memcpy(right->names, cache.data, cache.size);
    if (key.size > 0) memcpy(right->names + cache.size, key.data, key.size);
    call->right = right;
}

void rk_rpc_right_done(struct rpc_call *call, const struct rk_reply *reply)
{
    struct rpc_connection *connection = call->connection;
    struct rpc_right *right = call->right;
    size_t size = reply != NULL ? reply->fill_token.size : 0;
    call->right = NULL;
    if (right == NULL) return;
    if (size == 0 || size > sizeof(right->token)) {
        rk_free(right);
        return;
    }
    memcpy(right->token, reply->fill_token.data, size);
    right->token_size = size;
    rk_list_push_back(&connection->rights, &right->link);
    if (++connection->right_count > RIGHTS_MAX)
        right_free(connection, right_at(connection->rights.next));
}

void rk_rpc_rights_end(struct rpc_connection *connection, bool is_told)
{
    rk_list_each_safe (link, &connection->rights) {
        struct rpc_right *right = right_at(link);
        struct rk_slice key =
            rk_slice_of(right->names + right->cache_size, right->key_size);
        struct rk_request request;
        rk_request_init(&request, RK_OP_CACHE_GET);
        request.forward = true;
        request.key = key;
        request.keys = (struct rk_strings){&key, 1};
        request.fill_token = rk_slice_of(right->token, right->token_size);
        RK_SET(&request, KEY);
        RK_SET(&request, KEYS);
        RK_SET(&request, FILL_TOKEN);
        request.cache = rk_slice_of(right->names, right->cache_size);
        if (right->cache_size > 0) RK_SET(&request, CACHE);
        if (is_told) rk_calls_tell(connection->rpc->services->calls, &request);
        right_free(connection, right);
    }
}
