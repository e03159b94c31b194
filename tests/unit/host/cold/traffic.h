/* traffic.h - publishers, consumers and a memory meter for tests of cold messages. */
#ifndef RK_TEST_HOST_TRAFFIC_H
#define RK_TEST_HOST_TRAFFIC_H

#include "../cluster.h"
#include "state/backlog.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { KIB = 1 << 10, MIB = 1 << 20, BODY_SIZE = 1000, PAGE_LANE = 3, FILE_LANE = 4 };

struct traffic {
    struct cluster *cluster;
    uint64_t limit_bytes; /* the memory limit of every node; 0: none */
    uint64_t other_bytes; /* memory that is in use besides the machines */
    uint64_t peak_bytes;  /* the most that a node has used */
    uint64_t extra_bytes[CLUSTER_NODES_MAX]; /* like other_bytes, for one node */
    uint64_t disk_free_bytes;
    enum rk_host_level levels[CLUSTER_NODES_MAX];
};
extern struct traffic traffic;

/* Three nodes with spread leaders, whose machines can spill. */
void traffic_open(struct cluster_options options, uint64_t limit_bytes);
int traffic_close(void **state); /* a cmocka teardown; checks that the nodes agree */
/* Lets time pass. Nodes report the size of their machines as their memory use. */
void traffic_run(uint64_t ms);
const struct rk_reply *traffic_answer(uint64_t call);
__attribute__((format(printf, 3, 4))) uint64_t traffic_call(uint32_t node, enum rk_op op,
                                                            const char *format, ...);

/* One request with the messages first..first+count-1. */
uint64_t traffic_publish_call(const char *topic, uint32_t first, uint32_t count);
/* Publishes in batches, one after the other. Returns the topic's group. */
uint32_t traffic_publish(const char *topic, uint32_t first, uint32_t count);
uint32_t traffic_number(const struct rk_delivery_out *delivery);
/* An ack, nack or delete of many messages. A nack makes them dead letters. */
enum rk_status traffic_by_ids(uint32_t node, enum rk_op op, const struct rk_slice *ids,
                              uint32_t count);
/* The same for all messages of a consume. */
void traffic_settle(enum rk_op op, const struct rk_reply *consumed);
/* Consumes and acks exactly these messages, in order. */
void traffic_drain(const char *topic, uint32_t first, uint32_t count);

struct rk_backlog_totals traffic_totals(uint32_t node); /* of all groups */
uint64_t traffic_applied(uint32_t node, uint32_t group);
struct rk_host_metrics traffic_metrics(void); /* summed over the nodes */
void traffic_hang(uint32_t node, uint32_t lane, bool is_hanging);
#endif
