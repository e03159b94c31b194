/* by_id.c - which call an answer is for, over all links. */
#include "call/call.h"

#include "base/alloc.h"

enum { BY_ID_FIRST = 256 };

static bool by_id_grow(struct rukun_client *client)
{
    uint32_t size =
        client->calls->by_id_size == 0 ? BY_ID_FIRST : client->calls->by_id_size * 2;
    struct rk_call **table = rk_calloc(size, sizeof(struct rk_call *));
    uint64_t *left = rk_calloc(size, sizeof(*left));
    if (table == NULL || left == NULL) {
        rk_free(table);
        rk_free(left);
        return false;
    }
    for (uint32_t i = 0; i < client->calls->by_id_size; i++) {
        struct rk_call *call = client->calls->by_id[i];
        if (call != NULL) table[call->rpc_id & (size - 1)] = call;
        uint64_t id = client->calls->left[i];
        if (id != 0) left[id & (size - 1)] = id;
    }
    rk_free(client->calls->by_id);
    rk_free(client->calls->left);
    client->calls->by_id = table;
    client->calls->left = left;
    client->calls->by_id_size = size;
    return true;
}

/* Ids are ours to choose: one whose place is free is always near. */
bool rk_by_id_add(struct rukun_client *client, struct rk_call *call)
{
    if (client->calls->by_id_count * 2 >= client->calls->by_id_size && !by_id_grow(client))
        return false;
    if (client->calls->next_rpc_id < RK_RPC_FIRST)
        client->calls->next_rpc_id = RK_RPC_FIRST;
    while (client->calls->by_id[client->calls->next_rpc_id &
                                (client->calls->by_id_size - 1)] != NULL)
        client->calls->next_rpc_id++;
    call->rpc_id = client->calls->next_rpc_id++;
    client->calls->by_id[call->rpc_id & (client->calls->by_id_size - 1)] = call;
    client->calls->by_id_count++;
    return true;
}

struct rk_call *rk_by_id_find(const struct rukun_client *client, uint64_t id)
{
    if (client->calls->by_id_size == 0) return NULL;
    struct rk_call *call = client->calls->by_id[id & (client->calls->by_id_size - 1)];
    return call != NULL && call->rpc_id == id ? call : NULL;
}

bool rk_by_id_take_left(struct rukun_client *client, uint64_t id)
{
    if (id < RK_RPC_FIRST || client->calls->by_id_size == 0) return false;
    uint64_t *left = &client->calls->left[id & (client->calls->by_id_size - 1)];
    if (*left != id) return false;
    *left = 0;
    return true;
}

void rk_call_detach(struct rk_call *call)
{
    struct rukun_client *client = call->client;
    if (call->via == NULL) return;
    if (rk_by_id_find(client, call->rpc_id) == call) {
        client->calls->by_id[call->rpc_id & (client->calls->by_id_size - 1)] = NULL;
        client->calls->by_id_count--;
    }
    call->via->sent_count--;
    if (call->is_wait) call->via->wait_count--;
    call->via = NULL;
    rk_list_remove(&call->link);
}
