/* object.h - inside core/state: what every persistent object shares, and the machine.
 *
 * Every object stands in one creation-ordered list, has a number that is never used
 * again, and one timer. Before it is changed or removed, rk_object_touch lets a running
 * snapshot encode it as it was. Derived order (ready queues, wait graph) is rebuilt. */
#ifndef RK_STATE_OBJECT_H
#define RK_STATE_OBJECT_H

#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "state/error_texts.h"
#include "state/kernel/names.h"
#include "state/machine.h"

/* Fixed for ever: they stand in snapshots and logs. */
enum rk_object_kind {
    RK_OBJECT_META = 1, /* the machine itself: counters, history, version, members */
    RK_OBJECT_CLIENT = 2,
    RK_OBJECT_ANSWER = 3,  /* one remembered reply of a client */
    RK_OBJECT_ARCHIVE = 4, /* 4 to 6 exist since version 11; see idempotency/ */
    RK_OBJECT_KEYED_ARCHIVE = 5,
    RK_OBJECT_PACK = 6,
    RK_OBJECT_CALENDAR = 7, /* 7 and 8 exist since version 12 */
    RK_OBJECT_LAST_BACKUP = 8,
    RK_OBJECT_SESSION = 10,
    RK_OBJECT_LOCK = 11,  /* a resource with its settings and counters */
    RK_OBJECT_GRANT = 12, /* a hold, over one or several resources */
    RK_OBJECT_WAIT = 13,  /* a waiting acquire */
    RK_OBJECT_TOPIC = 20,
    RK_OBJECT_MESSAGE = 21,
    RK_OBJECT_DEDUP = 22, /* a publish id or unique key in its window */
    RK_OBJECT_JOB = 23,   /* what became of a message */
    RK_OBJECT_JOB_DROP =
        24,                /* jobs of a dropped topic are being removed; since version 6 */
    RK_OBJECT_SOURCE = 25, /* the routes of a topic; 25 to 29 exist since version 8 */
    RK_OBJECT_OUTBOX_ENTRY = 26,
    RK_OBJECT_WATERMARK = 27,
    RK_OBJECT_FLOW = 28, /* the limits on delivery of a topic */
    RK_OBJECT_TENANT = 29,
    RK_OBJECT_CACHE = 30, /* a namespace with its bound */
    RK_OBJECT_ENTRY = 31,
    RK_OBJECT_FENCE = 32,    /* the highest fence seen under a name */
    RK_OBJECT_SWEEP = 33,    /* an invalidation that is under way; since version 4 */
    RK_OBJECT_TAG = 34,      /* of cache entries; since version 25 */
    RK_OBJECT_REMOVALS = 35, /* of cache keys and tags; since version 26 */
    RK_OBJECT_TOKEN = 40,    /* of who may use the cluster */
    RK_OBJECT_ROLE = 41,
    RK_OBJECT_NOTE = 42, /* a line of the audit */
    RK_OBJECT_ROUTE_SOURCE = 43,
    RK_OBJECT_SUBSCRIPTION = 44,
    RK_OBJECT_BACKUP_HOLD = 45,
    RK_OBJECT_SCHEDULE = 46,
    RK_OBJECT_QUOTA = 48,
    RK_OBJECT_DEFINITION = 49, /* since version 9 */
    RK_OBJECT_SEGMENT = 50,    /* 50 and 51 exist since version 10 */
    RK_OBJECT_RUN = 51,        /* the index of some cold messages */
    RK_OBJECT_JOBSET = 52,     /* 52 to 54 exist since version 17 */
    RK_OBJECT_SET_PAGE = 53,
    RK_OBJECT_SET_VALUE = 54,
    RK_OBJECT_FORWARDING = 55, /* since version 18 */
    RK_OBJECT_SET_KEYS = 56,   /* since version 20 */
    RK_OBJECT_LIMITER = 57,    /* 57 and 58 exist since version 24 */
    RK_OBJECT_SET_MARKERS = 58,
    RK_OBJECT_CONTROL = 59, /* a plan or a pause; since version 25 */
    RK_OBJECT_KIND_MAX = 64
};

