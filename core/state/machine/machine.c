#include "state/machine.h"

#include "api/contracts/message_clock.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/containers/blob.h"
#include "base/mutant.h"
#include "state/auth/tokens_internal.h"
#include "state/caches/caches.h"
#include "state/definitions/definitions_internal.h"
#include "state/idempotency/archive.h"
#include "state/idempotency/dedup.h"
#include "state/jobsets/jobsets.h"
#include "state/kernel/calendar.h"
#include "state/kernel/changes.h"
#include "state/kernel/owners.h"
#include "state/kernel/shared_values.h"
#include "state/kernel/snapshot.h"
#include "state/kernel/timers.h"
#include "state/limiters/table.h"
#include "state/locks/locks.h"
#include "state/locks/parties.h"
#include "state/locks/sessions.h"
#include "state/machine/memories.h"
#include "state/members/handlers.h"
#include "state/queues/cold/cold.h"
#include "state/queues/tenants/flow.h"
#include "state/queues/jobs/letters.h"
#include "state/queues/outbox/outbox_queue.h"
#include "state/quotas/quotas_internal.h"
#include "state/routes/routes_internal.h"
#include "state/schedules/schedules_internal.h"

static const uint64_t YEAR_2020_MS = UINT64_C(1577836800000);
enum { FENCE_SHIFT = 20 };

/* A restored group's indexes start at the wall clock of the restore. Its message numbers
 * and audit cursors continue from there too, above all that the lost history issued. */
static void continue_numbers(struct rk_machine *machine, uint64_t index)
{
    if (machine->version >= RK_RECOVERY_VERSION && index >= RK_CLOCK_EPOCH_US &&
        machine->object_id < index)
        machine->object_id = index;
}

static enum rk_status apply_birth(struct rk_machine *machine, struct rk_apply *apply)
{
    uint64_t floor = apply->request->fence_floor;
    uint64_t seconds = apply->now > YEAR_2020_MS ? (apply->now - YEAR_2020_MS) / 1000 : 0;
    if (floor < seconds << FENCE_SHIFT) floor = seconds << FENCE_SHIFT;
    if (machine->fence < floor) machine->fence = floor;
    continue_numbers(machine, apply->index);
    machine->history = apply->request->history;
    apply->reply->ok = true;
    enum rk_status status = rk_routes_renew(machine, apply->now);
    if (status != RK_OK) return status;
    return rk_locks_settle(machine, apply); /* grants may have been held back before it */
}

static enum rk_status apply_fence_floor(struct rk_machine *machine, struct rk_apply *apply)
{
    uint64_t floor = apply->request->fence_floor;
    if (machine->group != 0 && machine->version >= RK_SAFE_DEFAULTS_VERSION)
        continue_numbers(machine, floor);
    else if (machine->fence < floor)
        machine->fence = floor;
    apply->reply->ok = true;
    return RK_OK;
}

/* Behaviour and defaults switch only here, at the same entry on every node. */
static enum rk_status apply_version(struct rk_machine *machine, struct rk_apply *apply)
{
    if (apply->request->number > machine->version_max) return RK_EUNSUPPORTED;
    bool begins_2 = machine->version < 2 && apply->request->number >= 2;
    bool begins_4 = machine->version < 4 && apply->request->number >= 4;
    bool begins_11 = machine->version < RK_RESOURCES_VERSION &&
                     apply->request->number >= RK_RESOURCES_VERSION;
    bool begins_26 = machine->version < RK_COMPOSITION_VERSION &&
                     apply->request->number >= RK_COMPOSITION_VERSION;
    if (apply->request->number > machine->version)
        machine->version = (uint32_t)apply->request->number;
    continue_numbers(machine, apply->index);
    apply->reply->ok = true;
    enum rk_status status = begins_2 ? rk_topics_begin(machine) : RK_OK;
    if (status == RK_OK && begins_2) status = rk_caches_begin(machine);
    if (status == RK_OK && begins_11) status = rk_answers_strip(machine);
    if (status == RK_OK && begins_26) status = rk_removals_begin(machine);
    return status == RK_OK && begins_4 ? rk_parties_begin(machine) : status;
}

