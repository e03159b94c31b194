/* generator.h - what requests.c and mix.c share. */
#ifndef RK_TEST_GENERATOR_H
#define RK_TEST_GENERATOR_H

#include "generative.h"

enum {
    IDS_KEPT = 2 * RK_BATCH_MAX,
    FEW_KEPT = 8,
    TEXT_SIZE = RK_NAME_MAX + 64,
};

/* The most recent values of one kind from responses. */
struct recent {
    uint64_t count;
    uint32_t room;
    char (*texts)[TEXT_SIZE];
};

struct generator {
    struct rk_random *random;
    const struct rk_machine *machine;
    uint64_t salt;
    uint32_t weights[RK_OP_MAX], weight_sum;
    uint8_t
        presence[RK_FIELD_END]; /* percent of the requests that have an optional field */
    uint32_t name_count;        /* distinct names of a lock, topic or cache */
    uint32_t owner_count;
    bool is_contended;             /* many owners wait for a few locks and semaphores */
    uint32_t long_percent;         /* of durations that outlast most of the history */
    uint32_t reserved_percent;     /* of names */
    uint32_t bulk_percent;         /* of lists that are long */
    uint8_t largest[RK_FIELD_END]; /* percent of a field's values of the largest size */
    uint32_t extreme_percent;      /* of numbers that are at or near a limit */
    struct recent deliveries, messages, sessions, cursors;
    uint64_t fence, version;
    uint32_t delivered_count; /* by the last consume, until a request refers to them */
    /* Of the request being drawn. */
    uint64_t subject; /* hash of its first name */
    size_t bytes_left;
    struct rk_arena arena;
    struct rk_buf encoded;
    uint8_t *filler; /* the bytes of values and headers */
};

static inline uint32_t one_of(struct rk_random *random, const uint32_t *values,
                              size_t count)
{
    return values[below(random, count)];
}
#define ONE_OF(random, ...)                                                                \
    one_of(random, (const uint32_t[]){__VA_ARGS__},                                        \
           sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t))

static inline void *must(void *pointer)
{
    if (pointer == NULL) fail("the test is out of memory");
    return pointer;
}

/* age 0 is the newest. */
struct rk_slice recent_at(const struct recent *recent, uint64_t age);
enum rk_op mix_next_operation(struct generator *generator);
/* Mostly removes the fields for which the machine would reject the request at once. */
void mix_make_plausible(struct generator *generator, struct rk_request *request);
/* The part of it for the broker's operations. */
void broker_make_plausible(struct generator *generator, struct rk_request *request);
#endif
