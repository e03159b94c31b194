/* http.h - the HTTP/1.x protocol: every operation as POST with JSON or msgpack, raw bytes
 * under /raw, and the node's documents under GET. Loop thread only. */
#ifndef RK_RUKUND_HTTP_H
#define RK_RUKUND_HTTP_H

#include "rukund/listener/listener.h"

extern const struct rk_protocol rk_http_protocol;
#endif
