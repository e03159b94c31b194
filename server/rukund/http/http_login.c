/* Who asks: by the header Authorization, or by the cookie that the page /ui gets for a
 * token. A cookie goes along with whatever a browser sends, so what comes by one must come
 * from the page itself. */
#include "rukund/http/http_internal.h"

#include "api/encoding/unpack.h"
#include "base/alloc.h"
#include "base/token.h"
#include "rukund/http/http_head.h"

#include <event2/bufferevent.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <strings.h>

enum { COOKIE_NAME_MAX = 24 };

/* A request whose token this node may only not have heard of yet. */
struct http_login {
    struct rk_doubt doubt;
    struct rk_list link; /* in http->logins */
    struct http_request in;
};

static void login_free(struct http_login *login)
{
    rk_list_remove(&login->doubt.link);
    rk_list_remove(&login->link);
    rk_free(login);
}

static void on_settled(struct rk_doubt *doubt)
{
    struct http_login *login = RK_CONTAINER(doubt, struct http_login, doubt);
    struct http_request in = login->in;
    in.is_certain = doubt->is_answered;
    login_free(login);
    rk_http_again(&in);
}

/* NULL: no TLS. */
static const struct rk_stream *client_of(const struct http_request *in)
{
    if (in->http->worker->listeners->secure.tls == NULL) return NULL;
    const struct http_connection *connection = rk_http_connection(in);
    return connection != NULL ? rk_http_client(connection) : NULL;
}

int rk_http_fd(const struct http_request *in)
{
    const struct rk_stream *client = client_of(in);
    if (client != NULL) return client->fd;
    return bufferevent_getfd(
        evhttp_connection_get_bufferevent(evhttp_request_get_connection(in->request)));
}

static bool wait(struct http_request *in)
{
    struct http_login *login = rk_calloc(1, sizeof(*login));
    if (login == NULL) return false;
    login->in = (struct http_request){.http = in->http,
                                      .request = in->request,
                                      .answer = rk_media_json,
                                      .attempt = in->attempt,
                                      .has_version = in->has_version,
                                      .version = in->version,
                                      .is_sure = true};
    login->doubt.settled = on_settled;
    login->doubt.fd = rk_http_fd(in);
    rk_list_push_back(&in->http->logins, &login->link);
    rk_access_doubt(in->http->worker->access, &login->doubt);
    return true;
}

void rk_http_login_free(struct rk_http *http)
{
    rk_list_each_safe (link, &http->logins)
        login_free(RK_CONTAINER(link, struct http_login, link));
}

static void refuse(struct http_request *in, const struct rk_reply *reply)
{
    rk_http_refused(in);
    rk_http_reply(in->http, in->request, &in->answer, reply);
}

/* --- one token for many requests: it is looked up at the first ----------------------- */

void rk_http_forget_token(struct http_connection *connection)
{
    rk_access_logout(&connection->login);
    if (connection->token != NULL)
        OPENSSL_cleanse(connection->token, strlen(connection->token));
    rk_free(connection->token);
    connection->token = NULL;
}

static void on_token_ended(struct rk_login *login)
{
    struct http_connection *connection = RK_CONTAINER(login, struct http_connection, login);
    connection->is_trusted = false;
    rk_http_forget_token(connection);
}

static bool is_remembered(struct http_request *in, struct rk_slice token)
{
    const struct http_connection *connection = rk_http_connection(in);
    if (connection == NULL || connection->token == NULL ||
        strlen(connection->token) != token.size ||
        CRYPTO_memcmp(connection->token, token.data, token.size) != 0)
        return false;
    in->login = (struct rk_login){
        .who = connection->login.who, .secret = connection->login.secret, .fd = -1};
    return true;
}

static void remember(struct http_request *in, struct rk_slice token)
{
    struct http_connection *connection = rk_http_connection(in);
    if (connection == NULL || memchr(token.data, '\0', token.size) != NULL) return;
    rk_http_forget_token(connection);
    connection->token = rk_calloc(token.size + 1, 1);
    if (connection->token == NULL) return;
    memcpy(connection->token, token.data, token.size);
    connection->login = in->login;
    rk_access_hold(&connection->login, on_token_ended);
}

/* It is no stranger any more. */
static void welcome(const struct http_request *in)
{
    struct rk_worker *worker = in->http->worker;
    if (rk_access_is_open(worker->access) || !in->login.who->is_known) return;
    struct http_connection *connection = rk_http_connection(in);
    if (connection != NULL)
        rk_strangers_leave(&worker->listeners->strangers, &connection->stranger);
}

