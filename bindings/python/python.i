/* python.i - Python's half of rukun.i. The module is made with -threads: the interpreter's
 * lock is free while a call waits. */
%include <stdint.i>

/* SWIG's own macros use the PyGILState functions, which know only the main interpreter and
 * deadlock in any other. The module calls Python only while it holds the GIL. */
%begin %{
#define SWIG_PYTHON_NO_USE_GIL
#define SWIG_PYTHON_THREAD_BEGIN_ALLOW PyThreadState *released_state = gil_release()
#define SWIG_PYTHON_THREAD_END_ALLOW gil_acquire(released_state)
%}

/* The module also runs in a free-threaded Python. Its variables are atomic or thread-local,
 * and it borrows only from containers that the SDK has built and no longer changes. This
 * macro is SWIG's option -nogil, which versions before 4.4 would reject. */
%begin %{
#define SWIGPYTHON_NOGIL
%}

%{
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "interpreter.h"

/* --- ending a call that blocks */

/* A thread that lends itself to someone else, as those of rukun.aio do, names a flag by
 * which that one can end its calls. */
struct cancel {
    atomic_int is_set;
};

static _Thread_local struct cancel *thread_cancel;

/* Asked by librukun while a call blocks, in the thread that blocks and without the
 * interpreter's lock. Signal handlers of Python run in the main thread only. */
static int interrupted(void *context)
{
    (void)context;
    if (thread_cancel != NULL && atomic_load(&thread_cancel->is_set)) return 1;
    return signal_raised();
}

/* --- errors */

/* Makes the exception of a failed call. Each interpreter has its own, set by rukun.errors. */
#define ERROR_FACTORY "rukun.error_factory"

/* NULL with an exception: it cannot be made. */
static PyObject *error_make(rukun_status status, const rukun_error *err)
{
    PyObject *error_factory = interpreter_value(ERROR_FACTORY);
    if (error_factory == NULL) {
        PyErr_Format(PyExc_RuntimeError, "%s: %s", rukun_status_name(status), err->message);
        return NULL;
    }
    PyObject *arguments = Py_BuildValue(
        "(iNNNiNNN)", (int)status,
        PyUnicode_DecodeUTF8(err->message, (Py_ssize_t)strlen(err->message), "replace"),
        PyUnicode_DecodeUTF8(err->field, (Py_ssize_t)strlen(err->field), "replace"),
        PyUnicode_DecodeUTF8(err->node, (Py_ssize_t)strlen(err->node), "replace"),
        err->outcome, PyBool_FromLong(err->retryable),
        PyLong_FromUnsignedLongLong(err->request_id),
        PyLong_FromUnsignedLongLong(err->retry_after_ms));
    if (arguments == NULL) return NULL;
    PyObject *error = PyObject_CallObject(error_factory, arguments);
    Py_DECREF(arguments);
    return error;
}

static void error_raise(rukun_status status, const rukun_error *err)
{
    PyObject *error = error_make(status, err);
    if (error == NULL) return;
    PyErr_SetObject((PyObject *)Py_TYPE(error), error);
    Py_DECREF(error);
}

/* True if the wrapper is to fail: the call did, or a signal handler raised meanwhile. What
 * the call has made until then goes the way of all objects, so a lock is released. */
static int call_failed(rukun_status status, const rukun_error *err, PyObject **result)
{
    if (status == RUKUN_OK && PyErr_Occurred() == NULL) return 0;
    PyObject *type = NULL, *value = NULL, *trace = NULL;
    PyErr_Fetch(&type, &value, &trace);
    Py_CLEAR(*result);
    if (type != NULL)
        PyErr_Restore(type, value, trace);
    else
        error_raise(status, err);
    return 1;
}

/* --- results */

/* One output is the result itself, several are a list. The status does not count: it is None
 * or an exception. SWIG's own function for this would keep the None since 4.3. */
static PyObject *output_add(PyObject *result, PyObject *output)
{
    if (result == NULL || result == Py_None) {
        Py_XDECREF(result);
        return output;
    }
    if (!PyList_Check(result)) {
        PyObject *list = PyList_New(1);
        if (list == NULL) {
            Py_DECREF(result);
            Py_XDECREF(output);
            return NULL;
        }
        PyList_SET_ITEM(list, 0, result);
        result = list;
    }
    if (output == NULL || PyList_Append(result, output) != 0) Py_CLEAR(result);
    Py_XDECREF(output);
    return result;
}
%}

%include "python/arguments.i"

