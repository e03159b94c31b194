/* strangers.h - connections that have not logged in yet: how long they may take for it, how
 * many an address may have, and how one too many is told so.
 *
 * Where nobody needs a token, and for who comes from this machine, there is no bound. Loop
 * thread only. */
#ifndef RK_RUKUND_STRANGERS_H
#define RK_RUKUND_STRANGERS_H

#include "base/list.h"
#include "base/map.h"
#include "rukund/runtime/calls.h"
#include "rukund/sys/address.h"

struct rk_worker;
struct rk_place;

/* Embedded in a connection, zeroed. */
struct rk_stranger {
    struct rk_list link;    /* among those of the door that have said nothing yet */
    struct rk_place *place; /* where it is counted; NULL: nowhere */
    uint64_t until_us;
};

struct rk_strangers {
    struct rk_worker *worker;
    struct rk_map places;                  /* struct rk_place: those that have some */
    struct rk_list waiting[RK_DOOR_COUNT]; /* struct rk_stranger, the oldest first */
    struct rk_list refused;                /* struct refusal: they are being told */
    uint32_t refused_count;
    uint64_t quiet_until_us; /* about refused ones, in the log */
    /* Time is over for one that said nothing; it has left already. May free it. */
    void (*late[RK_DOOR_COUNT])(struct rk_stranger *stranger);
};

void rk_strangers_init(struct rk_strangers *strangers, struct rk_worker *worker);
/* After the doors. */
void rk_strangers_fini(struct rk_strangers *strangers);
/* Of a connection that was just accepted. False: its address has too many already, and it
 * is for rk_strangers_refuse. */
bool rk_strangers_take(struct rk_strangers *strangers, enum rk_door door,
                       struct rk_stranger *stranger, int fd);
/* It said something whole: there is time now, but it is counted still. */
void rk_strangers_heard(struct rk_stranger *stranger);
/* It has logged in, or is gone; doing so twice is fine. */
void rk_strangers_leave(struct rk_strangers *strangers, struct rk_stranger *stranger);
/* Says why, in what the other end speaks, and closes. fd is taken over. */
void rk_strangers_refuse(struct rk_strangers *strangers, enum rk_door door, int fd);
/* Once a turn: ends those that are late. */
void rk_strangers_run(struct rk_strangers *strangers);
#endif
