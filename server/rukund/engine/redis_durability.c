#include "rukund/engine/redis_durability.h"

#include "base/hash.h"
#include "storage/fs/fs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Hexadecimal numbers: `cluster`, and then a line for each item of `passed`. */
static const char RECORD_NAME[] = "redis.record";
enum { RECORD_SIZE_MAX = 34 * (RK_REDIS_PASSED_MAX + 1) };

#define WAIVER "--redis-durability unchecked"

static uint64_t hash_of(const char *text)
{
    return rk_hash(rk_slice_of_string(text)) | 1;
}

static bool number_take(uint64_t *out, const char **at)
{
    char *end;
    *out = strtoull(*at, &end, 16);
    bool is_number = end != *at && *end != '\0';
    if (is_number) *at = end + 1;
    return is_number;
}

static enum rk_status record_parse(struct rk_redis_durability *durability, const char *at)
{
    if (!number_take(&durability->cluster, &at)) return RK_ECORRUPT;
    while (*at != '\0' && durability->passed_count < RK_REDIS_PASSED_MAX) {
        struct rk_redis_passed *passed = &durability->passed[durability->passed_count++];
        if (!number_take(&passed->address, &at) || !number_take(&passed->run_id, &at))
            return RK_ECORRUPT;
    }
    return RK_OK;
}

/* A full disk must not stop the node. The next check of a master tries again. */
static void record_save(struct rk_redis_durability *durability)
{
    const struct rk_engine *engine = durability->engine;
    struct rk_buf text;
    rk_buf_init(&text);
    rk_buf_printf(&text, "%" PRIx64 "\n", durability->cluster);
    for (uint32_t i = 0; i < durability->passed_count; i++)
        rk_buf_printf(&text, "%" PRIx64 " %" PRIx64 "\n", durability->passed[i].address,
                      durability->passed[i].run_id);
    enum rk_status status = rk_buf_check(&text);
    if (status == RK_OK)
        status = rk_fs_write_file(rk_fs_posix(), engine->config->data, RECORD_NAME,
                                  rk_buf_slice(&text));
    rk_buf_fini(&text);
    if (status != RK_OK && !durability->is_unsaved)
        rk_log_event(engine->log, RK_LOG_WARN, "cannot write a file in the data directory",
                     RK_LOG_TEXT("file", RECORD_NAME),
                     RK_LOG_TEXT("code", rk_status_text(status)));
    durability->is_unsaved = status != RK_OK;
}

enum rk_status rk_redis_durability_init(struct rk_redis_durability *durability,
                                        const struct rk_engine *engine,
                                        const struct rk_redis_url *url,
                                        struct rk_redis_error *err)
{
    char path[RK_FS_PATH_MAX];
    struct rk_buf text;
    *durability = (struct rk_redis_durability){
        .engine = engine,
        .url = url,
        .is_checked = strcmp(engine->config->redis_durability, "checked") == 0};
    rk_buf_init(&text);
    enum rk_status status = rk_fs_join(path, engine->config->data, RECORD_NAME);
    if (status == RK_OK)
        status = rk_fs_read_file(rk_fs_posix(), &text, path, RECORD_SIZE_MAX);
    rk_buf_u8(&text, '\0');
    if (status == RK_OK) status = rk_buf_check(&text);
    if (status == RK_OK) status = record_parse(durability, (const char *)text.data);
    rk_buf_fini(&text);
    if (status == RK_OK || status == RK_ENOENT) return RK_OK;
    (void)snprintf(err->text, sizeof(err->text),
                   "cannot read %s in the data directory; check that Redis has its data, "
                   "and delete that file",
                   RECORD_NAME);
    return status;
}

/* Returns passed_count if the address has never passed. */
static uint32_t passed_find(const struct rk_redis_durability *durability,
                            const struct rk_redis_server *server)
{
    uint64_t address = hash_of(server->address);
    uint32_t at = 0;
    while (at < durability->passed_count && durability->passed[at].address != address)
        at++;
    return at;
}

