/* lua.i - Lua's half of rukun.i. A failed call returns nil, message, code and a table with
 * the rest; what Lua raises is programming errors only. Integers stay integers, exact. */

%{
#include <limits.h>
#include <stdlib.h>
#include <time.h>

static _Thread_local double interrupt_seconds; /* see interrupt_at */

static double monotonic_seconds(void)
{
    struct timespec now = {0, 0};
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static const char tokens_key;

/* A blocked write can be repeated under its own ID only if it gets a new token while it waits.
 * loss_count changes whenever a client needs one. */
static void tokens_supply(lua_State *L)
{
    static _Thread_local uint32_t seen;
    static _Thread_local bool is_running;
    if (is_running || seen == loss_count || !lua_checkstack(L, 2)) return;
    seen = loss_count;
    kept_push(L, &tokens_key);
    lua_State *helper = lua_tothread(L, -1);
    lua_pop(L, 1);
    /* A thread of its own leaves the stack and the hook of the blocked one alone. */
    if (helper == NULL) return;
    is_running = true;
    lua_pushvalue(helper, 1);
    (void)lua_pcall(helper, 0, 0, 0);
    lua_settop(helper, 1);
    is_running = false;
}

static int tokens_use(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TFUNCTION);
    lua_State *helper = lua_newthread(L);
    lua_pushvalue(L, 1);
    lua_xmove(L, helper, 1);
    kept_take(L, &tokens_key);
    return 0;
}

/* --- Ctrl-C: lua(1) answers SIGINT with a hook that raises at the next instruction. While a
 * call blocks there is none, so the call asks whether that hook is there. */
static int interrupted(void *context)
{
    lua_State *L = context;
    if (interrupt_seconds > 0 && monotonic_seconds() >= interrupt_seconds) return 1;
    if (is_past_grace(monotonic_seconds())) return 1;
    if (L == NULL) return 0;
    tokens_supply(L);
    int everything = LUA_MASKCALL | LUA_MASKRET | LUA_MASKLINE | LUA_MASKCOUNT;
    return lua_gethook(L) != NULL && lua_gethookmask(L) == everything &&
           lua_gethookcount(L) == 1;
}

/* --- values in: each raises where the value does not fit */

static const char *text_take(lua_State *L, int at, const char *name)
{
    if (lua_isnil(L, at)) return NULL;
    if (lua_type(L, at) != LUA_TSTRING)
        luaL_error(L, "%s: expected string, got %s", name, luaL_typename(L, at));
    size_t size = 0;
    const char *text = lua_tolstring(L, at, &size);
    if (strlen(text) != size) luaL_error(L, "%s: must not contain a NUL character", name);
    return text;
}

static lua_Integer integer_take(lua_State *L, int at, const char *name)
{
    lua_Integer number = 0;
    if (!integer_of(L, at, &number))
        luaL_error(L, "%s: expected integer, got %s", name, shown(L, at));
    return number;
}

static uint64_t unsigned_take(lua_State *L, int at, const char *name, uint64_t max)
{
    lua_Integer number = integer_take(L, at, name);
    if (number < 0 || (uint64_t)number > max)
        luaL_error(L, "%s: %s is out of range (0 to %s)", name, digits_of(number).text,
                   digits_of((int64_t)max).text);
    return (uint64_t)number;
}

/* false is for ever, or the topic's own backoff. */
static uint64_t wait_take(lua_State *L, int at, const char *name)
{
    if (lua_isboolean(L, at) && !lua_toboolean(L, at)) return RUKUN_WAIT_FOREVER;
    return unsigned_take(L, at, name, INT64_MAX);
}

/* A table; its texts are borrowed. */
static const rukun_header *headers_take(lua_State *L, int index)
{
    size_t max = sizeof(headers_given) / sizeof(headers_given[0]) - 1, count = 0;
    luaL_checktype(L, index, LUA_TTABLE);
    lua_pushnil(L);
    while (lua_next(L, index) != 0) {
        if (lua_type(L, -2) != LUA_TSTRING) luaL_error(L, "headers: names must be strings");
        if (count < max) {
            headers_given[count].name = text_take(L, -2, "header name");
            headers_given[count++].value = text_take(L, -1, "header");
        }
        lua_pop(L, 1);
    }
    headers_given[count].name = NULL;
    return headers_given;
}

/* A list; its texts are borrowed. */
static const char *const *topics_take(lua_State *L, int index)
{
    size_t max = sizeof(topics_given) / sizeof(topics_given[0]) - 1, count = 0;
    luaL_checktype(L, index, LUA_TTABLE);
    for (; count < max && count < length_of(L, index); count++) {
        lua_rawgeti(L, index, (lua_Integer)count + 1);
        topics_given[count] = text_take(L, -1, "topic");
        lua_pop(L, 1);
    }
    topics_given[count] = NULL;
    return topics_given;
}

static void option_take(lua_State *L, int index, const struct option *option, void *opts)
{
    char *at = (char *)opts + option->offset;
    const char *name = option->name;
    switch (option->kind) {
    case OPTION_TEXT: *(const char **)at = text_take(L, index, name); break;
    case OPTION_WAIT: *(uint64_t *)at = wait_take(L, index, name); break;
    case OPTION_UINT64: *(uint64_t *)at = unsigned_take(L, index, name, INT64_MAX); break;
    case OPTION_UINT32:
        *(uint32_t *)at = (uint32_t)unsigned_take(L, index, name, UINT32_MAX);
        break;
    case OPTION_INT: {
        lua_Integer number = integer_take(L, index, name);
        if (number < INT_MIN || number > INT_MAX)
            luaL_error(L, "%s: %s does not fit a 32-bit integer", name, digits_of(number).text);
        *(int *)at = (int)number;
        break;
    }
    case OPTION_BOOLEAN: *(int *)at = lua_toboolean(L, index); break;
    case OPTION_MODE:
        *(rukun_mode *)at = lua_toboolean(L, index) ? RUKUN_SHARED : RUKUN_EXCLUSIVE;
        break;
    case OPTION_LOST:
        *(lost_function *)at = lua_toboolean(L, index) ? loss_note : NULL;
        break;
    case OPTION_HOOK:
        if (lua_toboolean(L, index)) hook_set(opts, option->offset);
        break;
    case OPTION_HEADERS: *(const rukun_header **)at = headers_take(L, index); break;
    case OPTION_TOPICS: *(const char *const **)at = topics_take(L, index); break;
    case OPTION_ORDER: {
        int order = order_find(text_take(L, index, name));
        if (order < 0) luaL_error(L, "%s: expected strict, round_robin or rotate", name);
        *(rukun_topic_order *)at = (rukun_topic_order)order;
        break;
    }
    case OPTION_SCOPE: {
        int scope = scope_find(text_take(L, index, name));
        if (scope < 0) luaL_error(L, "%s: expected acked, queued or window", name);
        *(rukun_unique_scope *)at = (rukun_unique_scope)scope;
        break;
    }
    }
}

/* Texts are borrowed from the table, which stays on the stack for the call. */
static void options_take(lua_State *L, int index, const struct option *options, void *opts)
{
    if (lua_isnil(L, index)) return;
    luaL_checktype(L, index, LUA_TTABLE);
    lua_pushnil(L);
    while (lua_next(L, index) != 0) {
        const char *name = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "?";
        const struct option *option = option_find(options, name);
        if (option == NULL) luaL_error(L, "unknown option %s", name);
        option_take(L, lua_gettop(L), option, opts);
        lua_pop(L, 1);
    }
}

/* A message is {data, encoding}; the bytes are borrowed from the table. */
static void message_take(lua_State *L, int index, rukun_message *out)
{
    if (!lua_istable(L, index)) luaL_error(L, "message: expected {data, encoding}");
    lua_rawgeti(L, index, 1);
    lua_rawgeti(L, index, 2);
    if (lua_type(L, -2) != LUA_TSTRING || lua_type(L, -1) != LUA_TNUMBER)
        luaL_error(L, "message: expected {data, encoding}");
    out->data = lua_tolstring(L, -2, &out->size);
    out->encoding = (rukun_encoding)integer_take(L, -1, "encoding");
    lua_pop(L, 2);
}

/* The memory is the stack's: a raised error frees it. */
static const rukun_message *messages_take(lua_State *L, int index, size_t *count)
{
    luaL_checktype(L, index, LUA_TTABLE);
    *count = length_of(L, index);
    rukun_message *messages = memory_push(L, (*count + 1) * sizeof(*messages));
    for (size_t i = 0; i < *count; i++) {
        lua_rawgeti(L, index, (lua_Integer)i + 1);
        message_take(L, lua_gettop(L), &messages[i]);
        lua_pop(L, 1);
    }
    return messages;
}

/* Each is {topic, message, options}, all of which are borrowed from the table. */
static const rukun_follow_up *follow_ups_take(lua_State *L, int index, size_t *count)
{
    luaL_checktype(L, index, LUA_TTABLE);
    *count = length_of(L, index);
    rukun_follow_up *items = memory_push(L, (*count + 1) * sizeof(*items));
    struct follow_up_opts *opts = memory_push(L, (*count + 1) * sizeof(*opts));
    for (size_t i = 0; i < *count; i++) {
        lua_rawgeti(L, index, (lua_Integer)i + 1);
        luaL_checktype(L, -1, LUA_TTABLE);
        int item = lua_gettop(L);
        for (int at = 1; at <= 3; at++)
            lua_rawgeti(L, item, at);
        items[i].topic = text_take(L, item + 1, "topic");
        message_take(L, item + 2, &items[i].message);
        rukun_publish_opts_init(&opts[i].opts);
        options_take(L, item + 3, publish_options, &opts[i].opts);
        items[i].opts = follow_up_opts_keep(&opts[i]);
        lua_pop(L, 4);
    }
    return items;
}

/* Each is {name, is_shared}; the names are borrowed from the table. */
static const rukun_resource *resources_take(lua_State *L, int index, size_t *count)
{
    luaL_checktype(L, index, LUA_TTABLE);
    *count = length_of(L, index);
    rukun_resource *resources = memory_push(L, (*count + 1) * sizeof(*resources));
    for (size_t i = 0; i < *count; i++) {
        lua_rawgeti(L, index, (lua_Integer)i + 1);
        luaL_checktype(L, -1, LUA_TTABLE);
        lua_rawgeti(L, -1, 1);
        lua_rawgeti(L, -2, 2);
        resources[i].name = text_take(L, -2, "lock name");
        resources[i].mode = lua_toboolean(L, -1) ? RUKUN_SHARED : RUKUN_EXCLUSIVE;
        lua_pop(L, 3);
    }
    return resources;
}

/* --- lost locks */

static const char lost_key;

/* The function that the layer gave is called behind every call of the library: no other
 * moment is known at which Lua may be entered. */
static void losses_tell(lua_State *L)
{
    uint64_t count = loss_count;
    if ((count == 0 && ended_calls.count == 0) || !lua_checkstack(L, 4)) return;
    kept_push(L, &lost_key);
    if (lua_type(L, -1) != LUA_TFUNCTION) {
        lua_pop(L, 1);
        return;
    }
    lua_pushinteger(L, (lua_Integer)count);
    lua_call(L, 1, 0);
}

static int losses_report(lua_State *L)
{
    losses_tell(L);
    return 0;
}

static int losses_use(lua_State *L)
{
    luaL_checktype(L, 1, LUA_TFUNCTION);
    lua_settop(L, 1);
    kept_take(L, &lost_key);
    return 0;
}

/* --- errors out */

static int error_push(lua_State *L, rukun_status status, const rukun_error *err)
{
    lua_pushnil(L);
    lua_pushstring(L, err->message[0] != '\0' ? err->message : rukun_status_name(status));
    lua_pushstring(L, rukun_status_name(status));
    lua_createtable(L, 0, 6);
    lua_pushstring(L, err->field);
    lua_setfield(L, -2, "field");
    lua_pushstring(L, err->node);
    lua_setfield(L, -2, "node");
    lua_pushstring(L, err->outcome == RUKUN_OUTCOME_UNKNOWN ? "unknown" : "not_done");
    lua_setfield(L, -2, "outcome");
    lua_pushboolean(L, err->retryable);
    lua_setfield(L, -2, "retryable");
    lua_pushinteger(L, (lua_Integer)err->request_id);
    lua_setfield(L, -2, "request_id");
    lua_pushinteger(L, (lua_Integer)err->retry_after_ms);
    lua_setfield(L, -2, "retry_after_ms");
    return 4;
}
%}

