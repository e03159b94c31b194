/* json_writer.i - writes a Lua value as JSON, with the same text as rukun.json.
 *
 * It declines invalid values and tables with metamethods, which rukun.json then handles. */

%{
/* A member of an object, with its place in the text. The key is borrowed from the table. */
struct member {
    const char *key;
    size_t key_size, start, size;
};

struct writer {
    char *text;
    size_t size, capacity;
    struct member *members; /* of all objects that are not closed yet */
    size_t member_count, member_capacity;
};

static void *grown(lua_State *L, void *memory, size_t *capacity, size_t count, size_t item_size)
{
    size_t next = 2 * count + 64;
    void *moved = realloc(memory, next * item_size);
    if (moved == NULL) luaL_error(L, "not enough memory");
    *capacity = next;
    return moved;
}

/* Returns the end of the text, where `size` more bytes then fit. */
static char *reserve(lua_State *L, struct writer *out, size_t size)
{
    if (out->capacity - out->size < size)
        out->text = grown(L, out->text, &out->capacity, out->size + size, 1);
    return out->text + out->size;
}

static bool write_bytes(lua_State *L, struct writer *out, const char *bytes, size_t size)
{
    memcpy(reserve(L, out, size), bytes, size);
    out->size += size;
    return true;
}

static bool is_utf8(const char *text, size_t size)
{
    json_t *string = json_stringn(text, size);
    json_decref(string);
    return string != NULL;
}

static void write_escape(lua_State *L, struct writer *out, unsigned char byte)
{
    static const char plain[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt", hex[] = "0123456789abcdef";
    const char *known = memchr(plain, byte, sizeof(plain) - 1);
    char escape[] = {'\\', known != NULL ? letters[known - plain] : 'u', '0', '0', hex[byte >> 4],
                     hex[byte & 15]};
    write_bytes(L, out, escape, known != NULL ? 2 : sizeof(escape));
}

static bool write_string(lua_State *L, struct writer *out, const char *text, size_t size)
{
    unsigned char all_bits = 0;
    size_t written = 0;
    write_bytes(L, out, "\"", 1);
    for (size_t at = 0; at < size; at++) {
        unsigned char byte = (unsigned char)text[at];
        all_bits |= byte;
        if (byte >= ' ' && byte != '"' && byte != '\\' && byte != 0x7f) continue;
        write_bytes(L, out, text + written, at - written);
        write_escape(L, out, byte);
        written = at + 1;
    }
    write_bytes(L, out, text + written, size - written);
    write_bytes(L, out, "\"", 1);
    return all_bits < 0x80 || is_utf8(text, size);
}

/* Writes number / 10^decimals. */
static bool write_decimal(lua_State *L, struct writer *out, int64_t number, int decimals)
{
    char text[24], *end = text + sizeof(text), *at = end;
    uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    for (int digit = 0; digit <= decimals || rest != 0; digit++, rest /= 10) {
        if (digit == decimals && digit != 0) *--at = '.';
        *--at = (char)('0' + rest % 10);
    }
    if (number < 0) *--at = '-';
    return write_bytes(L, out, at, (size_t)(end - at));
}

static bool write_real(lua_State *L, struct writer *out, double real)
{
    if (!isfinite(real)) return false;
    /* Most floats are short decimals, for which this gives the text of "%.15g" much faster. */
    if (fabs(real) >= 1e-4 && fabs(real) < 1e9) {
        int64_t scaled = (int64_t)(real * 1e6 + (real < 0 ? -0.5 : 0.5));
        if ((double)scaled / 1e6 == real) {
            int decimals = 6;
            for (; decimals > 1 && scaled % 10 == 0; decimals--)
                scaled /= 10;
            return write_decimal(L, out, scaled, decimals);
        }
    }
    char text[32];
    (void)snprintf(text, sizeof(text), "%.15g", real);
    if (strtod(text, NULL) != real) (void)snprintf(text, sizeof(text), "%.17g", real);
    char *comma = strchr(text, ','); /* of a locale */
    if (comma != NULL) *comma = '.';
    write_bytes(L, out, text, strlen(text));
    return strpbrk(text, ".e") != NULL || write_bytes(L, out, ".0", 2);
}

static bool is_integer_at(lua_State *L, int index)
{
#if LUA_VERSION_NUM >= 503
    return lua_isinteger(L, index);
#else
    double real = lua_tonumber(L, index);
    return lua_type(L, index) == LUA_TNUMBER && fabs(real) <= 0x1p53 && real == (int64_t)real;
#endif
}

static bool write_number(lua_State *L, struct writer *out)
{
    if (!is_integer_at(L, -1)) return write_real(L, out, lua_tonumber(L, -1));
#if LUA_VERSION_NUM >= 503
    return write_decimal(L, out, lua_tointeger(L, -1), 0);
#else
    return write_decimal(L, out, (int64_t)lua_tonumber(L, -1), 0);
#endif
}

/* These write the value at the top of the stack. After a failure, the stack is undefined. */
static bool write_value(lua_State *L, struct writer *out, int depth);

static bool write_array(lua_State *L, struct writer *out, size_t length, int depth)
{
    size_t count = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1))
        count++;
    if (count != length) return false;
    for (size_t i = 1; i <= length; i++) {
        write_bytes(L, out, i == 1 ? "[" : ",", 1);
        lua_rawgeti(L, -1, (lua_Integer)i);
        if (!write_value(L, out, depth)) return false;
        lua_pop(L, 1);
    }
    return write_bytes(L, out, "]", 1);
}

