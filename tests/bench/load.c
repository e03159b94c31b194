/* load.c - a closed-loop load generator for a running cluster.
 *
 *     load --http HOST:PORT --work lock|queue|cache|publish|lock1|get|take|put --workers 16
 *          [--depth 1] [--seconds 5] [--warm 1] [--json] [--linearizable | --stale]
 *          [--ca FILE] [--one-node] [--paced] [--announce] [--request-ids] [--topics 64]
 *          [--topic-prefix bench] [--priorities N] [--tenants N] [--ttl-ms N]
 *          [--sqs HOST:PORT,... [--query]]
 *
 * Each worker is a client: it has a connection to every node, as librukun has, sends each
 * call to the leader of its group, and waits for the answer before its next step (depth:
 * so many steps at once). One thread, epoll, nothing else on its path, so that the server
 * is what is measured. Gets carry the position that the worker has seen, as librukun's do;
 * with --linearizable they carry none, so that each is confirmed by a majority, and with
 * --stale the position is enough, as it always is over HTTP. --ca: with
 * TLS, and whom to trust. --one-node: each worker asks one node for all. Prints one line of
 * JSON: operations a second and latencies. --paced: stays connected, and does all that once
 * for each line of its input, so that two loads can take short turns.
 * --announce: prints a line when all connections are open.
 * --request-ids: every write carries a request ID, as the client libraries send it.
 * --priorities, --tenants: each message has a random one of N. --ttl-ms: each has this TTL.
 * --sqs: with --work queue --json, uses the SQS ports. BENCH_TOKEN is the access token.
 *
 * lock: acquire + release of a lock of its own (one operation is the pair). lock1: the same
 * on ONE lock that all want, waiting. queue: publish, consume, ack on --topics topics (one
 * operation is the cycle). publish: publish only. cache: 90 % get, 10 % put of 10,000 keys.
 * get: only the gets. put: only the puts. take: limit.take on 10,000 limiters, which allow
 * every request.
 */
#include "load.h"

#include "api/api.h"
#include "base/alloc.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

static const char *const work_names[] = {"lock",  "lock1", "queue", "publish",
                                         "cache", "get",   "take",  "put"};

static uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* --- requests */

static void connection_arm(struct bench *bench, struct connection *connection,
                           bool is_writing)
{
    if (connection->is_writing == is_writing) return;
    struct epoll_event event = {.events = EPOLLIN | (is_writing ? EPOLLOUT : 0),
                                .data.ptr = connection};
    if (epoll_ctl(bench->epoll, EPOLL_CTL_MOD, connection->link.fd, &event) != 0)
        die("epoll", strerror(errno));
    connection->is_writing = is_writing;
}

static uint32_t group_of_topic(const struct bench *bench, const char *topic)
{
    return bench->slots[rk_slot_of_topic(rk_slice_of_string(topic))];
}

/* Sends a request for a random cache key or rate limiter. */
static void key_send(struct bench *bench, struct worker *worker, uint32_t number)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "k%llu",
                   (unsigned long long)rk_random_below(&bench->random, KEYS));
    uint32_t group = bench->slots[rk_slot_of_name(rk_slice_of_string(name))];
    if (bench->work == WORK_TAKE) {
        struct field fields[] = {{"name", name, 0, NULL}, {"rate", NULL, 1000, NULL}};
        send_call(bench, worker, number, group, "limit.take", fields, 2);
        return;
    }
    bool is_put = bench->work == WORK_PUT ||
                  (bench->work == WORK_CACHE && rk_random_below(&bench->random, 10) == 0);
    struct field fields[] = {{"key", name, 0, NULL}, {"value", NULL, 0, bench->value}};
    send_call(bench, worker, number, group, is_put ? "cache.put" : "cache.get", fields,
              is_put ? 2 : 1);
}

static bool uses_positions(const struct bench *bench)
{
    return bench->work == WORK_CACHE || bench->work == WORK_GET;
}

