/* arguments.i - converts the arguments of a Python call to C. */

%{
/* Borrowed from the object. NULL with an exception, or without one for None. */
static const char *text_take(PyObject *object, const char *name)
{
    if (object == Py_None) return NULL;
    if (!PyUnicode_Check(object)) {
        PyErr_Format(PyExc_TypeError, "%s: expected str, got %.80s", name,
                     Py_TYPE(object)->tp_name);
        return NULL;
    }
    Py_ssize_t size = 0;
    const char *text = PyUnicode_AsUTF8AndSize(object, &size);
    if (text != NULL && strlen(text) != (size_t)size) {
        PyErr_Format(PyExc_ValueError, "%s: must not contain a NUL character", name);
        return NULL;
    }
    return text;
}

/* A setting such as "false" would count as true. */
static int flag_take(PyObject *object, const char *name)
{
    if (!PyUnicode_Check(object)) return PyObject_IsTrue(object) > 0;
    PyErr_Format(PyExc_TypeError, "%s: expected bool, got str", name);
    return 0;
}

static void uint64_take(PyObject *object, const char *name, uint64_t max, uint64_t *out)
{
    if (!PyLong_Check(object)) {
        PyErr_Format(PyExc_TypeError, "%s: expected int, got %.80s", name,
                     Py_TYPE(object)->tp_name);
        return;
    }
    unsigned long long number = PyLong_AsUnsignedLongLong(object);
    if (PyErr_Occurred() == NULL && number <= max) {
        *out = number;
        return;
    }
    PyErr_Format(PyExc_ValueError, "%s: %R is out of range (0 to %llu)", name, object,
                 (unsigned long long)max);
}

static int64_t int64_take(PyObject *object, const char *name)
{
    if (!PyLong_Check(object)) {
        PyErr_Format(PyExc_TypeError, "%s: expected int, got %.80s", name,
                     Py_TYPE(object)->tp_name);
        return 0;
    }
    long long number = PyLong_AsLongLong(object);
    if (PyErr_Occurred() != NULL)
        PyErr_Format(PyExc_ValueError, "%s: %R does not fit a signed 64-bit integer", name, object);
    return number;
}

static int int_take(PyObject *object, const char *name)
{
    long number = PyLong_Check(object) ? PyLong_AsLong(object) : LONG_MAX;
    if (number >= INT_MIN && number <= INT_MAX) return (int)number;
    PyErr_Clear();
    PyErr_Format(PyExc_TypeError, "%s: expected a 32-bit int, got %R", name, object);
    return 0;
}

/* A dict; its texts are borrowed. */
static const rukun_header *headers_take(PyObject *object)
{
    size_t max = sizeof(headers_given) / sizeof(headers_given[0]) - 1, count = 0;
    PyObject *name = NULL, *value = NULL;
    Py_ssize_t at = 0;
    if (!PyDict_Check(object)) {
        PyErr_SetString(PyExc_TypeError, "headers: expected dict");
        return NULL;
    }
    while (count < max && PyDict_Next(object, &at, &name, &value)) {
        headers_given[count].name = text_take(name, "header name");
        headers_given[count].value = text_take(value, "header");
        if (PyErr_Occurred() != NULL) return NULL;
        if (headers_given[count].name == NULL || headers_given[count].value == NULL) {
            PyErr_SetString(PyExc_TypeError, "headers: expected str, got None");
            return NULL;
        }
        count++;
    }
    headers_given[count].name = NULL;
    return headers_given;
}

/* A list or tuple; its texts are borrowed. */
static const char *const *topics_take(PyObject *object)
{
    size_t max = sizeof(topics_given) / sizeof(topics_given[0]) - 1, count = 0;
    if (!PyList_Check(object) && !PyTuple_Check(object)) {
        PyErr_SetString(PyExc_TypeError, "topics: expected list or tuple");
        return NULL;
    }
    for (; count < max && count < (size_t)PySequence_Fast_GET_SIZE(object); count++) {
        topics_given[count] = text_take(PySequence_Fast_GET_ITEM(object, count), "topic");
        if (topics_given[count] != NULL) continue;
        if (PyErr_Occurred() == NULL)
            PyErr_SetString(PyExc_TypeError, "topics: expected str, got None");
        return NULL;
    }
    topics_given[count] = NULL;
    return topics_given;
}

static void option_take(PyObject *object, const struct option *option, void *opts)
{
    char *at = (char *)opts + option->offset;
    uint64_t number = 0;
    switch (option->kind) {
    case OPTION_TEXT: *(const char **)at = text_take(object, option->name); break;
    case OPTION_WAIT:
        if (object == Py_None)
            *(uint64_t *)at = RUKUN_WAIT_FOREVER;
        else
            uint64_take(object, option->name, INT64_MAX, (uint64_t *)at);
        break;
    case OPTION_UINT64: uint64_take(object, option->name, INT64_MAX, (uint64_t *)at); break;
    case OPTION_UINT32:
        uint64_take(object, option->name, UINT32_MAX, &number);
        *(uint32_t *)at = (uint32_t)number;
        break;
    case OPTION_INT: *(int *)at = int_take(object, option->name); break;
    case OPTION_BOOLEAN: *(int *)at = flag_take(object, option->name); break;
    case OPTION_MODE:
        *(rukun_mode *)at = flag_take(object, option->name) ? RUKUN_SHARED : RUKUN_EXCLUSIVE;
        break;
    case OPTION_LOST:
        *(lost_function *)at = PyObject_IsTrue(object) > 0 ? loss_note : NULL;
        break;
    case OPTION_HOOK:
        if (PyObject_IsTrue(object) > 0) hook_set(opts, option->offset);
        break;
    case OPTION_HEADERS: *(const rukun_header **)at = headers_take(object); break;
    case OPTION_TOPICS: *(const char *const **)at = topics_take(object); break;
    case OPTION_ORDER: {
        int order = order_find(text_take(object, option->name));
        if (order < 0 && PyErr_Occurred() == NULL)
            PyErr_Format(PyExc_ValueError, "%s: expected strict, round_robin or rotate, got %R",
                         option->name, object);
        *(rukun_topic_order *)at = (rukun_topic_order)order;
        break;
    }
    case OPTION_SCOPE: {
        int scope = scope_find(text_take(object, option->name));
        if (scope < 0 && PyErr_Occurred() == NULL)
            PyErr_Format(PyExc_ValueError, "%s: expected acked, queued or window, got %R",
                         option->name, object);
        *(rukun_unique_scope *)at = (rukun_unique_scope)scope;
        break;
    }
    }
}

/* 0, or -1 with an exception. */
static int options_take(PyObject *object, const struct option *options, void *opts)
{
    if (object == Py_None) return 0;
    if (!PyDict_Check(object)) {
        PyErr_SetString(PyExc_TypeError, "options: expected dict");
        return -1;
    }
    PyObject *key = NULL, *value = NULL;
    Py_ssize_t at = 0;
    while (PyDict_Next(object, &at, &key, &value)) {
        const char *name = text_take(key, "option");
        if (name == NULL) return -1;
        const struct option *option = option_find(options, name);
        if (option == NULL) {
            PyErr_Format(PyExc_TypeError, "unknown option %s", name);
            return -1;
        }
        option_take(value, option, opts);
        if (PyErr_Occurred() != NULL) return -1;
    }
    return 0;
}

/* A message is (bytes, encoding); the bytes are borrowed. */
static int message_take(PyObject *object, rukun_message *out)
{
    PyObject *data = NULL;
    int encoding = 0;
    if (!PyTuple_Check(object)) {
        PyErr_SetString(PyExc_TypeError, "message: expected (bytes, encoding)");
        return -1;
    }
    if (!PyArg_ParseTuple(object, "Si", &data, &encoding)) return -1;
    out->data = PyBytes_AS_STRING(data);
    out->size = (size_t)PyBytes_GET_SIZE(data);
    out->encoding = (rukun_encoding)encoding;
    return 0;
}

static rukun_message *messages_take(PyObject *object, size_t *count)
{
    if (!PyList_Check(object)) {
        PyErr_SetString(PyExc_TypeError, "messages: expected list");
        return NULL;
    }
    *count = (size_t)PyList_GET_SIZE(object);
    rukun_message *messages = calloc(*count + 1, sizeof(*messages));
    if (messages == NULL) {
        PyErr_NoMemory();
        return NULL;
    }
    for (size_t i = 0; i < *count; i++) {
        if (message_take(PyList_GET_ITEM(object, (Py_ssize_t)i), &messages[i]) == 0) continue;
        free(messages);
        return NULL;
    }
    return messages;
}

/* Each is (name, is_shared); the names are borrowed. */
static rukun_resource *resources_take(PyObject *object, size_t *count)
{
    if (!PyList_Check(object)) {
        PyErr_SetString(PyExc_TypeError, "resources: expected list");
        return NULL;
    }
    *count = (size_t)PyList_GET_SIZE(object);
    rukun_resource *resources = calloc(*count + 1, sizeof(*resources));
    if (resources == NULL) PyErr_NoMemory();
    for (size_t i = 0; resources != NULL && i < *count; i++) {
        PyObject *name = NULL;
        int is_shared = 0;
        if (PyArg_ParseTuple(PyList_GET_ITEM(object, (Py_ssize_t)i), "Op", &name, &is_shared))
            resources[i].name = text_take(name, "lock name");
        resources[i].mode = is_shared ? RUKUN_SHARED : RUKUN_EXCLUSIVE;
        if (PyErr_Occurred() == NULL) continue;
        free(resources);
        resources = NULL;
    }
    return resources;
}
%}

