/* stopping.i - turns SIGTERM into a graceful stop of the workers of this process.
 *
 * The handler is installed only while a worker runs, and only if SIGTERM would otherwise kill
 * the process. It sets a flag, which blocked calls see through the `interrupted` callback.
 * A later SIGTERM kills the process. */

%{
#include <pthread.h>
#include <signal.h>
#include <time.h>

static pthread_mutex_t workers_mutex = PTHREAD_MUTEX_INITIALIZER;
static unsigned worker_count;
static _Atomic pid_t worker_process;
static atomic_bool is_terminating;
static atomic_llong terminated_ms;

/* Wrappers such as timeout(1) deliver one stop request twice. */
enum { DUPLICATE_MS = 1000 };

/* How long a blocked call of this thread continues after SIGTERM; negative: to its end. */
static _Thread_local double grace_seconds = -1, noticed_seconds;

static void terminate_now(void)
{
    (void)signal(SIGTERM, SIG_DFL);
    (void)kill(getpid(), SIGTERM);
}

/* A process that a handler has forked must still die of SIGTERM. */
static void on_sigterm(int number)
{
    struct timespec now;
    (void)number;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    long long now_ms = now.tv_sec * 1000LL + now.tv_nsec / 1000000;
    if (!is_terminating) terminated_ms = now_ms;
    if (worker_process == getpid() && now_ms < terminated_ms + DUPLICATE_MS)
        is_terminating = true;
    else
        terminate_now();
}

static bool sigterm_is(void (*handler)(int))
{
    struct sigaction action;
    return sigaction(SIGTERM, NULL, &action) == 0 && action.sa_handler == handler;
}

static bool is_past_grace(double now)
{
    if (!is_terminating || grace_seconds < 0) return false;
    if (noticed_seconds == 0) noticed_seconds = now;
    return now >= noticed_seconds + grace_seconds;
}

static int worker_begin(lua_State *L)
{
    (void)L;
    pthread_mutex_lock(&workers_mutex);
    if (worker_process != getpid()) {
        worker_process = getpid();
        worker_count = 0;
        is_terminating = false;
    }
    /* With SA_RESTART, the signal does not fail the I/O of a running handler. */
    struct sigaction action = {.sa_handler = on_sigterm, .sa_flags = SA_RESTART};
    sigemptyset(&action.sa_mask);
    if (sigterm_is(SIG_DFL)) (void)sigaction(SIGTERM, &action, NULL);
    worker_count++;
    pthread_mutex_unlock(&workers_mutex);
    return 0;
}

/* Returns whether SIGTERM has arrived. */
static int worker_end(lua_State *L)
{
    pthread_mutex_lock(&workers_mutex);
    bool is_last = worker_count != 0 && --worker_count == 0;
    if (is_last && sigterm_is(on_sigterm)) (void)signal(SIGTERM, SIG_DFL);
    bool was_terminating = is_last ? atomic_exchange(&is_terminating, false) : is_terminating;
    pthread_mutex_unlock(&workers_mutex);
    lua_pushboolean(L, was_terminating);
    return 1;
}

static int is_stopping(lua_State *L)
{
    lua_pushboolean(L, is_terminating);
    return 1;
}

/* Kills the process, unless another worker is still finishing its job. */
static int terminate(lua_State *L)
{
    (void)L;
    pthread_mutex_lock(&workers_mutex);
    bool may_kill = worker_count == 0 && sigterm_is(SIG_DFL);
    pthread_mutex_unlock(&workers_mutex);
    if (!may_kill) return 0;
    (void)fflush(NULL);
    terminate_now();
    return 0;
}

/* stop_after(seconds or nil) sets the grace of this thread's calls. */
static int stop_after(lua_State *L)
{
    grace_seconds = luaL_optnumber(L, 1, -1);
    noticed_seconds = 0;
    return 0;
}
%}

%native(worker_begin) int worker_begin(lua_State *L);
%native(worker_end) int worker_end(lua_State *L);
%native(is_stopping) int is_stopping(lua_State *L);
%native(terminate) int terminate(lua_State *L);
%native(stop_after) int stop_after(lua_State *L);
