/* files_internal.h - what the files of files/ share.
 *
 * files.c the room and its groups; work.c jobs of other threads; snapshots.c those that are
 * taken; transfer.c, sending.c, receiving.c those on their way; damage.c data that failed a
 * checksum; backup.c backups read from here; restore.c a history that begins from one;
 * replay.c the state of a stopped node. */
#ifndef RK_HOST_FILES_INTERNAL_H
#define RK_HOST_FILES_INTERNAL_H

#include "host/backlog/backlog.h"
#include "host/files/files.h"
#include "host/files/terms.h"
#include "host/restore.h"
#include "host/files/segments.h"
#include "storage/backup/backup.h"
#include "storage/snapshot/snapshot.h"
#include "storage/snapshot/snapshot_check.h"

enum {
    RK_HOST_CHUNK_SIZE = 256 << 10,                /* of a snapshot on its way */
    RK_FILES_WINDOW_SIZE = 4 * RK_HOST_CHUNK_SIZE, /* under way without an answer */
    RK_FILES_GIVE_UP_MS = 20000,
};

/* How a snapshot goes, says who receives it. */
enum rk_snapshot_ack { RK_ACK_GOING = 0, RK_ACK_DONE = 1, RK_ACK_FAILED = 2 };

struct rk_files_group;

/* A snapshot's file that the transfer lane reads or writes for a while. What it was for may
 * end while a job is under way: what comes of that job is void then, and what is open is
 * closed before the file is used again. */
struct rk_host_file {
    struct rk_snapshot_source *source; /* at most one of both; neither while at work */
    struct rk_snapshot_sink *sink;
    uint64_t use;  /* counts what it was for; a job knows for which of these it was begun */
    bool is_busy;  /* a job is under way */
    bool is_stale; /* open for what has ended */
};

struct rk_snapshot_send {
    struct rk_member *to; /* NULL: none is sent */
    struct rk_host_file file;
    struct rk_buf message; /* the raft message, or rk_raft_snapshot if requested */
    bool is_requested;     /* by the peer, not by Raft */
    struct rk_snapshot_id id;
    uint64_t size; /* of the file; 0: it was not opened yet */
    uint64_t sent, acked;
    uint64_t moved_ms; /* boot time of the last progress */
    uint64_t again_ms; /* boot time before which it is not sent again */
    uint64_t read_ms;  /* boot time before which it is not read again */
};

enum rk_receive_state {
    RK_RECEIVE_NONE,
    RK_RECEIVING,
    RK_RECEIVE_COMPLETE,  /* all bytes are in the file */
    RK_RECEIVE_FINISHING, /* being verified, made durable and restored, perhaps elsewhere */
    RK_RECEIVE_FETCHING,  /* loaded; its backlog segments are being fetched */
    RK_RECEIVE_STEPPED,   /* raft has the message, the machine waits for its verdict */
};

struct rk_snapshot_receive {
    struct rk_host_file file;
    struct rk_machine *machine; /* whole, waiting for raft; NULL: it is loaded in place */
    uint64_t least_size, usual_size; /* see rk_snapshot_survey; 0: it is loaded */
    bool is_expected; /* the file is complete, and the backlog store expects it */
    struct rk_buf message;
    struct rk_snapshot_id id;
    struct rk_member *from;
    uint64_t size;    /* of the whole file */
    uint64_t stored;  /* bytes that the file has, if it is open: these are acknowledged */
    uint64_t storing; /* bytes behind them that are on their way into it */
    struct rk_buf waiting; /* bytes behind those */
    bool is_open;          /* stored is known: a former attempt may have left some */
    uint64_t moved_ms;
    enum rk_receive_state state;
    bool is_requested;  /* see rk_snapshot_send */
    uint64_t awaited;   /* segments that were not yet durable at moved_ms */
    uint64_t stored_ms; /* boot time at which the disk last completed a job */
    uint64_t logged_ms; /* boot time of the last progress message */
};