%typemap(in) const char * {
    $1 = ($1_ltype)text_take($input, "$1_name");
    if (PyErr_Occurred() != NULL) SWIG_fail;
}
%typemap(freearg) const char * "";

%typemap(in) int64_t {
    $1 = int64_take($input, "$1_name");
    if (PyErr_Occurred() != NULL) SWIG_fail;
}
%typemap(in) uint64_t {
    uint64_take($input, "$1_name", INT64_MAX, &$1);
    if (PyErr_Occurred() != NULL) SWIG_fail;
}

/* None is for ever, or the topic's own backoff. */
%typemap(in) uint64_t delay_ms {
    if ($input == Py_None)
        $1 = RUKUN_WAIT_FOREVER;
    else
        uint64_take($input, "$1_name", INT64_MAX, &$1);
    if (PyErr_Occurred() != NULL) SWIG_fail;
}

%define OPTIONS_IN(TYPE, TABLE)
%typemap(in) const TYPE *opts (TYPE temp) {
    TYPE##_init(&temp);
    if (options_take($input, TABLE, &temp) != 0) SWIG_fail;
    $1 = &temp;
}
%enddef
OPTIONS_IN(rukun_lock_opts, lock_options)
OPTIONS_IN(rukun_publish_opts, publish_options)
OPTIONS_IN(rukun_consume_opts, consume_options)
OPTIONS_IN(rukun_put_opts, put_options)
OPTIONS_IN(rukun_near_opts, near_options)

%typemap(in) const rukun_options *opts (rukun_options temp) {
    rukun_options_init(&temp);
    if (options_take($input, client_options, &temp) != 0) SWIG_fail;
    temp.interrupted = interrupted;
    temp.unconverted_cache_values = 1;
    $1 = &temp;
}

%typemap(in) const rukun_message * (rukun_message temp) {
    if (message_take($input, &temp) != 0) SWIG_fail;
    $1 = &temp;
}
%typemap(in) (const rukun_message *messages, size_t count) {
    $1 = messages_take($input, &$2);
    if ($1 == NULL) SWIG_fail;
}
%typemap(freearg) (const rukun_message *messages, size_t count) { free($1); }

%typemap(in) (const rukun_resource *resources, size_t count) {
    $1 = resources_take($input, &$2);
    if ($1 == NULL) SWIG_fail;
}
%typemap(freearg) (const rukun_resource *resources, size_t count) { free($1); }
