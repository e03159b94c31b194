/* dice.h - the random choices of test_queue_twin. */
#ifndef RK_TESTS_TWIN_DICE_H
#define RK_TESTS_TWIN_DICE_H

#include "../../unit/state/data_bench.h"

#include "base/random.h"

enum { IDS_MAX = 256, BATCH = 4, BURST_MAX = 8 };

static const char *const topics[] = {"a",      "b:{x}",      "c{x}",      "x",
                                     "a/dead", "b:{x}/dead", "c{x}/dead", "none"};
static const char *const names[] = {"k1", "k2", "k3"};

/* What a run uses beside plain queues. A dead letter's size includes its ID, so DEAD_TOPICS
 * runs without bytes_max. */
enum {
    TENANTS = 1,
    TENANT_RATES = 2,
    RELAY = 4,
    DEAD_TOPICS = 8,
    SETS = 16,
    CONTROLS = 32,
    DEBOUNCE = 64
};

struct dice {
    unsigned features;
    uint64_t routes_version;
    uint64_t unanswered;   /* the seq of a request that will be retried, or 0 */
    struct rk_slice topic; /* of most requests of a burst; empty outside one */
    struct bench *bench;
    struct rk_random random;
    char ids[IDS_MAX][RK_DELIVERY_ID_SIZE]; /* of messages and deliveries, oldest go */
    uint32_t id_count;
    char data[32];
};

static inline uint64_t pick(struct dice *dice, uint64_t bound)
{
    return rk_random_below(&dice->random, bound);
}

static inline bool once_in(struct dice *dice, uint64_t times)
{
    return pick(dice, times) == 0;
}

static inline struct rk_slice any_topic(struct dice *dice)
{
    if (dice->topic.size != 0 && !once_in(dice, 8)) return dice->topic;
    if ((dice->features & SETS) != 0 && !once_in(dice, 3)) return text_slice(topics[1]);
    return text_slice(topics[once_in(dice, 4) ? pick(dice, 8) : pick(dice, 4)]);
}

static inline struct rk_slice any_name(struct dice *dice)
{
    return text_slice(names[pick(dice, 3)]);
}

/* With a period of one second, the machine also updates a bucket when its timer expires. A
 * later change of the rate then applies to a shorter time than on Redis. */
static inline uint64_t any_tenant_period(struct dice *dice)
{
    return (dice->features & CONTROLS) != 0 ? 1001 + pick(dice, 2000) : 1000;
}

static inline struct rk_request request_of(struct dice *dice, enum rk_op op)
{
    struct rk_request request;
    rk_request_init(&request, op);
    request.topic = any_topic(dice);
    RK_SET(&request, TOPIC);
    return request;
}

#define MAYBE(field, NAME, value)                                                          \
    do {                                                                                   \
        if (once_in(dice, 3)) {                                                            \
            request.field = (value);                                                       \
            RK_SET(&request, NAME);                                                        \
        }                                                                                  \
    } while (0)

/* dice_controls.c: a request about one tenant, group or unique key. */
void do_control(struct dice *dice);
#endif
