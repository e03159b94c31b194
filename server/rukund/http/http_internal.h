/* http_internal.h - shared by the files of the HTTP protocol. */
#ifndef RK_RUKUND_HTTP_INTERNAL_H
#define RK_RUKUND_HTTP_INTERNAL_H

#include "rukund/http/http.h"
#include "rukund/http/media.h"
#include "rukund/http/parser.h"
#include "rukund/runtime/events.h"

enum { HTTP_ASKED_MAX = 24, HTTP_UNAUTHENTICATED_BODY_MAX = 64 << 10 };

struct rk_http {
    const struct rk_services *services;
    struct rk_list retries; /* struct http_request: conditional writes to serve again */
    struct rk_list answers; /* struct http_request: large responses that can continue */
    struct rk_list streams; /* struct http_stream: readers of /events */
    struct rk_list scans;   /* see rk_scans_join */
    struct rk_events events;
    struct http_request *backup; /* the reader of /snapshot, or NULL */
    bool is_backup_read;         /* its last piece is in the output buffer */
    bool is_backup_drained;      /* it is ready for the next piece */
    uint32_t linger_count;       /* connections in HTTP_LINGERING */
    struct rk_http_date date;
};

/* What stands behind the '?' of an address: decoded, each text ends with a NUL. */
struct http_parameters {
    struct rk_header *items;
    uint32_t count;
};

/* The current request of a connection, from its first byte to the end of its response. */
struct http_request {
    struct rk_http *http;
    struct http_connection *connection;
    struct rk_http_parser *parser;
    const char *path; /* without /v1, still percent-encoded */
    enum llhttp_method method;
    struct rk_media answer;
    struct rk_login login; /* if held, it is logged out when the response ends */
    bool is_body_allowed;  /* see rk_http_allow_body */

    struct http_parameters parameters;
    uint32_t asked_count;
    bool has_message_headers; /* Rukun-Header-<name> may stand there, too */
    bool has_lists;           /* parameters may come several times */
    bool has_conditions;      /* the write honors If-Match and If-None-Match */
    bool has_body_fields;     /* the call's fields are in its body */

    /* A write under conditions that apply does not know: how often it was begun, and the
     * entry's version that they were checked against. */
    uint32_t attempt;
    bool has_version;
    uint64_t version;

    bool has_begun;  /* the response headers are written */
    bool is_chunked; /* the response is */
    bool is_last;    /* the connection closes after the response */

    /* For a handler that responds later. The hooks may be NULL. */
    struct rk_list link; /* in http->retries or http->answers */
    void *context;
    void (*cancel)(struct http_request *in);  /* the connection closes first */
    void (*drained)(struct http_request *in); /* all output was sent */
    bool is_watched; /* the end of the client's input closes the connection */
    /* Sends the answer in its own form, or NULL for the operation's document. Problems do
     * not come here, but for RK_EVERSION, which may ask for another attempt. */
    void (*reply)(struct http_request *in, const struct rk_reply *reply);

    /* The rest is not zeroed between requests. */
    struct {
        const char *name;
        bool is_parameter;
    } asked[HTTP_ASKED_MAX]; /* headers and parameters that somebody has read */
    struct rk_call call;
};

enum http_state {
    HTTP_READING,
    HTTP_SERVING,   /* the response is not complete yet */
    HTTP_RESPONDED, /* the handler may still be using the request */
    /* From here on, input is discarded. */
    HTTP_CLOSING,   /* the last response is being sent */
    HTTP_LINGERING, /* it was sent, and the client is still sending */
    HTTP_CLOSED,    /* the listener is about to free the connection */
};

struct http_connection {
    struct rk_connection base; /* its login is that of `token` */
    enum http_state state;
    char *token;    /* the last valid one, or NULL; owned */
    size_t backlog; /* bytes of pipelined input that wait for the current response */
    bool is_new;    /* the timer is the one for the first byte */
    bool has_unread_input;
    size_t discarded_size;
    uint64_t linger_until_us;
    struct rk_buf response_headers; /* lines for the next rk_http_begin */
    struct rk_http_parser parser;
    struct http_request request;
};

/* A raw request becoming a call. */
struct http_raw {
    struct http_request *in;
    struct rk_request *request;
    bool is_refused; /* it was answered */
};

#define HTTP_MESSAGE_HEADER "Rukun-Header-"
enum { HTTP_MESSAGE_HEADER_SIZE = sizeof(HTTP_MESSAGE_HEADER) - 1 };

#define HTTP_SIZE_UNKNOWN UINT64_MAX

#define rk_http_each_header(header, in)                                                    \
    for (const struct rk_http_header *(header) = NULL;                                     \
         ((header) = rk_http_parser_next((in)->parser, header)) != NULL;)
#define rk_http_each_named(header, in, name)                                               \
    for (const struct rk_http_header *(header) = NULL;                                     \
         ((header) = rk_http_parser_find((in)->parser, name, header)) != NULL;)

/* The value of the first header with that name, or NULL. */
static inline const char *rk_http_header(const struct http_request *in, const char *name)
{
    const struct rk_http_header *header = rk_http_parser_find(in->parser, name, NULL);
    return header != NULL ? header->value : NULL;
}

static inline struct rk_slice rk_http_body(const struct http_request *in)
{
    return rk_buf_slice(&in->parser->body);
}

static inline struct rk_stream *rk_http_stream(const struct http_request *in)
{
    return &in->connection->base.stream;
}