/* Sends the call of the step's present state. */
static void step_send(struct bench *bench, struct worker *worker, uint32_t number)
{
    struct step *step = &worker->steps[number];
    char name[64];
    char owner[64];
    if (step->state == 0) step->started_ns = now_ns();
    switch (bench->work) {
    case WORK_LOCK:
    case WORK_LOCK1: {
        bool is_one = bench->work == WORK_LOCK1;
        (void)snprintf(owner, sizeof(owner), "w%u.%u", worker->number, number);
        (void)snprintf(name, sizeof(name), is_one ? "one" : "r%u.%u", worker->number,
                       number);
        struct field fields[] = {{"resource", name, 0, NULL},
                                 {"owner", owner, 0, NULL},
                                 {"wait_ms", NULL, 60000, NULL}};
        send_call(bench, worker, number, 0,
                  step->state == 0 ? "lock.acquire" : "lock.release", fields,
                  step->state == 0 && is_one ? 3 : 2);
        return;
    }
    case WORK_QUEUE:
    case WORK_PUBLISH: {
        if (step->state == 0)
            (void)snprintf(
                step->topic, sizeof(step->topic), "%.20s-%llu", bench->topic_prefix,
                (unsigned long long)rk_random_below(&bench->random, bench->topics));
        uint32_t group = group_of_topic(bench, step->topic);
        if (step->state == 0) {
            send_publish(bench, worker, number, group);
        } else if (step->state == 1) {
            struct field fields[] = {{"topic", step->topic, 0, NULL},
                                     {"wait_ms", NULL, 10000, NULL}};
            send_call(bench, worker, number, group, "queue.consume", fields, 2);
        } else {
            struct field fields[] = {{"id", step->id, 0, NULL}};
            send_call(bench, worker, number, group, "queue.ack", fields, 1);
        }
        return;
    }
    case WORK_CACHE:
    case WORK_GET:
    case WORK_PUT:
    case WORK_TAKE: key_send(bench, worker, number); return;
    }
}

static void step_finish(struct bench *bench, struct step *step)
{
    uint64_t now = now_ns();
    step->state = 0;
    bench->is_over = now >= bench->end_ns;
    if (now < bench->measure_from_ns || now >= bench->end_ns) return;
    bench->operations++;
    if (bench->latency_count < LATENCIES_MAX)
        bench->latencies_us[bench->latency_count++] =
            (uint32_t)((now - step->started_ns) / 1000);
}

/* memmem first builds a table, which takes longer than searching a short response. */
static const uint8_t *find_text(struct rk_slice in, const char *text)
{
    size_t size = strlen(text);
    const uint8_t *end = in.data + in.size;
    for (const uint8_t *at = in.data; (at = memchr(at, *text, (size_t)(end - at))) != NULL;
         at++)
        if ((size_t)(end - at) >= size && memcmp(at, text, size) == 0) return at;
    return NULL;
}

/* The delivery id in an answer: a text after the key "id"; false: no message came. */
static bool find_id(const struct bench *bench, struct rk_slice body, char out[80])
{
    const char *key = bench->is_json ? "\"id\":\"" : "\xa2id";
    if (bench->sqs != NULL)
        key = bench->is_query ? "<ReceiptHandle>" : "ReceiptHandle\":\"";
    size_t key_size = strlen(key);
    const uint8_t *at = find_text(body, key);
    if (at == NULL) return false;
    at += key_size;
    size_t left = body.size - (size_t)(at - body.data);
    size_t size = 0;
    if (bench->is_json) {
        const uint8_t *quote = memchr(at, bench->is_query ? '<' : '"', left);
        if (quote == NULL) return false;
        size = (size_t)(quote - at);
    } else if (left > 2 && at[0] == 0xd9) {
        size = at[1];
        at += 2;
    } else if (left > 1 && (at[0] & 0xe0) == 0xa0) {
        size = at[0] & 0x1f;
        at++;
    }
    if (size == 0 || size >= 80) return false;
    memcpy(out, at, size);
    out[size] = '\0';
    return true;
}

/* Keeps the position that an answer carries, for later gets of the same group. */
static void note_position(const struct bench *bench, struct worker *worker, uint32_t number,
                          struct rk_slice answer)
{
    const char *key = bench->is_json ? "Rukun-Position: " : "\xa8position";
    const uint8_t *at = find_text(answer, key);
    if (at == NULL) return;
    at += strlen(key);
    size_t left = answer.size - (size_t)(at - answer.data);
    const uint8_t *end = bench->is_json ? memchr(at, '\r', left) : NULL;
    size_t size = end != NULL ? (size_t)(end - at) : 0;
    if (!bench->is_json && left > 2 && at[0] == 0xd9) {
        size = at[1];
        at += 2;
    } else if (!bench->is_json && left > 1) {
        size = at[0] & 0x1f;
        at++;
    }
    if (size == 0 || size >= 64) return;
    char *to = worker->positions[worker->steps[number].group];
    memcpy(to, at, size);
    to[size] = '\0';
}

