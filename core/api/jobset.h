/* jobset.h - what both engines share about job sets.
 *
 * A set has one row for each member, numbered in the order of joining. A member's first
 * header is RK_HEADER_JOBSET, which names its row. The header stays on the message wherever
 * it goes, so a message is a member only while that row has its number.
 * core/state/jobsets/jobsets.h has the rules. */
#ifndef RK_API_JOBSET_H
#define RK_API_JOBSET_H

#include "api/delivery_id.h"
#include "api/reply.h"
#include "base/containers/arena.h"

enum {
    RK_JOBSET_JOBS_MAX = 10000000,
    RK_JOBSET_STEP_SIZE_MAX = 256 << 10, /* of the data of a next step */
    RK_JOBSET_STEP_HEADERS = 7,          /* that a next step gets */
    RK_JOBSET_RESULTS_SIZE = 1 << 20,    /* of the values in a page, after the first */
    RK_JOBSET_SEPARATOR = 0x1f,
    RK_JOBSET_KEY_MAX = 2 * RK_NAME_MAX + 1,
    RK_JOBSET_EXAMINED_MAX = 8192, /* sets that one page of jobset.list examines */
    /* Eviction spares this many of the newest sets, as far as they fit the size. */
    RK_JOBSET_KEPT = 16,
    RK_JOBSET_KEPT_SIZE = 16 << 10,
    RK_JOBSET_RELEASE_MS = 100,  /* a jobset.retain for this shortest time is a release */
    RK_JOBSET_OWNERS_MAX = 1024, /* jobs that a retained set lists */
    RK_JOBSET_HASH_DIGITS = 16,
    RK_JOBSET_HASHES_PAGE = 4096, /* rows that one page of jobset.hashes covers */
    RK_JOBSET_TAG_HEAD = 12,
    RK_JOBSET_TAG_MAX = RK_JOBSET_TAG_HEAD + RK_NAME_MAX,
};

/* A set waits at most this long after its end for the acks of its steps. */
#define RK_JOBSET_STEP_WAIT_MS UINT64_C(2592000000) /* 30 days */

/* The values of these three are stored. */
enum rk_jobset_state {
    RK_JOBSET_OPEN,
    RK_JOBSET_RUNNING,
    RK_JOBSET_COMPLETE,
    RK_JOBSET_CANCELLED,
    RK_JOBSET_EXPIRED,
};
enum rk_jobset_step { RK_ON_COMPLETE, RK_ON_SUCCESS, RK_ON_ABORT, RK_JOBSET_STEPS };
enum rk_step_state {
    RK_STEP_NONE,
    RK_STEP_PUBLISHED,
    RK_STEP_FINISHED, /* it was acked or removed at its destination */
    RK_STEP_SKIPPED,
    RK_STEP_WAITING, /* not stored: the set still has the message */
};

/* `state` of jobset.list. The values in between are 1 + enum rk_jobset_state. */
enum rk_jobset_filter { RK_FILTER_ANY, RK_FILTER_FAILED = RK_JOBSET_EXPIRED + 2 };

/* What a set remembers of a member's key. */
struct rk_member_key {
    uint64_t a, b;
};

/* The names of the headers that a next step gets start with this. */
#define RK_JOBSET_HEADER_PREFIX "rukun-jobset"

/* Hidden; see dead_letter.h. Its value is a tag: u64 incarnation, u32 ordinal, name. */
#define RK_HEADER_JOBSET RK_SLICE_LITERAL("\0set")
/* Hidden, and the first header of a next step from machine version 20 on. Its tag has the
 * step as the ordinal, and the set's topic as the name. When the message ends, a notice
 * releases the set. */
#define RK_HEADER_STEP RK_SLICE_LITERAL("\0step")

/* In a notice, a number with this bit is no job. It is incarnation * 4 + step. */
#define RK_NOTICE_STEP_BIT (UINT64_C(1) << 63)

