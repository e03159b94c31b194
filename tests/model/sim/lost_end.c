/* A node's log loses its end while its writes exist on a bare majority.
 *
 * Some nodes are stopped, and the others keep committing. Then all crash, and the log of
 * one that committed is damaged. It starts with the lagging nodes, which it could elect.
 * It must wait for the intact nodes instead, and then catch up. If a file that it needs is
 * gone, the operator replaces it. The seed's own faults follow, and all checks of the
 * simulator keep running. */
#include "lost_end.h"

#include "base/assert.h"
#include "host/driver/host_internal.h"
#include "host/node/node_internal.h"
#include "storage/wal/wal_end.h"
#include "storage/wal/wal_private.h"

/* These seeds have no rolling upgrade, which would stop the intact nodes. */
enum { SEED_EVERY = 8, SEED_AT = 6, STEP_US = 1000, WAIT_US = 20000000 };

enum damage { DAMAGE_ZEROED, DAMAGE_TRUNCATED, DAMAGE_RESTORED, DAMAGE_COUNT };

struct position {
    char path[RK_FS_PATH_MAX];
    uint64_t segment, offset, size;
};

bool sim_lost_end_is_on(const struct sim *sim)
{
    return sim->seed % SEED_EVERY == SEED_AT && sim->expected == SIM_SITUATIONS &&
           sim->config.days == 0 && !sim->config.is_members && sim->overload == NULL;
}

static void run_timeouts(struct sim *sim, uint64_t count)
{
    sim_run_until(sim, sim->now_us + count * 1000 * sim->config.election_ms);
}

static void write_to_all_groups(struct sim *sim)
{
    uint64_t end_us = sim->now_us + WAIT_US;
    sim_probes_reset(sim);
    while (!sim_probes_have_written(sim)) {
        if (sim->now_us > end_us)
            sim_fail(sim, "a majority of intact nodes commits nothing");
        sim_run_until(sim, sim->now_us + STEP_US);
    }
}

/* Where the next batch will be written. */
static struct position position_of(const struct sim_node *node)
{
    const struct rk_wal *wal = node->host->wal;
    const struct rk_wal_segment *segment = rk_wal_current(wal);
    struct position at = {"", segment->sequence, wal->offset, segment->size};
    memcpy(at.path, segment->path, sizeof(at.path));
    return at;
}

static void damage_file(struct sim_node *node, const struct position *from,
                        enum damage kind)
{
    struct rk_fs *fs = rk_memfs_fs(node->disk);
    struct rk_file *file;
    if (kind == DAMAGE_TRUNCATED && sim_chance(node->sim, 30)) {
        rk_memfs_lose_file(node->disk, from->path);
        return;
    }
    RK_ASSERT(fs->open(fs, &file, from->path, RK_FS_WRITE) == RK_OK);
    RK_ASSERT(fs->truncate(file, from->offset) == RK_OK);
    if (kind == DAMAGE_ZEROED) RK_ASSERT(fs->truncate(file, from->size) == RK_OK);
    RK_ASSERT(fs->datasync(file) == RK_OK);
    fs->close(file);
}

/* The nodes are numbered from the victim on. The first ones are the majority. */
static struct sim_node *nth(const struct sim_node *victim, uint32_t n)
{
    return &victim->sim->nodes[(victim->at + n) % victim->sim->config.nodes];
}