static void step_answer(struct bench *bench, struct worker *worker, uint32_t number,
                        bool is_error, struct rk_slice body)
{
    struct step *step = &worker->steps[number];
    step->seq = 0;
    if (is_error) {
        if (bench->errors++ < 3)
            fprintf(stderr, "load: error %.*s\n", (int)(body.size < 300 ? body.size : 300),
                    (const char *)body.data);
        step->state = 0;
    } else if (bench->work == WORK_QUEUE) {
        if (step->state == 1 && !find_id(bench, body, step->id)) {
            bench->empties++;
            step->state = 0;
        } else if (step->state == 2) {
            step_finish(bench, step);
        } else {
            step->state++;
        }
    } else if (bench->work == WORK_LOCK || bench->work == WORK_LOCK1) {
        if (step->state == 1)
            step_finish(bench, step);
        else
            step->state = 1;
    } else {
        step_finish(bench, step);
    }
    if (step->state != 0 || !bench->is_over)
        step_send(bench, worker, number);
    else
        bench->busy_count--;
}

/* --- answers */

static bool take_rpc(struct bench *bench, struct connection *connection)
{
    struct rk_slice in = rk_slice_of(connection->link.in.data + connection->in_at,
                                     connection->link.in.size - connection->in_at);
    size_t size = 0;
    if (in.size == 0 || rk_msgpack_measure(in, &size) != RK_OK) return false;
    connection->in_at += size;
    size_t at = 2;
    uint32_t id = in.data[at];
    if (id == 0xcd) {
        id = (uint32_t)in.data[at + 1] << 8 | in.data[at + 2];
        at += 3;
    } else if (id == 0xcc) {
        id = in.data[at + 1];
        at += 2;
    } else {
        at += 1;
    }
    bool is_error = in.data[at] != 0xc0;
    if (id == 0xffff) {
        if (is_error) die("hello", "refused");
        return true; /* the hello */
    }
    struct rk_slice body = rk_slice_of(in.data + at, size - at);
    if (uses_positions(bench)) note_position(bench, connection->worker, id, body);
    step_answer(bench, connection->worker, id, is_error, body);
    return true;
}

static bool take_http(struct bench *bench, struct connection *connection)
{
    const uint8_t *data = connection->link.in.data + connection->in_at;
    size_t left = connection->link.in.size - connection->in_at;
    if (left == 0) return false;
    const uint8_t *end = memmem(data, left, "\r\n\r\n", 4);
    if (end == NULL) return false;
    size_t head = (size_t)(end - data) + 4;
    const char *length = memmem(data, head, "Content-Length: ", 16);
    size_t size = length != NULL ? strtoul(length + 16, NULL, 10) : 0;
    if (left < head + size) return false;
    connection->in_at += head + size;
    uint32_t step = connection->fifo[connection->fifo_head++ % (bench->depth + 1)];
    if (uses_positions(bench))
        note_position(bench, connection->worker, step, rk_slice_of(data, head));
    step_answer(bench, connection->worker, step, memcmp(data + 9, "200", 3) != 0,
                rk_slice_of(data + head, size));
    return true;
}

static void connection_read(struct bench *bench, struct connection *connection)
{
    if (!link_read(&connection->link)) {
        /* A node with tokens closes a connection that sends no first request. */
        if (!bench->is_json || connection->fifo_tail != 0)
            die("read", "closed by the node");
        (void)epoll_ctl(bench->epoll, EPOLL_CTL_DEL, connection->link.fd, NULL);
        return;
    }
    while (bench->is_json ? take_http(bench, connection) : take_rpc(bench, connection)) {
    }
    if (connection->in_at == connection->link.in.size) {
        rk_buf_reset(&connection->link.in);
        connection->in_at = 0;
    }
}

/* --- the run */