%wrapper %{
SWIGEXPORT int SWIG_init(lua_State *L);

/* The name under which require "rukun._rukun" looks for it. SWIG sets globals, which get their
 * former values back. */
SWIGEXPORT int luaopen_rukun__rukun(lua_State *L)
{
    static const char *const names[] = {SWIG_name, "swig_type", "swig_equals"};
    const int count = sizeof(names) / sizeof(names[0]);
    lua_pushglobaltable(L);
    int globals = lua_gettop(L);
    for (int i = 0; i < count; i++) {
        lua_pushstring(L, names[i]);
        lua_rawget(L, globals);
    }
    int result_count = SWIG_init(L);
    for (int i = 0; i < count; i++) {
        lua_pushstring(L, names[i]);
        lua_pushvalue(L, globals + 1 + i);
        lua_rawset(L, globals);
    }
    return result_count;
}
%}

%native(tokens_use) int tokens_use(lua_State *L);
%native(losses_report) int losses_report(lua_State *L);
%native(losses_use) int losses_use(lua_State *L);

/* --- typemaps in */

%typemap(in, checkfn="SWIG_lua_any") const char * %{
    $1 = ($1_ltype)text_take(L, $input, "$1_name"); %}
%typemap(in, checkfn="SWIG_lua_any") uint64_t %{
    $1 = unsigned_take(L, $input, "$1_name", INT64_MAX); %}
