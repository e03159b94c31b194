#include "state/idempotency/dedup.h"

#include "state/idempotency/archive.h"
#include "state/kernel/owners.h"

#include "base/assert.h"
#include "base/mutant.h"

enum { FULL_AGAIN_MS = 1000 };

static enum rk_status say_cancelled(struct rk_reply *reply)
{
    return rk_refuse(reply, RK_ERROR(CANCELLED));
}

/* After its deadline a request is not carried out, and none may have a later one. */
static uint64_t deadline_of(const struct rk_command *command)
{
    uint64_t latest = command->stamp_ms + RK_DEADLINE_MAX_MS;
    bool has_own = command->deadline_ms != 0 && command->deadline_ms < latest;
    return has_own ? command->deadline_ms : latest;
}

/* Until when the same request can still come. */
static uint64_t need_of(const struct rk_apply *apply)
{
    uint64_t deadline = deadline_of(apply->command);
    if (RK_MUTANT(answers_gone_early)) return apply->now + 1;
    return (deadline > apply->now ? deadline : apply->now) + RK_RETRY_MARGIN_MS;
}

/* A request under a key may also be repeated after its response has arrived, so it changes
 * nothing. */
enum rk_status rk_dedup_replay(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_reply *reply = apply->reply;
    bool collects = machine->version >= RK_LIFECYCLE_VERSION &&
                    apply->request->op == RK_OP_QUEUE_CONSUME && !apply->command->is_kept;
    for (; collects && apply->progress.at < reply->message_count; apply->progress.at++) {
        enum rk_status status = machine->classes[RK_OBJECT_MESSAGE]->collect(
            machine, apply, reply->messages[apply->progress.at].id);
        if (status != RK_OK) return status;
    }
    return rk_response_refill(machine, reply, apply->arena);
}

static enum rk_status answer_again(struct rk_machine *machine, struct rk_apply *apply,
                                   struct rk_answer *answer)
{
    if (answer->state == RK_ANSWER_CANCELLED) return say_cancelled(apply->reply);
    if (answer->state == RK_ANSWER_GIVEN) {
        if (machine->version >= 2) {
            enum rk_status status = rk_object_touch(machine, &answer->object);
            if (status == RK_OK)
                status = rk_answer_need(machine, answer, apply->now, need_of(apply));
            if (status != RK_OK) return status;
        }
        enum rk_status status = rk_answer_show(apply->reply, answer, apply->arena);
        return status == RK_OK ? rk_dedup_replay(machine, apply) : status;
    }
    apply->is_pending = true;
    const struct rk_object_class *class = machine->classes[answer->wait->kind];
    enum rk_status status = RK_OK;
    if (class->rehome != NULL)
        status = class->rehome(machine, answer->wait, apply->command->home);
    const struct rk_machine_output *output = apply->output;
    if (status == RK_OK && output != NULL && output->pending != NULL)
        output->pending(output->context, apply->command->client, answer->seq,
                        apply->command->home);
    return status;
}

static enum rk_status meet_client(struct rk_machine *machine, struct rk_apply *apply,
                                  struct rk_client *client, bool *is_done)
{
    const struct rk_command *command = apply->command;
    enum rk_status status = rk_object_touch(machine, &client->object);
    if (status != RK_OK) return status;
    if (machine->version >= 2)
        rk_client_need(client, need_of(apply));
    else
        client->active_ms = apply->now;
    status = rk_client_forget(
        machine, apply, client, command->first_unanswered,
        machine->version >= 2 ? rk_machine_step(machine, RK_FORGET_STEP) : UINT32_MAX);
    if (status != RK_OK) return status;
    /* What held it may be gone, and nothing need come of this request. */
    if (machine->version >= 2) rk_client_watch(machine, client, apply->now);
    *is_done = true;
    if (command->seq < client->first_unanswered)
        return rk_refuse(apply->reply, RK_ERROR(ACKNOWLEDGED),
                         (unsigned long long)command->seq);
    struct rk_answer *answer = rk_answer_find(client, command->seq);
    if (RK_MUTANT(dedup_skipped) && answer != NULL && answer->state == RK_ANSWER_GIVEN) {
        status = rk_answer_drop(machine, answer);
        if (status != RK_OK) return status;
        answer = NULL;
    }
    if (answer != NULL) return answer_again(machine, apply, answer);
    *is_done = false;
    return RK_OK;
}

/* A response that has no answer object. client may be NULL. */
struct compact {
    struct rk_pack *pack;
    const struct rk_archived *archived;
    struct rk_slice response;
};