void rk_http_heard(const struct http_request *in)
{
    if (rk_access_is_open(in->http->worker->access)) return;
    struct http_connection *connection = rk_http_connection(in);
    if (connection == NULL) return;
    rk_list_remove(&connection->stranger.link);
    rk_list_remove(&connection->doubt.link); /* it is all there, and logs in as any other */
}

static bool log_in(struct http_request *in, struct rk_slice token)
{
    struct rk_access *access = in->http->worker->access;
    struct rk_reply reply;
    if (token.size > 0 && is_remembered(in, token)) return true;
    const struct rk_stream *client = token.size == 0 ? client_of(in) : NULL;
    enum rk_status status =
        client != NULL && client->tls != NULL
            ? rk_access_login_tls(access, &in->login, client->tls, in->is_sure)
            : rk_access_login(access, &in->login, token, in->is_sure);
    if (status == RK_OK && token.size > 0) remember(in, token);
    if (status == RK_OK) welcome(in);
    if (status == RK_OK) return true;
    if (status == RK_EBUSY && wait(in)) return false;
    rk_access_refuse(access, rk_http_fd(in), in->is_certain, &reply);
    refuse(in, &reply);
    return false;
}

bool rk_http_may(struct http_request *in, uint32_t right)
{
    struct rk_reply reply;
    if (rk_access_allows_right(&in->login, right, &reply)) return true;
    refuse(in, &reply);
    return false;
}

/* --- the cookie ---------------------------------------------------------------------- */

/* Browsers give all ports of a host one jar: each cluster has a name of its own. */
static void cookie_name(const struct rk_http *http, char out[COOKIE_NAME_MAX])
{
    uint64_t history = rk_host_history(http->worker->host);
    (void)snprintf(out, COOKIE_NAME_MAX, "rukun-%08" PRIx32,
                   (uint32_t)(history ^ history >> 32));
}

static struct rk_slice cookie_in(const struct rk_http *http, struct rk_slice cookies)
{
    char name[COOKIE_NAME_MAX];
    cookie_name(http, name);
    return rk_cookie_find(cookies, name);
}

static struct rk_slice cookie_of(const struct http_request *in)
{
    const char *cookies = rk_http_header(in->request, "Cookie");
    return cookies != NULL ? cookie_in(in->http, rk_slice_of_string(cookies))
                           : RK_SLICE_EMPTY;
}

/* No page of another origin can send these headers as it likes. */
static bool is_from_page(const struct http_request *in)
{
    const char *site = rk_http_header(in->request, "Sec-Fetch-Site");
    const char *origin = rk_http_header(in->request, "Origin");
    bool is_read = in->method == EVHTTP_REQ_GET || in->method == EVHTTP_REQ_HEAD;
    if (site != NULL)
        return strcmp(site, "same-origin") == 0 || (is_read && strcmp(site, "none") == 0);
    if (origin != NULL) return rk_http_is_own_origin(in, origin);
    /* A GET there takes a message. */
    return is_read && strncmp(in->path, "/raw/queue/", 11) != 0;
}

static bool check_page(struct http_request *in)
{
    if (is_from_page(in)) return true;
    rk_http_problem(in, RK_EDENIED, "Origin",
                    "the login cookie is valid only for the web UI; other clients must "
                    "send Authorization: Bearer TOKEN");
    return false;
}

bool rk_http_login(struct http_request *in)
{
    const char *header = rk_http_header(in->request, "Authorization");
    struct rk_slice token = RK_SLICE_EMPTY;
    if (header != NULL) token = rk_bearer_of(rk_slice_of_string(header));
    if (token.size == 0) {
        token = cookie_of(in);
        if (token.size > 0 && !check_page(in)) return false;
    }
    /* Whoever has no right learns nothing, not even what there is. */
    return log_in(in, token) && rk_http_may(in, RK_OP_CLUSTER_INFO);
}

bool rk_http_is_stranger(const struct http_request *in)
{
    struct rk_access *access = in->http->worker->access;
    const char *header = rk_http_header(in->request, "Authorization");
    struct rk_login login;
    if (rk_access_is_open(access)) return false;
    struct rk_slice token = cookie_of(in);
    if (header != NULL) token = rk_bearer_of(rk_slice_of_string(header));
    return rk_access_login(access, &login, token, true) != RK_OK || !login.who->is_known;
}