%typemap(in, checkfn="SWIG_lua_any") uint64_t delay_ms %{
    $1 = wait_take(L, $input, "$1_name"); %}
%typemap(in, checkfn="SWIG_lua_any") uint64_t wait_ms %{
    $1 = wait_take(L, $input, "$1_name"); %}
%typemap(in, checkfn="SWIG_lua_any") int64_t %{
    $1 = integer_take(L, $input, "$1_name"); %}
%typemap(in, checkfn="SWIG_lua_any") size_t %{
    $1 = (size_t)unsigned_take(L, $input, "$1_name", INT64_MAX); %}
%typemap(in, checkfn="SWIG_lua_any") rukun_status %{
    $1 = (rukun_status)integer_take(L, $input, "$1_name"); %}

%define OPTIONS_IN(TYPE, TABLE)
%typemap(in, checkfn="SWIG_lua_any") const TYPE *opts (TYPE temp) %{
    TYPE##_init(&temp);
    options_take(L, $input, TABLE, &temp);
    $1 = &temp; %}
%enddef
OPTIONS_IN(rukun_lock_opts, lock_options)
OPTIONS_IN(rukun_publish_opts, publish_options)
OPTIONS_IN(rukun_consume_opts, consume_options)
OPTIONS_IN(rukun_put_opts, put_options)
OPTIONS_IN(rukun_near_opts, near_options)