enum rk_work_lane {
    RK_LANE_TAKING,   /* the snapshot that is being taken */
    RK_LANE_TRANSFER, /* files on their way to and from others, in small pieces */
    RK_LANE_LONG,     /* what takes as long as a state is large */
    RK_LANE_BACKLOG,  /* the first of RK_BACKLOG_LANES */
};

enum rk_work_kind {
    RK_WORK_NONE,
    RK_WORK_BACKLOG,
    RK_WORK_CREATE,
    RK_WORK_WRITE,
    RK_WORK_FINISH,
    RK_WORK_ABORT,
    RK_WORK_READ,  /* opens the source first if it is not open */
    RK_WORK_STORE, /* likewise the sink; nothing else if there are no bytes */
    RK_WORK_CLOSE,
    RK_WORK_RECEIVED, /* and restored, or surveyed */
    RK_WORK_CLEAN,
    RK_WORK_FREE,
    RK_WORK_VERIFY,
    RK_WORK_RESTORE,
    RK_WORK_FORGET, /* the backup that was restored */
    RK_WORK_LOCKS,  /* builds the state of the locks in a store */
};

/* The segments of a backup that is being read from this node. */
struct rk_backup_backlog {
    struct rk_buf ids;   /* of struct rk_segment_id, from the snapshots sent so far */
    struct rk_buf block; /* see rk_snapshot_records_scan */
    size_t next;         /* the first segment that has not begun */
    const uint8_t *image, *next_image; /* held blobs of the segments next - 1 and next */
    uint32_t offset;                   /* in image */
    bool is_reading;
    uint64_t retry_ms;
    uint64_t settle_ms; /* boot time until which the start may wait for repairs */
    uint64_t sent_bytes, total_bytes;
};

/* The pages of a backup file, as a machine's blocking store. */
struct rk_backup_pages {
    const struct rk_backup_reader *backup;
    const struct rk_progress *progress;
    struct rk_buf page;
    uint64_t done_bytes;
    enum rk_status status;          /* of the last read, */
    struct rk_storage_error *error; /* and why it failed */
};

/* One group's snapshot in a backup. The open file outlives its removal from the directory.
 */
struct rk_backup_snapshot {
    struct rk_host_file file;
    struct rk_snapshot_id id; /* index 0: not chosen yet */
    uint64_t size;            /* of the file; 0: it is not open */
};

/* The progress of taking and opening a backup's snapshots. */
struct rk_backup_capture {
    uint32_t group; /* the first one whose snapshot is not open yet */
    struct rk_read_index request;
    uint64_t index; /* that the snapshot must contain */
    uint64_t moved_ms, measured_ms;
    bool is_started;
    bool is_confirmed;
    bool has_retried; /* the group's snapshot was corrupt, and was rewritten */
};

/* A backup that is being read from this node: one at a time. */
struct rk_host_backup {
    struct rk_backup_snapshot snapshots[RK_HOST_GROUPS_MAX + 1];
    struct rk_backup_encoder *encoder; /* NULL: none */
    struct rk_backup_capture capture;
    uint32_t group;                 /* whose snapshot is being sent */
    struct rk_buf piece;            /* read and not yet taken */
    uint64_t taken;                 /* of the file */
    struct rk_snapshot_check check; /* of the bytes read so far */
    enum rk_status status;          /* of making and reading it */
    struct rk_backup_backlog backlog;
    char why[256];
    uint64_t moved_ms, read_ms;
    uint64_t paused_ms; /* the total of the reader's pauses until read_ms */
    bool has_given;     /* the last read returned bytes, so the reader may pause */
    bool is_done;
    char program[RK_BACKUP_TEXT_MAX];
};

enum rk_transfer {
    RK_TRANSFER_SEND,
    RK_TRANSFER_RECEIVE,
    RK_TRANSFER_BACKUP,
};

/* What a snapshot file shows without being loaded. */
struct rk_snapshot_survey {
    struct rk_buf segments; /* of struct rk_segment_id */
    /* Estimates of the memory that its state takes. */
    uint64_t least_size, usual_size, most_size;
};

