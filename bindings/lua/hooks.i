/* hooks.i - Lua's half of hooks.h: the connection state, and the reports of calls. */

%typemap(in, numinputs=0) rukun_connection *connection (rukun_connection temp) %{
    rukun_connection_init(&temp);
    $1 = &temp; %}
%typemap(argout) rukun_connection *connection %{
    lua_createtable(L, 0, 4);
    lua_pushstring(L, rukun_state_name($1->state));
    lua_setfield(L, -2, "state");
    lua_pushstring(L, $1->cluster);
    lua_setfield(L, -2, "cluster");
    lua_pushstring(L, $1->reason);
    lua_setfield(L, -2, "reason");
    lua_pushinteger(L, (lua_Integer)$1->switches);
    lua_setfield(L, -2, "switches");
    SWIG_arg++; %}

%typemap(out) rukun_retry %{
    lua_pushinteger(L, (lua_Integer)$1);
    SWIG_arg++; %}

%{
/* The oldest call of this thread that was not reported yet: the address of its client and
 * its description. Returns nothing if there is none. */
static int ended_call_take(lua_State *L)
{
    if (ended_calls.count == 0) return 0;
    rukun_call_info call = ended_calls.items[0];
    memmove(ended_calls.items, ended_calls.items + 1, --ended_calls.count * sizeof(call));
    lua_pushinteger(L, (lua_Integer)(uintptr_t)call.client);
    lua_createtable(L, 0, 4);
    lua_pushstring(L, call.operation);
    lua_setfield(L, -2, "operation");
    lua_pushnumber(L, (lua_Number)call.duration_us / 1e6);
    lua_setfield(L, -2, "duration");
    lua_pushstring(L, call.status == RUKUN_OK ? NULL : rukun_status_name(call.status));
    lua_setfield(L, -2, "code");
    lua_pushstring(L, call.status == RUKUN_OK                 ? "done"
                      : call.outcome == RUKUN_OUTCOME_UNKNOWN ? "unknown"
                                                              : "not_done");
    lua_setfield(L, -2, "outcome");
    return 2;
}
%}
%native(ended_call_take) int ended_call_take(lua_State *L);
