/* queue.job and jobset.info with wait_ms, and queue.watch: they respond when a job or a set
 * has ended. With after_revision, queue.job also responds when the job has changed.
 *
 * A wait reads its job at the start, and again when the engine reports that job's end. An
 * event can be lost, for example with a connection to Redis, so waits also poll slowly.
 * A job can end without leaving a record. The event then tells how it has ended. */
#include "broker/broker_internal.h"
#include "broker/held.h"

#include "api/rights.h"
#include "base/alloc.h"
#include "base/hash.h"
#include "base/containers/heap.h"

enum {
    RETRY_MS = 100,     /* after a failed read */
    EVENT_LAG_MS = 500, /* a read from the leader can be ahead of this node's events */
    JOB_POLL_MS = 1000,
    WATCH_POLL_MS = 10000, /* a worker also learns of the end from an extension */
    POLL_MS_PER_WAIT = 2,  /* limits the polls of all waits on a node */
    POLL_MAX_MS = 60000,   /* Redis reports endings for longer than this after a read */
    POLLS_MAX = 16,        /* in flight, so that they do not pile up in a slow engine */
    REMOVALS_MAX = 4096,
    READS_PER_TICK = 256,
    DEADLINE_DIVISOR = 8, /* this part of the deadline is left for the last read */
};

struct waits {
    struct rk_held_set set; /* first */
    struct rk_map jobs;     /* struct job */
    struct rk_heap due;     /* struct wait, unless its read is in flight */
    size_t polls;           /* in flight */
    /* Hashes of recently removed jobs that a worker may be running. Its watch can begin
     * after the event. */
    uint64_t removals[REMOVALS_MAX];
};

/* Exists while it has waits. */
struct job {
    struct rk_map_node node;
    uint64_t key[2];       /* slot and number */
    uint64_t topic_hash;   /* as of the last read; 0: unknown */
    enum rk_ending ending; /* by the last event */
    struct rk_list waits;
};

struct wait {
    struct rk_held held; /* first; its request is the read to send */
    struct job *job;
    struct rk_list link;
    struct rk_heap_node timer;
    uint64_t end_ms;
    uint64_t due_ms; /* of the next read; 0: the job has changed since the last one began */
    struct rk_job_out
        seen; /* the topic and the numbers of the last read that found the job */
    struct rk_slice revision; /* the request's after_revision */
    struct rk_slice id; /* of a job that was named by its key, once a read has found it */
    bool is_watch;
    bool is_polling;
};

static struct waits *waits_of(const struct wait *wait)
{
    return RK_CONTAINER(wait->held.set, struct waits, set);
}

static bool is_due_before(const struct rk_heap_node *a, const struct rk_heap_node *b)
{
    return RK_CONTAINER_CONST(a, struct wait, timer)->due_ms <
           RK_CONTAINER_CONST(b, struct wait, timer)->due_ms;
}

static struct job *job_find(const struct waits *waits, const struct rk_delivery_id *id)
{
    const uint64_t key[2] = {id->slot, id->message};
    if (waits->jobs.count == 0) return NULL;
    struct rk_map_node *node = rk_map_find(&waits->jobs, rk_slice_of(key, sizeof(key)));
    return node != NULL ? RK_CONTAINER(node, struct job, node) : NULL;
}

static uint64_t hash_of(const struct rk_delivery_id *id)
{
    return rk_hash_mix(0, id->slot) + id->message;
}

/* False: there is no memory. */
static bool join(struct wait *wait, const struct rk_delivery_id *id)
{
    struct waits *waits = waits_of(wait);
    if (rk_heap_reserve(&waits->due, waits->set.open.count) != RK_OK) return false;
    struct job *job = job_find(waits, id);
    if (job == NULL) {
        job = rk_malloc(sizeof(*job));
        if (job == NULL) return false;
        *job = (struct job){.key = {id->slot, id->message}};
        if (waits->removals[hash_of(id) % REMOVALS_MAX] == hash_of(id))
            job->ending = RK_ENDING_REMOVED;
        job->node.key = rk_slice_of(job->key, sizeof(job->key));
        rk_list_init(&job->waits);
        if (rk_map_insert(&waits->jobs, &job->node) != RK_OK) {
            rk_free(job);
            return false;
        }
    }
    rk_list_push_back(&job->waits, &wait->link);
    wait->job = job;
    return true;
}