/* While the work is under way all but the first part is its thread's. */
struct rk_host_work {
    enum rk_work_lane lane;
    bool is_busy;
    struct rk_host_file *file; /* transfer lane: which one, */
    uint64_t use;              /* for what, as of the start, */
    enum rk_transfer transfer; /* and whose it is */
    uint32_t at;               /* of the send in its group */

    enum rk_work_kind kind;
    bool is_urgent;      /* WRITE: others wait for it */
    bool is_survey;      /* RECEIVED, a result: the snapshot is not loaded yet */
    bool keep_newer;     /* CLEAN: a received snapshot waits to be installed */
    uint64_t room_bytes; /* RECEIVED: see rk_files_room_beside */
    enum rk_status status;
    struct rk_fs *fs;
    const char *dir;
    struct rk_snapshot_id id;
    uint32_t machine_version; /* newest that may be loaded */
    struct rk_snapshot_file *taken;
    struct rk_snapshot_source *source;
    struct rk_snapshot_sink *sink;
    uint64_t offset, size;      /* of the bytes to be read or stored, or that were */
    uint64_t file_size;         /* of the source; of the sink, as of the end */
    struct rk_machine *machine; /* restored, or to be freed */
    struct rk_snapshot_survey survey;
    struct rk_files_restore *restore;
    struct rk_backlog_job *job;
    struct rk_lock_load locks;
    struct rk_snapshot_block block;
    struct rk_storage_error error;
};

enum { RK_HOST_BLOCKS = 8 }; /* of a snapshot, waiting for the disk */

enum rk_taking_state {
    RK_TAKING_NONE,
    RK_TAKING_RECORDS,
    RK_TAKING_WRITTEN, /* it is marked once the log before it is on this disk, too */
    RK_TAKING_ENDING,  /* given up: what it left is removed */
};

struct rk_snapshot_taking { /* one a node at a time */
    enum rk_taking_state state;
    struct rk_files_group *group;
    struct rk_snapshot_id id;
    struct rk_raft_conf_state conf; /* as of id.index */
    struct rk_snapshot_encoder encoder;
    struct rk_buf ready[RK_HOST_BLOCKS]; /* blocks that wait for the disk: a ring */
    uint32_t ready_at, ready_count;
    bool is_encoded;                       /* all records are in blocks */
    bool has_machine;                      /* the machine still knows of it */
    struct rk_files_group *held;           /* its entries wait for the snapshot; or NULL */
    uint64_t force_index;                  /* the log wants to be compacted up to here */
    uint64_t bytes_before, entries_before; /* since the mark before, as of id.index */
    uint64_t state_bytes;                  /* logical, as of id.index */
    uint64_t file_size;                    /* so far */
    uint64_t retry_ms;                     /* boot time before which none is begun */
};

/* The backup that the history begins from. */
struct rk_files_restore {
    bool must_forget; /* it was restored: its file goes */
    char dir[RK_FS_PATH_MAX], path[RK_FS_PATH_MAX];
    /* For the work of another thread, and its results. */
    struct rk_beginning from;
    struct rk_fs *fs;
    const char *snapshot_dir;
    uint32_t machine_version;
    struct rk_raft_conf_state conf;
    struct rk_snapshot_id ids[RK_HOST_GROUPS_MAX + 1];
    const char *backlog_dir;
    uint64_t done_bytes, total_bytes; /* of the segments; accessed atomically */
    uint64_t logged_bytes;            /* belongs to the loop */
};

