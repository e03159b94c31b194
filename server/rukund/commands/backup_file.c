#include "rukund/commands/backup_file.h"

#include "base/alloc.h"
#include "host/restore.h"
#include "raft/wire.h"
#include "rukund/commands/progress.h"
#include "rukund/sys/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FIRST_TERM = 1 };
enum { NO_REPLACE = 1 }; /* RENAME_NOREPLACE, which not every C library declares */

struct writer {
    int fd;
    const char *path;
    struct rk_backup_encoder *encoder;
    rk_backup_file_source source;
    void *context;
    struct rk_storage_error *error;
    struct rk_segments *segments;
    struct rk_buf ids; /* of the segments of the groups written so far */
    uint64_t segment_bytes;
    struct rk_progress_printer printer;
};

static enum rk_status put(struct writer *writer, struct rk_slice bytes)
{
    while (bytes.size > 0) {
        ssize_t done = write(writer->fd, bytes.data, bytes.size);
        if (done < 0 && errno == EINTR) continue;
        if (done <= 0)
            return rk_storage_fail(writer->error, errno == ENOSPC ? RK_EFULL : RK_EIO,
                                   "%s: %s", writer->path, strerror(errno));
        bytes = rk_slice_of(bytes.data + done, bytes.size - (size_t)done);
    }
    return RK_OK;
}

static enum rk_status block_put(void *context, struct rk_snapshot_block *block)
{
    struct writer *writer = context;
    enum rk_status status = put(writer, rk_buf_slice(&block->bytes));
    rk_backup_bytes(writer->encoder, rk_buf_slice(&block->bytes));
    return status;
}

static enum rk_status ids_collect(struct writer *writer, const struct rk_machine *machine)
{
    struct rk_segment_info info = {0};
    while (rk_machine_next_needed_segment(machine, info.id.number, &info)) {
        rk_buf_append(&writer->ids, &info.id, sizeof(info.id));
        writer->segment_bytes += info.id.size;
    }
    return rk_buf_check(&writer->ids);
}

/* Only now is it known that the file needs the header of version 2. */
static enum rk_status header_replace(struct writer *writer, struct rk_backup_header header,
                                     struct rk_buf *out)
{
    header.has_segments = true;
    rk_buf_reset(out);
    enum rk_status status = rk_backup_header_encode(writer->encoder, &header, out);
    if (status != RK_OK ||
        pwrite(writer->fd, out->data, out->size, 0) == (ssize_t)out->size)
        return status;
    return rk_storage_fail(writer->error, RK_EIO, "%s: %s", writer->path, strerror(errno));
}

static enum rk_status segments_put(struct writer *writer, struct rk_buf *out)
{
    const struct rk_segment_id *ids = (const void *)writer->ids.data;
    enum rk_status status = RK_OK;
    for (size_t i = 0; status == RK_OK && i < writer->ids.size / sizeof(*ids); i++) {
        rk_buf_reset(out);
        status = rk_backup_segment(writer->encoder, &ids[i], out);
        if (status == RK_OK) status = put(writer, rk_buf_slice(out));
        if (status == RK_OK)
            status = rk_segments_read(writer->segments, out, &ids[i], writer->error);
        if (status == RK_OK) status = put(writer, rk_buf_slice(out));
        rk_progress_report(&writer->printer.progress, "writing",
                           writer->encoder->segment_bytes, writer->segment_bytes);
    }
    return status;
}

static enum rk_status group_put(struct writer *writer, uint32_t group)
{
    struct rk_snapshot_encoder encoder = {0};
    struct rk_snapshot_header header = {.id = {.group = group, .term = FIRST_TERM}};
    const struct rk_raft_conf_state conf = {0};
    struct rk_machine *machine = NULL;
    struct rk_buf bytes;
    enum rk_status status =
        writer->source(writer->context, &machine, &header.id.index, group, writer->error);
    if (status != RK_OK) return status;
    (void)rk_storage_fail(writer->error, RK_ENOMEM, "group %u: cannot encode its snapshot",
                          group);
    rk_buf_init(&bytes);
    rk_raft_conf_state_encode(&bytes, &conf);
    header.conf = rk_buf_slice(&bytes);
    rk_backup_part(writer->encoder, header.id);
    status = rk_buf_check(&bytes);
    if (status == RK_OK) status = rk_snapshot_encoder_init(&encoder, &header);
    if (status == RK_OK) status = rk_restore_encode(machine, &encoder, block_put, writer);
    if (status == RK_OK) status = ids_collect(writer, machine);
    rk_snapshot_encoder_fini(&encoder);
    rk_buf_fini(&bytes);
    return status;
}

