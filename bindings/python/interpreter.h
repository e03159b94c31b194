/* interpreter.h - the GIL, signals and module state, for a process that may have several
 * Python interpreters. All of them share one copy of the module's C variables. */
#ifndef RUKUN_BINDINGS_INTERPRETER_H
#define RUKUN_BINDINGS_INTERPRETER_H

#include <Python.h>
#include <pthread.h>
#include <stdbool.h>
#include <unistd.h>

#include "background.h"

/* The state of this thread while it is in a call of librukun without the GIL, if that
 * thread belongs to the main interpreter. Only that interpreter handles signals. */
static _Thread_local PyThreadState *signal_state;

static PyThreadState *gil_release(void)
{
    bool is_main = PyInterpreterState_Get() == PyInterpreterState_Main();
    PyThreadState *state = PyEval_SaveThread();
    signal_state = is_main ? state : NULL;
    background_become_idle();
    return state;
}

static void gil_acquire(PyThreadState *state)
{
    signal_state = NULL;
    background_become_busy();
    PyEval_RestoreThread(state);
}

/* Saves other threads from taking the GIL in vain. A wrong `true` is harmless. */
static bool may_be_main_thread(void)
{
#if defined(__linux__) && !defined(RK_PORTABLE)
    return gettid() == getpid();
#else
    return true;
#endif
}

/* Runs Python's signal handlers during a blocking call. True if one raised an exception. */
static bool signal_raised(void)
{
    if (signal_state == NULL || !may_be_main_thread()) return false;
    gil_acquire(signal_state);
    bool is_raised = PyErr_Occurred() != NULL || PyErr_CheckSignals() != 0;
    (void)gil_release();
    return is_raised;
}

/* Returns a borrowed value of the current interpreter, or NULL without an exception. */
static PyObject *interpreter_value(const char *name)
{
    PyObject *values = PyInterpreterState_GetDict(PyInterpreterState_Get());
    return values == NULL ? NULL : PyDict_GetItemString(values, name);
}

/* Keeps a value until the current interpreter exits. Returns 0, or -1 with an exception. */
static int interpreter_value_set(const char *name, PyObject *value)
{
    PyObject *values = PyInterpreterState_GetDict(PyInterpreterState_Get());
    if (values != NULL) return PyDict_SetItemString(values, name, value);
    PyErr_NoMemory();
    return -1;
}

#endif
