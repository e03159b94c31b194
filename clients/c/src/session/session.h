/* session.h - the one session of a client, under which its locks are held. */
#ifndef RUKUN_SESSION_SESSION_H
#define RUKUN_SESSION_SESSION_H

#include "call/call.h"
#include "util/holds.h"

enum { RK_SESSION_ID_SIZE = 80 };

enum rk_session_state {
    RK_SESSION_NONE = 0,
    RK_SESSION_OPENING,
    RK_SESSION_OPEN,
    RK_SESSION_LOST
};

struct rk_session { /* (lock) */
    enum rk_session_state state;
    char id[RK_SESSION_ID_SIZE];
    uint64_t number; /* raised with every session: locks remember theirs */
    uint64_t ttl_ms;
    uint64_t safe_until_ms;            /* boot time: send time + ttl - drift bound */
    char ended_id[RK_SESSION_ID_SIZE]; /* one that ran out and is to be closed; "": none */
    uint64_t keepalive_ms;             /* when the next one is due */
    bool is_keepalive_under_way;
    uint64_t keepalive_number; /* of the session that it is for */
    struct rk_call *closing;   /* (io) the previous session's session.close, or NULL */
    struct rk_holds *holds;    /* the client's locks, on which a keepalive can report */
};

/* What clocks may differ during a lease: a tenth of it, and 200 ms at least. */
static inline uint64_t rk_drift_of(uint64_t lease_ms)
{
    return lease_ms / 10 > 200 ? lease_ms / 10 : 200;
}
/* So long a client relies on a lease, from when it asked for it. */
static inline uint64_t rk_lease_safe_ms(uint64_t lease_ms)
{
    uint64_t drift = rk_drift_of(lease_ms);
    return lease_ms > drift ? lease_ms - drift : 0;
}

/* (io) Whether the call can leave under a session. False: later, when one is open, or it
 * has ended since there will be none. */
bool rk_session_give(struct rk_call *call);
/* The session ended at the server: its locks are lost. */
void rk_session_lose(struct rukun_client *client, uint64_t number);
void rk_session_ended(struct rukun_client *client, struct rk_slice id);
/* What is left of the lease of that session by this clock; 0 once and for all when it ran
 * out, when it was lost, or when it is not the client's session any more. */
uint64_t rk_session_left_ms(struct rukun_client *client, uint64_t number);
void rk_session_tick(struct rukun_client *client, uint64_t now); /* (io) */
uint64_t rk_session_next(struct rukun_client *client);           /* (io) */
void rk_session_close(struct rukun_client *client);              /* (io) */
#endif
