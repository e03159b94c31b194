/* segments.h - the segment files of simulated nodes: their checks and their faults. */
#ifndef RK_TEST_SIM_SEGMENTS_H
#define RK_TEST_SIM_SEGMENTS_H

#include "storage/snapshot/segment_id.h"
#include "host/host.h"

struct sim;
struct sim_node;
struct sim_counts;

enum { SIM_GROUPS_MAX = 4 }; /* group 0 included */

struct sim_segment_list {
    struct rk_segment_id *ids;
    uint32_t count, capacity;
};

struct sim_mark { /* a snapshot that the WAL names */
    uint64_t index;
    struct sim_segment_list segments;
};

struct sim_node_segments {
    struct sim_mark given[SIM_GROUPS_MAX];   /* by the newest batch */
    struct sim_mark durable[SIM_GROUPS_MAX]; /* by the newest completed batch */
    struct sim_segment_list corrupted;       /* ever, on this disk */
    uint64_t failing_until_us, slow_until_us;
    uint32_t slow_lane;
};

/* segments.c */
void sim_segment_list_add(struct sim_segment_list *list, const struct rk_segment_id *id);
void sim_segment_path(char out[RK_FS_PATH_MAX], const struct rk_segment_id *id);
/* Whether a valid file of the segment survives any power cut. */
bool sim_segment_is_durable(const struct sim_node *node, const struct rk_segment_id *id);
void sim_segments_options(const struct sim *sim, struct rk_host_options *options);
/* rk_machine_query. Runs the simulation for as long as the query waits for pages. */
enum rk_status sim_segments_query(struct rk_reply *out, struct sim_node *node,
                                  uint32_t group, const struct rk_request *request,
                                  struct rk_arena *arena);
void sim_segments_opened(struct sim_node *node);
void sim_segments_given(struct sim_node *node);  /* a batch goes to the disk */
void sim_segments_stored(struct sim_node *node); /* and is durable */
/* Runs until every member has valid files, and uses no more disk space than it may. */
void sim_segments_await_repair(struct sim *sim);
void sim_segments_count_repairs(struct sim *sim);
/* Adds the host's counters to those of the run. Once per lifetime of a host. */
void sim_segments_count(struct sim_node *node);
/* False, with a message: a long run never reached some part of the backlog code. */
bool sim_segments_are_covered(const struct sim_counts *counts);
void sim_segments_forget(struct sim_node *node); /* its disk is gone */

/* segment_faults.c */
uint64_t sim_segment_faults_pick(struct sim *sim);
bool sim_segment_faults_corrupt(const struct sim *sim); /* in this seed */
/* Whether a member may still need a file that was corrupted and is not repaired. */
bool sim_segment_faults_are_open(struct sim *sim);
void sim_segment_faults_start(struct sim *sim);
/* The additional time that a job of this lane takes. */
uint64_t sim_segment_faults_delay_us(struct sim_node *node, uint32_t lane);
/* rk_host_work_run, with the errors of a failing disk if the job is the backlog's. */
void sim_segment_faults_run(struct sim_node *node, struct rk_host_work *work);
#endif
