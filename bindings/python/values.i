/* values.i - builds Python objects from the bytes of cache values, without copying those. */

%{
/* The records of a list repeat their keys, which then share one object and its hash. */
enum { KNOWN_KEYS = 64 };

struct builder {
    struct unpack in;
    PyObject *keys[KNOWN_KEYS];
};

static PyObject *object_build(struct builder *builder, int depth, bool is_key);

static PyObject *key_build(struct builder *builder, const char *data, size_t size)
{
    size_t hash = size;
    for (size_t i = 0; i < size && i < 16; i++)
        hash = hash * 31 + (uint8_t)data[i];
    PyObject **known = &builder->keys[hash % KNOWN_KEYS];
    if (*known == NULL || !PyUnicode_IS_ASCII(*known) ||
        (size_t)PyUnicode_GET_LENGTH(*known) != size ||
        memcmp(PyUnicode_DATA(*known), data, size) != 0) {
        Py_XDECREF(*known);
        *known = PyUnicode_DecodeUTF8(data, (Py_ssize_t)size, NULL);
    }
    Py_XINCREF(*known);
    return *known;
}

static PyObject *list_build(struct builder *builder, Py_ssize_t count, int depth)
{
    PyObject *list = PyList_New(count);
    for (Py_ssize_t i = 0; list != NULL && i < count; i++) {
        PyObject *item = object_build(builder, depth, false);
        if (item != NULL)
            PyList_SET_ITEM(list, i, item);
        else
            Py_CLEAR(list);
    }
    return list;
}

static PyObject *dict_build(struct builder *builder, Py_ssize_t count, int depth)
{
    PyObject *dict = PyDict_New();
    for (Py_ssize_t i = 0; dict != NULL && i < count; i++) {
        PyObject *key = object_build(builder, depth, true);
        PyObject *item = key != NULL ? object_build(builder, depth, false) : NULL;
        if (item == NULL || PyDict_SetItem(dict, key, item) != 0) Py_CLEAR(dict);
        Py_XDECREF(key);
        Py_XDECREF(item);
    }
    return dict;
}

static PyObject *extension_build(const struct unpack_item *item)
{
    int64_t seconds = 0;
    uint32_t nanoseconds = 0;
    bool is_timestamp = unpack_timestamp(&seconds, &nanoseconds, item);
    PyObject *module = PyImport_ImportModule("rukun._base.extensions");
    if (module == NULL) return NULL;
    PyObject *object = PyObject_CallMethod(
        module, "decode", "iNN", item->extension,
        PyBytes_FromStringAndSize(item->data, (Py_ssize_t)item->number),
        is_timestamp ? Py_BuildValue("LI", (long long)seconds, nanoseconds) : Py_BuildValue(""));
    Py_DECREF(module);
    return object;
}

static PyObject *object_build(struct builder *builder, int depth, bool is_key)
{
    struct unpack_item item;
    if (!unpack_next(&item, &builder->in, depth)) {
        PyErr_SetString(PyExc_ValueError, builder->in.error);
        return NULL;
    }
    Py_ssize_t size = (Py_ssize_t)item.number;
    switch (item.kind) {
    case UNPACK_NIL: break;
    case UNPACK_BOOLEAN: return PyBool_FromLong((long)item.number);
    case UNPACK_UNSIGNED: return PyLong_FromUnsignedLongLong(item.number);
    case UNPACK_SIGNED: return PyLong_FromLongLong((long long)item.number);
    case UNPACK_REAL: return PyFloat_FromDouble(item.real);
    case UNPACK_TEXT:
        return is_key ? key_build(builder, item.data, (size_t)size)
                      : PyUnicode_DecodeUTF8(item.data, size, NULL);
    case UNPACK_BYTES: return PyBytes_FromStringAndSize(item.data, size);
    case UNPACK_EXTENSION: return extension_build(&item);
    case UNPACK_ARRAY: return list_build(builder, size, depth + 1);
    case UNPACK_MAP: return dict_build(builder, size, depth + 1);
    }
    Py_RETURN_NONE;
}

static PyObject *msgpack_build(const void *data, size_t size)
{
    struct builder builder = {.in = {data, (const uint8_t *)data + size}};
    PyObject *object = object_build(&builder, 0, false);
    for (int i = 0; i < KNOWN_KEYS; i++)
        Py_XDECREF(builder.keys[i]);
    if (object == NULL || unpack_end(&builder.in)) return object;
    Py_DECREF(object);
    PyErr_SetString(PyExc_ValueError, builder.in.error);
    return NULL;
}
%}

/* librukun rejects the NULL that stands for an invalid key. The texts are borrowed from the
 * list, which no other thread may have. */
%typemap(in) (const char *const *keys, size_t count) {
    if (!PyList_Check($input)) SWIG_exception_fail(SWIG_TypeError, "keys: expected list");
    $2 = (size_t)PyList_GET_SIZE($input);
    const char **texts = calloc($2 + 1, sizeof(*texts));
    $1 = ($1_ltype)texts;
    if (texts == NULL) {
        PyErr_NoMemory();
        SWIG_fail;
    }
    for (size_t i = 0; i < $2; i++) {
        texts[i] = text_take(PyList_GET_ITEM($input, i), "key");
        if (texts[i] == NULL) PyErr_Clear();
    }
}
%typemap(freearg) (const char *const *keys, size_t count) { free($1); }

%nothread unpack;
%nothread value_object;
%nothread values_objects;

%inline %{
/* The object that these bytes have in msgpack. */
static PyObject *unpack(PyObject *data)
{
    Py_buffer view;
    if (PyObject_GetBuffer(data, &view, PyBUF_SIMPLE) != 0) return NULL;
    PyObject *object = msgpack_build(view.buf, (size_t)view.len);
    PyBuffer_Release(&view);
    return object;
}

/* The object of a value. A node sends JSON only for numbers that msgpack would round, and
 * `loads` reads that. */
static PyObject *value_object(const rukun_value *value, PyObject *loads)
{
    size_t size = 0;
    const char *data = rukun_value_data(value, &size);
    if (rukun_value_encoding(value) == RUKUN_MSGPACK) return msgpack_build(data, size);
    PyObject *bytes = PyBytes_FromStringAndSize(data, (Py_ssize_t)size);
    if (bytes == NULL || rukun_value_encoding(value) == RUKUN_RAW) return bytes;
    PyObject *object = PyObject_CallFunctionObjArgs(loads, bytes, NULL);
    Py_DECREF(bytes);
    return object;
}

/* A dict with the objects of the keys that have a value. `keys` is the list that was read. */
static PyObject *values_objects(const rukun_values *values, PyObject *keys, PyObject *loads)
{
    Py_ssize_t count = PyList_Size(keys);
    PyObject *found = count >= 0 ? PyDict_New() : NULL;
    for (Py_ssize_t i = 0; found != NULL && i < count; i++) {
        const rukun_value *value = rukun_values_at(values, (size_t)i);
        if (value == NULL) continue;
        PyObject *object = value_object(value, loads);
        if (object == NULL || PyDict_SetItem(found, PyList_GET_ITEM(keys, i), object) != 0)
            Py_CLEAR(found);
        Py_XDECREF(object);
    }
    return found;
}
%}
