/* forking_host.c - embeds Python and forks without Python's fork hooks, as uWSGI does.
 *
 * forking_host keep|release|hooks SCRIPT
 *
 * The script defines child(), which the forked process calls. With `release`, the host
 * forks without the GIL, like a uWSGI master with threads. With `keep`, it forks with the
 * GIL. `hooks` is like `keep`, but does run Python's fork hooks. */
#include <Python.h>
#include <stdbool.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    CHILD_SECONDS_MAX = 60,
    /* A thread that has waited 5 ms for the GIL asks its holder to release it. */
    GIL_REQUEST_US = 100000,
};

static PyObject *global(const char *name)
{
    return PyObject_GetAttrString(PyImport_AddModule("__main__"), name);
}

/* Tells the script through its socket `host` that the GIL is free, and awaits its reply. */
static PyThreadState *release_and_wait(void)
{
    int fd = PyObject_AsFileDescriptor(global("host"));
    char byte = 0;
    PyThreadState *state = PyEval_SaveThread();
    if (write(fd, &byte, 1) != 1 || read(fd, &byte, 1) != 1) _exit(2);
    return state;
}

/* The script's `wake` is a C function, so no other thread gets the GIL meanwhile. */
static void keep_and_wake(void)
{
    if (PyObject_CallNoArgs(global("wake")) == NULL) _exit(2);
    usleep(GIL_REQUEST_US);
}

int main(int argc, char **argv)
{
    if (argc != 3) return 2;
    bool is_released = strcmp(argv[1], "release") == 0;
    bool has_hooks = strcmp(argv[1], "hooks") == 0;
    Py_Initialize();
    if (PyRun_SimpleString(argv[2]) != 0) return 2;

    PyThreadState *state = NULL;
    if (has_hooks) PyOS_BeforeFork();
    if (is_released)
        state = release_and_wait();
    else
        keep_and_wake();
    pid_t pid = fork();
    if (pid == 0) alarm(CHILD_SECONDS_MAX);
    if (is_released) PyEval_RestoreThread(state);
    if (has_hooks && pid == 0) PyOS_AfterFork_Child();
    if (has_hooks && pid != 0) PyOS_AfterFork_Parent();
    if (pid == 0) _exit(PyRun_SimpleString("child()") != 0);

    int status = 1;
    if (waitpid(pid, &status, 0) != pid || status != 0) return 1;
    _exit(PyRun_SimpleString("parent()") != 0);
}