static void end_poll(struct wait *wait)
{
    if (wait->is_polling) waits_of(wait)->polls--;
    wait->is_polling = false;
}

static void leave(struct wait *wait)
{
    struct waits *waits = waits_of(wait);
    end_poll(wait);
    rk_heap_remove(&waits->due, &wait->timer);
    rk_list_remove(&wait->link);
    if (!rk_list_is_empty(&wait->job->waits)) return;
    rk_map_remove(&waits->jobs, &wait->job->node);
    rk_free(wait->job);
}

static bool has_changed(const struct wait *wait, const struct rk_job_out *job)
{
    char revision[RK_REVISION_SIZE];
    return wait->revision.size != 0 &&
           !rk_slice_is_equal(wait->revision, rk_job_revision(revision, job));
}

static bool has_state(const struct rk_reply *reply, const char *state)
{
    return reply->status == RK_OK && reply->job != NULL &&
           rk_slice_is_equal(reply->job->state, rk_slice_of_string(state));
}

static bool is_gone(const struct rk_reply *reply)
{
    return reply->status == RK_ENOENT || has_state(reply, "done") ||
           has_state(reply, "removed");
}

static bool is_final(const struct wait *wait, const struct rk_reply *reply)
{
    if (reply->status != RK_OK)
        return reply->status != RK_EUNAVAILABLE && reply->status != RK_EUNKNOWN;
    if (reply->jobset != NULL) return reply->jobset->ended_at != 0;
    /* The caller must not learn when a job outside its permissions ends. */
    if (!rk_scope_has_topic(wait->held.request.scope, reply->job->topic)) return true;
    if (has_changed(wait, reply->job)) return true;
    /* A worker can still ack a dead letter. */
    return is_gone(reply) || (!wait->is_watch && has_state(reply, "dead"));
}

static enum rk_ending ending_of(const struct wait *wait, const struct rk_reply *read)
{
    if (has_state(read, "done")) return RK_ENDING_DONE;
    if (has_state(read, "removed")) return RK_ENDING_REMOVED;
    return read->status == RK_ENOENT ? wait->job->ending : RK_ENDING_NONE;
}

/* The response to a watch keeps `job`, whose topic access control checks. */
static void respond(struct wait *wait, const struct rk_reply *read)
{
    struct rk_reply reply = *read;
    enum rk_ending ending = ending_of(wait, read);
    if (wait->is_watch) {
        if (read->status == RK_ENOENT) reply = (struct rk_reply){.status = RK_OK};
        reply.op = RK_OP_QUEUE_WATCH;
        reply.deleted = is_gone(read);
        if (ending != RK_ENDING_DEAD) reply.ending = rk_ending_text(ending);
    } else if (read->status == RK_ENOENT && wait->seen.topic.size != 0 &&
               (ending == RK_ENDING_REMOVED || ending == RK_ENDING_DEAD)) {
        /* An acked job stays not_found, because its result is missing. */
        wait->seen.state = rk_ending_text(ending);
        reply = (struct rk_reply){.op = RK_OP_QUEUE_JOB, .job = &wait->seen};
    }
    if (wait->id.size != 0) reply.id = wait->id;
    leave(wait);
    rk_held_respond(&wait->held, &reply);
}

static void note_read(struct wait *wait, const struct rk_reply *reply)
{
    const struct rk_job_out *job = reply->job;
    wait->job->topic_hash = rk_hash(job != NULL ? job->topic : reply->jobset->topic);
    if (job == NULL) return;
    if (wait->seen.topic.size == 0)
        wait->seen.topic = rk_arena_copy(&wait->held.arena, job->topic);
    wait->seen.attempts = job->attempts;
    wait->seen.failures = job->failures;
    wait->seen.published_at = job->published_at;
}

static uint64_t pause_ms(const struct wait *wait, const struct rk_reply *reply)
{
    uint64_t own_ms = wait->is_watch ? WATCH_POLL_MS : JOB_POLL_MS;
    uint64_t shared_ms = (uint64_t)wait->held.set->open.count * POLL_MS_PER_WAIT;
    if (reply->status != RK_OK) own_ms = RETRY_MS;
    if (shared_ms > POLL_MAX_MS) shared_ms = POLL_MAX_MS;
    return own_ms > shared_ms ? own_ms : shared_ms;
}

