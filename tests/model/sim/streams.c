/* What nodes tell others of: whoever asks whether a node's copy of a group is complete gets
 * a yes only when all that anybody had seen before the question is in it. */
#include "sim.h"

enum { PAUSE_US = 50000, EVERY = 3 };

static void look(struct sim_node *node, uint32_t group, struct sim_question *question)
{
    struct sim *sim = node->sim;
    uint64_t applied = node->views[group].applied;
    if (applied > sim->applied_most[group]) sim->applied_most[group] = applied;
    if (question->life != node->life) *question = (struct sim_question){.life = node->life};
    if (question->number != 0 &&
        rk_host_fresh_seen(node->host, group) >= question->number) {
        if (applied < question->shown)
            sim_fail(sim,
                     "%s says that it is complete in group %u, is at %llu, and others "
                     "were at %llu before it was asked",
                     node->name, group, (unsigned long long)applied,
                     (unsigned long long)question->shown);
        sim->counts.completes++;
        question->number = 0;
        question->next_us = sim->now_us + PAUSE_US;
    }
    if (question->number == 0 && sim->now_us >= question->next_us) {
        question->shown = sim->applied_most[group];
        question->number = rk_host_fresh_ask(node->host, group);
    }
}

void sim_streams_look(struct sim_node *node)
{
    if (node->sim->seed % EVERY != 0 || !sim_node_is_up(node)) return;
    for (uint32_t group = 0; group <= node->sim->config.groups; group++)
        look(node, group, &node->questions[group]);
}