static const struct rk_op_handler machine_handlers[] = {
    {RK_OP_DUE, rk_timers_apply_due, NULL},
    {RK_OP_ELAPSED, rk_timers_apply_elapsed, NULL},
    {RK_OP_BIRTH, apply_birth, NULL},
    {RK_OP_FENCE_FLOOR, apply_fence_floor, NULL},
    {RK_OP_MACHINE_VERSION, apply_version, NULL},
    {RK_OP_CALENDAR, rk_calendar_apply, NULL},
    {RK_OP_CALL_CANCEL, rk_dedup_cancel, NULL},
    {RK_OP_LOCK_CANCEL, rk_dedup_cancel, NULL},
    {RK_OP_CALL_CLOSE, rk_dedup_close, NULL},
    {RK_OP_EVICT, rk_memories_evict, NULL},
    {RK_OP_NONE, NULL, NULL},
};

static const struct rk_object_class *const class_tables[] = {
    rk_token_classes,       rk_audit_classes,    rk_dedup_classes,
    rk_fence_classes,       rk_queue_classes,    rk_publish_dedup_classes,
    rk_job_classes,         rk_job_drop_classes, rk_cache_classes,
    rk_sweep_classes,       rk_tag_classes,      rk_session_classes,
    rk_lock_classes,        rk_schedule_classes, rk_route_table_classes,
    rk_backup_hold_classes, rk_source_classes,   rk_outbox_entry_classes,
    rk_watermark_classes,   rk_flow_classes,     rk_quota_classes,
    rk_definition_classes,  rk_segment_classes,  rk_run_classes,
    rk_archive_classes,     rk_pack_classes,     rk_calendar_classes,
    rk_last_backup_classes, rk_jobset_classes,   rk_set_row_classes,
    rk_forwarding_classes,  rk_set_key_classes,  rk_limiter_classes,
    rk_set_marker_classes,  rk_control_classes,  rk_removals_classes,
};

/* The entry that is being applied. It outlives the call if the entry is suspended. */
struct entry {
    struct rk_apply apply;
    struct rk_command command;
    struct rk_request request;
    struct rk_reply reply;
    struct rk_client *client; /* see rk_dedup_begin */
    bool is_replay;           /* it was suspended in rk_dedup_replay */
    uint64_t bytes_max;       /* with checks_growth: of the machine afterwards */
};

/* The machine and the state of its subsystems share one allocation. */
struct storage {
    struct rk_machine machine; /* first */
    struct entry entry;
    struct rk_archives archives;
    struct rk_tokens tokens;
    struct rk_fences fences;
    struct rk_limiter_table limiters;
    struct rk_schedules schedules;
    struct rk_quotas quotas;
    struct rk_definitions definitions;
    struct rk_outboxes outboxes;
    struct rk_queues queues;
    struct rk_jobsets jobsets;
    struct rk_caches caches;
    struct rk_route_table route_table;
    struct rk_locks locks;
};

static struct entry *entry_of(struct rk_machine *machine)
{
    return &RK_CONTAINER(machine, struct storage, machine)->entry;
}

static void add_handlers(struct rk_machine *machine, const struct rk_op_handler *handlers)
{
    for (; handlers->op != RK_OP_NONE; handlers++) {
        RK_ASSERT(machine->handlers[handlers->op] == NULL);
        machine->handlers[handlers->op] = handlers;
    }
}

static void add_classes(struct rk_machine *machine, const struct rk_object_class *classes)
{
    for (; classes->kind != 0; classes++) {
        RK_ASSERT(machine->classes[classes->kind] == NULL);
        machine->classes[classes->kind] = classes;
    }
}

