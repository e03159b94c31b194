/* follow_ups.i - the arguments of rukun_queue_ack_publish in Python. */

%{
/* An item is (topic, message, options), all of which are borrowed. */
static int follow_up_take(PyObject *item, rukun_follow_up *out, struct follow_up_opts *own)
{
    if (!PyTuple_Check(item) || PyTuple_GET_SIZE(item) != 3) {
        PyErr_SetString(PyExc_TypeError, "publish: expected (topic, message, options)");
        return -1;
    }
    out->topic = text_take(PyTuple_GET_ITEM(item, 0), "topic");
    rukun_publish_opts_init(&own->opts);
    if (PyErr_Occurred() != NULL || message_take(PyTuple_GET_ITEM(item, 1), &out->message) != 0 ||
        options_take(PyTuple_GET_ITEM(item, 2), publish_options, &own->opts) != 0)
        return -1;
    out->opts = follow_up_opts_keep(own);
    return 0;
}

/* The options follow the items in the same allocation. */
static rukun_follow_up *follow_ups_take(PyObject *object, size_t *count)
{
    if (!PyList_Check(object)) {
        PyErr_SetString(PyExc_TypeError, "publish: expected list");
        return NULL;
    }
    *count = (size_t)PyList_GET_SIZE(object);
    rukun_follow_up *items = calloc(*count + 1, sizeof(*items) + sizeof(struct follow_up_opts));
    if (items == NULL) {
        PyErr_NoMemory();
        return NULL;
    }
    struct follow_up_opts *opts = (struct follow_up_opts *)(items + *count);
    for (size_t i = 0; i < *count; i++) {
        if (follow_up_take(PyList_GET_ITEM(object, (Py_ssize_t)i), &items[i], &opts[i]) == 0)
            continue;
        free(items);
        return NULL;
    }
    return items;
}
%}

%typemap(in) (const rukun_follow_up *follow_ups, size_t count) {
    $1 = follow_ups_take($input, &$2);
    if ($1 == NULL) SWIG_fail;
}
%typemap(freearg) (const rukun_follow_up *follow_ups, size_t count) { free($1); }

%typemap(in) const rukun_message *job_result (rukun_message temp) {
    if ($input != Py_None && message_take($input, &temp) != 0) SWIG_fail;
    $1 = $input != Py_None ? &temp : NULL;
}