/* The wait stays with the job that held the key at its first read. That job may have
 * changed meanwhile, so it is read again at once. False: the wait has failed. */
static bool follow_holder(struct wait *wait, struct rk_slice text)
{
    struct rk_request *read = &wait->held.request;
    struct rk_delivery_id id = {0};
    wait->id = read->id = rk_arena_copy(&wait->held.arena, text);
    read->unique_key = read->tenant = (struct rk_slice){NULL, 0};
    RK_UNSET(read, BY_KEY);
    RK_UNSET(read, BY_TENANT);
    RK_SET(read, ID);
    leave(wait);
    if (rk_delivery_id_parse(&id, wait->id) != RK_OK || !join(wait, &id)) {
        rk_held_fail(&wait->held);
        return false;
    }
    wait->due_ms = 0;
    return true;
}

static void on_read(void *context, const struct rk_reply *reply)
{
    struct wait *wait = context;
    struct waits *waits = waits_of(wait);
    uint64_t now = rk_broker_now(waits->set.broker);
    end_poll(wait);
    bool awaits_event = reply->status == RK_ENOENT && wait->seen.topic.size != 0 &&
                        wait->job->ending == RK_ENDING_NONE;
    if (awaits_event && now + EVENT_LAG_MS < wait->end_ms)
        wait->end_ms = now + EVENT_LAG_MS;
    if ((is_final(wait, reply) && !awaits_event) || now >= wait->end_ms) {
        respond(wait, reply);
        return;
    }
    if (reply->status == RK_OK && wait->held.request.unique_key.size != 0 &&
        !follow_holder(wait, reply->id))
        return;
    if (reply->status == RK_OK) note_read(wait, reply);
    uint64_t poll_ms = now + pause_ms(wait, reply);
    if (poll_ms > wait->end_ms) poll_ms = wait->end_ms;
    if (poll_ms < wait->due_ms) wait->due_ms = poll_ms;
    enum rk_status status = rk_heap_push(&waits->due, &wait->timer);
    RK_ASSERT(status == RK_OK); /* see join */
}

static void read_job(struct wait *wait)
{
    wait->due_ms = wait->end_ms;
    rk_held_send(&wait->held, &wait->held.request, on_read);
}

static void wake(struct waits *waits, struct job *job, bool has_ended)
{
    rk_list_each (link, &job->waits) {
        struct wait *wait = RK_CONTAINER(link, struct wait, link);
        if (!has_ended && wait->revision.size == 0) continue;
        wait->due_ms = 0;
        if (rk_heap_has(&wait->timer)) rk_heap_update(&waits->due, &wait->timer);
    }
    rk_broker_wake(waits->set.broker);
}

static void job_ended(void *state, const struct rk_delivery_id *id, enum rk_ending ending)
{
    struct waits *waits = state;
    struct job *job = job_find(waits, id);
    if (ending == RK_ENDING_REMOVED && id->attempt != 0)
        waits->removals[hash_of(id) % REMOVALS_MAX] = hash_of(id);
    if (job == NULL) return;
    if (ending != RK_ENDING_PENDING) job->ending = ending;
    wake(waits, job, ending != RK_ENDING_PENDING);
}

void rk_broker_topic_emptied(struct rk_broker *broker, struct rk_slice topic)
{
    struct waits *waits = rk_broker_state(broker, &rk_job_waits_module);
    struct rk_map_cursor cursor;
    uint64_t hash = rk_hash(topic);
    rk_map_each (node, &waits->jobs, &cursor) {
        struct job *job = RK_CONTAINER(node, struct job, node);
        if (job->topic_hash == hash && job->ending == RK_ENDING_NONE)
            job->ending = RK_ENDING_REMOVED;
        if (job->topic_hash == hash || job->topic_hash == 0) wake(waits, job, true);
    }
}

struct rk_slice rk_broker_awaited_topic(const struct rk_broker *broker, uint64_t number)
{
    const struct waits *waits = rk_broker_state(broker, &rk_job_waits_module);
    struct rk_held *held = rk_held_find(&waits->set, number);
    return held != NULL ? RK_CONTAINER(held, struct wait, held)->seen.topic
                        : RK_SLICE_EMPTY;
}

