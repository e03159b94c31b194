/* locks.h - inside core/state: locks, who holds them, who waits, and why.
 *
 * A lock exists while it is held, waited for or closed. A grant holds one lock or several
 * under one fence; a wait stands in the queue of each lock that it asks for. Holders and
 * waiters are told apart by owner: a name within a session, or without one. */
#ifndef RK_STATE_LOCKS_H
#define RK_STATE_LOCKS_H

#include "state/figures.h"
#include "state/kernel/ranks.h"
#include "state/locks/sessions.h"

enum {
    RK_LOCK_WAITERS_MAX = 100000, /* for one lock; more are refused (busy) */
    RK_LOCK_SHOWN_MAX = 16,       /* holders named in a refusal */
    RK_LOCK_STEP = 256,       /* grants and waits that one entry of the log gives or ends */
    RK_CYCLE_SHOWN_MAX = 256, /* edges in a deadlock error, since machine version 6 */
};

struct rk_lock {
    struct rk_object object;
    struct rk_map_node node;       /* by name */
    struct rk_name_node order;     /* for lists */
    struct rk_list holds;          /* struct rk_hold, oldest first */
    struct rk_list places;         /* struct rk_place, in the order of service */
    struct rk_list exclusive;      /* those of them that want it alone */
    struct rk_list *finger;        /* where the last search was among these, or NULL */
    struct rk_list dirty;          /* linked: to be looked at by settle */
    uint64_t limit;                /* 0: a lock; else a semaphore of so many permits */
    uint64_t fence;                /* of the last grant */
    uint64_t closed_until;         /* group time; the timer decides */
    uint64_t delay_ms;             /* while broken: how long it stays closed after that */
    uint64_t reopens_at;           /* not 0: lock.break shortens closed_until to this */
    uint64_t seen;                 /* index of the last acquire that named it */
    uint64_t abandoned_at;         /* when a wait last ended without a grant; not stored */
    struct rk_list abandoned_link; /* linked if one has */
    uint32_t hold_count;
    uint32_t exclusive_holds;
    uint32_t place_count;
    bool is_closed;
    bool is_broken; /* and closed: its holders are being removed */
    struct rk_rank by_waiters;
    uint8_t name[]; /* node.key.size bytes */
};

/* One for all owners of a name, in whichever session and scope. Holds are indexed by its
 * address: with a copy of the name in each, granting a wait for many locks would take ten
 * times the memory that was admitted for the wait. */
struct rk_owner_name {
    struct rk_map_node node;
    uint32_t references; /* owners */
    uint8_t bytes[];
};

/* Who holds and waits. Derived: it exists while something refers to it. */
struct rk_owner {
    struct rk_map_node node; /* by session's object id, scope and name */
    struct rk_list grants;
    struct rk_list waits;
    struct rk_session *session; /* or NULL */
    struct rk_slice name;       /* within node.key */
    struct rk_owner_name *shared_name;
    /* Tenants may use the same owner names. The node that takes a request gives each token
     * with limited permissions a scope of its own; 0: none. Since machine version 6. */
    uint64_t scope;
    uint32_t references;
    struct rk_party *party; /* see parties.h; or NULL */
    struct rk_list party_link;
    /* The search for a deadlock. */
    struct rk_list suspect_link; /* in rk_locks.suspects, with a reference */
    bool is_live;
    uint64_t mark;
    struct rk_owner *next;      /* found after it */
    struct rk_owner *parent;    /* waits for it ... */
    const struct rk_place *via; /* ... there */
    uint8_t key[];
};

/* What an acquire asks beside the locks. */
struct rk_terms {
    uint64_t lease_ms; /* 0: lives as long as the session */
    uint64_t min_hold_ms;
    uint64_t max_hold_ms; /* 0: no bound */
    uint64_t lock_delay_ms;
    bool is_reentrant;
};