static void passed_add(struct rk_redis_durability *durability,
                       const struct rk_redis_server *server)
{
    struct rk_redis_passed *passed = durability->passed;
    uint32_t at = passed_find(durability, server);
    if (at < durability->passed_count && passed[at].run_id == hash_of(server->run_id))
        return;
    if (at == RK_REDIS_PASSED_MAX)
        memmove(passed, passed + 1, --at * sizeof(*passed));
    else if (at == durability->passed_count)
        durability->passed_count++;
    passed[at] =
        (struct rk_redis_passed){hash_of(server->address), hash_of(server->run_id)};
    record_save(durability);
}

/* Such a server has not loaded its append-only file, which still has the data. */
static bool has_restarted_without_aof(const struct rk_redis_durability *durability,
                                      const struct rk_redis_server *server)
{
    uint32_t at = passed_find(durability, server);
    return !server->is_aof && server->run_id[0] != '\0' && at < durability->passed_count &&
           durability->passed[at].run_id != hash_of(server->run_id);
}

/* Each text fits RK_REDIS_TEXT_MAX. NULL: the server cannot forget. */
static const char *problem_of(const struct rk_redis_durability *durability,
                              const struct rk_redis_server *server)
{
    bool knows_aof = server->run_id[0] != '\0' || server->fsync[0] != '\0';
    if (has_restarted_without_aof(durability, server))
        return "Redis has restarted without its append-only file. Set appendonly yes and "
               "appendfsync always in its file or command line, and restart it. Do not use "
               "CONFIG SET, which would overwrite the file that has the data";
    if (knows_aof && !server->is_aof)
        return "Redis can lose writes. On masters and replicas, CONFIG SET appendonly yes "
               "and appendfsync always. Only after the rewrite, add both to their file or "
               "command line: an earlier restart empties Redis. To accept the risk, "
               "set " WAIVER;
    if (server->fsync[0] == '\0')
        return "cannot check that Redis has appendonly yes and appendfsync always, because "
               "it "
               "rejects CONFIG GET. Give its user +config|get. If the command is disabled, "
               "as "
               "in a managed service, check both yourself and set " WAIVER;
    if (strcmp(server->fsync, "always") != 0 || server->skips_fsync_in_rewrite)
        return "Redis can lose writes. On masters and replicas, CONFIG SET appendfsync "
               "always and no-appendfsync-on-rewrite no, and add both to their file or "
               "command "
               "line. To accept the risk, set " WAIVER;
    if (server->is_aof_incomplete)
        return "Redis is rewriting its append-only file, which can be incomplete after a "
               "promotion or appendonly yes. Wait for the rewrite, and do not restart "
               "Redis "
               "meanwhile";
    return NULL;
}

void rk_redis_durability_judge(char out[RK_REDIS_TEXT_MAX],
                               struct rk_redis_durability *durability,
                               const struct rk_redis_server *server)
{
    const char *problem = problem_of(durability, server);
    if (problem == NULL) passed_add(durability, server);
    if (durability->is_unsaved) record_save(durability);
    (void)snprintf(out, RK_REDIS_TEXT_MAX, "%s",
                   problem != NULL && durability->is_checked ? problem : "");
}

void rk_redis_durability_note_claim(struct rk_redis_durability *durability,
                                    const char *cluster)
{
    if (durability->cluster == hash_of(cluster)) return;
    durability->cluster = hash_of(cluster);
    record_save(durability);
}

bool rk_redis_durability_may_claim(char reason[RK_REDIS_TEXT_MAX],
                                   const struct rk_redis_durability *durability,
                                   const char *cluster,
                                   const struct rk_redis_server *server)
{
    if (!durability->is_checked) return true;
    /* A node that has joined later cannot know whether the cluster has had a Redis. */
    if (durability->cluster != hash_of(cluster) &&
        !rk_host_has_joined_later(durability->engine->host))
        return true;
    if (server != NULL && has_restarted_without_aof(durability, server))
        (void)snprintf(reason, RK_REDIS_TEXT_MAX, "%s", problem_of(durability, server));
    else
        (void)snprintf(reason, RK_REDIS_TEXT_MAX,
                       "Redis lacks this cluster's data. Check the URL, or restart Redis "
                       "with its former files and appendonly setting. To continue without "
                       "the data, run in Redis: HSET %.40srukun:meta cluster %.32s",
                       durability->url->prefix, cluster);
    return false;
}
