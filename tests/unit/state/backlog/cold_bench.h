/* cold_bench.h - a data group's machine with a segment store. */
#ifndef RK_TESTS_COLD_BENCH_H
#define RK_TESTS_COLD_BENCH_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "../queue_bench.h"
#include "support/memory_store.h"

struct cold_bench {
    struct bench *bench;
    struct memory_store store;
    uint64_t published_count;
};

/* What cold_publish sends. Each body starts with the message's serial number, from 0. */
struct load {
    const char *topic; /* NULL: "t" */
    uint32_t count, body_size;
    uint32_t batch_count; /* messages per request; 0: as many as fit */
    uint32_t topic_count; /* requests go to "t0", "t1" and so on in turn */
    uint32_t group_count, tenant_count, priority_count; /* used in turn; 0: none */
    uint32_t delay_ms, ttl_ms;
    uint32_t spread_ms; /* each delay and TTL gets a pseudorandom addition below this */
    uint8_t unique_scope;
    id_text *ids; /* if not NULL, receives the IDs */
};

void cold_init(struct cold_bench *cold);
void cold_fini(struct cold_bench *cold);
void cold_publish(struct cold_bench *cold, struct load load);
/* Applies what a leader proposes. False: there is nothing to spill. */
bool cold_spill(struct cold_bench *cold, uint64_t bytes);
void cold_spill_all(struct cold_bench *cold, uint64_t bytes);
void cold_compact(struct cold_bench *cold, uint64_t number);
void cold_restore(struct cold_bench *cold);
struct rk_backlog_totals cold_totals(struct cold_bench *cold);
/* Appends all records, each as a blob. */
void cold_snapshot(struct cold_bench *cold, struct rk_buf *out);
/* Consumes and acks all deliverable messages, checks their bodies, and returns their
 * number. `serials` receives up to `serial_max` serial numbers. */
uint32_t cold_drain(struct cold_bench *cold, const char *topic, uint64_t *serials,
                    uint32_t serial_max);

int cold_setup(void **state);
int cold_teardown(void **state);
#define COLD_TEST(name) cmocka_unit_test_setup_teardown(name, cold_setup, cold_teardown)
#endif