/* A grant's part in one lock. */
struct rk_hold {
    struct rk_list link;      /* of the lock */
    struct rk_map_node node;  /* by lock and owner's name: the first of that name */
    struct rk_hold *previous; /* of the same name, in another session; NULL: in the map */
    struct rk_hold *next;
    struct rk_grant *grant;
    struct rk_lock *lock;
    uint8_t key[16]; /* of node */
    uint8_t mode;
};

struct rk_grant {
    struct rk_object object;
    struct rk_map_node by_fence; /* in locks->by_fence unless its key is empty */
    uint8_t fence_key[8];
    struct rk_owner *owner;
    struct rk_list owner_link;
    struct rk_list session_link;
    struct rk_terms terms;
    uint64_t fence;
    /* Its holder may still use this one. 0: none is known, because it is not stored. */
    uint64_t former_fence;
    uint64_t granted_ms; /* group time */
    uint64_t renewed_ms; /* group time of the grant or of its last renewal in the log */
    uint64_t told;       /* how often its owner was told of it: answers and renewals */
    uint32_t count;      /* releases until it is free */
    uint32_t hold_count;
    struct rk_hold holds[];
};

/* A wait's place in the queue of one lock. */
struct rk_place {
    struct rk_list link;
    struct rk_list exclusive_link;
    struct rk_wait *wait;
    struct rk_lock *lock;
    uint64_t order; /* rises along the queue; 0: an upgrade, at its head */
    uint8_t mode;
};

struct rk_wait {
    struct rk_object object;
    struct rk_list link; /* of all waits */
    struct rk_owner *owner;
    struct rk_list owner_link;
    struct rk_list session_link;
    struct rk_terms terms;
    struct rk_slice client; /* behind the places */
    uint64_t seq;
    uint64_t home;
    uint64_t since_ms; /* group time */
    uint64_t wait_ms;
    uint64_t ready_round; /* the last round that found it ready; a hint of this node */
    int32_t priority;
    bool is_bulk;
    bool is_upgrade;     /* holds it shared, wants it alone */
    bool is_fenced;      /* and only then */
    uint32_t blocked_at; /* the place that was last found not ready; a hint of this node */
    uint32_t place_count;
    struct rk_place places[];
};

/* One lock that an acquire names. */
struct rk_want {
    struct rk_lock *lock;
    uint8_t mode;
};

struct rk_locks {
    struct rk_map by_name;
    struct rk_names names;
    struct rk_map sessions; /* by id */
    struct rk_names session_names;
    struct rk_map holds;
    struct rk_map by_fence; /* struct rk_grant */
    struct rk_map owners;
    struct rk_map owner_names;
    struct rk_map parties;
    struct rk_list dirty;
    struct rk_list
        suspects; /* owners that may be in a new deadlock; empty between entries */
    struct rk_list waits;
    struct rk_list *looked;   /* of waits, the last one looked at, or NULL; this node's */
    uint64_t mark;            /* of the last search */
    struct rk_wait *entering; /* made by the acquire under way; answered in its reply */
    uint64_t round;           /* of serving queues; each grant begins a new one */
    struct rk_ranks by_waiters;
    struct rk_list abandoned;     /* struct rk_lock, by abandoned_at; of this node alone */
    struct rk_lock_totals totals; /* derived, or of this node alone */
};

/* --- locks_table.c: the objects and how they hang together */

struct rk_lock *rk_lock_find(const struct rk_machine *machine, struct rk_slice name);
/* Finds or makes it; a new one goes at the next settle unless somebody uses it. NULL: no
 * memory. */
struct rk_lock *rk_lock_take(struct rk_machine *machine, struct rk_slice name);
struct rk_lock *rk_lock_enter(struct rk_machine *machine, struct rk_slice name,
                              uint64_t id);
/* Used by nobody: it can go. */
bool rk_lock_is_idle(const struct rk_lock *lock);
/* The last place before this one, in another's request, that wants the lock alone; NULL:
 * there is none. Quick for one place after the other, however many wait. */