/* --- typemaps out */

%typemap(out) rukun_status { $result = Py_None; Py_INCREF($result); }

%define OUT(TYPE)
%typemap(in, numinputs=0) TYPE **out (TYPE *temp = NULL) { $1 = &temp; }
%typemap(argout) TYPE **out {
    $result = output_add(
        $result, SWIG_NewPointerObj(*$1, $*1_descriptor, SWIG_POINTER_OWN));
}
%enddef
OUT(rukun_client)
OUT(rukun_lock)
OUT(rukun_deliveries)
OUT(rukun_value)
OUT(rukun_values)
OUT(rukun_near)
%apply rukun_value **out { rukun_value **found };

%typemap(in, numinputs=0) rukun_text **out (rukun_text *temp = NULL) { $1 = &temp; }
%typemap(argout) rukun_text **out {
    if (*$1 != NULL)
        $result = output_add(
            $result, PyUnicode_DecodeUTF8(rukun_text_data(*$1),
                                          (Py_ssize_t)rukun_text_size(*$1), NULL));
    rukun_text_free(*$1);
}

%typemap(in, numinputs=0) char *id (char temp[RUKUN_ID_SIZE]) {
    temp[0] = '\0';
    $1 = temp;
}
%typemap(argout) char *id {
    if (result == RUKUN_OK)
        $result = output_add($result, PyUnicode_FromString($1));
}
%typemap(argout) const char *id "";

/* As many as were given; an id is never empty. */
%typemap(in, numinputs=0) char *ids {
    $1 = calloc(1001, RUKUN_ID_SIZE);
    if ($1 == NULL) {
        PyErr_NoMemory();
        SWIG_fail;
    }
}
%typemap(argout) char *ids {
    PyObject *list = PyList_New(0);
    for (const char *id = $1; list != NULL && result == RUKUN_OK && *id != '\0';
         id += RUKUN_ID_SIZE) {
        PyObject *text = PyUnicode_FromString(id);
        if (text == NULL || PyList_Append(list, text) != 0) Py_CLEAR(list);
        Py_XDECREF(text);
    }
    $result = output_add($result, list);
}
%typemap(freearg) char *ids { free($1); }

%typemap(in, numinputs=0) uint64_t *version (uint64_t temp = 0) { $1 = &temp; }
%typemap(argout) uint64_t *version {
    $result = output_add($result, PyLong_FromUnsignedLongLong(*$1));
}
%typemap(in, numinputs=0) uint64_t *fence (uint64_t temp = 0) { $1 = &temp; }
%typemap(argout) uint64_t *fence {
    $result = output_add($result, PyLong_FromUnsignedLongLong(*$1));
}
%typemap(in, numinputs=0) char *leader (char temp[RUKUN_LEADER_SIZE]) {
    temp[0] = '\0';
    $1 = temp;
}
%typemap(argout) char *leader {
    $result = output_add($result, PyUnicode_DecodeUTF8($1, (Py_ssize_t)strlen($1), "replace"));
}
%typemap(in) uint64_t wait_ms {
    if ($input == Py_None)
        $1 = RUKUN_WAIT_FOREVER;
    else
        uint64_take($input, "$1_name", INT64_MAX, &$1);
    if (PyErr_Occurred() != NULL) SWIG_fail;
}
%typemap(in, numinputs=0) int64_t *value (int64_t temp = 0) { $1 = &temp; }
%typemap(argout) int64_t *value {
    $result = output_add($result, PyLong_FromLongLong(*$1));
}
%typemap(in, numinputs=0) int *deleted (int temp = 0) { $1 = &temp; }
%typemap(argout) int *deleted {
    $result = output_add($result, PyBool_FromLong(*$1));
}
%typemap(in, numinputs=0) int *duplicate (int temp = 0) { $1 = &temp; }
%typemap(argout) int *duplicate {
    $result = output_add($result, PyLong_FromLong(*$1));
}

%typemap(in, numinputs=0) size_t *size (size_t temp = 0) { $1 = &temp; }
%typemap(out) const void * { $result = NULL; }
%typemap(argout) size_t *size {
    $result = PyBytes_FromStringAndSize((const char *)result, (Py_ssize_t)*$1);
}

/* Read-only, and only as long as its near cache lives. */
%typemap(in, numinputs=0) size_t *count (size_t temp = 0) { $1 = &temp; }
%typemap(out) const uint64_t * { $result = NULL; }
%typemap(argout) size_t *count {
    $result = PyMemoryView_FromMemory((char *)(uintptr_t)result,
                                      (Py_ssize_t)(*$1 * sizeof(uint64_t)), PyBUF_READ);
}