/* Segments and runs are numbered from here, so that spilling changes no message's ID. */
#define RK_COLD_ID_BASE (UINT64_C(1) << 62)

/* Shared by topics and caches. */
enum {
    RK_NAMES_IDLE_MS = 600000, /* since version 2, an empty and unconfigured one is deleted
                                  after one to two such periods without activity */
    RK_PURGE_SLICE = 4096,   /* objects that one entry removes; larger purges take steps */
    RK_UNCOUNTED_MAX = 1024, /* changed ones that may be missing from the totals */
};

/* Where a leader's deadline comes from. */
enum rk_deadline {
    RK_DEADLINE_RESTARTED, /* the timer was set under an earlier leader */
    RK_DEADLINE_KNOWN,     /* it was set or renewed here, or came with a transfer */
    RK_DEADLINE_PROPOSED,  /* its expiry is proposed, and the deadline is for a retry */
};

enum { RK_GRACED_BITS = 27 }; /* more than a day, which is the longest lease */

/* At from_ms, each duration has at least length_ms left, or its full length. */
struct rk_timer_grace {
    uint64_t from_ms, length_ms;
};

struct rk_timer {
    struct rk_heap_node node; /* in the heap: armed */
    bool is_absolute : 1;     /* does not restart with a leader */
    bool is_calendar : 1;     /* besides, duration_ms is a calendar time */
    bool begins_again : 1;    /* leader only: to be written down; see RK_OP_ELAPSED */
    unsigned basis : 2;       /* enum rk_deadline, as of settled_lead */
    unsigned graced_ms : RK_GRACED_BITS; /* what stalls have added since the last renewal */
    uint64_t deadline_ms;  /* this node's opinion; only the leader acts on it */
    uint64_t duration_ms;  /* replicated; with is_absolute the group time itself */
    uint64_t look_ms;      /* when the leader is to look at it: its place in the heap */
    uint64_t counted_ms;   /* up to then the time that passed is in duration_ms */
    uint32_t settled_lead; /* the machine's lead_count that deadline_ms reflects */
    uint32_t paused_ms;    /* likewise its paused_ms */
};

struct rk_object {
    struct rk_list link;       /* creation order */
    struct rk_object *id_next; /* chain of the machine's id table */
    uint64_t id;               /* never used for another object in this group */
    uint64_t place;            /* increases along the list; not replicated */
    uint64_t generation;       /* raised whenever the timer is set or cleared */
    struct rk_timer timer;
    /* The lead_count of an RK_OP_ELAPSED for the timer that is not applied yet. Inside the
     * timer, it would add 8 bytes to every object. */
    uint32_t noted_lead;
    uint32_t bytes;    /* logical bytes now counted for it */
    uint32_t saved_in; /* number of the snapshot whose side buffer has it */
    uint8_t kind;
    bool is_changed;  /* marked in the change feed */
    uint16_t account; /* valid if the meter has the object; see meter.h */
};

struct rk_apply; /* one entry being applied */
struct rk_relocation;

/* See meter.h. */
struct rk_account {
    uint64_t bytes, objects;
};

/* The calendar time just before and just after a correction. */
struct rk_calendar_step {
    uint64_t before_ms, after_ms;
};

/* How the kernel calls the subsystem that owns a kind of object. The hooks from `due` on
 * are optional. The struct rk_object is the first member of every object. */