const struct rk_place *rk_place_alone_before(const struct rk_place *place);
void rk_lock_remove(struct rk_machine *machine, struct rk_lock *lock);
void rk_lock_mark(struct rk_machine *machine, struct rk_lock *lock);
static inline struct rk_slice rk_lock_name(const struct rk_lock *lock)
{
    return lock->node.key;
}

/* Finds or makes it and takes a reference. NULL: no memory. */
struct rk_owner *rk_owner_take(struct rk_machine *machine, struct rk_session *session,
                               uint64_t scope, struct rk_slice name);
void rk_owner_put(struct rk_machine *machine, struct rk_owner *owner);

/* What the owner holds of the lock, or NULL. */
struct rk_hold *rk_hold_of(const struct rk_machine *machine, const struct rk_lock *lock,
                           const struct rk_owner *owner);
/* The first of all holds of that owner's name in any session; follow ->next. */
struct rk_hold *rk_hold_first(const struct rk_machine *machine, const struct rk_lock *lock,
                              struct rk_slice owner);

/* NULL: no memory. id 0 unless restoring. Fence, times and timer are the caller's. */
struct rk_grant *rk_grant_enter(struct rk_machine *machine, struct rk_owner *owner,
                                const struct rk_want *wants, uint32_t want_count,
                                uint64_t id);
/* From now on. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_grant_set_fence(struct rk_machine *machine,
                                                struct rk_grant *grant, uint64_t fence);
struct rk_grant *rk_grant_find(const struct rk_machine *machine, uint64_t fence);
/* Touches, unlinks, marks its locks and frees. */
RK_MUST_CHECK enum rk_status rk_grant_remove(struct rk_machine *machine,
                                             struct rk_grant *grant);
/* pattern: a wait with terms, seq, home, times, priority and flags. NULL: no memory. */
struct rk_wait *rk_wait_enter(struct rk_machine *machine, struct rk_owner *owner,
                              const struct rk_want *wants, uint32_t want_count,
                              const struct rk_wait *pattern, uint64_t id);
RK_MUST_CHECK enum rk_status rk_wait_remove(struct rk_machine *machine,
                                            struct rk_wait *wait);

static inline struct rk_hold *rk_hold_at(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_hold, link);
}
static inline struct rk_place *rk_place_at(struct rk_list *link)
{
    return RK_CONTAINER(link, struct rk_place, link);
}

/* --- locks_grant.c: granting, losing, releasing */

/* May the wants be granted at once, behind everybody who waits? */
bool rk_wants_are_free(const struct rk_want *wants, uint32_t want_count);
/* Grants to the owner and fills the reply. */
RK_MUST_CHECK enum rk_status rk_grant_give(struct rk_machine *machine,
                                           struct rk_apply *apply, struct rk_owner *owner,
                                           const struct rk_want *wants, uint32_t want_count,
                                           const struct rk_terms *terms,
                                           struct rk_reply *reply);
/* The holder asked again: renews, counts if reentrant, fills the reply. */
RK_MUST_CHECK enum rk_status rk_grant_repeat(struct rk_machine *machine,
                                             struct rk_apply *apply, struct rk_grant *grant,
                                             const struct rk_terms *terms,
                                             struct rk_reply *reply);
/* What is seen of it changes: its locks count as changed. */
void rk_grant_note(struct rk_machine *machine, const struct rk_grant *grant);
/* The only holder of a shared lock gets it alone, under a new fence. */
RK_MUST_CHECK enum rk_status rk_grant_upgrade(struct rk_machine *machine,
                                              struct rk_apply *apply, struct rk_hold *hold,
                                              const struct rk_terms *terms,
                                              struct rk_reply *reply);
/* Answers those waits of the owner that one of its grants covers. After each upgrade: an
 * earlier request for the same would otherwise be granted on top of it. */
RK_MUST_CHECK enum rk_status rk_waits_finish_covered(struct rk_machine *machine,
                                                     struct rk_apply *apply,
                                                     struct rk_owner *owner);
