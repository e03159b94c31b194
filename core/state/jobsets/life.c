/* The states of a job set from jobset.open to its deletion, and its next steps. */
#include "state/jobsets/jobsets.h"

#include "api/contracts/outbox.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "state/outbox/outboxes.h"

#include <inttypes.h>
#include <stdio.h>

static void report_end(const struct rk_apply *apply, const struct rk_jobset *set)
{
    const struct rk_delivery_id id =
        rk_jobset_event_id(rk_jobset_topic_name(set), set->name);
    if (apply->output != NULL && apply->output->job_ended != NULL)
        apply->output->job_ended(apply->output->context, &id, RK_ENDING_NONE);
}

/* --- next steps */

#define HEADER(suffix) RK_SLICE_LITERAL(RK_JOBSET_HEADER_PREFIX suffix)

enum { DIGITS_SIZE = 12 };

static struct rk_slice decimal(char out[DIGITS_SIZE], uint32_t number)
{
    return rk_slice_of(out, (size_t)snprintf(out, DIGITS_SIZE, "%" PRIu32, number));
}

/* The set forgets the step in the same entry, so it is published only once. */
static enum rk_status publish_step(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_jobset *set, enum rk_jobset_step step)
{
    struct rk_message_in message;
    struct rk_reader reader;
    char digits[4][DIGITS_SIZE];
    uint8_t tag[RK_JOBSET_TAG_MAX];
    if (set->steps[step].size == 0) return RK_OK;
    const struct rk_header added[RK_JOBSET_STEP_HEADERS] = {
        {HEADER(""), set->name},
        {HEADER("-topic"), rk_jobset_topic_name(set)},
        {HEADER("-event"), rk_slice_of_string(rk_jobset_event(step))},
        {HEADER("-total"), decimal(digits[0], set->total)},
        {HEADER("-done"), decimal(digits[1], set->counts[RK_ENDING_DONE])},
        {HEADER("-dead"), decimal(digits[2], set->counts[RK_ENDING_DEAD])},
        {HEADER("-removed"), decimal(digits[3], set->counts[RK_ENDING_REMOVED])},
    };
    rk_reader_init(&reader, set->steps[step]);
    enum rk_status status = rk_message_decode(&message, &reader, apply->arena);
    if (status != RK_OK) return status;
    uint32_t count = message.headers.count, first = machine->version >= RK_SET_KEYS_VERSION;
    struct rk_header *items =
        rk_arena_alloc(apply->arena, (first + count) * sizeof(*items) + sizeof(added));
    if (items == NULL) return RK_ENOMEM;
    if (first != 0)
        items[0] = (struct rk_header){
            RK_HEADER_STEP,
            rk_jobset_tag_print(tag, (struct rk_jobset_tag){set->incarnation, step,
                                                            rk_jobset_topic_name(set)})};
    if (count != 0) memcpy(items + first, message.headers.items, count * sizeof(*items));
    memcpy(items + first + count, added, sizeof(added));
    message.headers = (struct rk_headers){items, first + count + RK_JOBSET_STEP_HEADERS};
    status =
        rk_outbox_send(machine, rk_jobset_topic_name(set), message.topic, &message, NULL);
    if (!RK_MUTANT(jobset_step_repeated))
        rk_jobset_forget_step(machine, set, step, RK_STEP_PUBLISHED);
    return status;
}

static enum rk_status publish_due_steps(struct rk_machine *machine, struct rk_apply *apply,
                                        struct rk_jobset *set)
{
    const uint32_t *counts = set->counts;
    if (rk_jobset_is_stopped(set) && counts[RK_ENDING_NONE] == 0)
        return publish_step(machine, apply, set, RK_ON_ABORT);
    if (set->state != RK_JOBSET_COMPLETE) return RK_OK;
    enum rk_status status = publish_step(machine, apply, set, RK_ON_COMPLETE);
    if (status == RK_OK && counts[RK_ENDING_DONE] == set->total)
        status = publish_step(machine, apply, set, RK_ON_SUCCESS);
    if (counts[RK_ENDING_DEAD] != 0 || machine->version < RK_SET_KEYS_VERSION)
        return status;
    /* The set can neither change nor be cancelled any more. */
    if (counts[RK_ENDING_REMOVED] != 0)
        rk_jobset_forget_step(machine, set, RK_ON_SUCCESS, RK_STEP_SKIPPED);
    rk_jobset_forget_step(machine, set, RK_ON_ABORT, RK_STEP_SKIPPED);
    return status;
}

/* --- states; the set is touched */

static void enter_state(struct rk_machine *machine, struct rk_apply *apply,
                        struct rk_jobset *set, enum rk_jobset_state state)
{
    RK_ASSERT(state != RK_JOBSET_OPEN && !rk_jobset_is_stopped(set));
    if (set->state == state) return;
    rk_jobset_set_state(machine, set, state);
    set->ended_ms = set->expires_ms = 0;
    set->letters_from = 0;
    if (state == RK_JOBSET_RUNNING) return;
    set->ended_ms = apply->now;
    set->expires_ms = apply->now + set->keep_ms;
    report_end(apply, set);
    if (state == RK_JOBSET_COMPLETE) return;
    rk_jobset_forget_step(machine, set, RK_ON_COMPLETE, RK_STEP_SKIPPED);
    rk_jobset_forget_step(machine, set, RK_ON_SUCCESS, RK_STEP_SKIPPED);
}

