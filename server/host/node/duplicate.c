#include "host/node/duplicate.h"

#include "base/mutant.h"
#include "host/node/node_internal.h"

#include <stdio.h>

/* Several connection attempts fit into this time, also if every other one times out. */
enum { REJECTION_MS = 10000 };

#define REMEDY                                                                             \
    "to use its data, run rukund recover; to replace that member, run rukun cluster "      \
    "replace; see docs/operations/volume-snapshots.md#a-copy-beside-its-original"

enum rk_status rk_duplicate_check_start(const struct rk_loop *loop,
                                        struct rk_storage_error *why)
{
    if (!rk_loop_is_marked_duplicate(loop)) return RK_OK;
    return rk_storage_fail(why, RK_EEXIST,
                           "the data directory is an outdated copy of a member that runs "
                           "elsewhere; " REMEDY);
}

static void update(struct rk_node *node)
{
    char *reason = node->duplicate.reason;
    const struct rk_member *by = NULL;
    for (uint32_t i = 0; i < node->member_count && by == NULL; i++)
        if (rk_loop_now(node->loop) < node->members[i]->rejects_until_ms)
            by = node->members[i];
    if ((by != NULL) == (reason[0] != '\0')) return;
    reason[0] = '\0';
    if (by == NULL) {
        rk_loop_log(node->loop, RK_LOG_WARN,
                    "no peer rejects this node as a duplicate any more");
        return;
    }
    (void)snprintf(reason, RK_HOST_WHY_SIZE,
                   "also runs elsewhere, and node %s talks to that process; stop one of "
                   "the two",
                   by->name);
    rk_loop_log(node->loop, RK_LOG_ERROR, "this node rejects all requests: node %s %s",
                node->loop->name, reason);
}

void rk_duplicate_beat(struct rk_node *node)
{
    update(node);
    if (node->loop->is_running && rk_duplicate_reason(node) == NULL &&
        rk_node_hears(node, node->groups[0].of, 0))
        node->duplicate.is_established = true;
}

/* u64 disk ID, varint log position: of the member, as this node knows them. */
void rk_duplicate_encode(const struct rk_node *node, const char *name, struct rk_buf *out)
{
    const struct rk_member *member = rk_node_member_by_name(node, rk_slice_of_string(name));
    rk_buf_u64(out, member != NULL ? member->disk : 0);
    rk_buf_varint(out, member != NULL ? member->witness.position : 0);
}

static bool is_outdated_by(const struct rk_node *node, struct rk_slice evidence)
{
    struct rk_reader in;
    rk_reader_init(&in, evidence);
    uint64_t disk = rk_read_u64(&in), position = rk_read_varint(&in);
    return !in.is_failed && node->loop->is_running && disk == node->disk &&
           position > node->witness.position;
}

static void give_up(struct rk_node *node, const struct rk_member *by)
{
    struct rk_loop *loop = node->loop;
    enum rk_status status = rk_loop_mark_duplicate(loop);
    if (status != RK_OK)
        rk_loop_log(loop, RK_LOG_ERROR,
                    "cannot mark %s as a copy: %s; do not start this node again",
                    loop->wal_dir, rk_storage_reason(status));
    rk_loop_fatal(loop, RK_EEXIST,
                  "the data directory is an outdated copy of node %s, which runs elsewhere "
                  "and is connected to node %s; " REMEDY,
                  loop->name, by->name);
}

void rk_duplicate_receive(struct rk_node *node, const struct rk_host_hello *from,
                          struct rk_slice evidence)
{
    struct rk_member *by = rk_node_member_by_name(node, rk_slice_of_string(from->name));
    if (by == NULL || by == node->self) return;
    rk_duplicate_beat(node);
    bool is_established = node->duplicate.is_established && !RK_MUTANT(original_exits);
    /* A copy at a peer's former address must not take a running member out of service. */
    if (is_established &&
        (!by->incumbent.is_heard || by->incumbent.process != from->process))
        return;
    if (!is_established && is_outdated_by(node, evidence)) {
        give_up(node, by);
        return;
    }
    by->rejects_until_ms = rk_loop_now(node->loop) + REJECTION_MS;
    update(node);
}

void rk_duplicate_accepted(struct rk_node *node, struct rk_member *by)
{
    by->rejects_until_ms = 0;
    update(node);
}

const char *rk_duplicate_reason(const struct rk_node *node)
{
    return node->duplicate.reason[0] != '\0' ? node->duplicate.reason : NULL;
}

bool rk_duplicate_is_silent(const struct rk_node *node)
{
    return rk_duplicate_reason(node) != NULL && !node->duplicate.is_established;
}
