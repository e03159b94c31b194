/* background.h - keeps the SDK's own threads away from the GIL while the process forks.
 *
 * A server such as uWSGI forks without Python's fork hooks, so its child inherits the GIL
 * as it is. If another thread holds the GIL or waits for it at that moment, the child
 * hangs. A background thread is therefore either busy, or idle in a call of this module. A
 * fork waits until none is busy, and an idle thread stays idle until the fork has ended. */
#ifndef RUKUN_BINDINGS_BACKGROUND_H
#define RUKUN_BINDINGS_BACKGROUND_H

#include <Python.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

enum {
    BACKGROUND_POLL_US = 200,
    /* A callback can block forever, so every wait for a thread ends after this time. */
    BACKGROUND_WAIT_SECONDS_MAX = 5,
};

enum background_state {
    BACKGROUND_NONE,     /* a thread of the application */
    BACKGROUND_STARTING, /* busy, and has not been idle yet */
    BACKGROUND_BUSY,
    BACKGROUND_IDLE,
};

static _Thread_local enum background_state background_own;
static _Thread_local bool background_is_forking;
static atomic_int background_busy_count;    /* includes the threads that are starting */
static atomic_int background_overdue_count; /* busy threads that a fork has given up on */
static atomic_int background_starting_count;
static atomic_int background_fork_count; /* of forks in progress */
static pthread_key_t background_exit_key;
static bool background_has_exit_key;

static bool background_is_busy(void)
{
    return background_own == BACKGROUND_STARTING || background_own == BACKGROUND_BUSY;
}

static void background_poll_delay(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = BACKGROUND_POLL_US * 1000L}, NULL);
}

/* It polls, because a fork would leave a mutex or a condition variable unusable too.
 * Returns false after a timeout. */
static bool background_await(atomic_int *count, int wanted)
{
    struct timespec start;
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &start);
    while (atomic_load(count) > wanted) {
        (void)clock_gettime(CLOCK_MONOTONIC, &now);
        if (now.tv_sec - start.tv_sec >= BACKGROUND_WAIT_SECONDS_MAX) return false;
        background_poll_delay();
    }
    return true;
}

/* Called after the GIL is released. */
static void background_become_idle(void)
{
    if (!background_is_busy()) return;
    if (background_own == BACKGROUND_STARTING)
        atomic_fetch_sub(&background_starting_count, 1);
    background_own = BACKGROUND_IDLE;
    int busy_count = atomic_fetch_sub(&background_busy_count, 1) - 1;
    if (busy_count < atomic_load(&background_overdue_count))
        atomic_store(&background_overdue_count, busy_count);
}

/* Called before the GIL is requested. This thread and a forking one each raise their own
 * count before they read the other's, so at least one of them waits. */
static void background_become_busy(void)
{
    if (background_own != BACKGROUND_IDLE) return;
    atomic_fetch_add(&background_busy_count, 1);
    while (atomic_load(&background_fork_count) > 0) {
        atomic_fetch_sub(&background_busy_count, 1);
        while (atomic_load(&background_fork_count) > 0)
            background_poll_delay();
        atomic_fetch_add(&background_busy_count, 1);
    }
    background_own = BACKGROUND_BUSY;
}

static void background_on_exit(void *unused)
{
    (void)unused;
    background_become_idle();
}

/* PyGILState_Check always succeeds in a process with sub-interpreters. Before Python 3.12,
 * the current state is that of the GIL's holder, which can be another thread. */
static bool background_holds_gil(void)
{
#if PY_VERSION_HEX >= 0x030D0000
    PyThreadState *state = PyThreadState_GetUnchecked();
#else
    PyThreadState *state = _PyThreadState_UncheckedGet();
#endif
    return state != NULL && state->thread_id == PyThread_get_thread_ident();
}

/* PyOS_BeforeFork takes the import lock. A hook of os.register_at_fork would miss it if
 * only a sub-interpreter has imported the SDK. Needs the GIL, and keeps it. */
static bool background_is_in_fork_hooks(void)
{
    PyObject *module = PyDict_GetItemString(PyImport_GetModuleDict(), "_imp");
    if (module == NULL || PyErr_Occurred() != NULL) return false;
    PyObject *result = PyObject_CallMethod(module, "lock_held", NULL);
    bool is_held = result == Py_True;
    Py_XDECREF(result);
    PyErr_Clear();
    return is_held;
}

static void background_before_fork(void)
{
    bool holds_gil = background_holds_gil();
    /* Python's fork hooks repair the GIL, and subprocess runs another program. Such a fork
     * must not release the GIL, because it holds locks that a callback may need. */
    if (holds_gil && (PyEval_GetGlobals() != NULL || background_is_in_fork_hooks())) return;

    background_is_forking = true;
    atomic_fetch_add(&background_fork_count, 1);
    int own_count = background_is_busy() ? 1 : 0;
    int wanted = own_count + atomic_load(&background_overdue_count);
    if (atomic_load(&background_busy_count) <= wanted) return;
    PyThreadState *state = holds_gil ? PyEval_SaveThread() : NULL;
    if (!background_await(&background_busy_count, wanted))
        atomic_store(&background_overdue_count,
                     atomic_load(&background_busy_count) - own_count);
    if (holds_gil) PyEval_RestoreThread(state);
}

static void background_after_fork_in_parent(void)
{
    if (background_is_forking) atomic_fetch_sub(&background_fork_count, 1);
    background_is_forking = false;
}

static void background_after_fork_in_child(void)
{
    background_is_forking = false;
    atomic_store(&background_fork_count, 0);
    atomic_store(&background_overdue_count, 0);
    atomic_store(&background_busy_count, background_is_busy() ? 1 : 0);
    atomic_store(&background_starting_count, background_own == BACKGROUND_STARTING ? 1 : 0);
}

static void background_init(void)
{
    background_has_exit_key =
        pthread_key_create(&background_exit_key, background_on_exit) == 0;
    (void)pthread_atfork(background_before_fork, background_after_fork_in_parent,
                         background_after_fork_in_child);
}

/* Counts a thread that the caller is about to start. Returns the argument for
 * background_count_begun. */
static uint64_t background_count_expected(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, background_init);
    atomic_fetch_add(&background_busy_count, 1);
    atomic_fetch_add(&background_starting_count, 1);
    return PyThread_get_thread_ident();
}

/* Makes the caller a background thread until it exits. In the starter's own thread, as in a
 * greenlet or after a failed start, it only takes back the count. */
static void background_count_begun(uint64_t starter)
{
    if (starter != PyThread_get_thread_ident() && background_has_exit_key &&
        pthread_setspecific(background_exit_key, &background_exit_key) == 0) {
        background_own = BACKGROUND_STARTING;
        return;
    }
    atomic_fetch_sub(&background_starting_count, 1);
    atomic_fetch_sub(&background_busy_count, 1);
}

#endif
