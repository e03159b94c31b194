/* The first token of a cluster whose nodes want one from the beginning: the node that leads
 * makes it, and leaves it in its data folder for who has the machine. */
#include "rukund/auth/access_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum { AGAIN_US = 1000000 };

static void path_of(const struct rk_access *access, char out[RK_FS_PATH_MAX])
{
    (void)snprintf(out, RK_FS_PATH_MAX, "%s/admin-token", access->options.config->data);
}

/* Before the cluster knows it: a token that nobody has would lock everybody out. */
static bool write_file(const char *path, const char *token)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return false;
    size_t size = strlen(token);
    bool is_ok = write(fd, token, size) == (ssize_t)size && write(fd, "\n", 1) == 1 &&
                 fsync(fd) == 0;
    return close(fd) == 0 && is_ok;
}

static void on_done(struct rk_call *call, const struct rk_reply *reply)
{
    struct rk_access *access = RK_CONTAINER(call, struct rk_access, first);
    char path[RK_FS_PATH_MAX];
    path_of(access, path);
    if (reply->status == RK_OK) {
        rk_log_event(access->options.log, RK_LOG_INFO,
                     "created the cluster's first admin token", RK_LOG_TEXT("file", path));
    } else if (reply->status != RK_EUNKNOWN) {
        (void)unlink(path);
    }
}

static bool is_wanted(const struct rk_access *access, uint64_t now_us)
{
    const struct rk_machine *machine = rk_access_machine(access);
    return !access->anyone.is_known && !access->has_file && machine != NULL &&
           access->is_sure && access->first.number == 0 && now_us >= access->first_us &&
           !access->options.reactor->is_stopping && rk_machine_token_count(machine) == 0 &&
           rk_machine_can_serve(machine) && rk_host_leads(access->options.host, 0);
}

bool rk_access_first_run(struct rk_access *access)
{
    char path[RK_FS_PATH_MAX], token[RK_ACCESS_TOKEN_MAX + 1];
    char hash[2 * RK_TOKEN_HASH_SIZE + 1];
    uint64_t now_us = rk_clock_us();
    if (!is_wanted(access, now_us)) return false;
    access->first_us = now_us + AGAIN_US;
    path_of(access, path);
    if (rk_access_secret_make(token, hash, RK_SLICE_LITERAL("admin")) != RK_OK ||
        !write_file(path, token)) {
        rk_log_event(access->options.log, RK_LOG_ERROR,
                     "cannot write the first admin token to its file",
                     RK_LOG_TEXT("file", path), RK_LOG_TEXT("reason", strerror(errno)));
        return false;
    }
    struct rk_request request;
    rk_request_init(&request, RK_OP_TOKEN_CREATE);
    request.name = request.role = RK_SLICE_LITERAL("admin");
    request.hash = rk_slice_of_string(hash);
    RK_SET(&request, NAME);
    RK_SET(&request, ROLE);
    RK_SET(&request, HASH);
    access->first_login = (struct rk_login){.who = &access->of_file, .fd = -1};
    access->first = (struct rk_call){.done = on_done, .login = &access->first_login};
    rk_reactor_touch(access->options.reactor);
    access->options.start(access->options.context, &access->first, &request);
    return true;
}