static void worker_open(struct bench *bench, struct worker *worker)
{
    (void)snprintf(worker->client, sizeof(worker->client), "load-%x-%llx",
                   (unsigned)getpid(), (unsigned long long)now_ns());
    worker->steps = rk_calloc(bench->depth, sizeof(*worker->steps));
    worker->positions = rk_calloc(GROUPS_MAX, sizeof(*worker->positions));
    if (worker->steps == NULL || worker->positions == NULL) die("worker", "out of memory");
    for (uint32_t i = 0; i < bench->node_count; i++) {
        struct connection *connection = &worker->connections[i];
        connection->worker = worker;
        connection->fifo = rk_calloc(bench->depth + 1, sizeof(uint32_t));
        link_init(&connection->link, &bench->trust,
                  bench->is_json ? bench->web[i] : bench->rpc[i]);
        (void)fcntl(connection->link.fd, F_SETFL, O_NONBLOCK);
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
        if (connection->fifo == NULL ||
            epoll_ctl(bench->epoll, EPOLL_CTL_ADD, connection->link.fd, &event) != 0)
            die("epoll", strerror(errno));
        if (bench->is_json) continue;
        /* At once, because a node with tokens soon closes a connection without a login. */
        send_hello(&connection->link.out, bench->token);
        (void)link_flush(&connection->link);
    }
}

static void worker_flush(struct bench *bench, struct worker *worker)
{
    for (uint32_t i = 0; i < bench->node_count; i++)
        connection_arm(bench, &worker->connections[i],
                       !link_flush(&worker->connections[i].link));
}

static void worker_seal(const struct bench *bench, struct worker *worker)
{
    for (uint32_t i = 0; i < bench->node_count; i++)
        link_seal(&worker->connections[i].link);
}

static void open_all(struct bench *bench)
{
    bench->epoll = epoll_create1(EPOLL_CLOEXEC);
    bench->all = rk_calloc(bench->workers, sizeof(*bench->all));
    if (bench->epoll < 0 || bench->all == NULL) die("epoll", strerror(errno));
    for (uint32_t i = 0; i < bench->workers; i++) {
        bench->all[i].number = i;
        worker_open(bench, &bench->all[i]);
    }
}

static void run(struct bench *bench)
{
    bench->operations = bench->errors = bench->empties = bench->latency_count = 0;
    bench->busy_count = bench->workers * bench->depth;
    uint64_t start = now_ns();
    bench->measure_from_ns = start + (uint64_t)(bench->warm * 1e9);
    bench->end_ns = bench->measure_from_ns + (uint64_t)(bench->seconds * 1e9);
    for (uint32_t i = 0; i < bench->workers; i++) {
        for (uint32_t step = 0; step < bench->depth; step++)
            step_send(bench, &bench->all[i], step);
        worker_flush(bench, &bench->all[i]);
    }
    struct epoll_event events[256];
    while (bench->is_paced ? bench->busy_count > 0 : now_ns() < bench->end_ns) {
        if (now_ns() > bench->end_ns + DRAIN_SECONDS_MAX * 1000000000ull)
            die("calls", "no response");
        bench->is_over = now_ns() >= bench->end_ns;
        int count = epoll_wait(bench->epoll, events, 256, 100);
        for (int i = 0; i < count; i++) {
            struct connection *connection = events[i].data.ptr;
            if (events[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR))
                connection_read(bench, connection);
        }
        for (int i = 0; i < count && bench->trust.context != NULL; i++) {
            struct connection *connection = events[i].data.ptr;
            worker_seal(bench, connection->worker);
        }
        for (int i = 0; i < count; i++) {
            struct connection *connection = events[i].data.ptr;
            worker_flush(bench, connection->worker);
        }
    }
}

static int compare_u32(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a;
    uint32_t right = *(const uint32_t *)b;
    return left < right ? -1 : left > right;
}

static double percentile(const struct bench *bench, double share)
{
    if (bench->latency_count == 0) return 0;
    uint64_t at = (uint64_t)(share * (double)(bench->latency_count - 1));
    return bench->latencies_us[at] / 1000.0;
}

static void report(struct bench *bench)
{
    qsort(bench->latencies_us, bench->latency_count, sizeof(uint32_t), compare_u32);
    printf(
        "{\"work\":\"%s\",\"over\":\"%s\",\"workers\":%u,\"depth\":%u,\"per_second\":%.0f,"
        "\"p50_ms\":%.2f,\"p99_ms\":%.2f,\"p999_ms\":%.2f,\"errors\":%llu,\"empty\":%llu}"
        "\n",
        work_names[bench->work], bench->is_json ? "http-json" : "rpc", bench->workers,
        bench->depth, (double)bench->operations / bench->seconds, percentile(bench, 0.5),
        percentile(bench, 0.99), percentile(bench, 0.999),
        (unsigned long long)bench->errors, (unsigned long long)bench->empties);
}

