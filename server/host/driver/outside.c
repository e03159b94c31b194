#include "host/driver/host_internal.h"

#include "host/node/permissions.h"

/* How the rooms reach each other: a shard leaves what it wants of the others with the first
 * table, the node what it wants of the files with the second. */

/* --- a shard ------------------------------------------------------------------------- */

static void send(void *context, struct rk_group *group,
                 const struct rk_raft_message *message)
{
    const struct rk_host *host = context;
    rk_node_send(host->node, group, message);
}

static enum rk_status install(void *context, struct rk_group *group,
                              const struct rk_raft_snapshot *snapshot)
{
    const struct rk_host *host = context;
    return rk_files_install(host->files, group, snapshot);
}

static enum rk_status snapshot(void *context, struct rk_group *group,
                               struct rk_raft_snapshot *out)
{
    const struct rk_host *host = context;
    return rk_files_snapshot(host->files, group, out);
}

static void confirmed(void *context, struct rk_group *group,
                      const struct rk_raft_read_state *read)
{
    const struct rk_host *host = context;
    rk_files_confirmed(host->files, read);
    rk_node_confirmed(host->node, group, read);
    rk_permissions_confirmed(host->node, read);
}

static void serves(void *context, struct rk_group *group)
{
    const struct rk_host *host = context;
    rk_node_serves(host->node, group);
}

static void leader_changed(void *context, struct rk_group *group)
{
    const struct rk_host *host = context;
    rk_node_leader_changed(host->node, group);
}

static void outdated(void *context)
{
    const struct rk_host *host = context;
    rk_witness_outdated(host->node, "a leader counts on entries beyond its end");
}

static void members_changed(void *context)
{
    const struct rk_host *host = context;
    rk_node_members_applied(host->node);
}

static bool ran(void *context, struct rk_group *group)
{
    const struct rk_host *host = context;
    return rk_files_ran(host->files, group);
}

static void pass_on(void *context, struct rk_call *call)
{
    const struct rk_host *host = context;
    rk_node_pass_on(host->node, call);
}

static void answer(void *context, struct rk_call *call, const struct rk_reply *reply)
{
    const struct rk_host *host = context;
    rk_node_answer(host->node, call, reply);
}

static void refuse(void *context, struct rk_call *call)
{
    const struct rk_host *host = context;
    rk_node_refuse(host->node, call);
}

static void forget(void *context, struct rk_call *call)
{
    const struct rk_host *host = context;
    rk_node_forget(host->node, call);
}

static void part_answered(void *context, struct rk_call *call, const struct rk_reply *reply)
{
    const struct rk_host *host = context;
    rk_node_part_answered(host->node, call, reply);
}

static void send_recency(void *context, struct rk_group *group, struct rk_slice batch)
{
    const struct rk_host *host = context;
    rk_node_recency_send(host->node, group, batch);
}

static void send_timers(void *context, struct rk_group *group, uint64_t to,
                        struct rk_slice list)
{
    const struct rk_host *host = context;
    rk_node_timers_send(host->node, group, to, list);
}

static void transfer(void *context, struct rk_call *call, const struct rk_request *request)
{
    const struct rk_host *host = context;
    rk_node_transfer(host->node, call, request);
}

static bool approve_change(void *context, struct rk_call *call,
                           const struct rk_request *request)
{
    const struct rk_host *host = context;
    return rk_node_approve_change(host->node, call, request);
}

static bool may_campaign(void *context, struct rk_group *group)
{
    const struct rk_host *host = context;
    return rk_node_may_campaign(host->node, group);
}

static bool has_contact(void *context, const struct rk_group *group)
{
    const struct rk_host *host = context;
    return rk_node_has_contact(host->node, group);
}

static bool median_lead(void *context, int64_t *out)
{
    const struct rk_host *host = context;
    return rk_node_median_lead(host->node, out);
}

static struct rk_outlook outlook(void *context)
{
    const struct rk_host *host = context;
    return rk_node_outlook(host->node);
}

const struct rk_shard_outside rk_host_shard_outside = {
    .send = send,
    .install = install,
    .snapshot = snapshot,
    .confirmed = confirmed,
    .serves = serves,
    .leader_changed = leader_changed,
    .outdated = outdated,
    .members_changed = members_changed,
    .ran = ran,
    .pass_on = pass_on,
    .answer = answer,
    .refuse = refuse,
    .forget = forget,
    .part_answered = part_answered,
    .send_timers = send_timers,
    .send_recency = send_recency,
    .transfer = transfer,
    .approve_change = approve_change,
    .may_campaign = may_campaign,
    .has_contact = has_contact,
    .median_lead = median_lead,
    .outlook = outlook,
};

/* --- the node ------------------------------------------------------------------------ */

static void snapshot_send(void *context, struct rk_group *group, struct rk_member *to,
                          const struct rk_raft_message *message)
{
    const struct rk_host *host = context;
    rk_files_snapshot_send(host->files, group, to, message);
}

static void snapshot_wish(void *context, struct rk_group *group, uint64_t above)
{
    const struct rk_host *host = context;
    rk_files_snapshot_wish(host->files, group, above);
}

static void compact(void *context, struct rk_group *group, uint64_t index)
{
    const struct rk_host *host = context;
    rk_files_log_is_over(host->files, rk_group_id(group), index);
}

static void snapshot_receive(void *context, struct rk_member *from, enum rk_section kind,
                             struct rk_slice body)
{
    const struct rk_host *host = context;
    rk_files_snapshot_receive(host->files, from, kind, body);
}

static void snapshot_stop(void *context, struct rk_member *to)
{
    const struct rk_host *host = context;
    rk_files_snapshot_stop(host->files, to);
}

static bool is_sender(void *context, const struct rk_member *member)
{
    const struct rk_host *host = context;
    return rk_files_is_sender(host->files, member);
}

static void restore(void *context, const struct rk_beginning *from)
{
    const struct rk_host *host = context;
    rk_files_restore(host->files, from);
}

static enum rk_status restore_mark(void *context)
{
    const struct rk_host *host = context;
    return rk_files_restore_mark(host->files);
}

const struct rk_node_outside rk_host_node_outside = {
    .snapshot_send = snapshot_send,
    .snapshot_wish = snapshot_wish,
    .compact = compact,
    .snapshot_receive = snapshot_receive,
    .snapshot_stop = snapshot_stop,
    .is_sender = is_sender,
    .restore = restore,
    .restore_mark = restore_mark,
};