enum rk_status rk_machine_new(struct rk_machine **out,
                              const struct rk_machine_options *options)
{
    struct storage *storage = rk_calloc(1, sizeof(*storage));
    if (storage == NULL) return RK_ENOMEM;
    struct rk_machine *machine = &storage->machine;
    machine->group = options->group;
    machine->version = RK_MACHINE_VERSION_FIRST;
    machine->version_max =
        options->version_max != 0 ? options->version_max : RK_MACHINE_VERSION;
    machine->step_max = options->step_max;
    rk_buf_init(&machine->members);
    rk_buf_init(&machine->scratch);
    rk_list_init(&machine->objects);
    rk_map_init(&machine->clients);
    rk_map_init(&machine->restored_values);
    rk_heap_init(&machine->kept, rk_answer_is_before);
    rk_arena_init(&machine->arena);
    rk_timers_init(machine);
    rk_snapshot_init(machine);
    add_handlers(machine, machine_handlers);
    add_handlers(machine, rk_member_handlers);
    add_handlers(machine, rk_session_handlers);
    add_handlers(machine, rk_lock_handlers);
    add_handlers(machine, rk_schedule_handlers);
    add_handlers(machine, rk_quota_handlers);
    add_handlers(machine, rk_usage_handlers);
    add_handlers(machine, rk_definition_handlers);
    add_handlers(machine, rk_outbox_handlers);
    add_handlers(machine, rk_queue_handlers);
    add_handlers(machine, rk_jobset_handlers);
    add_handlers(machine, rk_jobset_read_handlers);
    add_handlers(machine, rk_cache_handlers);
    add_handlers(machine, rk_route_table_handlers);
    add_handlers(machine, rk_limiter_handlers);
    add_handlers(machine, rk_token_handlers);
    add_handlers(machine, rk_audit_handlers);
    for (size_t i = 0; i < sizeof(class_tables) / sizeof(class_tables[0]); i++)
        add_classes(machine, class_tables[i]);
    rk_archives_init(machine->archives = &storage->archives);
    rk_tokens_init(machine->tokens = &storage->tokens);
    rk_fences_init(machine->fences = &storage->fences);
    rk_limiter_table_init(machine->limiters = &storage->limiters);
    machine->quotas = &storage->quotas;
    machine->definitions = &storage->definitions;
    rk_schedules_init(machine->schedules = &storage->schedules);
    rk_outboxes_init(machine->outboxes = &storage->outboxes);
    rk_queues_init(machine->queues = &storage->queues);
    machine->queues->sets = &rk_jobset_hooks;
    machine->jobsets = &storage->jobsets;
    rk_caches_init(machine->caches = &storage->caches);
    rk_locks_init(machine->locks = &storage->locks);
    machine->route_table = &storage->route_table;
    *out = machine;
    return RK_OK;
}

void rk_machine_free(struct rk_machine *machine)
{
    if (machine == NULL) return;
    rk_machine_snapshot_end(machine);
    rk_blob_drop(entry_of(machine)->apply.shared_value);
    rk_changes_free(machine);
    rk_list_each_safe (link, &machine->objects) {
        struct rk_object *object = RK_CONTAINER(link, struct rk_object, link);
        const struct rk_object_class *class = machine->classes[object->kind];
        if (class->free != NULL)
            class->free(object);
        else
            rk_free(object);
    }
    rk_tokens_fini(machine->tokens);
    rk_fences_fini(machine->fences);
    rk_limiter_table_fini(machine->limiters);
    rk_quotas_fini(machine);
    rk_schedules_fini(machine->schedules);
    rk_archives_fini(machine->archives);
    rk_payers_fini(machine);
    rk_queues_fini(machine->queues);
    rk_caches_fini(machine->caches);
    rk_locks_fini(machine->locks);
    rk_heap_fini(&machine->snapshot.side);
    rk_array_fini(&machine->timers.nodes); /* its members are gone already */
    rk_array_fini(&machine->kept.nodes);
    rk_map_fini(&machine->clients);
    rk_shared_values_clear(&machine->restored_values);
    rk_arena_fini(&machine->arena);
    rk_buf_fini(&machine->scratch);
    rk_buf_fini(&machine->members);
    rk_array_fini(&machine->ids);
    rk_free(machine);
}

/* The request itself, or what dedup has to say instead. */
static enum rk_status carry_out(struct rk_machine *machine, struct entry *entry)
{
    struct rk_apply *apply = &entry->apply;
    const struct rk_command *command = &entry->command;
    enum rk_status status;
    if (apply->is_resumed && entry->is_replay) return rk_dedup_replay(machine, apply);
    entry->is_replay = false;
    if (command->client.size != 0 && !apply->is_resumed) {
        if (command->seq == 0) return rk_refuse(apply->reply, RK_ERROR(BAD_SEQ));
        bool is_done = false;
        status = rk_dedup_begin(machine, apply, &entry->client, &is_done);
        entry->is_replay = status == RK_PAGE_MISSING;
        if (status != RK_OK || is_done) return status;
        /* The broker's internal operations can be repeated. */
        const struct rk_op_info *info = rk_op_info(entry->request.op);
        apply->is_forgotten = info->is_internal && info->version >= 8;
    }
    status = machine->handlers[entry->request.op]->apply(machine, apply);
    if (status == RK_OK && entry->request.op == RK_OP_QUEUE_DROP)
        status = rk_archives_drop(machine, entry->request.topic);
    if (status != RK_OK || command->client.size == 0) return status;
    return rk_dedup_end(machine, apply, entry->client);
}

