/* Faults of segment files and of the lanes that read and write them. They come on top of
 * those in faults.c, which also hit segment files with power cuts and full disks. */
#include "sim.h"

#include "base/assert.h"
#include "host/backlog/backlog.h"

#include <inttypes.h>

enum segment_fault {
    SEGMENT_FLIP,    /* a bit flips in a file */
    SEGMENT_DELETE,  /* a file disappears */
    SEGMENT_FAILING, /* for a while, opens, writes and syncs fail, and reads flip bits */
    SEGMENT_SLOW,    /* for a while, the jobs of one lane are slow */
    SEGMENT_FAULTS
};

enum { FIRST_LANE = RK_HOST_LANES - RK_BACKLOG_LANES };

uint64_t sim_segment_faults_pick(struct sim *sim)
{
    /* Each fault is picked in three of four seeds. */
    uint64_t first = sim_below(sim, 1 << SEGMENT_FAULTS);
    return first | sim_below(sim, 1 << SEGMENT_FAULTS);
}

bool sim_segment_faults_corrupt(const struct sim *sim)
{
    return (sim->config.backlog.faults & ~(UINT64_C(1) << SEGMENT_SLOW)) != 0;
}

static bool may_need(const struct sim_node *node, const struct rk_segment_id *id)
{
    struct rk_segment_info info;
    const struct rk_machine *machine =
        node->host != NULL ? rk_host_machine(node->host, id->group) : NULL;
    return machine == NULL || (rk_machine_next_segment(machine, id->number - 1, &info) &&
                               info.id.number == id->number);
}

bool sim_segment_faults_are_open(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        const struct sim_node *node = &sim->nodes[i];
        const struct sim_segment_list *list = &node->segments.corrupted;
        for (uint32_t at = 0; at < list->count && sim_members_has(sim, node); at++)
            if (may_need(node, &list->ids[at]) &&
                !sim_segment_is_durable(node, &list->ids[at]))
                return true;
    }
    return false;
}

/* Where a disk can be lost next, one other copy is not enough. A file that a node has
 * only fetched for a snapshot is no copy yet, because a restart deletes it. */
static bool has_other_copies(struct sim_node *node, const struct rk_segment_id *id)
{
    struct sim *sim = node->sim;
    uint32_t copies = 0;
    for (uint32_t i = 0; i < sim->config.slots; i++) {
        const struct sim_node *other = &sim->nodes[i];
        if (other == node || !sim_members_has(sim, other)) continue;
        if (sim_segment_is_durable(other, id) &&
            (may_need(other, id) || !may_need(node, id)))
            copies++;
        else if (sim_faults_lose_disks(sim))
            return false;
    }
    return copies > (sim_faults_lose_disks(sim) ? 1u : 0u);
}

struct victim {
    struct sim_node *node;
    uint32_t seen;
    struct rk_segment_id id;
};

static enum rk_status victim_pick(void *context, const char *name)
{
    struct victim *victim = context;
    struct rk_segment_id id;
    if (rk_backlog_name_parse(&id, name) &&
        sim_below(victim->node->sim, ++victim->seen) == 0)
        victim->id = id;
    return RK_OK;
}

/* The node may be running or down, and the segment may be live or dead. */
static void corrupt(struct sim *sim, struct sim_node *node, bool is_deleted)
{
    struct rk_fs *fs = rk_memfs_fs(node->disk);
    struct victim victim = {.node = node};
    char path[RK_FS_PATH_MAX];
    struct rk_slice content;
    if (fs->list(fs, "data/" RK_BACKLOG_DIR, victim_pick, &victim) != RK_OK ||
        victim.seen == 0)
        return;
    sim_segment_path(path, &victim.id);
    RK_ASSERT(rk_memfs_content(node->disk, path, &content));
    victim.id.size = (uint32_t)content.size;
    if (!has_other_copies(node, &victim.id)) return;
    sim_segment_list_add(&node->segments.corrupted, &victim.id);
    sim_say(sim, "%s: %s %s", node->name, path,
            is_deleted ? "is deleted" : "gets a bit flip");
    if (is_deleted) {
        sim->counts.segments_deleted++;
        rk_memfs_lose_file(node->disk, path);
        return;
    }
    sim->counts.segments_corrupted++;
    unsigned bit = (unsigned)sim_below(sim, 8);
    RK_ASSERT(rk_memfs_flip(node->disk, path, sim_below(sim, content.size), bit) == RK_OK);
}

static void inflict(struct sim *sim, struct sim_node *node, enum segment_fault fault)
{
    uint64_t until_us =
        sim->now_us + sim_below(sim, 4000 * (uint64_t)sim->config.election_ms);
    if (fault == SEGMENT_FAILING) {
        sim_say(sim, "%s: operations on segment files fail", node->name);
        node->segments.failing_until_us = until_us;
    } else if (fault == SEGMENT_SLOW) {
        node->segments.slow_lane = FIRST_LANE + (uint32_t)sim_below(sim, RK_BACKLOG_LANES);
        node->segments.slow_until_us = until_us;
        sim_say(sim, "%s: lane %u is slow", node->name, node->segments.slow_lane);
        sim->counts.slow_lanes++;
    } else {
        for (uint64_t i = sim_between(sim, 1, 6); i > 0; i--)
            corrupt(sim, node, fault == SEGMENT_DELETE);
    }
}

static void next(struct sim *sim, struct sim_node *node, void *context, uint64_t number)
{
    enum segment_fault fault = (enum segment_fault)sim_below(sim, SEGMENT_FAULTS);
    (void)context;
    (void)number;
    if (sim->is_healed) return;
    node = &sim->nodes[sim_below(sim, sim->config.slots)];
    if (sim->config.backlog.faults >> fault & 1) inflict(sim, node, fault);
    sim_world_after(sim, sim_below(sim, 1000 * sim->config.fault_ms), NULL, next, NULL, 0);
}

void sim_segment_faults_start(struct sim *sim)
{
    if (!sim->config.backlog.is_on) return;
    sim->counts.backlogs++;
    next(sim, NULL, NULL, 0);
}

uint64_t sim_segment_faults_delay_us(struct sim_node *node, uint32_t lane)
{
    struct sim *sim = node->sim;
    if (sim->is_healed || sim->now_us >= node->segments.slow_until_us ||
        lane != node->segments.slow_lane)
        return 0;
    return sim_below(sim, 2000 * (uint64_t)sim->config.election_ms);
}

void sim_segment_faults_run(struct sim_node *node, struct rk_host_work *work)
{
    struct sim *sim = node->sim;
    struct rk_memfs *disk = node->disk;
    if (sim->is_healed || sim->now_us >= node->segments.failing_until_us ||
        node->may_fail || rk_host_work_lane(work) < FIRST_LANE) {
        rk_host_work_run(work);
        return;
    }
    uint64_t at = rk_memfs_op_count(disk) + sim_between(sim, 1, 8);
    bool is_sticky = sim_chance(sim, 50);
    rk_memfs_fail_at(disk, at, sim_chance(sim, 70) ? RK_EIO : RK_EFULL, is_sticky);
    rk_memfs_set_read_flips(disk, 4);
    rk_host_work_run(work);
    rk_memfs_set_read_flips(disk, 0);
    rk_memfs_fail_at(disk, 0, RK_OK, false);
    sim->counts.segment_io_errors += rk_memfs_op_count(disk) >= at;
}