%typemap(in, checkfn="SWIG_lua_any") const rukun_options *opts (rukun_options temp) %{
    rukun_options_init(&temp);
    options_take(L, $input, client_options, &temp);
    temp.interrupted = interrupted;
    temp.unconverted_cache_values = 1;
    temp.context = main_thread(L);
    $1 = &temp; %}

%typemap(in, checkfn="SWIG_lua_any") const rukun_message * (rukun_message temp) %{
    message_take(L, $input, &temp);
    $1 = &temp; %}
%typemap(in, checkfn="SWIG_lua_any") (const rukun_message *messages, size_t count) %{
    $1 = ($1_ltype)messages_take(L, $input, &$2); %}
%typemap(in, checkfn="SWIG_lua_any") const rukun_message *job_result (rukun_message temp) %{
    if (!lua_isnil(L, $input)) message_take(L, $input, &temp);
    $1 = lua_isnil(L, $input) ? NULL : &temp; %}
%typemap(in, checkfn="SWIG_lua_any") (const rukun_follow_up *follow_ups, size_t count) %{
    $1 = ($1_ltype)follow_ups_take(L, $input, &$2); %}

%typemap(in, checkfn="SWIG_lua_any") (const rukun_resource *resources, size_t count) %{
    $1 = ($1_ltype)resources_take(L, $input, &$2); %}

/* --- typemaps out. Results are pushed when the call succeeded; `true` stands for none. */

%typemap(out) rukun_status %{ %}
%typemap(out) uint64_t, uint32_t, size_t, int64_t, int %{
    lua_pushinteger(L, (lua_Integer)$1);
    SWIG_arg++; %}
%typemap(out) rukun_lock_state, rukun_encoding %{
    lua_pushinteger(L, (lua_Integer)$1);
    SWIG_arg++; %}

%define OUT(TYPE)
%typemap(in, numinputs=0) TYPE **out (TYPE *temp = NULL) %{ $1 = &temp; %}
%typemap(argout) TYPE **out %{
    if (result == RUKUN_OK) {
        SWIG_NewPointerObj(L, *$1, $*1_descriptor, 1);
        SWIG_arg++;
    } %}
%enddef
OUT(rukun_client)
OUT(rukun_lock)
OUT(rukun_deliveries)
OUT(rukun_value)
OUT(rukun_values)
OUT(rukun_near)
%typemap(in, numinputs=0) rukun_value **found (rukun_value *temp = NULL) %{ $1 = &temp; %}
%typemap(argout) rukun_value **found %{
    if (*$1 != NULL) {
        SWIG_NewPointerObj(L, *$1, $*1_descriptor, 1);
        SWIG_arg++;
    } %}

