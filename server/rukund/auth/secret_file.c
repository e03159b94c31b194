#include "rukund/auth/secret_file.h"

#include "base/alloc.h"

#include <openssl/crypto.h>
#include <stdio.h>

enum { MESSAGE_SIZE = 160 };

/* A pipe, as from a shell's <(command), can be read only once, and may block. */
static bool is_special(const char *path)
{
    struct stat state;
    return stat(path, &state) == 0 && !S_ISREG(state.st_mode);
}

/* Notes the file's state, and returns whether it has changed. */
static bool look(struct rk_secret_file *file)
{
    struct rk_pem_seen now;
    struct stat state;
    rk_pem_look(&now, file->path);
    struct timespec changed =
        stat(file->path, &state) == 0 ? state.st_ctim : (struct timespec){0};
    bool has_changed = memcmp(&now, &file->seen, sizeof(now)) != 0 ||
                       changed.tv_sec != file->status_changed.tv_sec ||
                       changed.tv_nsec != file->status_changed.tv_nsec;
    file->seen = now;
    file->status_changed = changed;
    return has_changed;
}

static enum rk_status load(struct rk_secret_file *file, char why[RK_PEM_WHY_MAX])
{
    struct rk_buf content;
    rk_buf_init(&content);
    enum rk_status status = rk_pem_load(&content, file->path, why);
    if (status == RK_OK) status = file->take(file->context, rk_buf_slice(&content), why);
    if (status == RK_ENOMEM) (void)snprintf(why, RK_PEM_WHY_MAX, "out of memory");
    if (content.data != NULL) OPENSSL_cleanse(content.data, content.size);
    rk_buf_fini(&content);
    return status;
}

static void log_failure(const struct rk_secret_file *file, const char *effect,
                        const char *why)
{
    char message[MESSAGE_SIZE];
    (void)snprintf(message, sizeof(message), "cannot load %s%s", file->title, effect);
    rk_log_event(file->log, RK_LOG_ERROR, message,
                 RK_LOG_TEXT("file", rk_pem_shown_path(file->path)),
                 RK_LOG_TEXT("reason", why));
}

enum rk_status rk_secret_file_open(struct rk_secret_file *file, const char *typed)
{
    char why[RK_PEM_WHY_MAX] = "";
    if (typed[0] == '\0') return RK_OK;
    file->path = rk_strdup(typed);
    if (file->path == NULL) return RK_ENOMEM;
    (void)look(file); /* first, so that no change is missed */
    enum rk_status status = load(file, why);
    if (status != RK_OK) log_failure(file, "", why);
    if (is_special(file->path)) rk_secret_file_close(file);
    return status;
}

bool rk_secret_file_check(struct rk_secret_file *file)
{
    char why[RK_PEM_WHY_MAX] = "is not a regular file", message[MESSAGE_SIZE];
    if (file->path == NULL) return false;
    bool has_changed = look(file);
    if (!has_changed && !file->has_failed) return false;
    file->has_failed = is_special(file->path) || load(file, why) != RK_OK;
    if (file->has_failed) {
        if (has_changed) log_failure(file, "; keeping the previous secret", why);
        return false;
    }
    (void)snprintf(message, sizeof(message), "reloaded %s", file->title);
    rk_log_event(file->log, RK_LOG_INFO, message, RK_LOG_TEXT("file", file->path));
    return true;
}

void rk_secret_file_mark_changed(struct rk_secret_file *file)
{
    file->seen.size = -1;
}

void rk_secret_file_close(struct rk_secret_file *file)
{
    rk_free(file->path);
    file->path = NULL;
}