/* http_connection.c. Neither frees the connection, so both are safe in any callback. */

/* The response is complete. Handlers call rk_http_end instead. */
void rk_http_finish(struct http_request *in);
/* Cancels the request and closes the connection without completing the response. */
void rk_http_abort(struct http_request *in, bool is_reset);

/* http_response.c. Add headers first, then call begin, write and end, or one of the
 * functions that do all three. type may be NULL. The body of a HEAD response is dropped. */
void rk_http_add_header(struct http_request *in, const char *name, const char *value);
void rk_http_add_number(struct http_request *in, const char *name, uint64_t number,
                        bool is_quoted);
/* The headers that every reply of a call carries. */
void rk_http_reply_headers(struct http_request *in, const struct rk_reply *reply);
void rk_http_begin(struct http_request *in, int code, const char *type, uint64_t size);
void rk_http_write(struct http_request *in, struct rk_slice bytes);
void rk_http_end(struct http_request *in);
void rk_http_send(struct http_request *in, int code, const char *type,
                  struct rk_slice body);
/* Sends a reply's document or problem in the encoding of in->answer. */
void rk_http_reply(struct http_request *in, const struct rk_reply *reply);
/* The same after rk_http_reply_headers. */
void rk_http_reply_body(struct http_request *in, const struct rk_reply *reply);
/* For a reply that has failed to convert to JSON. Responds to a consume without the
 * messages that cannot be converted, and fails their deliveries. False: nothing was sent,
 * because it is another operation or memory is short. */
bool rk_http_omit_unreadable(struct http_request *in, const struct rk_reply *reply);
/* See rk_protocol.reject. */
enum rk_status rk_http_reject(struct rk_listener *listener, struct rk_buf *out,
                              const struct rk_reply *problem);

/* Routes a complete request. It is called again after a login or version check. */
void rk_http_serve(struct http_request *in);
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

/* Reads the body of an operation and starts the call, perhaps later; or refuses it. */
void rk_http_read(struct http_request *in, enum rk_op op, enum rk_encoding encoding,
                  struct rk_slice body);
/* Starts the call; the request is decoded and checked but for what headers say. */
void rk_http_start(struct http_request *in, struct rk_request *request,
                   void (*reply)(struct http_request *in, const struct rk_reply *reply));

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
void rk_http_raw_start(struct http_raw *raw, void (*reply)(struct http_request *in,
                                                           const struct rk_reply *reply));
/* Sends a value in the form that the client prefers, if it has it, else as it is. */
void rk_http_raw_send(struct http_request *in, struct rk_value value);
/* The body. False: it is too large, and was refused. */
bool rk_http_raw_value(struct http_raw *raw, struct rk_value *out, const char *field);
/* /raw/cache: path is what follows. */
void rk_http_cache(struct http_raw *raw, const char *path);
/* Who asks, by what it calls itself; NULL if out of memory. */
struct rk_caller *rk_http_caller(const struct http_request *in);
/* Messages to be published get the trace context of their request. */
void rk_http_trace(struct http_request *in, struct rk_request *request);
/* The request's traceparent; NULL if it has no valid one. */
const char *rk_http_trace_parent(struct http_request *in);
/* The headers of a message, from and to those of HTTP; false: refused. */
bool rk_http_message_headers(struct http_raw *raw, struct rk_headers *out);
void rk_http_add_message_headers(struct http_request *in, struct rk_headers headers);

/* http_browser.c. False: the request came from another site's page and was rejected. */
bool rk_http_check_browser(struct http_request *in);
/* Whether the URL has the host and port of this node, or of a proxy in front of it. */
bool rk_http_is_own_origin(const struct http_request *in, const char *url);

/* http_login.c: who asks. False: the request is answered, or served again in a while. */
bool rk_http_login(struct http_request *in);
void rk_http_forget_token(struct http_connection *connection);
/* The caller of a page that responds to everybody. NULL: it has to log in, and did not. */
const struct rk_who *rk_http_viewer(const struct http_request *in);
/* Lifts the time limit for the first request if its headers carry a valid token. */
void rk_http_trust_early(struct http_request *in);
/* Raises the body limit for an authenticated client. Results as for rk_connection_login. */
enum rk_status rk_http_allow_body(struct http_request *in, struct rk_reply *problem);
/* Whether who asks has the right; refuses the request if not. */
bool rk_http_may(struct http_request *in, uint32_t right);

/* Each answers the request if the path is its own; false otherwise. */
bool rk_http_page(struct http_request *in);
bool rk_http_login_page(struct http_request *in);
bool rk_http_raw(struct http_request *in);
bool rk_http_backup(struct http_request *in);
bool rk_http_diagnosis(struct http_request *in);
bool rk_http_events(struct http_request *in);
bool rk_http_operation(struct http_request *in);

/* http_page.c: sends JSON text, as msgpack if the client prefers that. */
void rk_http_send_document(struct http_request *in, int code, struct rk_slice json);
/* Sends a large answer in pieces; false: there is no memory to begin it. */
bool rk_http_answer_start(struct http_request *in, const struct rk_reply *reply);

/* Once per iteration: the next piece of the backup, new events, and the next piece of one
 * large response. */
void rk_http_backup_run(struct rk_http *http);
void rk_http_events_run(struct rk_http *http);
void rk_http_answers_run(struct rk_http *http);
#endif
