#include "net/endpoint.h"

#include <arpa/inet.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define LABEL_MAX     63
#define NAME_MAX_SIZE 253

/* What word processors and web pages put around an address beside ASCII. */
static const char *const blanks[] = {
    "\xef\xbb\xbf",                 /* byte-order mark */
    "\xc2\xa0",     "\xe2\x80\x8b", /* no-break space, zero-width space */
    "\xe2\x80\x9c", "\xe2\x80\x9d", /* typographic quotes */
    "\xe2\x80\x98", "\xe2\x80\x99",
};

/* Bytes of the separator that the text begins with; 0: it begins with none. */
static size_t separator_size(struct rk_slice text)
{
    if (text.data[0] <= ' ' || strchr(",;\"'`", text.data[0]) != NULL) return 1;
    for (size_t i = 0; i < sizeof(blanks) / sizeof(blanks[0]); i++) {
        size_t size = strlen(blanks[i]);
        if (text.size >= size && memcmp(text.data, blanks[i], size) == 0) return size;
    }
    return 0;
}

static struct rk_slice skip(struct rk_slice text, size_t size)
{
    return rk_slice_of(text.data + size, text.size - size);
}

/* What was typed, and what is wrong with it. */
__attribute__((format(printf, 3, 4))) static enum rk_status
refuse(struct rk_endpoint_error *error, struct rk_slice typed, const char *format, ...)
{
    char why[80];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, sizeof(why), format, arguments);
    va_end(arguments);
    (void)snprintf(error->text, sizeof(error->text), "\"%.*s\" %s",
                   (int)(typed.size < 64 ? typed.size : 64), (const char *)typed.data, why);
    return RK_EINVAL;
}

static bool is_ipv6(const char *host)
{
    char plain[INET6_ADDRSTRLEN];
    struct in6_addr address;
    size_t size = strcspn(host, "%");
    if (size >= sizeof(plain)) return false;
    memcpy(plain, host, size);
    plain[size] = '\0';
    /* The zone is an interface's name or number: "fe80::1%eth0". */
    const char *zone = host[size] == '%' ? host + size + 1 : "-";
    return inet_pton(AF_INET6, plain, &address) == 1 && zone[0] != '\0' &&
           strspn(zone, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                        "._-") == strlen(zone);
}

/* An IPv4 address, or a name as DNS and hosts files have them (RFC 1123; with the
 * underscore that container names have). */
static bool is_host(const char *host)
{
    struct in_addr address;
    size_t label = 0;
    if (strspn(host, "0123456789.") == strlen(host))
        return inet_pton(AF_INET, host, &address) == 1;
    if (strlen(host) > NAME_MAX_SIZE) return false;
    for (const char *at = host; *at != '\0'; at++) {
        bool is_letter = (*at | 0x20) >= 'a' && (*at | 0x20) <= 'z';
        bool is_digit = *at >= '0' && *at <= '9';
        if (*at == '.' && label == 0) return false;
        if (*at != '.' && !is_letter && !is_digit && *at != '-' && *at != '_') return false;
        label = *at == '.' ? 0 : label + 1;
        if (label > LABEL_MAX) return false;
    }
    return true;
}

/* 0: it is none. */
static unsigned port_of(const char *text)
{
    unsigned port = 0;
    if (strlen(text) > 5 || strspn(text, "0123456789") != strlen(text)) return 0;
    for (; *text != '\0'; text++)
        port = port * 10 + (unsigned)(*text - '0');
    return port <= UINT16_MAX ? port : 0;
}

/* The colon before the port of an IPv6 address without brackets, which is read as the port
 * only where it looks like one: 4 digits or more behind what is an address itself. */
static char *port_colon(char *text)
{
    char *colon = strrchr(text, ':');
    if (strlen(colon + 1) < 4 || port_of(colon + 1) == 0) return NULL;
    *colon = '\0';
    bool is_address = is_ipv6(text);
    *colon = ':';
    return is_address ? colon : NULL;
}