static int member_compare(const void *a, const void *b)
{
    const struct member *left = a, *right = b;
    size_t shared = left->key_size < right->key_size ? left->key_size : right->key_size;
    int order = memcmp(left->key, right->key, shared);
    return order != 0 ? order : (left->key_size > shared) - (right->key_size > shared);
}

/* Sorts the members from index `first` on, whose text ends the output. */
static void sort_members(lua_State *L, struct writer *out, size_t first)
{
    size_t start = out->members[first].start, size = out->size - start;
    char *sorted = reserve(L, out, size), *at = sorted;
    qsort(out->members + first, out->member_count - first, sizeof(struct member), member_compare);
    for (size_t i = first; i < out->member_count; at += out->members[i++].size)
        memcpy(at, out->text + out->members[i].start, out->members[i].size);
    memcpy(out->text + start, sorted, size);
}

/* Each member is written with a comma after it, and the last comma becomes the brace. */
static bool write_object(lua_State *L, struct writer *out, int depth)
{
    size_t first = out->member_count;
    write_bytes(L, out, "{", 1);
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) {
        if (lua_type(L, -2) != LUA_TSTRING) return false;
        struct member member = {.start = out->size};
        member.key = lua_tolstring(L, -2, &member.key_size);
        if (!write_string(L, out, member.key, member.key_size)) return false;
        write_bytes(L, out, ":", 1);
        if (!write_value(L, out, depth)) return false;
        write_bytes(L, out, ",", 1);
        member.size = out->size - member.start;
        if (out->member_count == out->member_capacity)
            out->members = grown(L, out->members, &out->member_capacity, out->member_count,
                                 sizeof(member));
        out->members[out->member_count++] = member;
    }
    if (out->member_count > first + 1) sort_members(L, out, first);
    out->size -= out->member_count > first;
    out->member_count = first;
    return write_bytes(L, out, "}", 1);
}

static bool write_table(lua_State *L, struct writer *out, int depth)
{
    if (lua_rawequal(L, -1, NULL_AT)) return write_bytes(L, out, "null", 4);
    if (depth >= UNPACK_DEPTH_MAX || !lua_checkstack(L, 4)) return false;
    bool has_metatable = lua_getmetatable(L, -1), is_marked = false;
    if (has_metatable) {
        is_marked = lua_rawequal(L, -1, ARRAY_MARK_AT);
        lua_pop(L, 1);
        if (!is_marked && (luaL_getmetafield(L, -1, "__pairs") || luaL_getmetafield(L, -1, "__len")))
            return false;
    }
    size_t length = length_of(L, -1);
    if (length != 0) return write_array(L, out, length, depth + 1);
    if (has_metatable) {
        lua_pushnil(L);
        /* Another metatable may be one of lua-cjson's markers for an empty array. */
        if (!lua_next(L, -2)) return is_marked && write_bytes(L, out, "[]", 2);
        lua_pop(L, 2);
    }
    return write_object(L, out, depth + 1);
}

static bool write_value(lua_State *L, struct writer *out, int depth)
{
    size_t size = 0;
    switch (lua_type(L, -1)) {
    case LUA_TBOOLEAN:
        return lua_toboolean(L, -1) ? write_bytes(L, out, "true", 4) : write_bytes(L, out, "false", 5);
    case LUA_TNUMBER: return write_number(L, out);
    case LUA_TTABLE: return write_table(L, out, depth);
    case LUA_TSTRING: {
        const char *text = lua_tolstring(L, -1, &size);
        return write_string(L, out, text, size);
    }
    default: return false;
    }
}

static int json_write_protected(lua_State *L)
{
    struct writer *out = lua_touserdata(L, 4);
    lua_pushvalue(L, 1);
    if (!write_value(L, out, 0)) return 0;
    lua_pushlstring(L, out->text, out->size);
    return 1;
}

/* json_write(value, null, mark) -> text, or nil if rukun.json must write or reject the value */
static int json_write(lua_State *L)
{
    struct writer out = {0};
    luaL_checktype(L, ARRAY_MARK_AT, LUA_TTABLE);
    lua_settop(L, ARRAY_MARK_AT);
    lua_pushcfunction(L, json_write_protected);
    lua_insert(L, 1);
    lua_pushlightuserdata(L, &out);
    int failed = lua_pcall(L, 4, 1, 0);
    free(out.text);
    free(out.members);
    return failed != 0 ? lua_error(L) : 1;
}
%}

%native(json_write) int json_write(lua_State *L);