/* --- /ui/login, /ui/logout ----------------------------------------------------------- */

static bool is_encrypted(const struct http_request *in)
{
    const char *scheme = rk_http_header(in->request, "X-Forwarded-Proto");
    if (client_of(in) != NULL) return true;
    return scheme != NULL && strcasecmp(scheme, "https") == 0;
}

static void set_cookie(struct http_request *in, struct rk_slice token)
{
    char name[COOKIE_NAME_MAX], text[COOKIE_NAME_MAX + RK_ACCESS_TOKEN_MAX + 80];
    cookie_name(in->http, name);
    (void)snprintf(text, sizeof(text), "%s=%.*s; Path=/; HttpOnly; SameSite=Strict%s%s",
                   name, (int)token.size, (const char *)token.data,
                   is_encrypted(in) ? "; Secure" : "",
                   token.size == 0 ? "; Max-Age=0" : "");
    (void)evhttp_add_header(evhttp_request_get_output_headers(in->request), "Set-Cookie",
                            text);
}

/* What a cookie can hold. */
static bool is_plain(struct rk_slice token)
{
    for (size_t i = 0; i < token.size; i++)
        if (token.data[i] <= ' ' || token.data[i] > '~' ||
            strchr("\",;\\", token.data[i]) != NULL)
            return false;
    return token.size > 0 && token.size <= RK_ACCESS_TOKEN_MAX;
}

/* {"token": "..."}; false: it is refused. */
static bool read_token(struct http_request *in, struct rk_slice *out)
{
    struct rk_value json = {rk_http_body(in->request, RK_ANSWERS_SMALL), RK_ENCODING_JSON},
                    packed;
    struct rk_arena *arena = &in->http->worker->arena;
    msgpack_unpacked body = {0};
    rk_arena_reset(arena);
    bool has_token = rk_value_check(json, &(struct rk_api_error){RK_OK, "", ""}) == RK_OK &&
                     rk_value_convert(&packed, json, RK_ENCODING_MSGPACK, arena) == RK_OK &&
                     rk_unpack(&body, packed.bytes) == RK_OK &&
                     rk_unpack_text(out, rk_unpack_find(&body.data, "token"));
    msgpack_unpacked_destroy(&body);
    if (has_token) {
        *out = rk_token_trim(*out);
        if (is_plain(*out)) return true;
    }
    rk_http_problem(in, RK_EINVAL, "token",
                    "the login request needs the body {\"token\": \"NAME.SECRET\"}");
    return false;
}

/* Who is logged in, and whether anybody has to be. */
static void send_who(struct http_request *in)
{
    struct rk_buf *text = &in->http->worker->scratch;
    const struct rk_who *who = in->login.who;
    rk_buf_reset(text);
    rk_buf_printf(text, "{\"ok\":%s,\"token\":", who->is_known ? "true" : "false");
    rk_json_text(text, who->name);
    rk_buf_append_string(text, ",\"role\":");
    rk_json_text(text, who->role);
    rk_buf_append_string(text, "}");
    rk_http_send(in->request, 200, rk_media_json.type, rk_buf_slice(text));
}

bool rk_http_login_page(struct http_request *in)
{
    struct rk_slice token = RK_SLICE_EMPTY;
    bool is_logout = strcmp(in->path, "/ui/logout") == 0;
    if (!is_logout && strcmp(in->path, "/ui/login") != 0) return false;
    if (!rk_http_allow(in, is_logout ? "POST" : "GET, HEAD, POST") || !check_page(in))
        return true;
    if (in->method == EVHTTP_REQ_POST && !is_logout && !read_token(in, &token)) return true;
    if (in->method != EVHTTP_REQ_POST) token = cookie_of(in);
    if (!log_in(in, token)) return true;
    if (in->method == EVHTTP_REQ_POST) set_cookie(in, token);
    send_who(in);
    return true;
}

/* --- who has not logged in ----------------------------------------------------------- */

enum { STRANGER_BODY_MAX = 64 << 10 };

static bool is_good(const struct http_connection *connection, struct rk_slice token)
{
    struct rk_access *access = connection->http->worker->access;
    const struct rk_stream *client = token.size == 0 ? rk_http_client(connection) : NULL;
    struct rk_login login;
    enum rk_status status = client != NULL && client->tls != NULL
                                ? rk_access_login_tls(access, &login, client->tls, true)
                                : rk_access_login(access, &login, token, true);
    return status == RK_OK && login.who->is_known;
}

