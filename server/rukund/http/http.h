/* http.h - the HTTP door: every operation as POST with JSON or msgpack, raw bytes under
 * /raw, and the documents of the node under GET. On evhttp. Loop thread only. */
#ifndef RK_RUKUND_HTTP_H
#define RK_RUKUND_HTTP_H

#include "rukund/listener/listener.h"

struct rk_http;

extern const struct rk_protocol rk_http_protocol;

/* Passes on what a backup under way has ready; once a turn. */
void rk_http_backup_run(struct rk_http *http);
/* Gives clients with TLS what was answered, likewise; as the last of these. */
void rk_http_relays_run(struct rk_http *http);
/* Tells of events, likewise. */
void rk_http_events_run(struct rk_http *http);
/* Likewise the next piece of one of the large answers whose readers have taken all before
 * it; has_more: there is one for the next turn, which is to begin at once. */
void rk_http_answers_run(struct rk_http *http);
bool rk_http_has_more(const struct rk_http *http);
#endif
