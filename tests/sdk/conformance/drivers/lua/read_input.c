/* read_input.c - waits for stdin and for a rukun.async loop at once, which Lua cannot do.
 *
 *     read_input(descriptor, timeout_ms) -> the available input, or nil at its end */
#include <lauxlib.h>
#include <poll.h>
#include <unistd.h>

static int read_input(lua_State *L)
{
    struct pollfd fds[] = {{STDIN_FILENO, POLLIN, 0},
                           {(int)luaL_checkinteger(L, 1), POLLIN, 0}};
    char buffer[65536];
    ssize_t size = 0;
    if (poll(fds, 2, (int)luaL_checkinteger(L, 2)) > 0 && fds[0].revents != 0) {
        size = read(STDIN_FILENO, buffer, sizeof(buffer));
        if (size <= 0) return 0;
    }
    lua_pushlstring(L, buffer, (size_t)size);
    return 1;
}

int luaopen_read_input(lua_State *L)
{
    lua_pushcfunction(L, read_input);
    return 1;
}