struct rk_files_group {
    struct rk_files *files;
    struct rk_loop *loop;
    struct rk_group *of; /* the shard's; NULL until it is open */
    uint32_t id;
    uint64_t mark_index, mark_term; /* newest snapshot that is durable */
    struct rk_raft_conf_state mark_conf;
    struct rk_terms terms;                 /* up to the mark */
    uint64_t marked_bytes, marked_entries; /* of what was applied: before the mark */
    uint64_t mark_file_size;               /* of the snapshot at the mark */
    uint64_t mark_state_bytes;             /* logical size of the state at the mark */
    /* Its largest size since the mark, and since the start of the latest snapshot. */
    uint64_t peak_bytes, next_peak_bytes;
    uint64_t suspect_ms;    /* boot time at which its snapshot was last doubted; 0: never */
    bool is_suspect;        /* it is to be read back next */
    uint64_t corrupt_index; /* of a snapshot that is to be rewritten from memory; 0: none */
    bool is_rewritten;   /* the snapshot replaced a corrupt one, and is not read back yet */
    bool is_rechecking;  /* it is being read back for the first time */
    uint64_t loss_index; /* the next snapshot is due at once, and includes this entry */
    const struct rk_wal_batch *clean_batch; /* when it is durable older snapshots go */
    bool must_clean;                        /* snapshot files are to be removed */
    struct rk_machine *dying;               /* to be freed */
    struct rk_snapshot_send sends[RK_HOST_PEERS_MAX];
    uint64_t holds[RK_HOST_PEERS_MAX]; /* entries above stay for that peer; 0: none */
    struct rk_snapshot_receive receive;
    uint64_t receive_ms; /* boot time before which no snapshot is accepted */
    struct rk_repair repair;
};

struct rk_files {
    struct rk_loop *loop;
    struct rk_shard *shard;
    struct rk_node *node;
    struct rk_fs *fs;
    char snapshot_dir[RK_FS_PATH_MAX];
    uint64_t snapshot_bytes, side_bytes, slice_bytes, verify_ms;
    uint64_t memory_bytes;  /* the node's limit; 0: none */
    uint64_t reserve_bytes; /* see --disk-reserve-bytes */
    double log_factor;      /* the log may take this multiple of the state */
    bool is_memory_short;
    bool may_shed_segments;
    bool has_slices;  /* see rk_host_slice */
    char damage[256]; /* what of the data failed a checksum; "": nothing */
    bool may_recover; /* it is a write error, which a successful rewrite ends */

    struct rk_files_group groups[RK_HOST_GROUPS_MAX + 1];
    struct rk_files_restore restore;
    struct rk_segment_transfers segments;
    struct rk_host_backup backup;
    struct rk_snapshot_taking taking;
    struct rk_host_work works[RK_HOST_LANES];
    bool has_transfers;          /* something is on its way, or open for what was */
    uint32_t transfer_at;        /* whose turn it is in the transfer lane */
    struct rk_files_group *wish; /* to be snapshotted next; NULL: none */
    uint64_t wish_index;         /* and compacted up to here */
    uint64_t looked_at;          /* entries applied when no snapshot was due by size */
    uint64_t verify_at_ms;       /* boot time at which the next snapshot is read back */
    uint32_t verify_group;       /* the last one read back in turn */
};

/* files.c */
/* The state that a snapshot holds. Any thread. */
enum rk_status rk_files_load(struct rk_fs *fs, const char *dir, struct rk_snapshot_id id,
                             uint32_t machine_version, struct rk_machine **out,
                             struct rk_storage_error *error);
/* The size of a snapshot's file, or 0 if there is none. */
uint64_t rk_files_snapshot_size(const struct rk_files *files, struct rk_snapshot_id id);

/* log_size.c */
/* The bytes of the group's log that the disk and slow followers are planned for. */
uint64_t rk_files_log_allowance(const struct rk_files_group *group);
/* The bytes by which the group's log may grow before its next snapshot. */
uint64_t rk_files_snapshot_threshold(const struct rk_files_group *group);
/* Whether entries may no longer be kept for peers that are catching up. */
bool rk_files_is_log_too_long(const struct rk_files_group *group);
/* Whether the log is far above its limit, and snapshots can shorten it. */
bool rk_files_is_log_shrinking(const struct rk_files *files);
/* Records the peak size of each group's state. Call it after entries were applied. */
void rk_files_peaks_note(struct rk_files *files);
/* The group to take a snapshot of so that a replay fits into memory. NULL: it fits. */
struct rk_files_group *rk_files_due_by_replay(struct rk_files *files);

/* loading.c */
/* Reads the whole file. The caller frees out->segments. Any thread. */
enum rk_status rk_files_survey(struct rk_snapshot_survey *out, struct rk_fs *fs,
                               const char *dir, struct rk_snapshot_id id,
                               struct rk_storage_error *error);