/* Removes a slice of the pending jobs, in the order in which consumers would get them. */
static enum rk_status remove_pending(struct rk_machine *machine, struct rk_apply *apply,
                                     struct rk_jobset *set)
{
    struct rk_topic *topic = rk_jobset_topic(machine, set);
    struct rk_member_ref at = {set, 0};
    enum rk_status status = rk_object_touch(machine, &topic->object);
    while (status == RK_OK && set->counts[RK_ENDING_NONE] != 0 &&
           rk_jobset_take_steps(machine, apply, 1)) {
        at.ordinal = rk_row_next(at, 1u << RK_ENDING_NONE);
        RK_ASSERT(at.ordinal < set->total);
        const struct rk_delivery_id id = {.slot = topic->slot,
                                          .message = rk_row_at(at)->number};
        const struct rk_ref ref = rk_message_find(machine, &id);
        status = rk_row_set(machine, at, RK_ENDING_REMOVED, (struct rk_value){0});
        if (status == RK_OK && rk_ref_exists(ref) && rk_ref_topic(ref) == topic)
            status = rk_ref_remove(machine, apply, ref);
    }
    return status;
}

enum rk_status rk_jobset_settle(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_jobset *set)
{
    const uint32_t *counts = set->counts;
    enum rk_status status = rk_object_touch(machine, &set->object);
    if (status != RK_OK) return status;
    if (rk_jobset_is_stopped(set))
        status = remove_pending(machine, apply, set);
    else if (set->state != RK_JOBSET_OPEN)
        enter_state(machine, apply, set,
                    counts[RK_ENDING_NONE] != 0 ? RK_JOBSET_RUNNING : RK_JOBSET_COMPLETE);
    if (status == RK_OK) status = publish_due_steps(machine, apply, set);
    if (status == RK_OK && set->state != RK_JOBSET_OPEN)
        status = rk_set_keys_forget(machine, apply, set);
    if (status == RK_OK && set->is_shrunk)
        status = rk_jobset_free_rows(machine, apply, set);
    if (set->retained_ms <= apply->now) {
        set->retained_ms = 0;
        rk_set_owners_forget(machine, set);
    }
    rk_jobset_shelve(machine, set);
    if ((rk_jobset_is_stopped(set) && counts[RK_ENDING_NONE] != 0) ||
        (set->state != RK_JOBSET_OPEN && set->keys != NULL) ||
        (set->is_shrunk && set->total != 0))
        rk_timer_start(machine, &set->object, apply->now, 0);
    else if (set->state == RK_JOBSET_RUNNING)
        rk_timer_stop(machine, &set->object);
    else if (rk_jobset_outlasts_keep(machine, set, apply->now) ||
             (set->retained_ms != 0 && set->retained_ms < rk_jobset_deadline(set)))
        rk_timer_start_at(machine, &set->object, set->retained_ms);
    else
        rk_timer_start_at(machine, &set->object, rk_jobset_deadline(set));
    return status;
}

enum rk_status rk_jobset_change(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_jobset *set, enum rk_jobset_state state)
{
    enum rk_status status = rk_object_touch(machine, &set->object);
    if (status != RK_OK) return status;
    enter_state(machine, apply, set, state);
    return rk_jobset_settle(machine, apply, set);
}

/* --- deletion */

enum rk_status rk_jobset_delete(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_jobset *set)
{
    enum rk_status status = rk_object_touch(machine, &set->object);
    if (set->topic_id != 0) {
        rk_jobset_unlink(machine, set);
        if (set->ended_ms == 0) report_end(apply, set);
    }
    if (status == RK_OK) status = rk_set_keys_forget(machine, apply, set);
    if (status == RK_OK) status = rk_jobset_free_rows(machine, apply, set);
    if (set->total != 0 || set->keys != NULL) {
        rk_timer_start(machine, &set->object, apply->now, 0);
        return status;
    }
    rk_object_leave(machine, &set->object);
    rk_jobset_free(&set->object);
    return status;
}

enum rk_status rk_jobset_due(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object)
{
    struct rk_jobset *set = (void *)object;
    bool is_over = set->expires_ms != 0 && apply->now >= rk_jobset_deadline(set) &&
                   !rk_jobset_outlasts_keep(machine, set, apply->now);
    bool owes_abort = rk_jobset_is_stopped(set) && set->steps[RK_ON_ABORT].size != 0;
    if (rk_jobset_topic(machine, set) == NULL ||
        (is_over && set->ended_ms != 0 && set->counts[RK_ENDING_NONE] == 0 && !owes_abort &&
         !rk_jobset_outlives_letters(machine, apply, set)))
        return rk_jobset_delete(machine, apply, set);
    if (is_over && set->state == RK_JOBSET_OPEN)
        enter_state(machine, apply, set, RK_JOBSET_EXPIRED);
    return rk_jobset_settle(machine, apply, set);
}

enum rk_status rk_jobsets_sweep(struct rk_machine *machine, struct rk_apply *apply,
                                struct rk_topic *topic, bool *has_more)
{
    uint8_t key[RK_JOBSET_KEY_MAX];
    const struct rk_slice prefix = rk_jobset_key(key, rk_topic_name(topic), RK_SLICE_EMPTY);
    struct rk_slice after = RK_SLICE_EMPTY;
    struct rk_name_node *node;
    enum rk_status status = rk_markers_sweep(machine, apply, topic, has_more);
    while (status == RK_OK &&
           (node = rk_names_next(&machine->jobsets->names, prefix, after)) != NULL) {
        struct rk_jobset *set = RK_CONTAINER(node, struct rk_jobset, name_node);
        if (set->object.id > topic->dropped) {
            after = node->name;
        } else if (rk_jobset_take_steps(machine, apply, 1)) {
            status = rk_jobset_delete(machine, apply, set);
        } else {
            *has_more = true;
            break;
        }
    }
    return status;
}
