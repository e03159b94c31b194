/* async.i - Lua's half of rukun/async.h: a call under way is known by a number, and what it
 * gave comes as from the function that blocks. */

OUT(rukun_completions)
%typemap(in, numinputs=0) rukun_pending **out (rukun_pending *temp = NULL) %{ $1 = &temp; %}
%typemap(argout) rukun_pending **out %{
    if (result == RUKUN_OK) {
        lua_pushinteger(L, (lua_Integer)(intptr_t)*$1);
        SWIG_arg++;
    } %}
%typemap(in, numinputs=0) void *context %{ $1 = NULL; %}
%typemap(in, checkfn="SWIG_lua_any") rukun_pending *pending %{
    $1 = (rukun_pending *)(intptr_t)integer_take(L, $input, "$1_name"); %}

%{
#include <poll.h>

static int ids_push(lua_State *L, const rukun_pending *ended)
{
    lua_newtable(L);
    const char *id;
    for (size_t i = 0; *(id = rukun_pending_id(ended, i)) != '\0'; i++) {
        lua_pushstring(L, id);
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    if (rukun_pending_number(ended) == 0) return 1;
    lua_pushinteger(L, (lua_Integer)rukun_pending_number(ended)); /* as `duplicate` */
    return 2;
}

static const struct option limit_options[] = {
    OPTION(rukun_limit_opts, rate, UINT64),  OPTION(rukun_limit_opts, per_ms, UINT64),
    OPTION(rukun_limit_opts, burst, UINT64), OPTION(rukun_limit_opts, cost, UINT64),
    OPTION(rukun_limit_opts, wait_ms, WAIT), OPTION_END,
};

/* As the response of limit.take. */
static int limit_push(lua_State *L, const rukun_limit_result *result)
{
    lua_createtable(L, 0, 3);
    lua_pushboolean(L, result->allowed);
    lua_setfield(L, -2, "allowed");
    lua_pushinteger(L, (lua_Integer)result->remaining);
    lua_setfield(L, -2, "remaining");
    lua_pushinteger(L, (lua_Integer)result->retry_after_ms);
    lua_setfield(L, -2, "retry_after_ms");
    return 1;
}

static int outcome_push(lua_State *L, rukun_pending *ended)
{
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status = rukun_pending_result(ended, &err);
    if (status != RUKUN_OK) return error_push(L, status, &err);
    if (rukun_pending_limit(ended) != NULL) return limit_push(L, rukun_pending_limit(ended));
    if (rukun_pending_leader(ended) != NULL) {
        lua_pushstring(L, rukun_pending_leader(ended));
        lua_pushinteger(L, (lua_Integer)rukun_pending_number(ended));
        return 2;
    }
    void *made = NULL;
    if ((made = rukun_pending_lock(ended)) != NULL)
        SWIG_NewPointerObj(L, made, SWIGTYPE_p_rukun_lock, 1);
    else if ((made = rukun_pending_deliveries(ended)) != NULL)
        SWIG_NewPointerObj(L, made, SWIGTYPE_p_rukun_deliveries, 1);
    else if ((made = rukun_pending_value(ended)) != NULL)
        SWIG_NewPointerObj(L, made, SWIGTYPE_p_rukun_value, 1);
    else if ((made = rukun_pending_values(ended)) != NULL)
        SWIG_NewPointerObj(L, made, SWIGTYPE_p_rukun_values, 1);
    if (made != NULL) return 1;
    rukun_text *text = rukun_pending_text(ended);
    if (text != NULL) {
        lua_pushlstring(L, rukun_text_data(text), rukun_text_size(text));
        rukun_text_free(text);
        return 1;
    }
    if (*rukun_pending_id(ended, 0) != '\0') return ids_push(L, ended);
    lua_pushinteger(L, (lua_Integer)rukun_pending_number(ended));
    return 1;
}

/* The next call that ended: its number and what it gave, or nil, message, code, details;
 * nothing where none has. */
static int completions_take(lua_State *L)
{
    void *completions = NULL;
    if (!SWIG_IsOK(SWIG_ConvertPtr(L, 1, &completions, SWIGTYPE_p_rukun_completions, 0)))
        return luaL_error(L, "expected a completion queue");
    rukun_pending *ended = rukun_completions_next(completions);
    if (ended == NULL) return 0;
    lua_pushinteger(L, (lua_Integer)(intptr_t)ended);
    int count = 1 + outcome_push(L, ended);
    rukun_pending_free(ended);
    return count;
}
%}
%native(completions_take) int completions_take(lua_State *L);

%inline %{
/* Until a call has ended, or so long, or until a signal came. */
static void completions_wait(rukun_completions *completions, int ms)
{
    struct pollfd fd = {rukun_completions_fd(completions), POLLIN, 0};
    (void)poll(&fd, 1, ms);
}

/* A monotonic clock in seconds, which Lua lacks. */
static double clock_now(void)
{
    return monotonic_seconds();
}

/* Milliseconds since 1970. os.time has only seconds. */
static double clock_unix_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (double)now.tv_sec * 1000 + (double)(now.tv_nsec / 1000000);
}

/* This thread's blocking calls are cancelled at that time of clock_now. 0: never. */
static void interrupt_at(double seconds)
{
    interrupt_seconds = seconds;
}
%}

/* Lua cannot sleep, so librukun waits for a rate limiter. */
OPTIONS_IN(rukun_limit_opts, limit_options)
%typemap(in, numinputs=0) rukun_limit_result *result (rukun_limit_result temp) %{ $1 = &temp; %}
%typemap(argout) rukun_limit_result *result %{
    if (result == RUKUN_OK) SWIG_arg += limit_push(L, $1); %}
rukun_status rukun_limit_take(rukun_client *client, const char *name,
                              const rukun_limit_opts *opts, rukun_limit_result *result,
                              rukun_error *err);
rukun_status rukun_limit_take_start(rukun_pending **out, rukun_client *client,
                                    const char *name, const rukun_limit_opts *opts,
                                    rukun_completions *to, void *context, rukun_error *err);