static bool compact_find(struct compact *out, const struct rk_machine *machine,
                         const struct rk_client *client, struct rk_slice name, uint64_t seq)
{
    *out = (struct compact){0};
    out->pack = rk_pack_find(client, seq, &out->response);
    if (out->pack == NULL) out->archived = rk_archive_find(machine, name, seq);
    if (out->archived != NULL) out->response = rk_archived_response(out->archived);
    return out->pack != NULL || out->archived != NULL;
}

static enum rk_status compact_again(struct rk_machine *machine, struct rk_apply *apply,
                                    const struct compact *compact)
{
    enum rk_status status =
        compact->pack != NULL ? rk_pack_use(machine, compact->pack, need_of(apply))
                              : rk_archived_use(machine, compact->archived, need_of(apply));
    if (status == RK_OK)
        status = rk_reply_decode(apply->reply, compact->response, apply->arena);
    return status == RK_OK ? rk_dedup_replay(machine, apply) : status;
}

bool rk_machine_remembers(const struct rk_machine *machine, struct rk_slice client,
                          uint64_t seq)
{
    const struct rk_client *found = rk_client_find(machine, client);
    struct compact compact;
    return (found != NULL && rk_answer_find(found, seq) != NULL) ||
           compact_find(&compact, machine, found, client, seq);
}

bool rk_machine_knows(const struct rk_machine *machine, struct rk_slice client)
{
    return rk_client_find(machine, client) != NULL;
}

/* Machine version 1: so many, and no more; what: the field that is to blame. */
static enum rk_status refuse_count(struct rk_machine *machine, struct rk_apply *apply,
                                   const struct rk_client *client, const char *what,
                                   bool *is_refused)
{
    *is_refused = true;
    if (client == NULL && machine->clients.count >= RK_CLIENTS_MAX)
        return rk_refuse(apply->reply, RK_ERROR(CLIENTS_MAX), RK_CLIENTS_MAX);
    if (client != NULL && client->answer_count >= RK_CLIENT_REPLIES_MAX)
        return rk_refuse(apply->reply, RK_ERROR_IN(RESPONSES_MAX, what),
                         RK_CLIENT_REPLIES_MAX);
    *is_refused = false;
    return RK_OK;
}

/* Nothing but what grows: who gives back, acknowledges or ends something always can. */
static enum rk_status refuse_growth(struct rk_machine *machine, struct rk_apply *apply,
                                    const struct rk_client *client, bool *is_refused)
{
    const struct rk_op_info *info = rk_op_info(apply->request->op);
    *is_refused = info != NULL && info->grows;
    if (!*is_refused) return RK_OK;
    if (client != NULL && client->bytes >= RK_CLIENT_BYTES_MAX) {
        apply->reply->retry_after_ms = FULL_AGAIN_MS;
        return rk_refuse(apply->reply, RK_ERROR(CLIENT_SIZE), (int)client->node.key.size,
                         (const char *)client->node.key.data,
                         (unsigned long long)client->bytes, RK_CLIENT_BYTES_MAX);
    }
    if (machine->dedup_bytes >= RK_DEDUP_MAX) {
        apply->reply->retry_after_ms = FULL_AGAIN_MS;
        return rk_refuse(apply->reply, RK_ERROR(RESPONSES_SIZE),
                         (unsigned long long)machine->dedup_bytes, RK_DEDUP_MAX);
    }
    *is_refused = false;
    return RK_OK;
}

static enum rk_status new_client(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_slice name, uint64_t until_ms,
                                 struct rk_client **out)
{
    struct rk_client *client =
        rk_client_enter(machine, name, rk_apply_owner(machine, apply), 0);
    if (client == NULL) return RK_ENOMEM;
    if (machine->version >= 2) {
        rk_client_need(client, until_ms);
        rk_client_watch(machine, client, apply->now);
    } else {
        client->active_ms = apply->now;
        rk_timer_start(machine, &client->object, apply->now, RK_CLIENT_IDLE_MS);
    }
    *out = client;
    return RK_OK;
}

static enum rk_status request_client_new(struct rk_machine *machine, struct rk_apply *apply,
                                         struct rk_client **out)
{
    const struct rk_command *command = apply->command;
    enum rk_status status =
        new_client(machine, apply, command->client, need_of(apply), out);
    if (status == RK_OK) (*out)->first_unanswered = command->first_unanswered;
    return status;
}

bool rk_command_is_archived(const struct rk_machine *machine,
                            const struct rk_command *command)
{
    return machine->version >= RK_RESOURCES_VERSION &&
           (command->is_kept || command->first_unanswered == 0);
}