struct rk_object_class {
    uint8_t kind;
    const char *name;
    /* Appends the record's body (id, generation, kind and timer are framed by the caller).
     */
    void (*encode)(const struct rk_machine *machine, const struct rk_object *object,
                   struct rk_buf *out);
    /* Makes the object from a record's body, enters it with `id` and puts it where it
     * belongs. Records come in creation order, so older objects are there already.
     * `object` fields (generation, timer) are set by the caller after. */
    enum rk_status (*restore)(struct rk_machine *machine, struct rk_reader *body,
                              uint64_t id, struct rk_object **out);
    /* Its timer ran out: generation is checked, the object touched and the timer stopped
     * already. NULL: has no timer. */
    enum rk_status (*due)(struct rk_machine *machine, struct rk_apply *apply,
                          struct rk_object *object);
    /* Frees it without looking at other objects. NULL: rk_free(object) is enough. */
    void (*free)(struct rk_object *object);
    /* Called once after the last record of a restore, in the order of kinds. Rebuilds
     * derived state and checks references (RK_EPROTO). */
    enum rk_status (*restored)(struct rk_machine *machine);
    /* Called by rk_object_touch, before the object changes. */
    void (*touch)(struct rk_machine *machine, struct rk_object *object);
    /* For objects that a pending request waits on: responds to it as cancelled. */
    enum rk_status (*cancel)(struct rk_machine *machine, struct rk_apply *apply,
                             struct rk_object *object);
    /* The client of that request reconnected to node `home`. */
    enum rk_status (*rehome)(struct rk_machine *machine, struct rk_object *object,
                             uint64_t home);
    /* The duration to which a keepalive resets the timer. */
    uint64_t (*ttl_ms)(const struct rk_object *object);
    /* For objects that are blobs: the bytes that a stored response may share. */
    struct rk_slice (*payload)(const struct rk_object *object);
    /* For messages: completes a line of a stored response, which has only the delivery's
     * ID. RK_EGONE: the message is gone. RK_ESTALE: it exists, but that delivery has ended.
     */
    enum rk_status (*redeliver)(const struct rk_machine *machine, struct rk_arena *arena,
                                struct rk_delivery_out *line);
    /* For messages: the consume that made this delivery is being retried. */
    enum rk_status (*collect)(struct rk_machine *machine, struct rk_apply *apply,
                              struct rk_slice delivery);
    /* What it counts for in the meter, if not one object with its logical bytes. */
    struct rk_account (*usage)(const struct rk_object *object);
    /* The calendar was corrected. The object is not touched yet, and must not be removed.
     */
    enum rk_status (*calendar_moved)(struct rk_machine *machine, struct rk_object *object,
                                     struct rk_calendar_step step);
    /* Moves it and the memory that it owns, but no other object; see relocate.h. A new
     * pointer to or into the object must be redirected here. */
    void (*relocate)(struct rk_relocation *move, struct rk_object *object);
};

/* One entry being applied, and its answer. */
struct rk_apply {
    uint64_t index;
    uint32_t ordinal; /* of the next event */
    uint64_t now;     /* the entry's stamp */
    const struct rk_command *command;
    const struct rk_request *request;
    const struct rk_machine_output *output; /* may be NULL */
    struct rk_arena *arena;                 /* until the end of this apply */
    struct rk_reply *reply;                 /* the answer to this entry's request */
    struct rk_slice topic;                  /* of a keyed request that names only IDs */
    uint32_t lock_grants;                   /* locks granted to waiters so far */
    uint32_t victims;                       /* waits ended as deadlocked so far */
    uint8_t *shared_value;  /* a blob of the request's value for several jobs, or NULL */
    bool is_pending;        /* set by a handler: no answer now, it comes later */
    struct rk_object *wait; /* with is_pending: what waits (RK_OBJECT_WAIT) */
    bool is_forgotten;      /* set by a handler: the answer is not to be remembered (empty
                               consume) */
    uint64_t thawed_bytes;  /* logical, of the cold messages that it moved into memory */
    uint64_t thaw_count;    /* these messages, and those that it found lost */
    uint32_t cold_steps;    /* timers of cold messages that it handled */
    uint32_t set_steps;     /* its work on cancelled and deleted job sets */
    struct rk_notice *notices; /* to send at its end; see queues/jobs/ties.c */
    /* A handler that returned RK_PAGE_MISSING is called again with is_resumed. The result
     * must not depend on where it stopped, so it keeps its loop state here. */
    bool is_resumed;
    struct {
        uint32_t at;
        uint64_t bytes, cost, order, end_order;
        struct rk_message *last;
        struct rk_result *results;
        struct rk_selection *selection;
    } progress;
};