/* Starts the lease anew; *lease_ms: how long it is now. */
RK_MUST_CHECK enum rk_status rk_grant_renew(struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_grant *grant,
                                            uint64_t *lease_ms);
/* Given back by its owner. Settle after. */
RK_MUST_CHECK enum rk_status rk_grant_release(struct rk_machine *machine,
                                              struct rk_apply *apply,
                                              struct rk_grant *grant);
/* Taken away: events, lock delay. Settle after. */
RK_MUST_CHECK enum rk_status rk_grant_lose(struct rk_machine *machine,
                                           struct rk_apply *apply, struct rk_grant *grant);
/* Like rk_grant_lose, when its lease or session has expired. Its minimum hold remains. */
RK_MUST_CHECK enum rk_status
rk_grant_expire(struct rk_machine *machine, struct rk_apply *apply, struct rk_grant *grant);
/* Its history ends: what was asked for the time after it still holds. Settle after. */
RK_MUST_CHECK enum rk_status
rk_grant_retire(struct rk_machine *machine, struct rk_apply *apply, struct rk_grant *grant);
/* Closes its locks for as long as its holder can still rely on them, if the machine's state
 * is age_ms old. lock.break reopens them. */
RK_MUST_CHECK enum rk_status rk_grant_outlast(struct rk_machine *machine,
                                              struct rk_grant *grant, uint64_t age_ms);
/* Answers the wait's request and removes it. Settle after. */
RK_MUST_CHECK enum rk_status rk_wait_finish(struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_wait *wait,
                                            struct rk_reply *reply);
/* The first that waits for the lock with an owner of that name, or NULL. */
struct rk_wait *rk_wait_of(const struct rk_lock *lock, struct rk_slice owner);
/* Grants it before all others, if its locks are free. Settle after. */
RK_MUST_CHECK enum rk_status rk_wait_prefer(struct rk_machine *machine,
                                            struct rk_apply *apply, struct rk_wait *wait);
/* Serves the queues of all marked locks and removes those that nobody uses. At the end of
 * everything that gave back or removed something. Where very many can be served at once, as
 * many as one entry may; the others follow by the lock's timer. */
RK_MUST_CHECK enum rk_status rk_locks_settle(struct rk_machine *machine,
                                             struct rk_apply *apply);
/* How many locks one step of a break or of a session's end may change. A leader encodes
 * every changed lock for its store in one iteration of its event loop. */
int64_t rk_locks_per_step(const struct rk_machine *machine);
/* The session is over: its waits and grants go, as many as one entry may end. Settle
 * after. */
RK_MUST_CHECK enum rk_status rk_locks_end_session(struct rk_machine *machine,
                                                  struct rk_apply *apply,
                                                  struct rk_session *session);
/* Names holders in a refusal, and when to try again. Uses replicated times only. */
RK_MUST_CHECK enum rk_status rk_locks_show_holders(struct rk_apply *apply,
                                                   struct rk_lock *const *locks,
                                                   uint32_t lock_count,
                                                   const struct rk_owner *except,
                                                   struct rk_reply *reply);

/* --- locks_break.c */

/* Its holders lose the lock, and with it all that they hold under the same fence. */
RK_MUST_CHECK enum rk_status rk_lock_break(struct rk_machine *machine,
                                           struct rk_apply *apply);
/* Removes some holders of a broken lock, which was touched. Settle after. */
RK_MUST_CHECK enum rk_status rk_lock_break_step(struct rk_machine *machine,
                                                struct rk_apply *apply,
                                                struct rk_lock *lock);
/* One of its locks is broken: it keeps others out until it is removed, and no more. */
bool rk_grant_is_void(const struct rk_grant *grant);

/* --- locks_graph.c: who waits for whom */

/* Ends waits until none of the cycles that the entering wait closed is left. */
RK_MUST_CHECK enum rk_status rk_locks_break_cycles(struct rk_machine *machine,
                                                   struct rk_apply *apply);
