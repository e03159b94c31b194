/* The doors of a node that wants a token, as strangers see them: connections to HTTP and
 * msgpack-rpc, in plain text or with TLS, that say anything, in pieces. Whatever it is, it
 * is refused or left, no name that the cluster holds is told, and nothing stays behind.
 *
 * The input: a byte that picks the door, then the pieces, each a chunk. */
#include "fuzz.h"

#include "host/cluster.h"
#include "rukund/auth/access_internal.h"
#include "rukund/certificate.h"
#include "rukund/http/http.h"
#include "rukund/rpc/rpc.h"
#include "rukund/worker.h"

#include <errno.h>
#include <event2/event.h>
#include <llhttp.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PIECES = 64, TURNS_MAX = 2000, ANSWER_MAX = 1 << 20 };

#define HIDDEN "hidden-"

static struct rk_worker worker;
static struct rk_config config;
static struct rk_listener *http, *rpc;

/* --- the node --------------------------------------------------------------------------
 */

static void open_tls(void)
{
    char path[] = "/tmp/fuzz-door-XXXXXX", error[RK_TLS_ERROR_MAX];
    write_certificate(path);
    const struct rk_tls_files files = {.paths = {[RK_TLS_CERT] = path}};
    RK_ASSERT(rk_tls_new(&worker.listeners->secure.tls, &files, error) == RK_OK);
    (void)unlink(path);
    worker.listeners->secure.clients =
        (struct rk_gate){worker.listeners->secure.tls, RK_TLS_TAKES_CLIENT, true, NULL};
}

static struct rk_host *open_host(void)
{
    static const char create[] =
        "{\"name\":\"" HIDDEN "token\",\"role\":\"admin\",\"hash\":"
        "\"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\"}";
    struct cluster *cluster =
        cluster_new((struct cluster_options){.nodes = 1, .groups = 1});
    cluster_settle(cluster, 30000);
    /* Once its history knows tokens. */
    while (cluster_ask(cluster, 0, RK_OP_TOKEN_CREATE, create)->status != RK_OK) {
        RK_ASSERT(cluster->now_ms < 60000);
        cluster_run(cluster, 100);
    }
    (void)cluster_ask(cluster, 0, RK_OP_CACHE_PUT, "{\"key\":\"" HIDDEN "k\",\"value\":1}");
    (void)cluster_ask(cluster, 0, RK_OP_QUEUE_PUBLISH,
                      "{\"topic\":\"" HIDDEN "t\",\"data\":1}");
    (void)cluster_ask(cluster, 0, RK_OP_LOCK_ACQUIRE,
                      "{\"resource\":\"" HIDDEN "r\",\"owner\":\"o\",\"lease_ms\":60000}");
    return cluster->nodes[0].host;
}

static void on_disk(void *context, enum rk_status status, const char *text)
{
    (void)context;
    (void)status;
    (void)text;
}

/* Nothing is written; its free space is told with the node's health. */
static void open_disk(void)
{
    const struct rk_disk_options options = {.base = worker.reactor.base,
                                            .fs = rk_fs_posix(),
                                            .data = "/tmp",
                                            .written = on_disk,
                                            .reserve = on_disk,
                                            .failed = on_disk};
    RK_ASSERT(rk_disk_new(&worker.disk, &options) == RK_OK);
}

static struct rk_listener *bind_protocol(const struct rk_protocol *protocol)
{
    const struct rk_listener_options row = {protocol, "127.0.0.1:0", "", "", 0};
    RK_ASSERT(rk_listeners_bind(worker.listeners, &row));
    return rk_listeners_find(worker.listeners, protocol);
}

static void open_node(void)
{
    char program[] = "rukund", flag[] = "--log-level", level[] = "error";
    char *const arguments[] = {program, flag, level, NULL}, *const environment[] = {NULL};
    char error[RK_CONFIG_ERROR_MAX];
    (void)signal(SIGPIPE, SIG_IGN);
    RK_ASSERT(rk_config_load(&config, 3, arguments, environment, error) == RK_OK);
    rk_worker_init(&worker, &config);
    worker.listeners = rk_listeners_new(&worker.services);
    worker.host = open_host();
    worker.reactor.base = event_base_new();
    rk_streams_init(&worker.streams, worker.reactor.base);
    open_disk();
    open_tls();
    http = bind_protocol(&rk_http_protocol);
    rpc = bind_protocol(&rk_rpc_protocol);
    worker.reactor.is_open = true; /* the host's clock is the cluster's, and stands still */
    RK_ASSERT(rk_worker_open_services(&worker) == RK_OK &&
              rk_listeners_open(worker.listeners) == RK_OK);
    RK_ASSERT(!rk_access_is_open(worker.services.access));
}

