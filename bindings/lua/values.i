/* values.i - builds Lua values from msgpack and JSON.
 *
 * Each function takes json.null and the metatable of arrays as its arguments 2 and 3. */

%{
#include <jansson.h>
#include <math.h>

enum { NULL_AT = 2, ARRAY_MARK_AT = 3 };

/* False: Lua has no number with this value. An integer outside the range of Lua's own
 * becomes a float, if that loses nothing. */
static bool integer_push(lua_State *L, uint64_t number, bool is_negative)
{
#if LUA_VERSION_NUM >= 503
    if (is_negative || number <= INT64_MAX) {
        lua_pushinteger(L, (lua_Integer)number);
        return true;
    }
#endif
    uint64_t magnitude = is_negative ? 0 - number : number;
    double real = (double)magnitude;
    if (real >= 18446744073709551616.0 || (uint64_t)real != magnitude) return false;
    lua_pushnumber(L, is_negative ? -real : real);
    return true;
}

static void array_push(lua_State *L, size_t count)
{
    lua_createtable(L, (int)count, 0);
    lua_pushvalue(L, ARRAY_MARK_AT);
    lua_setmetatable(L, -2);
}

/* --- msgpack */

static bool msgpack_push(lua_State *L, struct unpack *in, int depth);

static bool msgpack_integer_push(lua_State *L, struct unpack *in, const struct unpack_item *item)
{
    bool is_negative = item->kind == UNPACK_SIGNED && item->number > INT64_MAX;
    if (integer_push(L, item->number, is_negative)) return true;
    (void)snprintf(in->error, sizeof(in->error),
                   "msgpack: the integer %s%" PRIu64 " does not fit a Lua number",
                   is_negative ? "-" : "", is_negative ? 0 - item->number : item->number);
    return false;
}

static bool msgpack_array_push(lua_State *L, struct unpack *in, int count, int depth)
{
    array_push(L, (size_t)count);
    for (int i = 1; i <= count; i++) {
        if (!msgpack_push(L, in, depth)) return false;
        lua_rawseti(L, -2, i);
    }
    return true;
}

static bool msgpack_map_push(lua_State *L, struct unpack *in, int count, int depth)
{
    lua_createtable(L, 0, count);
    for (int i = 0; i < count; i++) {
        if (!msgpack_push(L, in, depth)) return false;
        if (!lua_rawequal(L, -1, -1)) return unpack_fail(in, "msgpack: a map key is NaN", 0);
        if (!msgpack_push(L, in, depth)) return false;
        lua_rawset(L, -3);
    }
    return true;
}

/* A timestamp becomes seconds since 1970, and any other extension { type = N, data = BYTES }. */
static void msgpack_extension_push(lua_State *L, const struct unpack_item *item)
{
    int64_t seconds;
    uint32_t nanoseconds;
    if (unpack_timestamp(&seconds, &nanoseconds, item)) {
        if (nanoseconds != 0 || !integer_push(L, (uint64_t)seconds, seconds < 0))
            lua_pushnumber(L, (lua_Number)seconds + nanoseconds / 1e9);
        return;
    }
    lua_createtable(L, 0, 2);
    lua_pushinteger(L, item->extension);
    lua_setfield(L, -2, "type");
    lua_pushlstring(L, item->data, (size_t)item->number);
    lua_setfield(L, -2, "data");
}

static bool msgpack_push(lua_State *L, struct unpack *in, int depth)
{
    struct unpack_item item;
    if (!unpack_next(&item, in, depth)) return false;
    if (item.kind >= UNPACK_EXTENSION) luaL_checkstack(L, 4, "msgpack");
    switch (item.kind) {
    case UNPACK_NIL: lua_pushvalue(L, NULL_AT); break;
    case UNPACK_BOOLEAN: lua_pushboolean(L, (int)item.number); break;
    case UNPACK_UNSIGNED:
    case UNPACK_SIGNED: return msgpack_integer_push(L, in, &item);
    /* LuaJIT keeps its other types in the payload of NaNs. */
    case UNPACK_REAL: lua_pushnumber(L, item.real == item.real ? item.real : NAN); break;
    case UNPACK_TEXT:
    case UNPACK_BYTES: lua_pushlstring(L, item.data, (size_t)item.number); break;
    case UNPACK_EXTENSION: msgpack_extension_push(L, &item); break;
    case UNPACK_ARRAY: return msgpack_array_push(L, in, (int)item.number, depth + 1);
    case UNPACK_MAP: return msgpack_map_push(L, in, (int)item.number, depth + 1);
    }
    return true;
}

/* unpack(bytes, null, mark) -> value, or nil, message */
static int unpack(lua_State *L)
{
    size_t size = 0;
    const uint8_t *data = (const uint8_t *)luaL_checklstring(L, 1, &size);
    luaL_checktype(L, ARRAY_MARK_AT, LUA_TTABLE);
    struct unpack in = {data, data + size};
    if (msgpack_push(L, &in, 0) && unpack_end(&in)) return 1;
    lua_pushnil(L);
    lua_pushstring(L, in.error);
    return 2;
}

/* --- JSON, with Jansson. Unlike lua-cjson, it keeps integers exact and apart from floats. */

static bool json_push(lua_State *L, json_t *json, int depth)
{
    if (depth > UNPACK_DEPTH_MAX || !lua_checkstack(L, 4)) return false;
    switch (json_typeof(json)) {
    case JSON_NULL: lua_pushvalue(L, NULL_AT); break;
    case JSON_TRUE:
    case JSON_FALSE: lua_pushboolean(L, json_is_true(json)); break;
    case JSON_INTEGER:
        return integer_push(L, (uint64_t)json_integer_value(json), json_integer_value(json) < 0);
    case JSON_REAL: lua_pushnumber(L, json_real_value(json)); break;
    case JSON_STRING: lua_pushlstring(L, json_string_value(json), json_string_length(json)); break;
    case JSON_ARRAY:
        array_push(L, json_array_size(json));
        for (size_t i = 0; i < json_array_size(json); i++) {
            if (!json_push(L, json_array_get(json, i), depth + 1)) return false;
            lua_rawseti(L, -2, (int)i + 1);
        }
        break;
    case JSON_OBJECT:
        lua_createtable(L, 0, (int)json_object_size(json));
        for (void *at = json_object_iter(json); at != NULL; at = json_object_iter_next(json, at)) {
            if (!json_push(L, json_object_iter_value(at), depth + 1)) return false;
            lua_setfield(L, -2, json_object_iter_key(at));
        }
        break;
    }
    return true;
}

static int json_push_protected(lua_State *L)
{
    return json_push(L, lua_touserdata(L, 1), 0) ? 1 : 0;
}

/* json_read(text, null, mark) -> value, or nil if rukun.json must read or reject the text */
static int json_read(lua_State *L)
{
    size_t size = 0;
    const char *text = luaL_checklstring(L, 1, &size);
    luaL_checktype(L, ARRAY_MARK_AT, LUA_TTABLE);
    lua_pushcfunction(L, json_push_protected);
    json_t *json = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    if (json == NULL) return 0;
    lua_pushlightuserdata(L, json);
    lua_pushvalue(L, NULL_AT);
    lua_pushvalue(L, ARRAY_MARK_AT);
    int failed = lua_pcall(L, 3, 1, 0);
    json_decref(json);
    return failed != 0 ? lua_error(L) : 1;
}

/* librukun rejects the NULL that stands for an invalid key. The texts are borrowed from the
 * table, and the memory is the stack's. */
static const char *const *keys_take(lua_State *L, int index, size_t *count)
{
    luaL_checktype(L, index, LUA_TTABLE);
    *count = length_of(L, index);
    const char **keys = memory_push(L, (*count + 1) * sizeof(*keys));
    for (size_t i = 0; i < *count; i++) {
        lua_rawgeti(L, index, (lua_Integer)i + 1);
        size_t size = 0;
        const char *key = lua_type(L, -1) == LUA_TSTRING ? lua_tolstring(L, -1, &size) : NULL;
        keys[i] = key != NULL && strlen(key) == size ? key : NULL;
        lua_pop(L, 1);
    }
    return keys;
}

/* values_item(batch, index) -> bytes, encoding; or nothing if the key has no value */
static int values_item(lua_State *L)
{
    void *values = NULL;
    if (!SWIG_IsOK(SWIG_ConvertPtr(L, 1, &values, SWIGTYPE_p_rukun_values, 0)))
        return luaL_error(L, "values: expected a batch");
    const rukun_value *value = rukun_values_at(values, unsigned_take(L, 2, "index", INT_MAX));
    if (value == NULL) return 0;
    size_t size = 0;
    const char *data = rukun_value_data(value, &size);
    lua_pushlstring(L, data, size);
    lua_pushinteger(L, rukun_value_encoding(value));
    return 2;
}
%}

%native(values_item) int values_item(lua_State *L);
%native(unpack) int unpack(lua_State *L);
%native(json_read) int json_read(lua_State *L);

%typemap(in, checkfn="SWIG_lua_any") (const char *const *keys, size_t count) %{
    $1 = ($1_ltype)keys_take(L, $input, &$2); %}