enum rk_status rk_dedup_begin(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_client **out, bool *is_done)
{
    const struct rk_command *command = apply->command;
    struct rk_client *client = rk_client_find(machine, command->client);
    enum rk_status status = RK_OK;
    *is_done = false;
    if (client != NULL) {
        status = meet_client(machine, apply, client, is_done);
        if (status != RK_OK || *is_done) return status;
    }
    *is_done = true;
    struct compact compact;
    if (compact_find(&compact, machine, client, command->client, command->seq) &&
        !RK_MUTANT(dedup_skipped))
        return compact_again(machine, apply, &compact);

    uint64_t deadline = machine->version >= 2 ? deadline_of(command) : command->deadline_ms;
    if (deadline != 0 && apply->now > deadline)
        return rk_refuse(apply->reply, RK_ERROR(DEADLINE));
    if (command->seq < command->first_unanswered)
        return rk_refuse(apply->reply, RK_ERROR(BAD_FIRST_UNANSWERED));
    status = machine->version >= 2
                 ? refuse_growth(machine, apply, client, is_done)
                 : refuse_count(machine, apply, client, "first_unanswered", is_done);
    if (status != RK_OK || *is_done) return status;
    *out = client;
    if (client != NULL || rk_command_is_archived(machine, command)) return RK_OK;
    return request_client_new(machine, apply, out);
}

enum rk_status rk_dedup_end(struct rk_machine *machine, struct rk_apply *apply,
                            struct rk_client *client)
{
    uint64_t seq = apply->command->seq;
    if (apply->is_forgotten && !apply->is_pending) return RK_OK;
    struct rk_answer_body body = {0};
    apply->reply->fingerprint =
        machine->version >= RK_SAFEGUARDS_VERSION ? apply->command->fingerprint : 0;
    if (!apply->is_pending && rk_answer_body_make(machine, &body, apply->reply) != RK_OK)
        return RK_ENOMEM;
    if (client == NULL) client = rk_client_find(machine, apply->command->client);
    if (client == NULL && !apply->is_pending)
        return rk_archive_add(machine, apply, body.bytes, need_of(apply));
    if (client == NULL && request_client_new(machine, apply, &client) != RK_OK)
        return RK_ENOMEM;

    struct rk_answer *answer =
        rk_answer_enter(machine, client, seq,
                        apply->is_pending ? RK_ANSWER_PENDING : RK_ANSWER_GIVEN, body, 0);
    if (answer == NULL) return RK_ENOMEM;
    if (machine->version >= 2) {
        answer->until_ms = need_of(apply);
        answer->is_kept = apply->command->is_kept;
    }
    if (apply->is_pending) {
        RK_ASSERT(apply->wait != NULL);
        answer->wait = apply->wait;
        answer->fingerprint = apply->reply->fingerprint;
        const struct rk_machine_output *output = apply->output;
        if (output != NULL && output->pending != NULL)
            output->pending(output->context, apply->command->client, seq,
                            apply->command->home);
        return RK_OK;
    }
    if (machine->version < 2) return RK_OK;
    enum rk_status status = rk_answer_need(machine, answer, apply->now, answer->until_ms);
    if (status == RK_OK && machine->version >= RK_RESOURCES_VERSION)
        status = rk_client_pack(machine, client);
    uint32_t steps = 2; /* for one that came */
    return status == RK_OK ? rk_answers_give(machine, apply->now, RK_DEDUP_ROOM, &steps)
                           : status;
}

enum rk_status rk_answer_pending(struct rk_machine *machine, struct rk_apply *apply,
                                 struct rk_slice name, uint64_t seq, struct rk_reply *reply)
{
    struct rk_client *client = rk_client_find(machine, name);
    struct rk_answer *answer = client != NULL ? rk_answer_find(client, seq) : NULL;
    RK_ASSERT(answer != NULL && answer->state == RK_ANSWER_PENDING);
    enum rk_status status = rk_object_touch(machine, &answer->object);
    if (status != RK_OK) return status;
    answer->state = RK_ANSWER_GIVEN;
    answer->wait = NULL;
    reply->fingerprint = answer->fingerprint;
    answer->fingerprint = 0;
    client->pending_count--;
    struct rk_answer_body body;
    status = rk_answer_body_make(machine, &body, reply);
    if (status == RK_OK) status = rk_answer_give(machine, answer, body);
    if (status == RK_OK && machine->version >= 2) {
        uint64_t until_ms = apply->now + RK_RETRY_MARGIN_MS;
        status = rk_object_touch(machine, &client->object);
        rk_client_need(client, until_ms);
        if (status == RK_OK) status = rk_answer_need(machine, answer, apply->now, until_ms);
    }
    const struct rk_machine_output *output = apply->output;
    if (status == RK_OK && output != NULL && output->reply != NULL)
        output->reply(output->context, client->node.key, seq, reply);
    return status;
}