/* The memory that a snapshot may take beside the old state. UINT64_MAX: any amount. */
uint64_t rk_files_room_beside(const struct rk_files *files);
/* Whether it would exceed the memory limit even in place of that state. */
bool rk_files_is_oversize(const struct rk_files_group *group);
/* Frees the group's state, then sets receive.machine. Blocks. A failure is fatal. */
enum rk_status rk_files_load_in_place(struct rk_files_group *group);

/* work.c */
void rk_files_work_init(struct rk_files *files);
/* The lane's work to be filled in, NULL while there is one under way. */
struct rk_host_work *rk_files_work_idle(struct rk_files *files, enum rk_work_lane lane);
void rk_files_work_start(struct rk_files *files, struct rk_host_work *work,
                         enum rk_work_kind kind);
/* A job of the transfer lane with what is open of the file. */
void rk_files_file_start(struct rk_files *files, struct rk_host_file *file,
                         enum rk_work_kind kind);
/* What the file was used for has ended. */
void rk_files_file_end(struct rk_host_file *file);
/* Its memory goes: nothing is at work. */
void rk_files_file_close(struct rk_host_file *file);
void rk_files_work_close(struct rk_files *files);
/* Starts the backlog store's jobs on its idle lanes. */
void rk_files_backlog_run(struct rk_files *files);
void rk_files_lock_load_run(struct rk_files *files);

/* snapshots.c */
void rk_files_snapshots_run(struct rk_files *files);
void rk_files_snapshots_close(struct rk_files *files);
/* The group's machine is about to go: what is taken of it is void. */
void rk_files_snapshot_void(struct rk_files *files, const struct rk_files_group *group);
/* index: the log is to be compacted up to there; 0: as usual. */
void rk_files_wish(struct rk_files *files, struct rk_files_group *group, uint64_t index);
bool rk_files_may_begin(const struct rk_files_group *group);         /* a snapshot */
void rk_files_taken(struct rk_files *files, enum rk_work_kind kind); /* a job ended */

/* transfer.c */
/* Begins jobs of the transfer lane; everything under way has its turn. */
void rk_files_transfers_run(struct rk_files *files);
void rk_files_transfers_wake(struct rk_files *files); /* there is something to move */
void rk_files_watch(struct rk_files_group *group);    /* likewise, for this group */

/* sending.c */
bool rk_files_send_start(struct rk_files_group *group, uint32_t at); /* a job, if any */
void rk_files_sends_run(struct rk_files_group *group);
void rk_files_sends_close(struct rk_files_group *group);
void rk_files_chunk_read(struct rk_files_group *group, struct rk_host_work *work);
void rk_files_ack_receive(struct rk_files *files, struct rk_member *from,
                          struct rk_slice body);
void rk_files_request_receive(struct rk_files *files, struct rk_member *from,
                              struct rk_slice body);
/* How far the log may be compacted: to index, or less for a peer that is sent a snapshot or
 * catches up after one. With is_too_much, no peer is waited for any longer. */
uint64_t rk_files_held_index(struct rk_files_group *group, uint64_t index,
                             bool is_too_much);

/* receiving.c */
bool rk_files_receive_start(struct rk_files_group *group); /* a job, if any */
bool rk_files_receive_run(struct rk_files_group *group);   /* true: there is more to do */
void rk_files_receive_close(struct rk_files_group *group);
void rk_files_chunk_receive(struct rk_files *files, struct rk_member *from,
                            struct rk_slice body, bool is_requested);
void rk_files_chunk_stored(struct rk_files_group *group, struct rk_host_work *work);
void rk_files_received(struct rk_files_group *group, struct rk_host_work *work);

/* damage.c */
bool rk_files_is_damaged(const struct rk_files *files);
void rk_files_suspect(struct rk_files_group *group); /* its snapshot may be damaged */
/* The group's current snapshot is corrupt or missing. */
void rk_files_snapshot_corrupt(struct rk_files_group *group, const char *why);
bool rk_files_must_rewrite(const struct rk_files_group *group);
/* A group whose snapshot is corrupt or refers to a corrupt segment. NULL: there is none. */
struct rk_files_group *rk_files_due_by_damage(struct rk_files *files);
/* Taking a snapshot of the group has ended with this status. Call it before the mark. */
void rk_files_rewritten(struct rk_files_group *group, enum rk_status status,
                        const char *why);
