/* store_rig.h - a backlog store on memfs, driven by hand. Its machines are fakes that are
 * only lists of segments, so a test can make any segment and ask for any page. */
#ifndef RK_TEST_HOST_STORE_RIG_H
#define RK_TEST_HOST_STORE_RIG_H

#include "host/backlog/backlog.h"
#include "support/memfs.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { RIG_SEGMENTS_MAX = 32, RIG_PAGE = 1024, RIG_SIZE = 8 * RIG_PAGE };

struct rk_machine {
    uint64_t index;
    struct rk_segment_id segments[RIG_SEGMENTS_MAX]; /* by number */
    uint32_t count;
    struct rk_segment_store store;
};

struct rig {
    struct rk_memfs *disk;
    struct rk_fs fs; /* the disk's, but it counts reads */
    struct rk_host_options options;
    struct rk_loop loop;
    struct rk_backlog *backlog;
    struct rk_machine machines[RK_HOST_GROUPS_MAX + 1];
    char error[512]; /* the last one logged */
    uint64_t read_count, read_bytes, peak_cache_bytes;
};
extern struct rig rig;

void rig_open(struct rk_host_options options);
int rig_close(void **state); /* a cmocka teardown */
/* The machines stay as they are, as if they had been loaded from snapshots. */
void rig_restart(enum rk_memfs_crash_mode mode);
bool rig_job(enum rk_backlog_lane lane); /* runs one; false: there was none */
void rig_run(uint64_t ms);               /* runs all jobs, also if ms is 0 */
struct rk_host_backlog rig_status(void);

/* A segment's bytes follow from its group, number and size. */
struct rk_segment_id rig_id(uint32_t group, uint64_t number, uint32_t size);
uint8_t *rig_image(const struct rk_segment_id *id); /* a blob */
const char *rig_path(const struct rk_segment_id *id);
enum rk_status rig_file(const struct rk_segment_id *id); /* verifies it on the disk */
struct rk_page_id rig_page_id(const struct rk_segment_id *id, uint32_t offset,
                              uint32_t size);
/* Asks for a page as a machine does, and checks its bytes. False: it is missing. */
bool rig_get(const struct rk_page_id *page);
bool rig_page(const struct rk_segment_id *id, uint32_t at); /* one of RIG_PAGE bytes */

/* Each of these two is a log entry. */
struct rk_segment_id rig_create(uint32_t group, uint64_t number, uint32_t size);
void rig_remove(const struct rk_segment_id *id);
uint64_t rig_snapshot(uint32_t group); /* takes and marks one; returns its index */
#endif