static enum rk_status all_put(struct writer *writer, const struct rk_backup_header *header)
{
    struct rk_buf out;
    rk_buf_init(&out);
    enum rk_status status = rk_backup_begin(writer->encoder, header, &out);
    if (status == RK_OK) status = put(writer, rk_buf_slice(&out));
    for (uint32_t i = 0; status == RK_OK && i < header->group_count; i++)
        status = group_put(writer, i);
    if (status == RK_OK && writer->ids.size > 0)
        status = header_replace(writer, *header, &out);
    if (status == RK_OK) status = segments_put(writer, &out);
    rk_buf_reset(&out);
    if (status == RK_OK) status = rk_backup_end(writer->encoder, &out);
    if (status == RK_OK) status = put(writer, rk_buf_slice(&out));
    rk_buf_fini(&out);
    return status;
}

static enum rk_status sync_and_check(struct writer *writer)
{
    const struct rk_restore_report report = {.progress = &writer->printer.progress};
    if (fsync(writer->fd) != 0)
        return rk_storage_fail(writer->error, RK_EIO, "%s: %s", writer->path,
                               strerror(errno));
    return rk_restore_verify(rk_fs_posix(), writer->path, &report, writer->error);
}

/* Some file systems cannot rename without replacing, and others have no hard links. */
static int rename_to_new(const char *from, const char *to)
{
    if (syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, NO_REPLACE) == 0) return 0;
    if (errno == EEXIST) return -1;
    if (access(to, F_OK) != 0) return rename(from, to);
    errno = EEXIST;
    return -1;
}

/* Only a complete file gets the final name. */
static enum rk_status finish(const char *from, const char *to,
                             struct rk_storage_error *error)
{
    if (rename_to_new(from, to) != 0)
        return rk_storage_fail(error, errno == EEXIST ? RK_EEXIST : RK_EIO, "%s: %s", to,
                               strerror(errno));
    const char *slash = strrchr(to, '/');
    char dir[RK_FS_PATH_MAX] = ".";
    if (slash != NULL) (void)snprintf(dir, sizeof(dir), "%.*s", (int)(slash - to) + 1, to);
    struct rk_fs *fs = rk_fs_posix();
    if (fs->sync_dir(fs, dir) == RK_OK) return RK_OK;
    (void)unlink(to); /* it would look like a whole one */
    return rk_storage_fail(error, RK_EIO, "%s: cannot sync the directory to disk", dir);
}

enum rk_status rk_backup_file_check_new(const char *path, struct rk_storage_error *error)
{
    if (strcmp(path, "-") == 0)
        return rk_storage_fail(error, RK_EINVAL,
                               "this command cannot write a backup to standard output; "
                               "name a file");
    if (access(path, F_OK) != 0) return RK_OK;
    return rk_storage_fail(error, RK_EEXIST, "%s already exists; choose another file name",
                           path);
}

enum rk_status rk_backup_file_write(const char *path, struct rk_backup_header header,
                                    rk_backup_file_source source, void *context,
                                    struct rk_segments *segments,
                                    struct rk_storage_error *error)
{
    char part[RK_FS_PATH_MAX];
    enum rk_status status;
    header.saved_ms = rk_clock_read_ms(CLOCK_REALTIME);
    header.program = RK_SLICE_LITERAL("rukund " RK_VERSION);
    int size = snprintf(part, sizeof(part), "%s.part", path);
    if (size < 0 || (size_t)size >= sizeof(part))
        return rk_storage_fail(error, RK_ERANGE, "%s: the path is too long", path);
    struct writer writer = {.path = part,
                            .source = source,
                            .context = context,
                            .error = error,
                            .segments = segments};
    rk_progress_printer_init(&writer.printer);
    writer.encoder = rk_calloc(1, sizeof(*writer.encoder));
    if (writer.encoder == NULL) return rk_storage_fail(error, RK_ENOMEM, "out of memory");
    writer.fd = open(part, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (writer.fd < 0) {
        status = rk_storage_fail(error, RK_EIO, "%s: %s", part, strerror(errno));
    } else {
        (void)rk_storage_fail(error, RK_ENOMEM, "out of memory");
        status = all_put(&writer, &header);
        if (status == RK_OK) status = sync_and_check(&writer);
        (void)close(writer.fd);
        if (status == RK_OK) status = finish(part, path, error);
        (void)unlink(part);
    }
    rk_buf_fini(&writer.ids);
    rk_free(writer.encoder);
    return status;
}