static void lose_end(struct sim_node *victim, uint32_t majority, enum damage kind)
{
    struct sim *sim = victim->sim;
    struct rk_memfs *copy = rk_memfs_clone(victim->disk);
    RK_ASSERT(copy != NULL);
    const struct position before = position_of(victim);
    for (int i = 0; i < 3; i++)
        write_to_all_groups(sim);
    /* The crash must follow a write to the newest segment. */
    while (victim->host->wal->end.segment != position_of(victim).segment)
        write_to_all_groups(sim);
    struct position from = position_of(victim);
    from.offset =
        from.segment == before.segment ? before.offset : RK_WAL_SECTOR * sim_below(sim, 3);
    /* What the background thread of rukund does each second. */
    bool is_power = sim_chance(sim, 50);
    for (uint32_t n = 0; n < majority; n++) {
        struct sim_node *node = nth(victim, n);
        if (is_power)
            RK_ASSERT(rk_wal_end_sync(rk_memfs_fs(node->disk), "data/wal", true) == RK_OK);
        sim_node_kill(node, is_power ? RK_MEMFS_CRASH_LOSE_ALL : RK_MEMFS_CRASH_KEEP_ALL,
                      false);
    }
    victim->has_lost_end = victim->is_flipped = true;
    sim_segments_forget(victim);
    if (kind == DAMAGE_RESTORED) {
        rk_memfs_free(victim->disk);
        victim->disk = copy;
        return;
    }
    rk_memfs_free(copy);
    damage_file(victim, &from, kind);
}

static void start_range(const struct sim_node *victim, uint32_t from, uint32_t to)
{
    for (uint32_t n = from; n < to; n++)
        sim_node_start(nth(victim, n));
}

static void restart_and_check(struct sim_node *victim, uint32_t majority, enum damage kind)
{
    struct sim *sim = victim->sim;
    sim_node_start(victim);
    start_range(victim, majority, sim->config.nodes);
    /* Only the intact nodes can know of a restored copy, so they are just a little late. */
    uint64_t timeout_us = 1000 * (uint64_t)sim->config.election_ms;
    sim_run_until(sim,
                  sim->now_us + (kind == DAMAGE_RESTORED ? sim_below(sim, timeout_us / 2)
                                                         : 5 * timeout_us));
    if (kind != DAMAGE_RESTORED && !victim->is_lost &&
        !victim->host->node->self->is_outdated)
        sim_fail(sim, "%s does not notice that its log has lost its end", victim->name);
    start_range(victim, 1, majority);
    write_to_all_groups(sim);
    for (uint64_t end_us = sim->now_us + WAIT_US;
         !victim->is_lost && victim->host->node->self->is_outdated; run_timeouts(sim, 1))
        if (sim->now_us > end_us) sim_fail(sim, "%s does not catch up", victim->name);
}

void sim_lost_end_run(struct sim *sim)
{
    static const char *const names[DAMAGE_COUNT] = {"zeroed", "truncated", "restored"};
    if (!sim_lost_end_is_on(sim)) return;
    enum damage kind = (enum damage)(sim->seed / SEED_EVERY % DAMAGE_COUNT);
    uint32_t majority = sim->config.nodes / 2 + 1;
    sim->is_operator_away = sim->has_reliable_starts = true;
    run_timeouts(sim, 5);
    write_to_all_groups(sim);
    struct sim_node *victim = sim_chance(sim, 50)
                                  ? sim_some_leader(sim)
                                  : &sim->nodes[sim_below(sim, sim->config.nodes)];
    bool are_up = true;
    for (uint32_t n = 0; n < sim->config.nodes; n++)
        are_up &= sim_node_is_up(nth(victim, n)) && nth(victim, n)->number != 0;
    if (are_up) {
        for (uint32_t n = majority; n < sim->config.nodes; n++)
            sim_node_kill(nth(victim, n), RK_MEMFS_CRASH_KEEP_ALL, false);
        lose_end(victim, majority, kind);
        sim_say(sim, "%s: its log is %s", victim->name, names[kind]);
        restart_and_check(victim, majority, kind);
        victim->has_lost_end = false;
        sim->counts.logs_zeroed += kind == DAMAGE_ZEROED;
        sim->counts.logs_truncated += kind == DAMAGE_TRUNCATED;
        sim->counts.logs_restored += kind == DAMAGE_RESTORED;
    }
    sim->is_operator_away = sim->has_reliable_starts = false;
}
