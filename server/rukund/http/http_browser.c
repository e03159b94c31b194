/* Keeps web pages of other sites away from the HTTP API: cross-site requests, and DNS
 * rebinding against a node that requires no token. Clients that are not browsers are not
 * affected, whatever host name they use. docs/operations/web-ui.md has the rules. */
#include "rukund/http/http_internal.h"

#include "rukund/sys/address.h"

#include <arpa/inet.h>
#include <strings.h>
#include <unistd.h>

/* The headers that identify a browser and the page behind a request; NULL if absent. */
struct browser_headers {
    const char *host, *origin, *referer;
    const char *fetch_site, *fetch_mode, *language, *agent;
};

static const char *value_of(const struct rk_http_parser *request, const char *name)
{
    const struct rk_http_header *header = rk_http_parser_find(request, name, NULL);
    return header != NULL ? header->value : NULL;
}

static struct browser_headers read_headers(const struct rk_http_parser *request)
{
    return (struct browser_headers){
        .host = value_of(request, "Host"),
        .origin = value_of(request, "Origin"),
        .referer = value_of(request, "Referer"),
        .fetch_site = value_of(request, "Sec-Fetch-Site"),
        .fetch_mode = value_of(request, "Sec-Fetch-Mode"),
        .language = value_of(request, "Accept-Language"),
        .agent = value_of(request, "User-Agent"),
    };
}

/* Origin is not considered here. A page can suppress Referer, and in some browsers replace
 * User-Agent, but it cannot remove Accept-Language. Node.js sends that header too, together
 * with Sec-Fetch-Mode, which a browser never sends without Sec-Fetch-Site.
 * PowerShell and Celery's pycurl client are programs that claim to be Mozilla. */
static bool has_browser_headers(const struct browser_headers *headers)
{
    const char *agent = headers->agent != NULL ? headers->agent : "";
    return headers->fetch_site != NULL || headers->referer != NULL ||
           (headers->language != NULL && headers->fetch_mode == NULL) ||
           (strncmp(agent, "Mozilla/", 8) == 0 && strstr(agent, "PowerShell") == NULL &&
            strstr(agent, "pycurl") == NULL);
}

bool rk_http_is_from_browser(const struct rk_http_parser *request)
{
    const struct browser_headers headers = read_headers(request);
    return headers.origin != NULL || has_browser_headers(&headers);
}