static bool intercept(void *state, uint64_t number, const struct rk_request *request)
{
    bool is_watch = request->op == RK_OP_QUEUE_WATCH;
    bool is_set = request->op == RK_OP_JOBSET_INFO;
    if (!is_watch &&
        ((request->op != RK_OP_QUEUE_JOB && !is_set) || !RK_HAS(request, WAIT_MS)))
        return false;
    struct wait *wait = rk_held_new(state, number, request, sizeof(*wait));
    if (wait == NULL) return true;
    struct rk_delivery_id id;
    if (is_set)
        id = rk_jobset_event_id(request->topic, request->name);
    else if (rk_delivery_id_parse(&id, request->id) != RK_OK)
        id = (struct rk_delivery_id){0}; /* the engine rejects it, or finds it by its key */
    if (!join(wait, &id)) {
        rk_held_fail(&wait->held);
        return true;
    }
    uint64_t wait_max_ms = request->deadline_ms - request->deadline_ms / DEADLINE_DIVISOR;
    bool is_cut = request->deadline_ms != 0 && request->wait_ms > wait_max_ms;
    wait->end_ms = wait->held.started_ms + (is_cut ? wait_max_ms : request->wait_ms);
    wait->is_watch = is_watch;

    /* No engine waits. Any wait_ms asks Redis to report the endings in the job's topic, and
     * after_revision also the changes. */
    struct rk_request *read = &wait->held.request;
    if (is_watch) read->op = RK_OP_QUEUE_JOB;
    read->wait_ms = request->wait_ms != 0 && rk_broker_has_store(wait->held.set->broker);
    RK_UNSET(read, WAIT_MS);
    wait->revision = read->after_revision;
    if (read->wait_ms == 0) {
        read->after_revision = (struct rk_slice){NULL, 0};
        RK_UNSET(read, AFTER_REVISION);
    }
    read_job(wait);
    return true;
}

static void serve_due(struct waits *waits, struct wait *wait, uint64_t now)
{
    bool is_poll = wait->due_ms != 0 && now < wait->end_ms;
    if (is_poll && waits->polls == POLLS_MAX) {
        uint64_t later_ms =
            now + RETRY_MS + waits->due.count * POLL_MS_PER_WAIT / POLLS_MAX;
        wait->due_ms = later_ms < wait->end_ms ? later_ms : wait->end_ms;
        rk_heap_update(&waits->due, &wait->timer);
        return;
    }
    wait->is_polling = is_poll;
    if (is_poll) waits->polls++;
    rk_heap_remove(&waits->due, &wait->timer);
    read_job(wait);
}

static uint64_t tick(void *state)
{
    struct waits *waits = state;
    for (int i = 0; waits->due.count != 0; i++) {
        struct wait *wait = RK_CONTAINER(rk_heap_top(&waits->due), struct wait, timer);
        uint64_t now = rk_broker_now(waits->set.broker);
        if (i == READS_PER_TICK || wait->due_ms > now) return wait->due_ms;
        serve_due(waits, wait, now);
    }
    return UINT64_MAX;
}

static void dropped(void *state, uint64_t number, bool is_cancelled)
{
    struct rk_held *held = rk_held_find(state, number);
    (void)is_cancelled;
    if (held == NULL) return;
    leave(RK_CONTAINER(held, struct wait, held));
    rk_held_free(held);
}

static enum rk_status open_module(void **state, struct rk_broker *broker)
{
    struct waits *waits = rk_calloc(1, sizeof(*waits));
    if (waits == NULL) return RK_ENOMEM;
    waits->set.broker = broker;
    rk_map_init(&waits->set.open);
    rk_map_init(&waits->jobs);
    rk_heap_init(&waits->due, is_due_before);
    *state = waits;
    return RK_OK;
}

static void close_module(void *state)
{
    struct waits *waits = state;
    struct rk_map_cursor cursor;
    rk_map_each (node, &waits->set.open, &cursor)
        leave(RK_CONTAINER(node, struct wait, held.node));
    rk_map_fini(&waits->jobs);
    rk_heap_fini(&waits->due);
    rk_held_close(&waits->set);
}

const struct rk_broker_module rk_job_waits_module = {
    .open = open_module,
    .close = close_module,
    .operations =
        RK_BROKER_OPERATIONS(RK_OP_QUEUE_WATCH, RK_OP_QUEUE_JOB, RK_OP_JOBSET_INFO),
    .intercept = intercept,
    .dropped = dropped,
    .job_ended = job_ended,
    .tick = tick,
};