struct rk_jobset_tag {
    uint64_t incarnation; /* 0: none */
    uint32_t ordinal;
    struct rk_slice name;
};

/* The result borrows from the value. It is zeroed if that is no tag. */
static inline struct rk_jobset_tag rk_jobset_tag_parse(struct rk_slice value)
{
    struct rk_jobset_tag tag = {0, 0, {NULL, 0}};
    if (value.size <= RK_JOBSET_TAG_HEAD) return tag;
    tag.incarnation = rk_take_u64(value.data);
    tag.ordinal = rk_take_u32(value.data + sizeof(uint64_t));
    tag.name =
        rk_slice_of(value.data + RK_JOBSET_TAG_HEAD, value.size - RK_JOBSET_TAG_HEAD);
    return tag;
}

/* The results of these two point into `out`. */
struct rk_slice rk_jobset_tag_print(uint8_t out[RK_JOBSET_TAG_MAX],
                                    struct rk_jobset_tag tag);
/* Orders jobset.list, and is its cursor: the topic, RK_JOBSET_SEPARATOR and the name. */
struct rk_slice rk_jobset_key(uint8_t out[RK_JOBSET_KEY_MAX], struct rk_slice topic,
                              struct rk_slice name);

/* The step of a jobset.open, or NULL. */
const struct rk_message_in *rk_jobset_step_of(const struct rk_request *request, int step);
/* The value of the header rukun-jobset-event. */
const char *rk_jobset_event(int step);
struct rk_slice rk_step_state_text(enum rk_step_state state);
/* It is stored, so the function never changes. */
struct rk_member_key rk_member_key_of(struct rk_slice key);
/* An item of `jobset_hashes` as a number. 0: it is invalid. */
uint64_t rk_member_hash_parse(struct rk_slice text);
/* The `state` of a row in jobset.results. */
struct rk_slice rk_member_state_text(enum rk_ending ending);

/* Whether a topic with this name can have sets. */
bool rk_jobset_topic_is_valid(struct rk_slice topic);
struct rk_slice rk_jobset_state_text(enum rk_jobset_state state);
/* The numbers that identify the next steps of a jobset.open. Each is below 2^53, and 0
 * without any step. They are stored, so the function never changes.
 *
 * Number n covers the tenant of step i if n has bit i. A set stores the first, and before
 * machine version 26 the last. An SDK may since have added a tenant to any step, so a
 * stored number matches if it is among them. */
enum { RK_FINGERPRINTS = 1 << RK_JOBSET_STEPS };
void rk_jobset_fingerprints(uint64_t out[RK_FINGERPRINTS],
                            const struct rk_request *request);
/* Identifies the owner of a jobset.retain: never RK_RETAINERS_SEVERAL, and
 * RK_RETAINER_ANY only for "*". It is stored, so the function never changes. */
enum { RK_RETAINER_ANY, RK_RETAINERS_SEVERAL };
uint32_t rk_jobset_retainer(struct rk_slice owner);
/* Whether the owner of a jobset.retain has the form of a job's ID. */
bool rk_jobset_owner_is_job(struct rk_slice owner);
/* Splits a set's list of owners, in which a space follows each ID. A space at the start
 * stands for jobs that did not fit. The result borrows from the list and the arena.
 * RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_jobset_owners_split(struct rk_strings *out,
                                                    struct rk_slice list,
                                                    struct rk_arena *arena);
/* An engine reports the end of a set like that of a job with this ID. */
struct rk_delivery_id rk_jobset_event_id(struct rk_slice topic, struct rk_slice name);
/* Makes one page of the pages of several groups. `whole` has all their lines, and the
 * lowest of their cursors. Its new cursor may point into `cursor`. */
void rk_jobset_pages_merge(struct rk_reply *whole, uint64_t limit,
                           uint8_t cursor[RK_JOBSET_KEY_MAX]);
#endif
