/* Keeps the responses of both engines while several requests are in flight. */
#include "twin.h"

#include "base/assert.h"

enum { CALLS_MAX = 32 };

static struct {
    bool is_open;
    uint64_t first_number;
    uint32_t count, received_count;
    struct rk_buf expected[CALLS_MAX], received[CALLS_MAX];
} burst;

void twin_burst_begin(const struct bench *bench)
{
    twin_set_time(bench);
    burst.is_open = true;
    burst.count = burst.received_count = 0;
}

bool twin_is_in_burst(void)
{
    return burst.is_open;
}

void twin_burst_expect(uint64_t number, const struct rk_reply *reply)
{
    RK_ASSERT(burst.count < CALLS_MAX);
    if (burst.count == 0) burst.first_number = number;
    rk_reply_encode(&burst.expected[burst.count++], reply);
}

void twin_burst_receive(uint64_t number, const struct rk_reply *reply)
{
    rk_reply_encode(&burst.received[number - burst.first_number], reply);
    burst.received_count++;
}

void twin_burst_end(struct bench *bench)
{
    while (burst.received_count < burst.count)
        twin_run_once();
    burst.is_open = false;
    for (uint32_t i = 0; i < burst.count; i++) {
        struct rk_buf *encoded[] = {&burst.expected[i], &burst.received[i]};
        struct rk_reply replies[2];
        struct rk_arena arena;
        rk_arena_init(&arena);
        for (int side = 0; side < 2; side++) {
            enum rk_status status =
                rk_reply_decode(&replies[side], rk_buf_slice(encoded[side]), &arena);
            RK_ASSERT(status == RK_OK);
        }
        twin_check(bench, &replies[0], &replies[1]);
        rk_arena_fini(&arena);
        for (int side = 0; side < 2; side++) {
            rk_buf_fini(encoded[side]);
            rk_buf_init(encoded[side]);
        }
    }
}
