/* events.h - who is told of which events of the cluster's state.
 *
 * A door has a listener for each client that asked, and says what that client wants to hear
 * of. All that the state of this node went through in a turn is told at its end, group by
 * group; within a group in the order of its history. Loop thread only. */
#ifndef RK_RUKUND_EVENTS_H
#define RK_RUKUND_EVENTS_H

#include "api/api.h"
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "host/host.h"
#include "state/machine.h"

struct rk_position_doubt;
struct rk_login;
struct rk_subscriber;
struct rk_services;

/* Locks and sessions are in group 0, cache keys and topics in all others. */
enum rk_event_part { RK_PART_LOCKS, RK_PART_DATA, RK_PART_COUNT };

/* One question to the leaders whether all that was answered is here, for all who want to
 * know. */
struct rk_event_round {
    uint64_t asked, running, seen; /* as in struct rk_fresh */
    uint64_t began_us;             /* the last one that was answered */
    uint64_t running_us;
    uint64_t numbers[RK_HOST_GROUPS_MAX + 1];
};

struct rk_events {
    const struct rk_services *services;
    struct rk_map names;      /* struct named, see events.c */
    struct rk_list listeners; /* all of them */
    struct rk_list behind;    /* those that had no room */
    struct rk_list asking;    /* those that want to know whether they were told all */
    struct rk_list doubts;    /* struct rk_position_doubt, see events.c */
    struct rk_event_round rounds[RK_PART_COUNT];
    uint64_t at[RK_HOST_GROUPS_MAX + 1];    /* numbers of each group's next event */
    uint64_t index[RK_HOST_GROUPS_MAX + 1]; /* all up to there were told */
    uint64_t told;                          /* counts events */
    uint64_t await_us; /* when the engine is told again of topics that are listened for */
};

struct rk_listened {
    struct rk_list link; /* among those who listen for the same name */
    struct rk_subscriber *listener;
    struct named *named; /* NULL: for none */
};

struct rk_told {
    uint32_t group;
    const struct rk_event *event; /* lent; NULL: some of the group's were missed */
    bool is_place; /* rk_events_place is right: all up to this event were told */
};

/* Embedded in the door's own struct, zeroed. */
struct rk_subscriber {
    /* Must not end a listener. False: there is no room, and it was not told. It is told of
     * a gap as soon as there is. */
    bool (*told)(struct rk_subscriber *listener, const struct rk_told *told);
    /* All that was answered at any node before rk_events_ask, and concerns this listener,
     * it was told by now. age_us: how long ago that was, at most. */
    void (*complete)(struct rk_subscriber *listener, uint64_t age_us);
    const struct rk_login *login; /* it hears only what that may see */
    struct rk_list link, behind, asking;
    struct rk_position_doubt *doubt; /* owned; NULL: none */
    struct rk_listened *names;       /* owned */
    uint32_t name_count;
    bool parts[RK_PART_COUNT]; /* whose events it may hear */
    bool gaps[RK_PART_COUNT];  /* it still has to be told of */
    uint64_t asked[RK_PART_COUNT];
    uint64_t last; /* of events->told: who is named twice is told once */
};

struct rk_event_wish {
    struct rk_slice session; /* its end, and the loss of each lock that is tied to it */
    /* The loss of locks with a lease of their own: this owner's, and those of owners that
     * have this name, a dot and one word more. */
    struct rk_slice owner;
    struct rk_strings locks;  /* the loss of these, whoever held them */
    struct rk_strings caches; /* which of their keys changed */
    struct rk_strings topics; /* that there is something to consume */
    struct rk_position after; /* told is what came behind it; no history: from now on */
    uint32_t ordinal;         /* of a position in one group: the last event seen of that
                               * index; UINT32_MAX: all */
};

enum {
    RK_WISH_NAMES_MAX = 1024, /* of each kind */
    RK_EVENTS_AWAIT_US = 10000000,
};

/* Where a listener begins. */
struct rk_event_start {
    uint64_t history, index; /* of group 0 */
    uint64_t fence;          /* the last one given by then */
    bool is_gap;             /* what came before it was not told */
};

/* "lock.lost" and so on, as clients read it. */
const char *rk_event_name(enum rk_event_kind kind);

void rk_events_init(struct rk_events *events, const struct rk_services *services);
void rk_events_fini(struct rk_events *events); /* after all listeners */
/* Whether this node knows what happens to locks and sessions, and to caches and topics. */
bool rk_events_are_here(const struct rk_services *services, enum rk_event_part part);
/* In the place of what it listened for before; for nothing: ends it. What was missed is
 * told within the call. RK_EUNAVAILABLE: there is no state yet. RK_EUNSUPPORTED: it is
 * about what this node does not know of. RK_ERANGE: a name is too
 * long, or there are too many. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_events_listen(struct rk_events *events,
                                              struct rk_subscriber *listener,
                                              const struct rk_event_wish *wish,
                                              struct rk_event_start *out);
void rk_events_end(struct rk_events *events, struct rk_subscriber *listener);
/* Reports a gap to the subscriber, because events will be hidden from it from now on. */
void rk_events_interrupt(struct rk_events *events, struct rk_subscriber *listener);
/* Why rk_events_listen refused. */
const char *rk_events_refusal(enum rk_status status);
/* listener->complete is called once, when it can be said; never while no majority is
 * there. */
void rk_events_ask(struct rk_events *events, struct rk_subscriber *listener);
/* Tells what is new: after each flush of the host. */
void rk_events_run(struct rk_events *events);
void rk_events_now(const struct rk_events *events, struct rk_event_start *out);
/* Up to where a listener was told all: an item for each group that concerns it. */
void rk_events_place(const struct rk_events *events, const struct rk_subscriber *listener,
                     struct rk_position_item items[static RK_HOST_GROUPS_MAX + 1],
                     struct rk_position *out);

/* --- Events
 *
 * Applying an entry can emit events: a lost lock, an ended session, a changed cache key
 * or a ready topic. Each node keeps the latest events of each group, ordered by index
 * and ordinal.
 *
 * A partitioned node sends no events, so silence does not prove that nothing happened.
 * Clients therefore subscribe to lock events on the leader of group 0. Near caches
 * periodically ask their node to confirm that the stream is complete, which takes a
 * round trip to the leaders (`server/host/shard/services/fresh.c`). */

#endif
