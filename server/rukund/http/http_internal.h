/* http_internal.h - shared by the files of the HTTP door. */
#ifndef RK_RUKUND_HTTP_INTERNAL_H
#define RK_RUKUND_HTTP_INTERNAL_H

#include "base/list.h"
#include "rukund/auth/access.h"
#include "rukund/runtime/events.h"
#include "rukund/http/http.h"
#include "rukund/http/media.h"
#include "rukund/runtime/worker.h"

#include <event2/buffer.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <sys/queue.h>

struct bufferevent;
struct http_call;
struct http_relay;

struct rk_http {
    struct rk_worker *worker;
    struct rk_listener *listener;
    struct evhttp *server;
    struct evhttp_bound_socket *socket;
    struct rk_list calls;   /* struct http_call */
    struct rk_list retries; /* struct http_retry: writes on their way to their version */
    struct rk_list connections; /* struct http_connection */
    struct rk_map made;         /* likewise, by their `of` */
    struct rk_list unread;      /* struct http_unread: what clients send after the answer */
    uint32_t unread_count;
    struct http_backup *backup; /* that is being read; NULL: none */
    struct rk_list readings;    /* struct http_reading: large bodies */
    struct rk_list answers;     /* struct http_answer: large ones that can go on */
    struct rk_list all_answers;
    struct rk_list values; /* struct http_value: raw ones that are being converted */
    struct rk_events events;
    struct rk_list streams;  /* struct http_stream: who reads them */
    struct rk_list relays;   /* struct http_relay: connections with TLS */
    struct rk_list answered; /* likewise, those with something to pass on */
    struct rk_list logins;   /* struct http_login: requests that wait for theirs */
};

struct http_connection {
    struct rk_list link; /* in http->connections */
    struct rk_http *http;
    struct evhttp_connection *of;
    struct rk_map_node node;     /* in http->made, by */
    uintptr_t number;            /* that of `of` */
    struct http_relay *relay;    /* with TLS; NULL: plain text */
    struct bufferevent *buffer;  /* until evhttp has made the connection of it */
    struct event *first;         /* tells of the first byte, where it may be TLS; or NULL */
    struct rk_stranger stranger; /* until it has shown who it is */
    struct rk_login login;       /* of the last token that it showed: */
    char *token;                 /* NULL: none, or it is good no more; owned */
    struct rk_caller *client;    /* by the User-Agent of its first call; NULL before */
    bool is_trusted;             /* it showed a token that is good */
    struct rk_doubt doubt;       /* about a token that came with a body, which waits: */
    char doubted[RK_ACCESS_TOKEN_MAX + 1];
    struct rk_account account;
    uint64_t in_size;    /* of what came since its last whole request */
    uint64_t piece_size; /* the largest in its output */
    bool is_refused;     /* it closes after an answer for which the request was not read */
    void (*closed)(struct evhttp_connection *of, void *context); /* or NULL */
    void *closed_context;
};

/* A call that came in by HTTP. */
struct http_call {
    struct rk_call call;
    struct rk_login login;
    struct rk_list link; /* in http->calls */
    struct rk_http *http;
    struct evhttp_request *request;
    struct event *closed; /* tells that the client left during a wait, or NULL */
    struct rk_media answer;
    uint32_t attempt; /* as the request's */
    /* Sends the answer in its own form, or NULL for the operation's document. Problems do
     * not come here, but for RK_EVERSION, which may ask for another attempt. */
    void (*reply)(struct http_call *call, const struct rk_reply *reply);
};

enum { HTTP_ASKED_MAX = 24 };

/* What stands behind the '?' of an address: decoded, each text ends with a NUL. */
struct http_parameters {
    struct rk_header *items;
    uint32_t count;
};

/* A request on its way to becoming a call or an answer. */
struct http_request {
    struct rk_http *http;
    struct evhttp_request *request;
    const char *path; /* without /v1, still percent-encoded */
    enum evhttp_cmd_type method;
    struct rk_media answer;
    struct rk_login login;
    bool is_sure, is_certain; /* of the login: see rk_access_login and refuse */

    struct http_parameters parameters;
    struct {
        const char *name;
        bool is_parameter;
    } asked[HTTP_ASKED_MAX]; /* headers and parameters that somebody has read */
    uint32_t asked_count;
    bool has_message_headers; /* Rukun-Header-<name> may stand there, too */
    bool has_lists;           /* parameters may come several times */
    bool has_body_fields;     /* the call's fields are in its body */

