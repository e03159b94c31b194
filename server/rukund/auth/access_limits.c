/* How much of a node one may have: who has not logged in, and one token. */
#include "rukund/auth/access_internal.h"

#include "base/alloc.h"
#include "base/hash.h"

enum {
    BURST_US = 1000000,
    BUSY_AGAIN_MS = 100,
    FAILURE_US = 10000, /* after the first wrong token; twice as long after each further */
    FAILURE_STEPS = 7,
    FAILURES_FORGOTTEN_US = 60000000,
};

/* --- before a login ------------------------------------------------------------------ */

static uint32_t place_of(int fd)
{
    struct rk_network network;
    if (!rk_network_of_peer(&network, fd)) return 0;
    return (uint32_t)(rk_hash(rk_slice_of(network.bytes, sizeof(network.bytes))) %
                      RK_FAILURES);
}

uint64_t rk_access_penalty_us(const struct rk_access *access, int fd)
{
    const struct rk_failures *failures = &access->failures[place_of(fd)];
    if (failures->count == 0 || rk_clock_us() - failures->last_us > FAILURES_FORGOTTEN_US)
        return 0;
    uint32_t step =
        failures->count < FAILURE_STEPS ? failures->count : (uint32_t)FAILURE_STEPS;
    return (uint64_t)FAILURE_US << (step - 1);
}

void rk_access_failed(struct rk_access *access, int fd)
{
    struct rk_failures *failures = &access->failures[place_of(fd)];
    uint64_t now_us = rk_clock_us();
    if (now_us - failures->last_us > FAILURES_FORGOTTEN_US) failures->count = 0;
    failures->last_us = now_us;
    failures->count++;
}

/* --- after it ------------------------------------------------------------------------ */

static struct rk_slice trim(struct rk_slice text)
{
    while (text.size > 0 && text.data[0] <= ' ')
        text = rk_slice_of(text.data + 1, text.size - 1);
    while (text.size > 0 && text.data[text.size - 1] <= ' ')
        text.size--;
    return text;
}

static bool take_number(struct rk_slice text, uint32_t *out)
{
    uint64_t number = 0;
    if (text.size == 0 || text.size > 9) return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') return false;
        number = number * 10 + (text.data[i] - '0');
    }
    *out = (uint32_t)number;
    return number > 0;
}

static bool take_limit(struct rk_limits *out, struct rk_slice item)
{
    const struct {
        struct rk_slice name;
        uint32_t *number;
    } limits[] = {{RK_SLICE_LITERAL("calls"), &out->calls},
                  {RK_SLICE_LITERAL("in_flight"), &out->in_flight},
                  {RK_SLICE_LITERAL("in-flight"), &out->in_flight},
                  {RK_SLICE_LITERAL("connections"), &out->connections}};
    const uint8_t *equals = item.size > 0 ? memchr(item.data, '=', item.size) : NULL;
    if (equals == NULL) return false;
    size_t size = (size_t)(equals - item.data);
    struct rk_slice name = trim(rk_slice_of(item.data, size));
    struct rk_slice number = trim(rk_slice_of(equals + 1, item.size - size - 1));
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
        if (rk_slice_is_equal(name, limits[i].name) && *limits[i].number == 0)
            return take_number(number, limits[i].number);
    return false;
}

enum rk_status rk_limits_parse(struct rk_limits *out, struct rk_slice text)
{
    *out = (struct rk_limits){0, 0, 0};
    while (text.size > 0) {
        const uint8_t *comma = memchr(text.data, ',', text.size);
        size_t size = comma != NULL ? (size_t)(comma - text.data) : text.size;
        if (!take_limit(out, rk_slice_of(text.data, size))) return RK_EINVAL;
        size += comma != NULL ? 1 : 0;
        text = rk_slice_of(text.data + size, text.size - size);
    }
    return RK_OK;
}

static bool is_free(uint8_t op)
{
    return rk_op_info((enum rk_op)op)->rate == RK_RATE_EXEMPT;
}

static bool refuse(struct rk_reply *reply, const struct rk_who *who, const char *what,
                   uint32_t limit, uint64_t again_ms)
{
    rk_reply_problem(
        reply, RK_OP_NONE, RK_EBUSY, NULL,
        "token %s reached its limit of %u %s on this node; retry later, or raise the limit",
        who->name, limit, what);
    reply->retry_after_ms = again_ms;
    return false;
}

/* The calls of a second may come at once, and then as they would at an even pace. */
static bool charge(struct rk_who *who, uint64_t now_us, struct rk_reply *reply)
{
    if (who->limits.calls == 0) return true;
    if (who->next_us < now_us) who->next_us = now_us;
    if (who->next_us - now_us > BURST_US)
        return refuse(reply, who, "requests per second", who->limits.calls,
                      (who->next_us - now_us - BURST_US) / 1000 + 1);
    who->next_us += 1000000 / who->limits.calls + 1;
    return true;
}

bool rk_access_charge(const struct rk_login *login, struct rk_reply *reply)
{
    return charge(login->who, rk_clock_us(), reply);
}

bool rk_access_admit(const struct rk_access *access, struct rk_call *call,
                     struct rk_reply *reply)
{
    struct rk_who *who = call->login->who;
    uint32_t most = who->limits.in_flight;
    (void)access;
    if ((who->limits.calls | most) == 0 || is_free(call->op)) return true;
    bool is_admitted = most != 0 && who->in_flight >= most
                           ? refuse(reply, who, "requests in flight", most, BUSY_AGAIN_MS)
                           : charge(who, call->started_us, reply);
    if (!is_admitted) {
        reply->op = (enum rk_op)call->op;
        return false;
    }
    who->in_flight++;
    call->counted = who;
    return true;
}

bool rk_access_connect(struct rk_login *login, struct rk_reply *reply)
{
    struct rk_who *who = login->who;
    if (who->limits.connections != 0 && who->connections >= who->limits.connections)
        return refuse(reply, who, "connections", who->connections, BUSY_AGAIN_MS);
    who->connections++;
    login->is_connection = true;
    return true;
}

/* in_flight limits streams separately from calls: a stream never ends by itself, and must
 * not use up the calls that its reader makes in response to events. */
bool rk_access_open_stream(struct rk_login *login, struct rk_reply *reply)
{
    struct rk_who *who = login->who;
    if (who->limits.in_flight != 0 && who->streams >= who->limits.in_flight)
        return refuse(reply, who, "event streams", who->streams, BUSY_AGAIN_MS);
    if (!rk_access_charge(login, reply) || !rk_access_connect(login, reply)) return false;
    who->streams++;
    login->is_stream = true;
    return true;
}

/* The login may have ended by now, so the call remembers where it was counted. */
void rk_access_leave(struct rk_call *call)
{
    rk_access_unwatch(call);
    struct rk_who *who = call->counted;
    call->counted = NULL;
    if (who != NULL && --who->in_flight == 0 && who->is_gone) rk_free(who);
}