/* Enters a new object (memory is the caller's, zeroed): gives it its id unless restoring
 * (id != 0), puts it in the list and id table. RK_ENOMEM: nothing changed. */
RK_MUST_CHECK enum rk_status rk_object_enter(struct rk_machine *machine,
                                             struct rk_object *object, uint8_t kind,
                                             uint64_t id);
/* The same with an ID that no object has now: that of a thawed message, a segment or a run.
 */
RK_MUST_CHECK enum rk_status rk_object_insert(struct rk_machine *machine,
                                              struct rk_object *object, uint8_t kind,
                                              uint64_t id);
/* Makes a touched object the newest one, with a new ID and no timer. RK_ENOMEM: nothing
 * changed. */
RK_MUST_CHECK enum rk_status rk_object_renew(struct rk_machine *machine,
                                             struct rk_object *object);
/* Whether an object of any kind has the ID. */
bool rk_object_has(const struct rk_machine *machine, uint64_t id);
/* Must be called before the first change of an object in an apply, and before removal. */
RK_MUST_CHECK enum rk_status rk_object_touch(struct rk_machine *machine,
                                             struct rk_object *object);
/* Leaves list, id table and timer; counted bytes go. Call touch first. Does not free. */
void rk_object_leave(struct rk_machine *machine, struct rk_object *object);
/* The pointer to the object in the ID table. */
struct rk_object **rk_object_slot(const struct rk_machine *machine,
                                  const struct rk_object *object);
/* NULL if there is none of that kind. */
struct rk_object *rk_object_find(const struct rk_machine *machine, uint8_t kind,
                                 uint64_t id);
/* Counts `bytes` logical bytes for the object from now on (instead of before). */
void rk_object_count(struct rk_machine *machine, struct rk_object *object, uint32_t bytes);

/* The timer: duration from apply->now, or an absolute group time. Raises generation.
 * Memory for the heap was reserved by enter: cannot fail. */
void rk_timer_start(struct rk_machine *machine, struct rk_object *object, uint64_t now,
                    uint64_t duration_ms);
void rk_timer_start_at(struct rk_machine *machine, struct rk_object *object, uint64_t at);
/* Moves the end of a duration on the leader, at most to latest_ms. The heap keeps its
 * order. */
void rk_timer_postpone(const struct rk_machine *machine, struct rk_object *object,
                       uint64_t by_ms, uint64_t latest_ms);
/* Expires at a calendar time, also if the calendar is corrected meanwhile. */
void rk_timer_start_calendar(struct rk_machine *machine, struct rk_object *object,
                             uint64_t calendar_ms);
/* A message delay. Unlike a lease it does not restart with a new leader (machine version
 * 6). */
void rk_timer_start_delay(struct rk_machine *machine, struct rk_object *object,
                          uint64_t now, uint64_t delay_ms);
void rk_timer_stop(struct rk_machine *machine, struct rk_object *object);
/* Milliseconds left by this node's opinion: for reads only, never in an apply. */
uint64_t rk_timer_left(const struct rk_object *object, uint64_t now);
static inline bool rk_timer_is_armed(const struct rk_object *object)
{
    return rk_heap_has(&object->timer.node);
}

/* The item of an RK_OP_DUE request that makes the object's timer expire. */
static inline struct rk_due_in rk_object_due(const struct rk_object *object)
{
    return (struct rk_due_in){
        .kind = object->kind, .id = object->id, .generation = object->generation};
}

