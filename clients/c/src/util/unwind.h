/* unwind.h - cleans up after a C++ exception, pthread_exit or the cancellation of a thread.
 *
 * The library acts on a cancellation only in rk_cancel_point, where it holds no mutex, and
 * in the application's callbacks. It disables cancellation around every other system call
 * that is a cancellation point. A frame that can be unwound declares a guard for whatever
 * must not stay held. The sources are compiled with -fexceptions for that. */
#ifndef RUKUN_UTIL_UNWIND_H
#define RUKUN_UTIL_UNWIND_H

#include <pthread.h>
#include <stddef.h>

/* glibc unwinds the stack of an ending thread, and musl keeps a list of handlers. Elsewhere
 * guards cover only exceptions, so the library has no cancellation point. */
#if defined(__linux__) && !defined(__GLIBC__) && !defined(__BIONIC__)
#define RK_UNWIND_BY_LIST 1
#endif

struct rk_guard {
    void (*undo)(void *context); /* NULL: dismissed */
    void *context;
#ifdef RK_UNWIND_BY_LIST
    struct __ptcb entry;
#endif
};

void rk_guard_begin(struct rk_guard *guard, void (*undo)(void *context), void *context);
void rk_guard_end(struct rk_guard *guard);

/* Calls undo(context) when the enclosing block is left in any way, unless the guard has
 * been dismissed. Cancellation is disabled during that call. */
#define RK_GUARD(name, undo, context)                                                      \
    struct rk_guard name __attribute__((cleanup(rk_guard_end)));                           \
    rk_guard_begin(&name, undo, context)

static inline void rk_guard_dismiss(struct rk_guard *guard)
{
    guard->undo = NULL;
}

/* Returns the former state, for rk_cancel_restore. */
static inline int rk_cancel_disable(void)
{
    int before = PTHREAD_CANCEL_DISABLE;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    return before;
}

static inline void rk_cancel_restore(int state)
{
    int ignored;
    (void)pthread_setcancelstate(state, &ignored);
}

static inline void rk_cancel_point(void)
{
#if defined(__GLIBC__) || defined(RK_UNWIND_BY_LIST)
    pthread_testcancel();
#endif
}
#endif
