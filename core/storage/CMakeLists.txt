# Uses raft's types (raft/raft.h) but none of its functions, so it links base alone.
rk_library(rk_storage
    SOURCES error.c fs.c fs_posix.c wal_format.c wal_state.c wal_batch.c wal_segment.c
            wal.c wal_scan.c wal_open.c entry_log.c snapshot_format.c snapshot_check.c snapshot_encode.c
            snapshot_read.c snapshot_file.c backup.c reserve.c inspect.c
            backlog_file.c end/wal_end.c salvage/wal_salvage.c
    DEPENDS rk_base)