/* Cuts the text into host and port; *port is NULL if there is none. */
static bool cut(char *text, char **host, char **port)
{
    char *colon = strchr(text, ':');
    *host = text;
    *port = NULL;
    if (text[0] == '[') {
        char *end = strchr(text, ']');
        if (end == NULL || (end[1] != '\0' && end[1] != ':')) return false;
        *host = text + 1;
        *port = end[1] == ':' ? end + 2 : NULL;
        *end = '\0';
        return is_ipv6(*host);
    }
    if (colon == NULL) return is_host(text);
    bool has_more = strchr(colon + 1, ':') != NULL;
    if (has_more) colon = port_colon(text);
    if (colon != NULL) {
        *colon = '\0';
        *port = colon + 1;
    }
    return has_more ? is_ipv6(text) : is_host(text);
}

/* What stands before "://" says which protocol is spoken; *text is what stands behind. */
static enum rk_status take_scheme(struct rk_endpoint *out, struct rk_slice typed,
                                  char **text, struct rk_endpoint_error *error)
{
    char *end = strstr(*text, "://");
    if (end == NULL) return RK_OK;
    static const struct {
        const char *name;
        bool is_http;
        enum rk_endpoint_tls tls;
    } schemes[] = {{"tcp", false, RK_TLS_NO},
                   {"tls", false, RK_TLS_YES},
                   {"http", true, RK_TLS_NO},
                   {"https", true, RK_TLS_YES}};
    *end = '\0';
    for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
        if (strcasecmp(*text, schemes[i].name) != 0) continue;
        out->is_http = schemes[i].is_http;
        out->tls = schemes[i].tls;
        *text = end + 3;
        return RK_OK;
    }
    return refuse(error, typed,
                  "has an unknown scheme; use tcp://, tls://, http:// or https://");
}

static enum rk_status parse(struct rk_endpoint *out, struct rk_slice typed,
                            struct rk_endpoint_error *error)
{
    char buffer[RK_ADDRESS_SIZE + 16];
    char *text = buffer, *host = NULL, *port_text = NULL;
    if (typed.size >= sizeof(buffer)) return refuse(error, typed, "... is too long");
    memcpy(buffer, typed.data, typed.size);
    buffer[typed.size] = '\0';
    enum rk_status status = take_scheme(out, typed, &text, error);
    if (status != RK_OK) return status;
    bool has_scheme = text != buffer;
    char *path = strchr(text, '/');
    if (path != NULL && strspn(path, "/") != strlen(path))
        return refuse(error, typed, "must not contain a path");
    if (path != NULL) *path = '\0';
    if (text[0] == '\0' || (text[0] == ':' && text[1] != ':'))
        return refuse(error, typed, "has no host");
    if (!cut(text, &host, &port_text))
        return refuse(error, typed,
                      "is not a valid address; use host:port or http://host:port");
    unsigned port = port_text != NULL ? port_of(port_text)
                    : out->is_http    ? RK_PORT_HTTP
                                      : RK_PORT_RPC;
    if (port == 0) return refuse(error, typed, "has an invalid port; use 1 to 65535");
    /* A lone word is a mistake more often than a host. */
    if (port_text == NULL && !has_scheme && strpbrk(host, ".:") == NULL &&
        strcasecmp(host, "localhost") != 0)
        return refuse(error, typed, "has no port; try %.40s:%d", host, RK_PORT_RPC);
    if (!has_scheme && port == RK_PORT_HTTP) out->is_http = true;
    (void)snprintf(out->address, sizeof(out->address),
                   strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
    return RK_OK;
}

enum rk_status rk_endpoint_take(struct rk_endpoint *out, struct rk_slice *list,
                                struct rk_endpoint_error *error)
{
    size_t size = 0;
    memset(out, 0, sizeof(*out));
    while (list->size > 0 && (size = separator_size(*list)) > 0)
        *list = skip(*list, size);
    if (list->size == 0) return RK_ENOENT;
    struct rk_slice typed = *list;
    while (list->size > 0 && separator_size(*list) == 0)
        *list = skip(*list, 1);
    typed.size -= list->size;
    return parse(out, typed, error);
}

bool rk_address_split(const char *address, char host[RK_ADDRESS_SIZE], const char **port)
{
    const char *colon = strrchr(address, ':');
    if (colon == NULL || (size_t)(colon - address) >= RK_ADDRESS_SIZE) return false;
    bool has_brackets = address[0] == '[' && colon[-1] == ']';
    size_t size = (size_t)(colon - address) - (has_brackets ? 2 : 0);
    memcpy(host, address + has_brackets, size);
    host[size] = '\0';
    *port = colon + 1;
    return size > 0;
}
