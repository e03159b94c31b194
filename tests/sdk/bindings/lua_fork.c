/* lua_fork.c - a Lua module that calls a function in a child and returns its status. */
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

/* Of Lua 5.4, declared here so that the test needs no include path. */
typedef struct lua_State lua_State;
int lua_pcallk(lua_State *lua, int arguments, int results, int handler, long context,
               void *continuation);
const char *lua_tolstring(lua_State *lua, int index, size_t *size);
void lua_pushinteger(lua_State *lua, long long number);
void lua_pushcclosure(lua_State *lua, int (*function)(lua_State *), int upvalues);

static int in_child(lua_State *lua)
{
    int status = -1;
    pid_t pid = fork();
    if (pid == 0) {
        alarm(50);
        if (lua_pcallk(lua, 0, 0, 0, 0, NULL) == 0) _exit(0);
        fprintf(stderr, "%s\n", lua_tolstring(lua, -1, NULL));
        _exit(1);
    }
    if (pid > 0) (void)waitpid(pid, &status, 0);
    lua_pushinteger(lua, status);
    return 1;
}

int luaopen_fork(lua_State *lua);
int luaopen_fork(lua_State *lua)
{
    lua_pushcclosure(lua, in_child, 0);
    return 1;
}