/* The same after the limit of a semaphore was lowered. */
RK_MUST_CHECK enum rk_status rk_semaphore_break_cycles(struct rk_machine *machine,
                                                       struct rk_apply *apply,
                                                       const struct rk_lock *lock);
/* The owner was granted a lock, perhaps ahead of waiters that now wait for it. If its
 * thread still waits for other locks, the next settle looks for a deadlock. */
void rk_owner_suspect(struct rk_machine *machine, struct rk_owner *owner);
/* Ends one wait of a deadlock through the first suspect, or clears that suspect. */
RK_MUST_CHECK enum rk_status rk_locks_check_suspect(struct rk_machine *machine,
                                                    struct rk_apply *apply);
RK_MUST_CHECK enum rk_status rk_locks_query_graph(struct rk_machine *machine,
                                                  const struct rk_request *request,
                                                  uint64_t now, struct rk_arena *arena,
                                                  struct rk_reply *reply);

/* --- locks_query.c, locks_record.c */

RK_MUST_CHECK enum rk_status rk_locks_query_check(struct rk_machine *machine,
                                                  const struct rk_request *request,
                                                  uint64_t now, struct rk_arena *arena,
                                                  struct rk_reply *reply);
RK_MUST_CHECK enum rk_status rk_locks_query_info(struct rk_machine *machine,
                                                 const struct rk_request *request,
                                                 uint64_t now, struct rk_arena *arena,
                                                 struct rk_reply *reply);
/* As lists show it. */
struct rk_listed rk_lock_line(const struct rk_lock *lock);
/* Adds the first holder, its age and the longest wait to the lines of a response. */
void rk_lock_lines_add_ages(const struct rk_machine *machine, uint64_t now,
                            struct rk_reply *reply);
/* locks_stats.c */
enum rk_status rk_lock_top(struct rk_machine *machine, const struct rk_request *request,
                           uint64_t now, struct rk_arena *arena, struct rk_reply *reply);
RK_MUST_CHECK enum rk_status rk_locks_query_list(struct rk_machine *machine,
                                                 const struct rk_request *request,
                                                 uint64_t now, struct rk_arena *arena,
                                                 struct rk_reply *reply);

/* --- for the machine */

void rk_locks_init(struct rk_locks *locks);
void rk_locks_fini(struct rk_locks *locks);
extern const struct rk_op_handler rk_lock_handlers[];
extern const struct rk_object_class rk_lock_classes[];

/* Defragmentation: see rk_object_class.relocate. */
void rk_lock_relocate(struct rk_relocation *move, struct rk_object *object);
void rk_grant_relocate(struct rk_relocation *move, struct rk_object *object);
void rk_wait_relocate(struct rk_relocation *move, struct rk_object *object);
void rk_session_relocate(struct rk_relocation *move, struct rk_object *object);
/* Indexes the hold again after the name of its owner has moved. */
void rk_hold_reindex(struct rk_machine *machine, struct rk_hold *hold);

/* --- Snapshot records
 *
 * A later row for a record adds to the earlier ones. docs/internals/storage-format.md
 * has the fields that all records share.
 *
 * Record | From machine version | Fields:
 * - Session, trailing fields | 4 | `u8` (1: closed, 2: expired) if the session has ended
 *   but still has locks or waits to release
 * - Lock, trailing fields | 5 | `varint delay` if the lock is closed and has flag 2. It
 *   was broken, its timer removes the remaining holders, and it then stays closed for
 *   `delay`.
 * - Lock | 23 | Flag 4, and at the end `varint` time to which `lock.break` shortens its
 *   closure
 *
 * From machine version 4, an open lock may have a timer, which resumes granting its
 * queue.
 *
 * In grants (kind 12) and waits (kind 13), an owner is `varint session, blob name`. From
 * machine version 6, an owner with a scope is `varint session, empty blob, varint scope,
 * blob name`. */

#endif
