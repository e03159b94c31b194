/* services.h - what a protocol uses to serve requests.
 *
 * The top level owns these objects, and they outlive all connections. Nothing here leads
 * to a listener, a protocol or the peers. Loop thread only. */
#ifndef RK_RUKUND_SERVICES_H
#define RK_RUKUND_SERVICES_H

#include "broker/broker.h"
#include "rukund/auth/access.h"
#include "rukund/engine/engine.h"
#include "rukund/metrics/metrics.h"
#include "rukund/net/answers.h"
#include "rukund/runtime/calls.h"
#include "rukund/runtime/defrag.h"
#include "rukund/runtime/documents.h"
#include "rukund/runtime/pressure.h"

struct rk_services {
    const struct rk_config *config;
    struct rk_log *log;
    struct rk_metrics *metrics;
    struct rk_random *random;

    struct rk_reactor *reactor;
    struct rk_streams *streams;
    struct rk_buffers *buffers;     /* the memory limit for client connections */
    struct rk_answers_all *answers; /* large responses that wait for their readers */
    struct rk_converter *converter;

    struct rk_host *host;
    struct rk_engine *engine;
    struct rk_broker *broker; /* every request reaches the engine through it */
    struct rk_access *access;
    struct rk_calls *calls;
    const struct rk_defrag *defrag;
    struct rk_documents *documents;
    const struct rk_pressure *pressure;

    /* Scratch memory: reset it before use, and keep nothing in it across events. */
    struct rk_arena *arena;       /* for the request being decoded */
    struct rk_arena *reply_arena; /* for the response being encoded */
    struct rk_buf *reply_buf;
    struct rk_buf *scratch; /* for the document being rendered */
};
#endif
