/* rpc_message.h - the outer form of msgpack-rpc messages. */
#ifndef RK_RUKUND_RPC_MESSAGE_H
#define RK_RUKUND_RPC_MESSAGE_H

#include "api/encoding/pack.h"
#include "api/encoding/unpack.h"

enum rk_rpc_kind { RK_RPC_REQUEST = 0, RK_RPC_RESPONSE = 1, RK_RPC_NOTIFICATION = 2 };

struct rk_rpc_message {
    enum rk_rpc_kind kind;
    uint64_t id; /* of a request */
    struct rk_slice method;
    struct rk_slice params; /* the msgpack map of the one parameter; empty if none */
};

/* Takes one complete message apart; slices point into it. RK_EINVAL: neither
 * [0, id, method, [{...}]] nor [2, method, [{...}]]. */
RK_MUST_CHECK enum rk_status rk_rpc_message_parse(struct rk_rpc_message *out,
                                                  struct rk_slice bytes);

/* Adds one pair with a text value at the end of the map that begins at `at` and ends at
 * the end of out. */
void rk_rpc_map_add_text(struct rk_buf *out, size_t at, const char *name,
                         struct rk_slice text);
#endif
