/* main.c - drives one rival and prints one line of JSON, as bench_load does.
 *
 *     bench_rival --rival NAME --work lock|lock1|queue|publish|cache|fill|drain
 *                 --ports PORT[,PORT] [--workers 16] [--depth 1] [--seconds 3] [--warm 0.5]
 *                 [--count N]
 *
 * With --count, the run ends early after that many operations. */
#include "rival.h"

#include "base/alloc.h"
#include "base/random.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { PORTS_MAX = 9, LATENCIES_MAX = 8000000, READ_SIZE = 65536, PAUSE_NS = 500000 };
#define DRAIN_NS UINT64_C(3000000000)

static const char *const work_names[] = {"lock",  "lock1", "queue", "publish",
                                         "cache", "fill",  "drain"};
static const struct rival *const rivals[] = {
    &rival_redis,     &rival_memcached, &rival_beanstalkd, &rival_nats,
    &rival_zookeeper, &rival_etcd,      &rival_rabbitmq,   &rival_redis_wait};

static struct {
    const struct rival *rival;
    uint16_t ports[PORTS_MAX];
    uint32_t port_count;
    uint32_t workers, depth;
    double seconds, warm;
    int epoll;
    struct rival_connection *connections;
    struct rk_random random;
    uint64_t measure_from_ns, end_ns;
    uint64_t operations, errors;
    uint64_t count;          /* of operations that end the run; 0: no limit */
    uint32_t finished_count; /* clients of the contended lock that no longer wait for it */
    uint32_t *latencies_us;
    uint64_t latency_count;
} run = {.workers = 16, .depth = 1, .seconds = 3, .warm = 0.5};

enum rival_work rival_work;
char rival_value[RIVAL_VALUE_SIZE + 1];

static uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

void rival_die(const char *what, const char *why)
{
    fprintf(stderr, "bench_rival: %s: %s\n", what, why);
    exit(1);
}

uint32_t rival_random(uint32_t limit)
{
    return (uint32_t)rk_random_below(&run.random, limit);
}

void rival_name_lock(struct rival_connection *connection)
{
    (void)snprintf(connection->name, sizeof(connection->name), "lock-%d-%u", (int)getpid(),
                   rival_work == RIVAL_LOCK1 ? 0 : connection->number + 1);
}

size_t rival_line(struct rk_slice in)
{
    const uint8_t *end = in.size > 0 ? memchr(in.data, '\n', in.size) : NULL;
    return end != NULL ? (size_t)(end - in.data) + 1 : 0;
}

void rival_send(const struct rival_connection *connection, struct rk_slice bytes)
{
    while (bytes.size > 0) {
        ssize_t put = send(connection->fd, bytes.data, bytes.size, MSG_NOSIGNAL);
        if (put <= 0) rival_die("write", strerror(errno));
        bytes = rk_slice_of(bytes.data + put, bytes.size - (size_t)put);
    }
}

size_t rival_receive(const struct rival_connection *connection, void *out, size_t size)
{
    ssize_t got = recv(connection->fd, out, size, 0);
    if (got <= 0) rival_die("read", got == 0 ? "closed by the server" : strerror(errno));
    return (size_t)got;
}

void rival_exchange(struct rival_connection *connection, uint32_t count, const char *reply)
{
    rival_send(connection, rk_buf_slice(&connection->out));
    rk_buf_reset(&connection->out);
    size_t size = strlen(reply);
    for (size_t at = 0; at < count * size;) {
        char text[1024];
        size_t got = rival_receive(connection, text, sizeof(text) - 1);
        text[got] = '\0';
        for (size_t i = 0; i < got; i++, at++)
            if (text[i] != reply[at % size]) rival_die("unexpected response", text);
    }
}

static void operation_begin(struct rival_connection *connection)
{
    connection->started_ns[connection->started_tail++ % RIVAL_DEPTH_MAX] = now_ns();
    connection->state = 0;
    run.rival->begin(connection);
}

void rival_finish(struct rival_connection *connection)
{
    uint64_t now = now_ns();
    uint64_t started = connection->started_ns[connection->started_head++ % RIVAL_DEPTH_MAX];
    if (now >= run.measure_from_ns && now < run.end_ns) {
        if (++run.operations == run.count) {
            run.end_ns = now;
            run.seconds = (double)(now - run.measure_from_ns) / 1e9;
        }
        if (run.latency_count < LATENCIES_MAX)
            run.latencies_us[run.latency_count++] = (uint32_t)((now - started) / 1000);
    }
    if (rival_work == RIVAL_LOCK1 && now >= run.end_ns)
        run.finished_count++;
    else
        operation_begin(connection);
}

