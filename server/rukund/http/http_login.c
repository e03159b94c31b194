/* Who asks: by the header Authorization, or by the cookie that the page /ui gets for a
 * token. A cookie goes along with whatever a browser sends, so what comes by one must come
 * from the page itself. */
#include "rukund/http/http_internal.h"

#include "api/encoding/unpack.h"
#include "base/alloc.h"
#include "rukund/http/credentials.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <strings.h>

enum { COOKIE_NAME_MAX = 24 };

static void refuse(struct http_request *in, const struct rk_reply *reply)
{
    rk_http_refused(in);
    rk_http_reply(in, reply);
}

/* --- one token for many requests: it is looked up at the first ----------------------- */

void rk_http_forget_token(struct http_connection *connection)
{
    rk_access_logout(&connection->base.login);
    if (connection->token != NULL)
        OPENSSL_cleanse(connection->token, strlen(connection->token));
    rk_free(connection->token);
    connection->token = NULL;
}

static void on_token_ended(struct rk_login *login)
{
    rk_http_forget_token(RK_CONTAINER(login, struct http_connection, base.login));
}

static bool is_remembered(struct http_request *in, struct rk_slice token)
{
    const struct http_connection *connection = in->connection;
    if (connection->token == NULL || strlen(connection->token) != token.size ||
        CRYPTO_memcmp(connection->token, token.data, token.size) != 0)
        return false;
    in->login = (struct rk_login){.who = connection->base.login.who,
                                  .secret = connection->base.login.secret,
                                  .fd = connection->base.stream.fd};
    return true;
}

static void remember(struct http_request *in, struct rk_slice token)
{
    struct http_connection *connection = in->connection;
    if (memchr(token.data, '\0', token.size) != NULL) return;
    rk_http_forget_token(connection);
    connection->token = rk_calloc(token.size + 1, 1);
    if (connection->token == NULL) return;
    memcpy(connection->token, token.data, token.size);
    connection->base.login = in->login;
    rk_access_hold(&connection->base.login, on_token_ended);
}

/* RK_EBUSY: the listener reports when to try again. Other errors fill *problem. */
static enum rk_status authenticate(struct http_request *in, struct rk_slice token,
                                   struct rk_reply *problem)
{
    struct rk_connection *base = &in->connection->base;
    if (token.size > 0 && is_remembered(in, token)) return RK_OK;
    enum rk_status status = rk_connection_login(base, &in->login, token, problem);
    if (status != RK_OK) return status;
    if (token.size > 0) remember(in, token);
    if (in->login.who->is_known) rk_connection_trust(base);
    return RK_OK;
}

static bool log_in(struct http_request *in, struct rk_slice token)
{
    struct rk_reply problem;
    enum rk_status status = authenticate(in, token, &problem);
    if (status != RK_OK && status != RK_EBUSY) refuse(in, &problem);
    return status == RK_OK;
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
    uint64_t history = rk_host_history(http->services->host);
    (void)snprintf(out, COOKIE_NAME_MAX, "rukun-%08" PRIx32,
                   (uint32_t)(history ^ history >> 32));
}

static struct rk_slice cookie_of(const struct http_request *in)
{
    const char *cookies = rk_http_header(in, "Cookie");
    char name[COOKIE_NAME_MAX];
    if (cookies == NULL) return RK_SLICE_EMPTY;
    cookie_name(in->http, name);
    return rk_cookie_find(rk_slice_of_string(cookies), name);
}

static struct rk_slice bearer_of(const struct http_request *in)
{
    const char *header = rk_http_header(in, "Authorization");
    return header != NULL ? rk_bearer_of(rk_slice_of_string(header)) : RK_SLICE_EMPTY;
}

/* No page of another origin can send these headers as it likes. */
static bool is_from_page(const struct http_request *in)
{
    const char *site = rk_http_header(in, "Sec-Fetch-Site");
    const char *origin = rk_http_header(in, "Origin");
    bool is_read = in->method == HTTP_GET || in->method == HTTP_HEAD;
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
    struct rk_slice token = bearer_of(in);
    if (token.size == 0) {
        token = cookie_of(in);
        if (token.size > 0 && !check_page(in)) return false;
    }
    /* Whoever has no right learns nothing, not even what there is. */
    return log_in(in, token) && rk_http_may(in, RK_OP_CLUSTER_INFO);
}