static bool parse_switch(struct bench *bench, const char *name)
{
    const struct {
        const char *name;
        bool *value;
    } switches[] = {{"--json", &bench->is_json},
                    {"--query", &bench->is_query},
                    {"--linearizable", &bench->is_linearizable},
                    {"--stale", &bench->is_stale},
                    {"--one-node", &bench->has_one_node},
                    {"--request-ids", &bench->has_request_ids},
                    {"--announce", &bench->is_announcing},
                    {"--paced", &bench->is_paced}};
    for (size_t i = 0; i < sizeof(switches) / sizeof(switches[0]); i++) {
        if (strcmp(name, switches[i].name) != 0) continue;
        *switches[i].value = true;
        return true;
    }
    return false;
}

static void parse(struct bench *bench, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (parse_switch(bench, argv[i])) continue;
        if (i + 1 >= argc) die(argv[i], "needs a value");
        const char *name = argv[i];
        const char *value = argv[++i];
        if (strcmp(name, "--http") == 0)
            bench->http = value;
        else if (strcmp(name, "--sqs") == 0)
            bench->sqs = argv[i];
        else if (strcmp(name, "--ca") == 0)
            trust_init(&bench->trust, value);
        else if (strcmp(name, "--workers") == 0)
            bench->workers = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "--depth") == 0)
            bench->depth = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "--topics") == 0)
            bench->topics = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "--topic-prefix") == 0)
            bench->topic_prefix = value;
        else if (strcmp(name, "--priorities") == 0)
            bench->priorities = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "--tenants") == 0)
            bench->tenants = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "--ttl-ms") == 0)
            bench->ttl_ms = (uint32_t)strtoul(value, NULL, 10);
        else if (strcmp(name, "--seconds") == 0)
            bench->seconds = strtod(value, NULL);
        else if (strcmp(name, "--warm") == 0)
            bench->warm = strtod(value, NULL);
        else if (strcmp(name, "--work") == 0) {
            uint32_t found = UINT32_MAX;
            for (uint32_t w = 0; w < sizeof(work_names) / sizeof(work_names[0]); w++)
                if (strcmp(work_names[w], value) == 0) found = w;
            if (found == UINT32_MAX) die(value, "unknown workload");
            bench->work = (enum work)found;
        } else {
            die(name, "unknown option");
        }
    }
    if (bench->http == NULL) die("--http", "is missing");
    if (bench->workers < 1 || bench->workers > 4096)
        die("--workers", "must be from 1 to 4096");
    if (bench->sqs != NULL && (!bench->is_json || bench->work != WORK_QUEUE))
        die("--sqs", "needs --work queue --json");
    if (bench->topics < 1) die("--topics", "must be at least 1");
    if (bench->depth < 1 || bench->depth > 1024) die("--depth", "must be from 1 to 1024");
}

int main(int argc, char **argv)
{
    static struct bench bench = {.workers = 16,
                                 .depth = 1,
                                 .topics = 64,
                                 .topic_prefix = "bench",
                                 .seconds = 5,
                                 .warm = 1};
    parse(&bench, argc, argv);
    memset(bench.value, 'v', VALUE_SIZE);
    rk_random_init(&bench.random, 1);
    bench.latencies_us = rk_calloc(LATENCIES_MAX, sizeof(uint32_t));
    if (bench.latencies_us == NULL) die("latencies", "out of memory");
    const char *token = getenv("BENCH_TOKEN");
    bench.token = token != NULL && token[0] != '\0' ? token : NULL;
    if (bench.token != NULL)
        (void)snprintf(bench.authorization, sizeof(bench.authorization),
                       "Authorization: Bearer %s\r\n", token);
    cluster_learn(&bench);
    if (bench.sqs != NULL) sqs_init(&bench, bench.sqs);
    open_all(&bench);
    if (bench.is_announcing && (puts("connected") < 0 || fflush(stdout) != 0)) return 1;
    char line[16];
    while (!bench.is_paced || fgets(line, sizeof(line), stdin) != NULL) {
        run(&bench);
        report(&bench);
        if (!bench.is_paced || fflush(stdout) != 0) break;
    }
    return bench.operations > 0 ? 0 : 1;
}