void rival_fail(struct rival_connection *connection, struct rk_slice text)
{
    if (run.errors++ < 3)
        fprintf(stderr, "bench_rival: error %.*s\n", text.size < 300 ? (int)text.size : 300,
                (const char *)text.data);
    connection->started_head++;
    operation_begin(connection);
}

void rival_retry(struct rival_connection *connection)
{
    connection->retry_at_ns = now_ns() + PAUSE_NS + rival_random(2 * PAUSE_NS);
}

void rival_flush(struct rival_connection *connection)
{
    struct rk_buf *out = &connection->out;
    bool is_full = false;
    while (connection->out_at < out->size && !is_full) {
        ssize_t put = send(connection->fd, out->data + connection->out_at,
                           out->size - connection->out_at, MSG_NOSIGNAL);
        is_full = put < 0 && errno == EAGAIN;
        if (put <= 0 && !is_full) rival_die("write", strerror(errno));
        if (!is_full) connection->out_at += (size_t)put;
    }
    if (!is_full) {
        if (rk_buf_check(out) != RK_OK) rival_die("output", "out of memory");
        rk_buf_reset(out);
        connection->out_at = 0;
    }
    if (is_full == connection->is_writing) return;
    struct epoll_event event = {.events = EPOLLIN | (is_full ? EPOLLOUT : 0),
                                .data.ptr = connection};
    if (epoll_ctl(run.epoll, EPOLL_CTL_MOD, connection->fd, &event) != 0)
        rival_die("epoll", strerror(errno));
    connection->is_writing = is_full;
}

static void connection_read(struct rival_connection *connection)
{
    struct rk_buf *in = &connection->in;
    uint8_t *to = rk_buf_extend(in, READ_SIZE);
    if (to == NULL) rival_die("read", "out of memory");
    ssize_t got = recv(connection->fd, to, READ_SIZE, 0);
    in->size -= READ_SIZE - (got > 0 ? (size_t)got : 0);
    if (got < 0 && errno == EAGAIN) return;
    if (got <= 0) rival_die("read", got == 0 ? "closed by the server" : strerror(errno));
    size_t at = 0;
    for (size_t size = 1; size > 0 && at < in->size; at += size)
        size = run.rival->take(connection, rk_slice_of(in->data + at, in->size - at));
    memmove(in->data, in->data + at, in->size - at);
    in->size -= at;
}

static void connection_open(struct rival_connection *connection, uint32_t number)
{
    connection->number = number;
    rk_buf_init(&connection->in);
    rk_buf_init(&connection->out);
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons(run.ports[number % run.port_count]),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    connection->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connection->fd < 0 ||
        connect(connection->fd, (struct sockaddr *)&to, sizeof(to)) != 0)
        rival_die("connect", strerror(errno));
    int on = 1;
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    if (run.rival->open != NULL) run.rival->open(connection);
    (void)fcntl(connection->fd, F_SETFL, O_NONBLOCK);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
    if (epoll_ctl(run.epoll, EPOLL_CTL_ADD, connection->fd, &event) != 0)
        rival_die("epoll", strerror(errno));
}

/* Begins the retries that are due; how long until the next one, at most 100 ms. */
static struct timespec retry_due(void)
{
    uint64_t now = now_ns();
    uint64_t pause = 100000000;
    for (uint32_t i = 0; rival_work == RIVAL_LOCK1 && i < run.workers; i++) {
        struct rival_connection *connection = &run.connections[i];
        if (connection->retry_at_ns == 0) continue;
        if (connection->retry_at_ns <= now) {
            connection->retry_at_ns = 0;
            run.rival->begin(connection);
            rival_flush(connection);
        } else if (connection->retry_at_ns - now < pause) {
            pause = connection->retry_at_ns - now;
        }
    }
    return (struct timespec){.tv_nsec = (long)pause};
}

/* The waiters of the contended lock finish first. If many disconnect at once, the lock
 * service of etcd 3.4 stops granting locks. */
static bool is_running(void)
{
    uint64_t now = now_ns();
    return now < run.end_ns || (rival_work == RIVAL_LOCK1 && now < run.end_ns + DRAIN_NS &&
                                run.finished_count < run.workers * run.depth);
}

