/* async.i - Python's half of rukun/async.h: a call under way is known by a number, and
 * those that ended come as a list. */

OUT(rukun_completions)
%typemap(in, numinputs=0) rukun_pending **out (rukun_pending *temp = NULL) { $1 = &temp; }
%typemap(argout) rukun_pending **out {
    $result = output_add($result, PyLong_FromVoidPtr(*$1));
}
%typemap(in, numinputs=0) void *context { $1 = NULL; }
%typemap(in) rukun_pending *pending {
    $1 = PyLong_AsVoidPtr($input);
    if (PyErr_Occurred() != NULL) SWIG_fail;
}

/* They never wait: not worth giving the interpreter's lock away for. */
%nothread completions_take;
%nothread rukun_completions_fd;
%nothread rukun_pending_cancel;
%nothread rukun_lock_acquire_start;
%nothread rukun_lock_acquire_many_start;
%nothread rukun_lock_release_start;
%nothread rukun_lock_extend_start;
%nothread rukun_lock_upgrade_start;
%nothread rukun_queue_publish_start;
%nothread rukun_queue_publish_many_start;
%nothread rukun_queue_publish_messages_start;
%nothread rukun_queue_consume_start;
%nothread rukun_queue_ack_start;
%nothread rukun_queue_ack_batched_start;
%nothread rukun_queue_ack_publish_start;
%nothread rukun_queue_nack_start;
%nothread rukun_queue_fail_start;
%nothread rukun_queue_snooze_start;
%nothread rukun_queue_postpone_start;
%nothread rukun_queue_publish_detailed_start;
%nothread rukun_queue_extend_start;
%nothread rukun_cache_put_start;
%nothread rukun_cache_get_start;
%nothread rukun_cache_get_latest_start;
%nothread rukun_near_get_start;
%nothread rukun_cache_delete_start;
%nothread rukun_cache_add_start;
%nothread rukun_call_start;

%{
/* RUKUN_DUPLICATE or RUKUN_REPLACED follows the ID, if the response says so. */
static PyObject *ids_of(const rukun_pending *ended)
{
    PyObject *list = PyList_New(0);
    const char *id;
    for (size_t i = 0; list != NULL && *(id = rukun_pending_id(ended, i)) != '\0'; i++) {
        PyObject *text = PyUnicode_FromString(id);
        if (text == NULL || PyList_Append(list, text) != 0) Py_CLEAR(list);
        Py_XDECREF(text);
    }
    if (list != NULL && rukun_pending_number(ended) != 0) {
        PyObject *outcome = PyLong_FromLongLong(rukun_pending_number(ended));
        if (outcome == NULL || PyList_Append(list, outcome) != 0) Py_CLEAR(list);
        Py_XDECREF(outcome);
    }
    return list;
}

static PyObject *object_of(void *pointer, swig_type_info *type)
{
    return SWIG_Python_NewPointerObj(NULL, pointer, type, SWIG_POINTER_OWN);
}

/* What a call gave, or the error that it ended with. */
static PyObject *outcome_of(rukun_pending *ended)
{
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status = rukun_pending_result(ended, &err);
    if (status != RUKUN_OK) return error_make(status, &err);
    rukun_lock *lock = rukun_pending_lock(ended);
    if (lock != NULL) return object_of(lock, SWIGTYPE_p_rukun_lock);
    rukun_deliveries *deliveries = rukun_pending_deliveries(ended);
    if (deliveries != NULL)
        return object_of(deliveries, SWIGTYPE_p_rukun_deliveries);
    rukun_value *value = rukun_pending_value(ended);
    if (value != NULL)
        return object_of(value, SWIGTYPE_p_rukun_value);
    rukun_values *values = rukun_pending_values(ended);
    if (values != NULL) return object_of(values, SWIGTYPE_p_rukun_values);
    rukun_text *text = rukun_pending_text(ended);
    if (text != NULL) {
        PyObject *result = PyUnicode_DecodeUTF8(
            rukun_text_data(text), (Py_ssize_t)rukun_text_size(text), NULL);
        rukun_text_free(text);
        return result;
    }
    if (*rukun_pending_id(ended, 0) != '\0') return ids_of(ended);
    return PyLong_FromLongLong(rukun_pending_number(ended));
}
%}

%inline %{
/* All calls that ended: [(number, outcome)]. */
static PyObject *completions_take(rukun_completions *completions)
{
    PyObject *list = PyList_New(0);
    rukun_pending *ended;
    while (list != NULL && (ended = rukun_completions_next(completions)) != NULL) {
        if (ended_calls.count != 0) calls_report(ended);
        /* The caller of a completed call must get its result, whatever the hook raised. */
        if (PyErr_Occurred() != NULL) PyErr_WriteUnraisable(NULL);
        PyObject *outcome = outcome_of(ended);
        PyObject *item = NULL;
        if (outcome != NULL) item = Py_BuildValue("(NN)", PyLong_FromVoidPtr(ended), outcome);
        rukun_pending_free(ended);
        if (item == NULL || PyList_Append(list, item) != 0) Py_CLEAR(list);
        Py_XDECREF(item);
    }
    return list;
}
%}