%typemap(in, numinputs=0) rukun_near_stats *stats (rukun_near_stats temp) {
    memset(&temp, 0, sizeof(temp));
    temp.struct_size = sizeof(temp);
    $1 = &temp;
}
%typemap(argout) rukun_near_stats *stats {
    $result = output_add(
        $result, Py_BuildValue("{s:N,s:K,s:K,s:K,s:K,s:K}", "live", PyBool_FromLong($1->is_live),
                               "entries", (unsigned long long)$1->entries, "bytes",
                               (unsigned long long)$1->bytes, "hits",
                               (unsigned long long)$1->hits, "misses",
                               (unsigned long long)$1->misses, "dropped",
                               (unsigned long long)$1->dropped));
}

/* Last of all parameters, so it has the last word about the result. */
%typemap(in, numinputs=0) rukun_error *err (rukun_error temp) {
    rukun_error_init(&temp);
    $1 = &temp;
}
%typemap(argout) rukun_error *err {
    if (ended_calls.count != 0) calls_report(NULL);
    if (call_failed(result, $1, &$result)) SWIG_fail;
}

/* Plain reads: not worth giving the interpreter's lock away for. */
%nothread rukun_status_name;
%nothread rukun_version;
%nothread rukun_process_id;
%nothread rukun_lock_fence;
%nothread rukun_lock_resource;
%nothread rukun_lock_owner;
%nothread rukun_deliveries_count;
%nothread rukun_delivery_id;
%nothread rukun_delivery_message_id;
%nothread rukun_delivery_attempt;
%nothread rukun_delivery_failures;
%nothread rukun_delivery_group;
%nothread rukun_delivery_data;
%nothread rukun_delivery_topic;
%nothread rukun_delivery_tenant;
%nothread rukun_delivery_jobset;
%nothread rukun_delivery_header_name;
%nothread rukun_delivery_header_value;
%nothread rukun_delivery_encoding;
%nothread rukun_delivery_keepalive;
%nothread rukun_delivery_alone;
%nothread rukun_keepalive_check;
%nothread rukun_keepalive_stop_after;
%nothread rukun_deadline_use;
%nothread rukun_retry_use;
%nothread rukun_value_data;
%nothread rukun_value_encoding;
%nothread rukun_value_version;
%nothread rukun_value_is_stale;
%nothread rukun_value_tag;
%nothread rukun_value_ttl_ms;
%nothread rukun_value_until;
%nothread rukun_near_find;
%nothread rukun_near_place;
%nothread rukun_near_board;

/* --- the module's own functions */

%nothread error_factory_use;
%nothread in_subinterpreter;
%nothread losses_count;
%nothread losses_wake;
%nothread cancel_use;
%nothread signal_is_default;
%nothread cancel::cancel;
%nothread cancel::~cancel;
%nothread cancel::set;

struct cancel {};
%extend cancel {
    cancel() { return calloc(1, sizeof(struct cancel)); }
    ~cancel() { free($self); }
    void set(void) { atomic_store(&$self->is_set, 1); }
}

%inline %{
/* Unlike signal.getsignal, this also sees handlers that C code installed, such as gevent's. */
static int signal_is_default(int number)
{
    return PyOS_getsig(number) == SIG_DFL;
}

/* Calls of this thread end with RUKUN_ECANCELLED once the flag is set; None: no flag. The
 * caller keeps the object alive until it names another. */
static void cancel_use(struct cancel *cancel)
{
    thread_cancel = cancel;
}

/* Waits, without the interpreter's lock, until more than `seen` locks were lost in this
 * process; how many they are. */
static uint64_t losses_wait(uint64_t seen)
{
    return loss_wait(seen);
}

static uint64_t losses_count(void)
{
    return atomic_load(&loss_count);
}

static void losses_wake(void)
{
    loss_note(NULL, NULL);
}

/* factory(code, message, field, node, outcome, retryable, request_id, retry_after_ms)
 * makes the exception that a failed call raises. */
static PyObject *error_factory_use(PyObject *factory)
{
    if (interpreter_value_set(ERROR_FACTORY, factory) != 0) return NULL;
    Py_RETURN_NONE;
}

static PyObject *in_subinterpreter(void)
{
    return PyBool_FromLong(PyInterpreterState_Get() != PyInterpreterState_Main());
}
%}

%include "python/background.i"