/* Has a snapshot read back, if one is due; rk_files_verified takes the verdict. */
bool rk_files_verify_begin(struct rk_files *files);
void rk_files_verified(struct rk_files *files, const struct rk_host_work *work);

/* backup.c */
bool rk_files_backup_start(struct rk_files *files); /* a job, if one is wanted */
/* Whether a backup is in progress, or still has files to close. */
bool rk_files_backup_is_active(const struct rk_files *files);
/* Releases all that the backup holds. The next read returns the error. */
__attribute__((format(printf, 3, 4))) void rk_files_backup_fail(struct rk_files *files,
                                                                enum rk_status status,
                                                                const char *format, ...);
void rk_files_backup_close(struct rk_files *files);
void rk_files_piece_read(struct rk_files *files, struct rk_host_work *work);

/* backup_capture.c */
void rk_files_backup_run(struct rk_files *files);
/* The group whose snapshot a backup is waiting for, or NULL. */
struct rk_files_group *rk_files_backup_wanted(struct rk_files *files);
/* The snapshot being taken made progress (RK_OK) or failed. */
void rk_files_backup_notify(struct rk_files *files, enum rk_status status, const char *why);
/* Takes the result of a snapshot's first read. False: another snapshot will be chosen. */
bool rk_files_backup_opened(struct rk_files *files, const struct rk_host_work *work);

/* backup_segments.c */
bool rk_files_has_segments(struct rk_files *files);
/* Keeps the segments of the group's snapshot at this index. 0 releases them. */
void rk_files_backup_pin(struct rk_files *files, uint32_t group, uint64_t index);
/* Collects the segments that the next bytes of the current snapshot refer to. */
enum rk_status rk_files_backup_scan(struct rk_host_backup *backup, struct rk_slice piece);
/* Whether the backup's first snapshot should still wait for repairs. */
bool rk_files_backup_awaits_repairs(struct rk_files *files);
void rk_files_backup_sort(struct rk_backup_backlog *backlog); /* after the last snapshot */
bool rk_files_backup_has_segments_left(const struct rk_host_backup *backup);
/* Appends the next piece of a segment. RK_EBUSY: it has not been read yet. */
enum rk_status rk_files_backup_segment_take(struct rk_files *files, struct rk_buf *out,
                                            struct rk_storage_error *error);
void rk_files_backup_backlog_fini(struct rk_backup_backlog *backlog);

/* restore_segments.c; on any thread */
/* RK_ECORRUPT unless the backup has exactly the segments of the group's machine. */
enum rk_status rk_files_segments_match(const struct rk_backup_reader *backup,
                                       uint32_t group, const struct rk_machine *machine,
                                       struct rk_storage_error *error);
enum rk_status rk_files_segments_verify(const struct rk_backup_reader *backup,
                                        const struct rk_restore_report *report,
                                        struct rk_storage_error *error);
void rk_files_pages_attach(struct rk_backup_pages *pages, struct rk_machine *machine);
/* RK_EFULL: fewer than `size` bytes are free. */
enum rk_status rk_files_space_check(struct rk_fs *fs, const char *dir, uint64_t size,
                                    struct rk_storage_error *error);
/* Makes all segments durable in the backlog directory. It can be repeated after a crash. */
enum rk_status rk_files_segments_extract(struct rk_files_restore *restore,
                                         const struct rk_backup_reader *backup,
                                         struct rk_storage_error *error);

/* restore.c; both on any thread */
enum rk_status rk_files_restore_convert(struct rk_files_restore *restore,
                                        struct rk_storage_error *error);
enum rk_status rk_files_restore_forget(const struct rk_files_restore *restore,
                                       struct rk_fs *fs, struct rk_storage_error *error);
#endif