%typemap(in, numinputs=0) rukun_text **out (rukun_text *temp = NULL) %{ $1 = &temp; %}
%typemap(argout) rukun_text **out %{
    if (result == RUKUN_OK) {
        lua_pushlstring(L, rukun_text_data(*$1), rukun_text_size(*$1));
        SWIG_arg++;
    }
    rukun_text_free(*$1); %}

%typemap(in, numinputs=0) char *id (char temp[RUKUN_ID_SIZE]) %{
    temp[0] = '\0';
    $1 = temp; %}
%typemap(argout) char *id %{
    if (result == RUKUN_OK) {
        lua_pushstring(L, $1);
        SWIG_arg++;
    } %}
%typemap(argout) const char *id "";
%typemap(in, numinputs=0) char *leader (char temp[RUKUN_LEADER_SIZE]) %{
    temp[0] = '\0';
    $1 = temp; %}
%typemap(argout) char *leader %{
    if (result == RUKUN_OK) {
        lua_pushstring(L, $1);
        SWIG_arg++;
    } %}

/* As many as were given; an id is never empty. */
%typemap(in, numinputs=0) char *ids "";
%typemap(check) char *ids %{
    $1 = memory_push(L, 1001 * RUKUN_ID_SIZE);
    memset($1, 0, 1001 * RUKUN_ID_SIZE); %}
%typemap(argout) char *ids %{
    if (result == RUKUN_OK) {
        lua_newtable(L);
        lua_Integer number = 0;
        for (const char *id = $1; *id != '\0'; id += RUKUN_ID_SIZE) {
            lua_pushstring(L, id);
            lua_rawseti(L, -2, ++number);
        }
        SWIG_arg++;
    } %}

%define NUMBER_OUT(TYPE, NAME, PUSH)
%typemap(in, numinputs=0) TYPE *NAME (TYPE temp = 0) %{ $1 = &temp; %}
%typemap(argout) TYPE *NAME %{
    if (result == RUKUN_OK) {
        PUSH(L, *$1);
        SWIG_arg++;
    } %}
%enddef
NUMBER_OUT(uint64_t, version, lua_pushinteger)
NUMBER_OUT(uint64_t, fence, lua_pushinteger)
NUMBER_OUT(int64_t, value, lua_pushinteger)
NUMBER_OUT(int, deleted, lua_pushboolean)
NUMBER_OUT(int, duplicate, lua_pushinteger)

%typemap(in, numinputs=0) size_t *size (size_t temp = 0) %{ $1 = &temp; %}
%typemap(out) const void * %{ %}
%typemap(argout) size_t *size %{
    lua_pushlstring(L, result, *$1);
    SWIG_arg++; %}

/* Lua makes its values anew each time. */
%ignore rukun_near_board;
%ignore rukun_near_place;

%typemap(in, numinputs=0) rukun_near_stats *stats (rukun_near_stats temp) %{
    memset(&temp, 0, sizeof(temp));
    temp.struct_size = sizeof(temp);
    $1 = &temp; %}
%typemap(argout) rukun_near_stats *stats %{
    lua_createtable(L, 0, 6);
    lua_pushboolean(L, $1->is_live);
    lua_setfield(L, -2, "live");
    lua_pushinteger(L, (lua_Integer)$1->entries);
    lua_setfield(L, -2, "entries");
    lua_pushinteger(L, (lua_Integer)$1->bytes);
    lua_setfield(L, -2, "bytes");
    lua_pushinteger(L, (lua_Integer)$1->hits);
    lua_setfield(L, -2, "hits");
    lua_pushinteger(L, (lua_Integer)$1->misses);
    lua_setfield(L, -2, "misses");
    lua_pushinteger(L, (lua_Integer)$1->dropped);
    lua_setfield(L, -2, "dropped");
    SWIG_arg++; %}

/* Last of all parameters, so it has the last word about the result. */
%typemap(in, numinputs=0) rukun_error *err (rukun_error temp) %{
    rukun_error_init(&temp);
    $1 = &temp; %}
%typemap(argout) rukun_error *err %{
    if (result != RUKUN_OK) {
        SWIG_arg = error_push(L, result, $1);
    } else if (SWIG_arg == 0) {
        lua_pushboolean(L, 1);
        SWIG_arg = 1;
    }
    losses_tell(L); %}

%{
/* Every value may come; the typemap itself says what is wrong with it. */
static int SWIG_lua_any(lua_State *L, int index)
{
    (void)L;
    (void)index;
    return 1;
}
%}