static void set_room(struct http_connection *connection, bool is_trusted)
{
    struct rk_worker *worker = connection->http->worker;
    connection->is_trusted = is_trusted;
    if (is_trusted)
        rk_strangers_leave(&worker->listeners->strangers, &connection->stranger);
    evhttp_connection_set_max_body_size(
        connection->of, is_trusted ? (ev_ssize_t)worker->config->max_body_bytes
                                   : (ev_ssize_t)STRANGER_BODY_MAX);
}

static void on_body_settled(struct rk_doubt *doubt)
{
    struct http_connection *connection = RK_CONTAINER(doubt, struct http_connection, doubt);
    struct rk_slice token = rk_slice_of_string(connection->doubted);
    set_room(connection, is_good(connection, token));
    OPENSSL_cleanse(connection->doubted, sizeof(connection->doubted));
    (void)bufferevent_enable(evhttp_connection_get_bufferevent(connection->of), EV_READ);
}

/* The node may only not have heard of the token yet: what follows is read when it has
 * asked. Whoever tries tokens waits here as he does elsewhere. */
static void doubt_body(struct http_connection *connection, struct rk_slice token)
{
    struct bufferevent *buffer = evhttp_connection_get_bufferevent(connection->of);
    const struct rk_stream *client = rk_http_client(connection);
    if (token.size >= sizeof(connection->doubted)) return;
    memcpy(connection->doubted, token.data, token.size);
    connection->doubted[token.size] = '\0';
    connection->doubt =
        (struct rk_doubt){.settled = on_body_settled,
                          .fd = client != NULL ? client->fd : bufferevent_getfd(buffer)};
    evhttp_connection_set_max_body_size(
        connection->of, (ev_ssize_t)connection->http->worker->config->max_body_bytes);
    (void)bufferevent_disable(buffer, EV_READ);
    rk_access_doubt(connection->http->worker->access, &connection->doubt);
}

bool rk_http_refuse_body(struct http_connection *connection, struct rk_reply *reply)
{
    struct rk_access *access = connection->http->worker->access;
    if (connection->is_trusted || rk_access_is_open(access)) return false;
    if (connection->doubt.settled != NULL)
        rk_access_refuse(access, connection->doubt.fd, connection->doubt.is_answered,
                         reply);
    else
        rk_reply_problem(reply, RK_OP_NONE, RK_EAUTH, NULL,
                         "authentication required for a body larger than %d bytes: send "
                         "the header Authorization: Bearer TOKEN",
                         (int)STRANGER_BODY_MAX);
    return true;
}

/* A body is read before anybody here is asked; who shows no token that is good gets little
 * room for it. */
static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info,
                     void *context)
{
    struct http_connection *connection = context;
    struct rk_worker *worker = connection->http->worker;
    if (info->n_added == 0 || connection->of == NULL || connection->is_trusted ||
        rk_list_is_linked(&connection->doubt.link))
        return;
    struct evbuffer_ptr end = evbuffer_search(input, "\r\n\r\n", 4, NULL);
    if (end.pos < 0 || (uint64_t)end.pos > worker->config->max_header_bytes) return;
    uint8_t *head = rk_malloc((size_t)end.pos + 1);
    if (head == NULL || evbuffer_copyout(input, head, (size_t)end.pos) < 0) {
        rk_free(head);
        return;
    }
    struct rk_slice text = rk_slice_of(head, (size_t)end.pos);
    struct rk_slice token = rk_bearer_of(rk_head_find(text, "authorization:"));
    if (token.size == 0) token = cookie_in(connection->http, rk_head_find(text, "cookie:"));
    bool is_trusted = is_good(connection, token);
    set_room(connection, is_trusted);
    connection->doubt.settled = NULL;
    if (!is_trusted && token.size > 0) doubt_body(connection, token);
    OPENSSL_cleanse(head, (size_t)end.pos);
    rk_free(head);
}

void rk_http_watch_stranger(struct http_connection *connection, struct bufferevent *buffer)
{
    if (!rk_access_is_open(connection->http->worker->access))
        (void)evbuffer_add_cb(bufferevent_get_input(buffer), on_input, connection);
}