/* Who may only be unknown here is looked at again at once. */
static void settle(void)
{
    rk_list_each_safe (link, &worker.services.access->doubts) {
        struct rk_doubt *doubt = RK_CONTAINER(link, struct rk_doubt, link);
        doubt->after_us = doubt->until_us = 0;
        doubt->is_answered = true;
    }
    (void)rk_access_run(worker.services.access);
}

static void turn(void)
{
    worker.reactor.start_us = rk_clock_us();
    worker.reactor.is_late = false;
    (void)event_base_loop(worker.reactor.base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    rk_streams_look(&worker.streams, &worker.reactor.is_late, UINT32_MAX);
    settle();
    rk_listeners_run(worker.listeners);
    rk_streams_flush(&worker.streams);
    rk_listeners_resume(worker.listeners);
}

static bool is_alone(void)
{
    return rpc->metrics.connections == 0 && http->metrics.connections == 0;
}

/* --- the stranger ----------------------------------------------------------------------
 */

static int connect_to(const struct rk_listener *door)
{
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(door->bound.port),
                             .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct linger reset = {1, 0}; /* nothing of it stays in the kernel */
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    RK_ASSERT(fd >= 0);
    /* libFuzzer's timer interrupts system calls. The connection attempt then continues. */
    while (connect(fd, (struct sockaddr *)&to, sizeof(to)) != 0 && errno != EISCONN)
        RK_ASSERT(errno == EINTR || errno == EALREADY);
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    return fd;
}

static void listen_to(int fd, struct rk_buf *heard)
{
    uint8_t bytes[1 << 16];
    ssize_t size;
    while ((size = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT)) > 0)
        if (heard->size < ANSWER_MAX) rk_buf_append(heard, bytes, (size_t)size);
}

static bool holds(struct rk_slice text, const char *word)
{
    return text.size > 0 && memmem(text.data, text.size, word, strlen(word)) != NULL;
}

/* The output must be a sequence of responses. One to HEAD cannot be parsed by itself. */
static void check_responses(struct rk_slice requests, struct rk_slice responses)
{
    static const llhttp_settings_t settings = {0};
    llhttp_t parser;
    /* Every TLS record type is a control character. */
    if (responses.size == 0 || responses.data[0] < ' ' || holds(requests, "HEAD")) return;
    llhttp_init(&parser, HTTP_RESPONSE, &settings);
    RK_ASSERT(llhttp_execute(&parser, (const char *)responses.data, responses.size) ==
              HPE_OK);
}

static void check(const struct rk_listener *door, struct rk_slice said,
                  struct rk_slice heard)
{
    RK_ASSERT(holds(said, HIDDEN) || !holds(heard, HIDDEN));
    if (door == http) check_responses(said, heard);
    /* [1, id, error, nil], and never a result. */
    if (door == rpc && heard.size > 0 && heard.data[0] == 0x94)
        RK_ASSERT(heard.size > 3 && heard.data[1] == 1 &&
                  heard.data[heard.size - 1] == 0xc0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rk_reader reader;
    struct rk_buf heard, said = {0};
    if (worker.reactor.base == NULL) open_node();
    rk_reader_init(&reader, rk_slice_of(data, size));
    const struct rk_listener *door = fuzz_byte(&reader) % 2 == 0 ? http : rpc;
    rk_buf_init(&heard);
    int fd = connect_to(door);
    for (int i = 0; i < PIECES && rk_reader_left(&reader) > 0; i++) {
        struct rk_slice piece = fuzz_chunk(&reader);
        rk_buf_append_slice(&said, piece);
        if (send(fd, piece.data, piece.size, MSG_NOSIGNAL | MSG_DONTWAIT) < 0) break;
        turn();
        listen_to(fd, &heard);
    }
    for (int i = 0; i < 4; i++)
        turn();
    listen_to(fd, &heard);
    check(door, rk_buf_slice(&said), rk_buf_slice(&heard));
    (void)close(fd);
    for (int i = 0; i < TURNS_MAX && !is_alone(); i++)
        turn();
    RK_ASSERT(is_alone());
    rk_buf_fini(&heard);
    rk_buf_fini(&said);
    return 0;
}