/* A request that was not seen yet: if it comes after all, it finds this. */
static enum rk_status cancel_unseen(struct rk_machine *machine, struct rk_apply *apply,
                                    struct rk_client *client)
{
    /* How long it can still come is not known here: as long as any can. */
    uint64_t until_ms = apply->now + RK_DEADLINE_MAX_MS + RK_RETRY_MARGIN_MS;
    bool is_refused = false;
    enum rk_status status = RK_OK;
    if (machine->version < 2)
        status = refuse_count(machine, apply, client, "seq", &is_refused);
    if (status != RK_OK || is_refused) return status;
    if (client == NULL)
        status =
            new_client(machine, apply, apply->request->target_client, until_ms, &client);
    else if (machine->version >= 2)
        status = rk_object_touch(machine, &client->object);
    if (status != RK_OK) return status;
    struct rk_answer *answer =
        rk_answer_enter(machine, client, apply->request->target_seq, RK_ANSWER_CANCELLED,
                        (struct rk_answer_body){0}, 0);
    if (answer == NULL) return RK_ENOMEM;
    apply->reply->cancelled = true;
    if (machine->version < 2) return RK_OK;
    rk_client_need(client, until_ms);
    return rk_answer_need(machine, answer, apply->now, until_ms);
}

/* It was answered: the caller learns how, so that it gives back what it did not want. */
static enum rk_status tell_answer(struct rk_apply *apply, const struct rk_answer *answer,
                                  struct rk_slice response)
{
    struct rk_reply given;
    enum rk_status status = answer != NULL
                                ? rk_answer_show(&given, answer, apply->arena)
                                : rk_reply_decode(&given, response, apply->arena);
    if (status != RK_OK) return status;
    apply->reply->cancelled = given.status == RK_ECANCELLED;
    if (given.op != RK_OP_LOCK_ACQUIRE || given.status != RK_OK) return RK_OK;
    apply->reply->granted = given.granted;
    apply->reply->fence = given.fence;
    apply->reply->lease_ms = given.lease_ms;
    apply->reply->resource = given.resource;
    return RK_OK;
}

enum rk_status rk_dedup_cancel(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_slice name = apply->request->target_client;
    uint64_t seq = apply->request->target_seq;
    if (name.size == 0 || name.size > RK_CLIENT_NAME_MAX)
        return rk_refuse(apply->reply, RK_ERROR_IN(BAD_LENGTH, "client"),
                         RK_CLIENT_NAME_MAX);
    if (rk_slice_is_equal(name, apply->command->client) && seq == apply->command->seq)
        return rk_refuse(apply->reply, RK_ERROR(CANCELS_ITSELF));
    struct rk_client *client = rk_client_find(machine, name);
    if (client != NULL && seq < client->first_unanswered)
        return rk_refuse(apply->reply, RK_ERROR_IN(ACKNOWLEDGED, "seq"),
                         (unsigned long long)seq);
    struct rk_answer *answer = client != NULL ? rk_answer_find(client, seq) : NULL;
    struct compact compact;
    if (answer == NULL && compact_find(&compact, machine, client, name, seq))
        return tell_answer(apply, NULL, compact.response);
    if (answer == NULL) return cancel_unseen(machine, apply, client);
    if (answer->state == RK_ANSWER_GIVEN) return tell_answer(apply, answer, RK_SLICE_EMPTY);
    apply->reply->cancelled = true;
    if (answer->state == RK_ANSWER_CANCELLED) return RK_OK;
    return machine->classes[answer->wait->kind]->cancel(machine, apply, answer->wait);
}

/* Its answers go. The name stays a little: a request that was asked at several nodes may be
 * under way yet at one of them, and is refused as acknowledged. */
enum rk_status rk_dedup_close(struct rk_machine *machine, struct rk_apply *apply)
{
    struct rk_client *client = rk_client_find(machine, apply->request->target_client);
    uint64_t until_ms = apply->now + RK_CLOSED_MS;
    if (client == NULL || machine->version < 2) return RK_OK;
    enum rk_status status = rk_object_touch(machine, &client->object);
    if (status == RK_OK)
        status = rk_client_forget(machine, apply, client, UINT64_MAX,
                                  rk_machine_step(machine, RK_FORGET_STEP));
    if (status != RK_OK) return status;
    client->active_ms = 0;
    if (client->until_ms > until_ms) client->until_ms = until_ms;
    rk_timer_stop(machine, &client->object);
    rk_client_watch(machine, client, apply->now);
    return RK_OK;
}
