#include "rukund/remedy.h"

#include "base/text/shell.h"
#include "rukund/sys/data_dir.h"
#include "storage/fs/fs.h"

#include <stdio.h>
#include <unistd.h>

static bool awaits_restore(const char *data)
{
    char path[RK_FS_PATH_MAX];
    return rk_fs_join(path, data, "backup") == RK_OK && access(path, F_OK) == 0;
}

/* The membership is in the corrupt data, so the setting `peers` decides. */
void rk_remedy_log(struct rk_log *log, const struct rk_config *config)
{
    char word[RK_SHELL_WORD_SIZE(RK_FS_PATH_MAX)];
    char command[sizeof(word) + RK_CONFIG_ERROR_MAX];
    const char *data =
        rk_shell_word(word, sizeof(word), rk_slice_of_string(config->data), "DIR");
    const char *prefix = config->data[0] == '-' ? "./" : "";
    const char *text;
    if (awaits_restore(config->data)) {
        text =
            "the node's data is corrupt, and its restore is not finished; empty the data "
            "directory and restore the backup again";
        (void)snprintf(command, sizeof(command), "rukund restore BACKUP --data %s%s",
                       prefix, data);
    } else if (config->node_count <= 2) {
        text =
            "the node's data is corrupt; if the other nodes form a majority, replace this "
            "one; otherwise run this command, which saves what is readable and lists "
            "what is lost, then restore its backup or your own";
        (void)snprintf(command, sizeof(command),
                       "rukund recover %s%s --drop-corrupt --to rukun-recovered.backup",
                       prefix, data);
    } else {
        text =
            "the node's data is corrupt, so the node cannot vote; move the data "
            "directory away, run this command against another node, then start this "
            "node with an empty directory; if the other nodes form no majority, keep the "
            "directory and see docs/operations/troubleshooting.md#no-majority";
        (void)snprintf(command, sizeof(command), "rukun cluster replace %s", config->name);
    }
    rk_log_event(log, RK_LOG_ERROR, text, RK_LOG_TEXT("data", config->data),
                 RK_LOG_TEXT("command", command));
}

void rk_remedy_log_owner(struct rk_log *log, const char *data)
{
    struct rk_foreign_file file;
    if (!rk_data_dir_find_foreign(&file, data)) return;
    if (file.is_parent) {
        rk_log_event(
            log, RK_LOG_ERROR,
            "a parent of the data directory belongs to another user; give the node's "
            "user (runAsUser in Kubernetes) access to it, or change --data",
            RK_LOG_TEXT("path", file.path), RK_LOG_NUMBER("owner", file.owner),
            RK_LOG_NUMBER("user", geteuid()));
        return;
    }
    char word[RK_SHELL_WORD_SIZE(RK_FS_PATH_MAX)], command[sizeof(word) + 64];
    /* With the slash, chown follows a data directory that is a symbolic link. */
    (void)snprintf(command, sizeof(command), "chown -R %u %s%s/", (unsigned)geteuid(),
                   data[0] == '-' ? "./" : "",
                   rk_shell_word(word, sizeof(word), rk_slice_of_string(data), "DIR"));
    rk_log_event(
        log, RK_LOG_ERROR,
        "the data belongs to another user; run the node as the owner (runAsUser in "
        "Kubernetes, --user in Docker), or run this command as root",
        RK_LOG_TEXT("path", file.path), RK_LOG_NUMBER("owner", file.owner),
        RK_LOG_NUMBER("user", geteuid()), RK_LOG_TEXT("command", command));
}