    /* A write under conditions that apply does not know: how often it was begun, and the
     * entry's version that they were checked against. */
    uint32_t attempt;
    bool has_version;
    uint64_t version;
};

/* A raw request becoming a call. */
struct http_raw {
    struct http_request *in;
    struct rk_request *request;
    bool is_refused; /* it was answered */
};

#define HTTP_MESSAGE_HEADER "Rukun-Header-"
enum { HTTP_MESSAGE_HEADER_SIZE = sizeof(HTTP_MESSAGE_HEADER) - 1 };

const char *rk_http_header(struct evhttp_request *request, const char *name);
size_t rk_http_body_size(struct evhttp_request *request);
/* Its first bytes in one piece, which takes a copy. */
struct rk_slice rk_http_body(struct evhttp_request *request, size_t most);
/* Sends status, type and body; other headers were added before. */
void rk_http_send(struct evhttp_request *request, int code, const char *type,
                  struct rk_slice body);
/* Sends a reply's document or problem, in the encoding of media. */
void rk_http_reply(struct rk_http *http, struct evhttp_request *request,
                   const struct rk_media *media, const struct rk_reply *reply);
/* Sends a problem document; arguments as rk_reply_problem. */
__attribute__((format(printf, 4, 5))) void rk_http_problem(struct http_request *in,
                                                           enum rk_status status,
                                                           const char *field,
                                                           const char *format, ...);
/* Counts a request that becomes no call. */
void rk_http_refused(const struct http_request *in);
/* Whether the method is one of those allowed: "GET, HEAD". If not, the request is answered:
 * OPTIONS with the list, others are refused with it. */
bool rk_http_allow(struct http_request *in, const char *allow);
/* Whether the body is as its type says; refuses one that is compressed. */
bool rk_http_is_plain(struct http_request *in);
/* Serves a request again whose conditions were checked against a version. */
void rk_http_again(struct http_request *in);
/* The headers that every reply of a call carries. */
void rk_http_reply_headers(struct rk_http *http, struct evhttp_request *request,
                           const struct rk_reply *reply);

/* Reads the body of an operation and starts the call, perhaps later; or refuses it.
 * body: its first RK_CONVERT_LEAST bytes. */
void rk_http_read(struct http_request *in, enum rk_op op, enum rk_encoding encoding,
                  struct rk_slice body);
void rk_http_readings_drop(struct rk_http *http);
/* Starts the call; the request is decoded and checked but for what headers say. */
void rk_http_start(struct http_request *in, struct rk_request *request,
                   void (*reply)(struct http_call *call, const struct rk_reply *reply));

/* Percent-decodes into the arena, with a NUL behind; false: badly escaped, or no memory. */
bool rk_http_decode(struct rk_arena *arena, struct rk_slice *out, struct rk_slice text,
                    bool is_query);
/* Takes name=value&name=value apart. false as above. */
bool rk_http_parameters(struct rk_arena *arena, struct http_parameters *out,
                        const char *text);
/* The value of a parameter (NULL: the route takes none) or else of a header; NULL if
 * neither was given. */
const char *rk_http_field(struct http_request *in, const char *parameter,
                          const char *header);
/* After the last rk_http_field: refuses and returns false where something was given that
 * nobody has read, or twice. */
bool rk_http_fields_check(struct http_request *in);

/* Of raw requests; false: not given, or refused. */
bool rk_http_raw_number(struct http_raw *raw, uint64_t *out, const char *parameter,
                        const char *header);
bool rk_http_raw_text(struct http_raw *raw, struct rk_slice *out, const char *parameter,
                      const char *header);
/* Checks the request, unless it was refused, and starts the call. */
void rk_http_raw_start(struct http_raw *raw,
                       void (*reply)(struct http_call *call, const struct rk_reply *reply));
/* Sends a value in the form that the client prefers, if it has it, else as it is. */
void rk_http_raw_send(struct http_call *call, struct rk_value value);
void rk_http_values_drop(struct rk_http *http);
/* The body. False: it is too large, and was refused. */
bool rk_http_raw_value(struct http_raw *raw, struct rk_value *out, const char *field);
void rk_http_add_number(struct evhttp_request *request, const char *name, uint64_t number,
                        bool is_quoted);