static bool is_same(struct rk_slice a, struct rk_slice b)
{
    return a.size > 0 && a.size == b.size &&
           strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

/* "host:port" of a URL. Empty for "null", the origin of sandboxed pages and local files. */
static struct rk_slice authority_of(const char *url)
{
    const char *at = strstr(url, "://");
    return at != NULL ? rk_slice_of(at + 3, strcspn(at + 3, "/?#")) : RK_SLICE_EMPTY;
}

/* Without port and trailing dot. An IPv6 address keeps its brackets. */
static struct rk_slice host_of(struct rk_slice authority)
{
    if (authority.size == 0) return authority;
    bool is_ipv6 = authority.data[0] == '[';
    const uint8_t *end = memchr(authority.data, is_ipv6 ? ']' : ':', authority.size);
    if (end != NULL) authority.size = (size_t)(end - authority.data) + is_ipv6;
    if (authority.size > 0 && authority.data[authority.size - 1] == '.') authority.size--;
    return authority;
}

/* As in a Kubernetes ingress and a certificate, "*.example.org" stands for one label. */
static bool matches(struct rk_slice entry, struct rk_slice wanted)
{
    if (!rk_slice_has_prefix(entry, RK_SLICE_LITERAL("*."))) return is_same(entry, wanted);
    const uint8_t *dot = wanted.size != 0 ? memchr(wanted.data, '.', wanted.size) : NULL;
    return dot != NULL && dot != wanted.data &&
           is_same(rk_slice_from(entry, 1),
                   rk_slice_from(wanted, (size_t)(dot - wanted.data)));
}

static bool has_entry(const char *list, struct rk_slice wanted, bool with_port)
{
    while (*list != '\0') {
        struct rk_slice entry = rk_slice_of(list, strcspn(list, ", "));
        if (with_port ? is_same(entry, wanted) : matches(host_of(entry), wanted))
            return true;
        list += entry.size + strspn(list + entry.size, ", ");
    }
    return false;
}

static bool is_listed(const char *list, struct rk_slice host)
{
    return has_entry(list, host, false);
}

/* Whether the name is one that another site's DNS server cannot control. */
static bool is_own_host(const struct rk_config *config, struct rk_slice host)
{
    static const char local[] = ".localhost";
    enum { LOCAL_SIZE = sizeof(local) - 1 };
    char name[RK_HOST_NAME_MAX + 1] = "", machine[RK_HOST_NAME_MAX + 1] = "";
    struct in_addr address;
    if (host.size == 0 || host.size >= sizeof(name)) return false;
    memcpy(name, host.data, host.size);
    if (name[0] == '[' || inet_pton(AF_INET, name, &address) == 1 ||
        strcasecmp(name, local + 1) == 0 ||
        (host.size > LOCAL_SIZE && strcasecmp(name + host.size - LOCAL_SIZE, local) == 0))
        return true;
    return is_listed(config->allowed_hosts, host) || is_listed(config->http, host) ||
           is_listed(config->advertise_http, host) ||
           (gethostname(machine, sizeof(machine) - 1) == 0 && is_listed(machine, host));
}

/* With TLS the browser checks the name against the certificate. Where a token is required,
 * a page under a foreign name has none. */
static bool may_be_rebound(const struct http_request *in, const char *host)
{
    const struct rk_services *services = in->http->services;
    bool is_open =
        rk_access_is_open(services->access) ||
        (services->config->open_metrics && strncmp(in->path, "/metrics", 8) == 0);
    if (!is_open || host == NULL ||
        is_own_host(services->config, host_of(rk_slice_of_string(host))))
        return false;
    return rk_http_stream(in)->tls == NULL;
}

bool rk_http_is_own_origin(const struct http_request *in, const char *url)
{
    struct rk_slice authority = authority_of(url);
    const char *host = rk_http_header(in, "Host");
    const char *forwarded = rk_http_header(in, "X-Forwarded-Host");
    return (host != NULL && is_same(authority, rk_slice_of_string(host))) ||
           (forwarded != NULL && is_same(authority, rk_slice_of_string(forwarded))) ||
           has_entry(in->http->services->config->allowed_hosts, authority, true);
}

static bool is_own_url(const struct http_request *in, const char *url)
{
    return rk_http_is_own_origin(in, url) ||
           is_listed(in->http->services->config->allowed_hosts, host_of(authority_of(url)));
}

/* Browsers send Sec-Fetch-Site only to HTTPS and loopback URLs. Elsewhere, and that
 * includes http://0.0.0.0, a cross-site GET can look like an address that the user typed.
 * It is rejected where it would have an effect or could be embedded in the page. */
static bool is_cross_site(const struct http_request *in,
                          const struct browser_headers *headers)
{
    const char *site = headers->fetch_site;
    if (site != NULL) return strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0;
    const char *url = headers->origin != NULL ? headers->origin : headers->referer;
    if (url != NULL) return !is_own_url(in, url);
    return (in->method != HTTP_GET && in->method != HTTP_HEAD) ||
           strncmp(in->path, "/raw/", 5) == 0 || strncmp(in->path, "/snapshot", 9) == 0;
}

/* Any page may link to the web UI, which holds no data. A page that has a token, behind a
 * proxy that adds CORS headers, acts with its own permissions. */
static bool is_open_to_other_sites(const struct http_request *in)
{
    const char *authorization = rk_http_header(in, "Authorization");
    if (in->method == HTTP_GET &&
        (strcmp(in->path, "/") == 0 || strcmp(in->path, "/ui") == 0 ||
         strcmp(in->path, "/ui/") == 0))
        return true;
    return authorization != NULL && strncasecmp(authorization, "Bearer ", 7) == 0 &&
           !rk_access_is_open(in->http->services->access);
}

bool rk_http_check_browser(struct http_request *in)
{
    const struct browser_headers headers = read_headers(in->parser);
    bool is_browser = has_browser_headers(&headers);
    if (!is_browser && headers.origin == NULL) return true;
    if (may_be_rebound(in, headers.host)) {
        rk_http_problem(in, RK_EDENIED, "Host",
                        "browser request for the unknown host \"%.80s\" rejected; if this "
                        "name is yours, add it to --allowed-hosts",
                        headers.host);
        return false;
    }
    /* Programs may POST with an Origin. The content type decides there: a browser would
     * need a CORS preflight for the types that operations accept, and none succeeds. */
    if (!is_browser && in->method == HTTP_POST && strcmp(headers.origin, "null") != 0)
        return true;
    if (!is_cross_site(in, &headers) || is_open_to_other_sites(in)) return true;
    rk_http_problem(in, RK_EDENIED, "Origin",
                    "cross-site browser request rejected; if the web UI is behind a proxy, "
                    "add the proxy's host name to --allowed-hosts");
    return false;
}