static void drive(void)
{
    run.epoll = epoll_create1(EPOLL_CLOEXEC);
    run.connections = rk_calloc(run.workers, sizeof(*run.connections));
    run.latencies_us = rk_calloc(LATENCIES_MAX, sizeof(uint32_t));
    if (run.epoll < 0 || run.connections == NULL || run.latencies_us == NULL)
        rival_die("start", "out of memory or descriptors");
    for (uint32_t i = 0; i < run.workers; i++)
        connection_open(&run.connections[i], i);
    run.measure_from_ns = now_ns() + (uint64_t)(run.warm * 1e9);
    run.end_ns = run.measure_from_ns + (uint64_t)(run.seconds * 1e9);
    for (uint32_t i = 0; i < run.workers; i++) {
        for (uint32_t step = 0; step < run.depth; step++)
            operation_begin(&run.connections[i]);
        rival_flush(&run.connections[i]);
    }
    struct epoll_event events[256];
    while (is_running()) {
        struct timespec pause = retry_due();
        int count = epoll_pwait2(run.epoll, events, 256, &pause, NULL);
        for (int i = 0; i < count; i++) {
            struct rival_connection *connection = events[i].data.ptr;
            if ((events[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0)
                connection_read(connection);
            rival_flush(connection);
        }
    }
}

static int compare(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a;
    uint32_t right = *(const uint32_t *)b;
    return left < right ? -1 : left > right;
}

static double percentile_ms(double share)
{
    if (run.latency_count == 0) return 0;
    return run.latencies_us[(uint64_t)(share * (double)(run.latency_count - 1))] / 1000.0;
}

static void parse(int argc, char **argv)
{
    const char *work = "lock";
    const char *name = "";
    for (int i = 1; i + 1 < argc; i += 2) {
        const char *value = argv[i + 1];
        if (strcmp(argv[i], "--rival") == 0)
            name = value;
        else if (strcmp(argv[i], "--work") == 0)
            work = value;
        else if (strcmp(argv[i], "--workers") == 0)
            run.workers = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(argv[i], "--depth") == 0)
            run.depth = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(argv[i], "--seconds") == 0)
            run.seconds = strtod(value, NULL);
        else if (strcmp(argv[i], "--count") == 0)
            run.count = strtoull(value, NULL, 10);
        else if (strcmp(argv[i], "--warm") == 0)
            run.warm = strtod(value, NULL);
        else if (strcmp(argv[i], "--ports") == 0)
            for (char *at = argv[i + 1]; *at != '\0' && run.port_count < PORTS_MAX;
                 at += *at == ',')
                run.ports[run.port_count++] = (uint16_t)strtoul(at, &at, 10);
        else
            rival_die(argv[i], "unknown option");
    }
    for (size_t i = 0; i < sizeof(rivals) / sizeof(rivals[0]); i++)
        if (strcmp(rivals[i]->name, name) == 0) run.rival = rivals[i];
    if (run.rival == NULL) rival_die(name, "unknown system");
    size_t number = 0;
    while (number <= RIVAL_DRAIN && strcmp(work_names[number], work) != 0)
        number++;
    if (number > RIVAL_DRAIN || (run.rival->works & 1u << number) == 0)
        rival_die(work, "unknown workload for this system");
    rival_work = (enum rival_work)number;
    if (run.port_count == 0) rival_die("--ports", "is missing");
    if (run.workers < 1 || run.workers > RIVAL_WORKERS_MAX)
        rival_die("--workers", "must be from 1 to 4096");
    if (run.depth < 1 || run.depth >= RIVAL_DEPTH_MAX)
        rival_die("--depth", "must be from 1 to 1023");
}

int main(int argc, char **argv)
{
    parse(argc, argv);
    memset(rival_value, 'v', RIVAL_VALUE_SIZE);
    rk_random_init(&run.random, 1);
    drive();
    qsort(run.latencies_us, run.latency_count, sizeof(uint32_t), compare);
    printf(
        "{\"work\":\"%s\",\"over\":\"%s\",\"workers\":%u,\"depth\":%u,\"per_second\":%.0f,"
        "\"p50_ms\":%.2f,\"p99_ms\":%.2f,\"errors\":%llu,\"count\":%llu}\n",
        work_names[rival_work], run.rival->name, run.workers, run.depth,
        (double)run.operations / run.seconds, percentile_ms(0.5), percentile_ms(0.99),
        (unsigned long long)run.errors, (unsigned long long)run.operations);
    return run.operations > 0 ? 0 : 1;
}