/* /raw/cache: path is what follows. */
void rk_http_cache(struct http_raw *raw, const char *path);
void rk_http_cache_free(struct rk_http *http);
/* Who asks, by what it calls itself; NULL without memory for its connection. */
struct rk_caller *rk_http_caller(const struct http_request *in);
/* Messages to be published get the trace context of their request. */
void rk_http_trace(struct http_request *in, struct rk_request *request);
/* The request's traceparent; NULL if it has no valid one. */
const char *rk_http_trace_parent(struct http_request *in);
/* The headers of a message, from and to those of HTTP; false: refused. */
bool rk_http_message_headers(struct http_raw *raw, struct rk_headers *out);
void rk_http_add_message_headers(struct evhttp_request *request, struct rk_headers headers);

/* http_browser.c. False: the request came from another site's page and was rejected. */
bool rk_http_check_browser(struct http_request *in);
/* Whether the URL has the host and port of this node, or of a proxy in front of it. */
bool rk_http_is_own_origin(const struct http_request *in, const char *url);

/* http_login.c: who asks. False: the request is answered, or served again in a while. */
bool rk_http_login(struct http_request *in);
/* The connection of a request; NULL without memory for it. */
struct http_connection *rk_http_connection(const struct http_request *in);
void rk_http_forget_token(struct http_connection *connection);
/* Its client's socket. */
/* Whoever asks has to log in, and did not: for pages that answer everybody. */
bool rk_http_is_stranger(const struct http_request *in);
int rk_http_fd(const struct http_request *in);
/* The client's end, where it speaks TLS; or NULL. */
const struct rk_stream *rk_http_client(const struct http_connection *connection);
void rk_http_relay_leave(struct http_connection *connection); /* it ends */
/* What its client sends is passed on again, if it speaks TLS. */
void rk_http_relay_resume(const struct http_connection *connection);
/* http_buffers.c: once evhttp has made the connection; for each whole request; at its end.
 */
void rk_http_buffers_watch(struct http_connection *connection);
void rk_http_buffers_heard(struct http_connection *connection);
void rk_http_buffers_leave(struct http_connection *connection);
/* Until it shows a good token a connection gets little room. */
void rk_http_watch_stranger(struct http_connection *connection, struct bufferevent *buffer);
/* A body was larger than evhttp takes of this connection. False: of anybody; true: who has
 * logged in may send it, as the reply says. */
bool rk_http_refuse_body(struct http_connection *connection, struct rk_reply *reply);
/* It said something whole, good or not. */
void rk_http_heard(const struct http_request *in);
void rk_http_login_free(struct rk_http *http);
/* Whether who asks has the right; refuses the request if not. */
bool rk_http_may(struct http_request *in, uint32_t right);

/* Each answers the request if the path is its own; false otherwise. */
bool rk_http_page(struct http_request *in);
bool rk_http_login_page(struct http_request *in);
bool rk_http_raw(struct http_request *in);
bool rk_http_backup(struct http_request *in);
bool rk_http_events(struct http_request *in);
bool rk_http_operation(struct http_request *in);

void rk_http_backup_free(struct rk_http *http);
void rk_http_events_free(struct rk_http *http);
/* Sends a large answer in pieces; false: there is no memory to begin it. */
bool rk_http_answer_start(struct rk_http *http, struct evhttp_request *request,
                          const struct rk_media *media, const struct rk_reply *reply);
void rk_http_answers_free(struct rk_http *http);
/* Ends a connection that said nothing whole in time. */
void rk_http_late(struct rk_stranger *stranger);
/* Makes a connection's bufferevent. */
struct bufferevent *rk_http_bufferevent(struct event_base *base, void *http);
/* Makes problem documents of evhttp's own error pages. */
void rk_http_watch_pages(struct http_connection *connection, struct evbuffer *output);
/* Calls back when the connection ends, whoever ends it; NULL: no more. */
void rk_http_on_close(struct rk_http *http, struct evhttp_connection *of,
                      void (*closed)(struct evhttp_connection *of, void *context),
                      void *context);
/* An event that calls back when the client may have left while its request is parked. The
 * callback must ask rk_http_has_left, which keeps watching if not. NULL: out of memory. */
struct event *rk_http_watch_client(struct rk_http *http, struct evhttp_request *request,
                                   event_callback_fn callback, void *context);
bool rk_http_has_left(struct event *watch, short what);
/* Where TLS is spoken: waits for the first byte, which tells. May close the connection. */
void rk_http_expect(struct http_connection *connection);
void rk_http_relays_free(struct rk_http *http);
/* After evhttp is gone. */
void rk_http_connections_free(struct rk_http *http);
#endif
