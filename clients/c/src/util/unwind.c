#include "util/unwind.h"

static void run(void *context)
{
    struct rk_guard *guard = context;
    if (guard->undo == NULL) return;
    int state = rk_cancel_disable();
    guard->undo(guard->context);
    rk_cancel_restore(state);
}

void rk_guard_begin(struct rk_guard *guard, void (*undo)(void *context), void *context)
{
    guard->undo = undo;
    guard->context = context;
#ifdef RK_UNWIND_BY_LIST
    _pthread_cleanup_push(&guard->entry, run, guard);
#endif
}

void rk_guard_end(struct rk_guard *guard)
{
#ifdef RK_UNWIND_BY_LIST
    _pthread_cleanup_pop(&guard->entry, 0);
#endif
    run(guard);
}