/* Sets status, field and a formatted text in the reply; returns RK_OK, so that a handler
 * can `return rk_refuse(...)`: a refused request is a successful apply. */
__attribute__((format(printf, 4, 5))) enum rk_status rk_refuse(struct rk_reply *reply,
                                                               enum rk_status status,
                                                               const char *field,
                                                               const char *format, ...);
void rk_event_emit(struct rk_apply *apply,
                   struct rk_event *event); /* index, ordinal set here */
/* The request's cache, or "default". */
struct rk_slice rk_cache_name_of(const struct rk_request *request);
/* The request's page size, or the default. */
uint64_t rk_list_limit(const struct rk_request *request);
/* Responds to a list request with one page of at most `max` names. RK_ENOMEM. */
enum rk_status rk_list_page(struct rk_reply *out, const struct rk_request *request,
                            struct rk_arena *arena, const struct rk_names *names,
                            uint64_t max,
                            struct rk_listed (*line_of)(const struct rk_name_node *));

/* Handlers of the operations of each area; the machine's table says which op goes where.
 * They fill apply->reply. Anything but RK_OK stops the node (memory). */
typedef enum rk_status (*rk_apply_handler)(struct rk_machine *machine,
                                           struct rk_apply *apply);
typedef enum rk_status (*rk_query_handler)(struct rk_machine *machine,
                                           const struct rk_request *request, uint64_t now,
                                           struct rk_arena *arena, struct rk_reply *reply);

/* A table of these ends with {RK_OP_NONE}, and a table of classes with {0}. */
struct rk_op_handler {
    enum rk_op op;
    rk_apply_handler apply; /* NULL: a read */
    rk_query_handler query; /* NULL: a write */
};

/* The running snapshot. Its stream stands in creation order whatever changes meanwhile. */
struct rk_snapshot_run {
    bool is_running;
    bool is_failed;             /* no memory */
    bool is_meta_out;           /* the machine's own record was given */
    uint32_t number;            /* of this snapshot */
    struct rk_list *cursor;     /* next object to encode; the list's head at the end */
    uint64_t end_place;         /* objects above it are newer than the snapshot */
    struct rk_heap side;        /* records encoded early, before a change, by place */
    size_t side_size;           /* bytes of these */
    uint64_t out_size;          /* bytes of the records that were given */
    uint64_t all_size;          /* of the machine as of begin */
    struct rk_buf meta;         /* the machine's own record as of begin */
    struct rk_buf record;       /* the one that is being put aside, */
    struct rk_held_parts *held; /* and its large parts; else NULL */
};

struct rk_change_mark {
    uint64_t id;
    uint8_t kind;
};

/* The change feed. */
struct rk_changes {
    bool is_on;
    struct rk_array marks; /* struct rk_change_mark */
    uint64_t count;
    uint64_t live; /* objects marked that are still there */
};

/* What counted for topics and caches that are gone. */
struct rk_gone {
    uint64_t published, delivered, acked, failed, expired; /* topics */
    uint64_t cache_evicted, cache_expired;
    uint64_t cache_floor; /* no fill token from before it is valid in a new cache */
    uint64_t unrouted;
};

typedef uint16_t (*rk_meter_assign)(const struct rk_machine *machine,
                                    const struct rk_object *object);
struct rk_meter {
    struct rk_account *accounts; /* owned; NULL: the meter is off */
    rk_meter_assign assign;
    struct rk_list *cursor; /* the last assigned object, or the head of the list */
    uint64_t last_place;    /* objects up to this place are assigned */
};