const struct rk_who *rk_http_viewer(const struct http_request *in)
{
    struct rk_access *access = in->http->services->access;
    const char *header = rk_http_header(in, "Authorization");
    struct rk_login login;
    struct rk_slice token = cookie_of(in);
    if (header != NULL) token = rk_bearer_of(rk_slice_of_string(header));
    if (rk_access_is_open(access)) token = RK_SLICE_EMPTY;
    if (rk_access_login(access, &login, token, true) != RK_OK) return NULL;
    return login.who->is_known ? login.who : NULL;
}

/* --- /ui/login, /ui/logout ----------------------------------------------------------- */

static bool is_encrypted(const struct http_request *in)
{
    const char *scheme = rk_http_header(in, "X-Forwarded-Proto");
    if (rk_http_stream(in)->tls != NULL) return true;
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
    rk_http_add_header(in, "Set-Cookie", text);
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
    struct rk_value json = {rk_http_body(in), RK_ENCODING_JSON}, packed;
    if (json.bytes.size > RK_ANSWERS_SMALL) json.bytes.size = RK_ANSWERS_SMALL;
    struct rk_arena *arena = in->http->services->arena;
    msgpack_unpacked body = {0};
    rk_arena_reset(arena);
    bool has_token = rk_value_check(json, &(struct rk_api_error){RK_OK, "", ""}) == RK_OK &&
                     rk_value_convert(&packed, json, RK_ENCODING_MSGPACK, arena) == RK_OK &&
                     rk_unpack(&body, packed.bytes) == RK_OK &&
                     rk_unpack_text(out, rk_unpack_find(&body.data, "token"));
    msgpack_unpacked_destroy(&body);
    if (has_token) {
        *out = rk_slice_trim(*out);
        if (is_plain(*out)) return true;
    }
    rk_http_problem(in, RK_EINVAL, "token",
                    "the login request needs the body {\"token\": \"NAME.SECRET\"}");
    return false;
}

/* Who is logged in, and whether anybody has to be. */
static void send_who(struct http_request *in)
{
    struct rk_buf *text = in->http->services->scratch;
    const struct rk_who *who = in->login.who;
    rk_buf_reset(text);
    rk_buf_printf(text, "{\"ok\":%s,\"token\":", who->is_known ? "true" : "false");
    rk_json_text(text, who->name);
    rk_buf_append_string(text, ",\"role\":");
    rk_json_text(text, who->role);
    rk_buf_append_string(text, "}");
    rk_http_send(in, 200, rk_media_json.type, rk_buf_slice(text));
}

bool rk_http_login_page(struct http_request *in)
{
    struct rk_slice token = RK_SLICE_EMPTY;
    bool is_logout = strcmp(in->path, "/ui/logout") == 0;
    if (!is_logout && strcmp(in->path, "/ui/login") != 0) return false;
    if (!rk_http_allow(in, is_logout ? "POST" : "GET, HEAD, POST") || !check_page(in))
        return true;
    if (in->method == HTTP_POST && !is_logout && !read_token(in, &token)) return true;
    if (in->method != HTTP_POST) token = cookie_of(in);
    if (!log_in(in, token)) return true;
    if (in->method == HTTP_POST) set_cookie(in, token);
    send_who(in);
    return true;
}

/* --- before the body has arrived ----------------------------------------------------- */

static struct rk_slice token_of(const struct http_request *in)
{
    struct rk_slice token = bearer_of(in);
    return token.size > 0 ? token : cookie_of(in);
}

void rk_http_trust_early(struct http_request *in)
{
    struct rk_connection *base = &in->connection->base;
    struct rk_access *access = in->http->services->access;
    struct rk_login login;
    if (!rk_list_is_linked(&base->silent)) return;
    struct rk_slice token = token_of(in);
    enum rk_status status =
        token.size == 0 && base->identity.certificate != NULL
            ? rk_access_login_tls(access, &login, base->identity.certificate, true)
            : rk_access_login(access, &login, token, true);
    if (status == RK_OK && login.who->is_known) rk_connection_trust(base);
}

enum rk_status rk_http_allow_body(struct http_request *in, struct rk_reply *problem)
{
    enum rk_status status = authenticate(in, token_of(in), problem);
    if (status != RK_OK) return status;
    in->is_body_allowed = in->login.who->is_known;
    in->login.who = NULL; /* valid only during this event */
    if (in->is_body_allowed) {
        in->parser->body_max = in->http->services->config->max_body_bytes;
        return RK_OK;
    }
    rk_reply_problem(problem, RK_OP_NONE, RK_EAUTH, NULL,
                     "authentication required for a body larger than %d bytes: send "
                     "the header Authorization: Bearer TOKEN",
                     (int)HTTP_UNAUTHENTICATED_BODY_MAX);
    return RK_EAUTH;
}
