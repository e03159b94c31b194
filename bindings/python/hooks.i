/* hooks.i - Python's half of hooks.h: the connection state, and the reports of calls. */

%{
#define CALL_REPORTER "rukun.call_reporter"

/* Passes the thread's ended calls to hooks.py. `pending` identifies a call that did not
 * block. An exception of a signal handler stays set, or becomes set. */
static void calls_report(rukun_pending *pending)
{
    struct ended_calls calls = ended_calls; /* the hook may make calls itself */
    PyObject *reporter = interpreter_value(CALL_REPORTER);
    ended_calls.count = 0;
    for (int i = 0; reporter != NULL && i < calls.count && PyErr_Occurred() == NULL; i++) {
        const rukun_call_info *call = &calls.items[i];
        Py_XDECREF(PyObject_CallFunction(
            reporter, "KNsKzi", (unsigned long long)(uintptr_t)call->client,
            PyLong_FromVoidPtr(pending), call->operation, (unsigned long long)call->duration_us,
            call->status == RUKUN_OK ? NULL : rukun_status_name(call->status),
            (int)call->outcome));
    }
}
%}

%typemap(in, numinputs=0) rukun_connection *connection (rukun_connection temp) {
    rukun_connection_init(&temp);
    $1 = &temp;
}
%typemap(argout) rukun_connection *connection {
    $result = output_add(
        $result, Py_BuildValue("(ssNI)", rukun_state_name($1->state), $1->cluster,
                               PyUnicode_DecodeUTF8($1->reason, (Py_ssize_t)strlen($1->reason),
                                                    "replace"),
                               (unsigned)$1->switches));
}

%nothread call_reporter_use;
%nothread rukun_retry_use;
%nothread client_address;
%nothread client_token_requests;

%inline %{
/* reporter(client_address, pending, operation, microseconds, code, outcome) */
static PyObject *call_reporter_use(PyObject *reporter)
{
    if (interpreter_value_set(CALL_REPORTER, reporter) != 0) return NULL;
    Py_RETURN_NONE;
}

static void call_reports_enable(void)
{
    are_calls_noted = true;
}
%}