/* Runs the entry until it is complete or needs a page. */
static enum rk_status entry_run(struct rk_machine *machine, struct entry *entry,
                                const struct rk_machine_output *output)
{
    struct rk_apply *apply = &entry->apply;
    uint64_t before = machine->index;
    apply->output = output;
    machine->index = apply->index; /* handlers take versions from it */
    machine->suspended = 0;
    enum rk_status status = carry_out(machine, entry);
    if (status == RK_PAGE_MISSING) {
        machine->index = before;
        machine->suspended = apply->index;
        apply->is_resumed = true;
        return status;
    }
    RK_ASSERT(status != RK_OK || machine->bytes <= entry->bytes_max);
    /* Notices are not admitted: each replaces dead letters, and frees their job records. */
    if (status == RK_OK && apply->notices != NULL) status = rk_notices_send(machine, apply);
    if (status == RK_OK && !apply->is_pending && entry->command.client.size != 0 &&
        output != NULL && output->reply != NULL)
        output->reply(output->context, entry->command.client, entry->command.seq,
                      &entry->reply);
    rk_blob_drop(apply->shared_value);
    apply->shared_value = NULL;
    return status;
}

static bool may_suspend(const struct rk_machine *machine, enum rk_op op)
{
    if (op == RK_OP_SALVAGE) return true;
    if (machine->queues->cold.segment_count == 0) return false;
    return op == RK_OP_QUEUE_CONSUME || op == RK_OP_QUEUE_ACK || op == RK_OP_QUEUE_NACK ||
           op == RK_OP_QUEUE_EXTEND || op == RK_OP_QUEUE_PROGRESS ||
           op == RK_OP_QUEUE_RETURN || op == RK_OP_QUEUE_REDRIVE || op == RK_OP_COMPACT ||
           op == RK_OP_DELIVER || op == RK_OP_QUEUE_PUBLISH || op == RK_OP_QUEUE_WAIT_FOR ||
           op == RK_OP_WAKE;
}

/* An entry that may be suspended is decoded from a copy, which outlives the call. */
static enum rk_status entry_decode(struct rk_machine *machine, struct entry *entry,
                                   struct rk_slice data)
{
    struct rk_command *command = &entry->command;
    enum rk_status status = rk_command_decode(command, data);
    if (status != RK_OK) return status;
    rk_arena_reset(&machine->arena);
    if (may_suspend(machine, rk_request_op(command->request))) {
        data = rk_arena_copy(&machine->arena, data);
        status = data.size != 0 ? rk_command_decode(command, data) : RK_ENOMEM;
    }
    if (status == RK_OK)
        status = rk_request_decode(&entry->request, command->request, &machine->arena);
    if (status != RK_OK) return status;
    if (entry->request.op >= RK_OP_MAX) return RK_EUNSUPPORTED;
    const struct rk_op_handler *handler = machine->handlers[entry->request.op];
    return handler != NULL && handler->apply != NULL ? RK_OK : RK_EUNSUPPORTED;
}

/* A leader's own entries are not admitted. Group 0 is left out too, because a release there
 * stores the responses of other requests. */
static uint64_t bytes_max_of(const struct rk_machine *machine, const struct entry *entry)
{
    struct rk_growth growth;
    if (!machine->checks_growth || entry->command.client.size == 0 || machine->group == 0 ||
        rk_op_info(entry->request.op)->group == RK_GROUP_NONE)
        return UINT64_MAX;
    /* Nor is a retry, which can undo what the timeouts of its deliveries did. */
    if (entry->request.op == RK_OP_QUEUE_CONSUME &&
        rk_machine_remembers(machine, entry->command.client, entry->command.seq))
        return UINT64_MAX;
    rk_machine_growth(machine, &entry->command, &entry->request, &growth);
    struct rk_flat_growth flat =
        rk_machine_flat_growth(machine, entry->command.client, entry->command.request);
    RK_ASSERT(
        !rk_request_is_simple(&entry->request) || flat.bytes == 0 ||
        (flat.bytes >= growth.bytes && flat.spillable_bytes >= growth.spillable_bytes));
    return machine->bytes + growth.bytes + growth.shared_bytes;
}

