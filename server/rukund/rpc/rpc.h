/* rpc.h - the msgpack-rpc door: pipelined calls, answered in any order.
 * docs/reference/rpc-protocol.md describes it. Loop thread only. */
#ifndef RK_RUKUND_RPC_H
#define RK_RUKUND_RPC_H

#include "rukund/listener/listener.h"

extern const struct rk_protocol rk_rpc_protocol;
#endif