struct rk_machine {
    uint32_t group;
    uint32_t version;     /* behaviour in force */
    uint32_t version_max; /* the newest one known here */
    uint32_t step_max;    /* see rk_machine_options */
    uint64_t index;
    uint64_t suspended;      /* see rk_machine_suspended */
    uint64_t diverged_until; /* see rk_machine_diverge */
    uint64_t foreseen_index; /* the last entry that rk_machine_foresee accepted */
    uint64_t time_ms;        /* last stamp */
    uint64_t history;
    uint64_t fence;       /* group 0: the last one given */
    uint64_t fence_floor; /* the highest one forgotten, see fences.h */
    struct rk_gone gone;
    uint64_t object_id;   /* the last one given */
    uint64_t cold_number; /* likewise, above RK_COLD_ID_BASE */
    uint64_t place;       /* likewise */
    uint64_t bytes;
    uint64_t kind_bytes[RK_OBJECT_KIND_MAX]; /* the same by kind */
    uint64_t object_count;
    struct rk_buf members;
    struct rk_list objects; /* creation order */
    struct rk_array ids;    /* id table: the first object of each bucket */
    size_t id_used;         /* buckets in use (linear hashing) */
    struct rk_heap timers;
    uint64_t lead_ms;    /* group time at which this node took over, plus later pauses */
    uint32_t lead_count; /* how often it did */
    uint32_t paused_ms;  /* the sum of all pauses, modulo 2^32; see rk_machine_pause */
    uint64_t stalled_ms; /* its last part, which consists of stalls alone */
    struct rk_timer_grace freeze_grace,
        stall_grace;        /* of the last long pause of each kind */
    struct rk_map clients;  /* struct rk_client by name */
    struct rk_heap kept;    /* those kept for a time of their own, the oldest first */
    uint64_t dedup_bytes;   /* logical, of clients and answers */
    struct rk_names owners; /* see owners.h */
    uint64_t work;          /* objects touched and removed by the last apply */
    struct rk_arena arena;  /* of the apply under way */
    struct rk_buf scratch;  /* encoding of answers */
    struct rk_snapshot_run snapshot;
    struct rk_changes changes;
    struct rk_meter meter;
    struct rk_list *defrag_cursor; /* the next object to relocate; NULL between passes */
    const struct rk_op_handler *handlers[RK_OP_MAX];
    const struct rk_object_class *classes[RK_OBJECT_KIND_MAX];
    uint64_t doubted;       /* a fence, see rk_machine_doubt_grants */
    uint64_t counted_index; /* see rk_machine_counted */
    bool checks_growth;     /* see rk_machine_check_growth */
    bool is_restoring;
    bool is_holding;         /* grants are held back, see rk_machine_hold_grants */
    uint64_t restored_bytes; /* what the restored machine's own record promises */
    uint64_t restored_count;
    uint64_t restored_id;          /* the highest one so far, below RK_COLD_ID_BASE */
    struct rk_map restored_values; /* see shared_values.h; empty unless is_restoring */
    /* The state of the subsystems, opaque to the kernel. */
    struct rk_calendar *calendar; /* NULL: it was never corrected */
    struct rk_archives *archives;
    struct rk_fences *fences;
    struct rk_limiter_table *limiters;
    struct rk_locks *locks;
    struct rk_schedules *schedules;
    struct rk_quotas *quotas;
    struct rk_definitions *definitions;
    struct rk_outboxes *outboxes;
    struct rk_queues *queues;
    struct rk_jobsets *jobsets;
    struct rk_caches *caches;
    struct rk_route_table *route_table;
    struct rk_tokens *tokens;
};

/* The items in one step of a stepped operation whose normal step is `normal`. */
static inline uint32_t rk_machine_step(const struct rk_machine *machine, uint32_t normal)
{
    return machine->step_max != 0 && machine->step_max < normal ? machine->step_max
                                                                : normal;
}

static inline bool rk_machine_has_diverged(const struct rk_machine *machine)
{
    return machine->index < machine->diverged_until;
}

static inline bool rk_machine_is_counting(const struct rk_machine *machine)
{
    return machine->index > machine->counted_index;
}
#endif