enum rk_status rk_machine_apply(struct rk_machine *machine, uint64_t index,
                                struct rk_slice data,
                                const struct rk_machine_output *output)
{
    struct entry *entry = entry_of(machine);
    RK_ASSERT(!machine->is_restoring && machine->suspended == 0);
    RK_ASSERT(index > machine->index || RK_MUTANT(applied_twice));
    if (data.size == 0) {
        machine->index = index;
        return RK_OK;
    }
    enum rk_status status = entry_decode(machine, entry, data);
    if (status != RK_OK) return status;
    /* Else it would be answered from what is remembered, and change nothing. */
    if (RK_MUTANT(applied_twice) && index == machine->index)
        entry->command.client = RK_SLICE_EMPTY;
    if (entry->command.stamp_ms > machine->time_ms)
        machine->time_ms = entry->command.stamp_ms;
    memset(&entry->reply, 0, sizeof(entry->reply));
    entry->reply.op = entry->request.op;
    entry->reply.is_bulk = entry->request.is_bulk;
    entry->client = NULL;
    entry->bytes_max = bytes_max_of(machine, entry);
    entry->apply = (struct rk_apply){.index = index,
                                     .now = machine->time_ms,
                                     .command = &entry->command,
                                     .request = &entry->request,
                                     .arena = &machine->arena,
                                     .reply = &entry->reply};
    machine->work = 0;
    rk_topics_count_down(machine, RK_UNCOUNTED_MAX);
    rk_caches_count_down(machine, RK_UNCOUNTED_MAX);
    return entry_run(machine, entry, output);
}

uint64_t rk_machine_suspended(const struct rk_machine *machine)
{
    return machine->suspended;
}

enum rk_status rk_machine_resume(struct rk_machine *machine,
                                 const struct rk_machine_output *output)
{
    RK_ASSERT(machine->suspended != 0);
    machine->work = 0;
    return entry_run(machine, entry_of(machine), output);
}

static bool reads_queues(enum rk_op op)
{
    const struct rk_slice name = rk_slice_of_string(rk_op_info(op)->name);
    return rk_slice_has_prefix(name, RK_SLICE_LITERAL("queue.")) ||
           rk_slice_has_prefix(name, RK_SLICE_LITERAL("jobset."));
}

enum rk_status rk_machine_query(struct rk_machine *machine,
                                const struct rk_request *request, uint64_t now,
                                struct rk_arena *arena, struct rk_reply *reply)
{
    memset(reply, 0, sizeof(*reply));
    reply->op = request->op;
    reply->is_bulk = request->is_bulk;
    if (request->op >= RK_OP_MAX) return RK_EUNSUPPORTED;
    const struct rk_op_handler *handler = machine->handlers[request->op];
    if (handler == NULL || handler->query == NULL) return RK_EUNSUPPORTED;
    if (machine->suspended != 0 && reads_queues(request->op)) return RK_PAGE_MISSING;
    enum rk_status status = handler->query(machine, request, now, arena, reply);
    if (status != RK_PAGE_LOST) return status;
    *reply = (struct rk_reply){.op = request->op, .is_bulk = request->is_bulk};
    return rk_refuse_lost(reply);
}

uint64_t rk_machine_work(const struct rk_machine *machine)
{
    return machine->work;
}

uint64_t rk_machine_index(const struct rk_machine *machine)
{
    return machine->index;
}

uint64_t rk_machine_time(const struct rk_machine *machine)
{
    return machine->time_ms;
}

uint64_t rk_machine_history(const struct rk_machine *machine)
{
    return machine->history;
}

bool rk_machine_can_serve(const struct rk_machine *machine)
{
    return machine->version >= RK_MACHINE_VERSION_SERVED;
}

uint32_t rk_machine_version(const struct rk_machine *machine)
{
    return machine->version;
}

uint64_t rk_machine_fence(const struct rk_machine *machine)
{
    return machine->fence;
}

uint64_t rk_machine_bytes(const struct rk_machine *machine)
{
    return machine->bytes;
}

uint64_t rk_machine_remembered_bytes(const struct rk_machine *machine)
{
    return machine->dedup_bytes;
}

uint64_t rk_machine_object_count(const struct rk_machine *machine)
{
    return machine->object_count;
}

struct rk_slice rk_machine_members(const struct rk_machine *machine)
{
    return rk_buf_slice(&machine->members);
}

void rk_machine_counted(struct rk_machine *machine, uint64_t index)
{
    machine->counted_index = index;
}
