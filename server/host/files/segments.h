/* segments.h - moving backlog segments between nodes. Part of files_internal.h.
 *
 * repair.c decides which segments to fetch and what to do if no peer has one. fetching.c
 * pulls a segment from peers, and serving.c responds to their requests. The protocol is in
 * the end of this file. */
#ifndef RK_HOST_FILES_SEGMENTS_H
#define RK_HOST_FILES_SEGMENTS_H

#include "host/backlog/backlog.h"
#include "host/node/node.h"

enum {
    RK_SEGMENT_CHUNK_SIZE = 256 << 10,
    RK_SEGMENT_WINDOW_SIZE = 4 * RK_SEGMENT_CHUNK_SIZE, /* requested and not yet received */
    RK_FETCHES_MAX = 4, /* the last one is reserved for a segment that blocks a request */
    RK_SERVES_MAX = 8,
    RK_LOST_TEXT_SIZE = RK_FS_PATH_MAX + 4 * RK_NAME_MAX + 384,
};

/* The numbers are part of the peer protocol. */
enum rk_segment_result {
    RK_SEGMENT_DATA = 0,
    RK_SEGMENT_MISSING = 1,
    RK_SEGMENT_BUSY = 2,
    RK_SEGMENT_PAGE = 3, /* the last two respond to the request for one page */
    RK_SEGMENT_NO_PAGE = 4,
};

struct rk_files;
struct rk_files_group;

/* A segment that this node is fetching. All peers have the same bytes, so one peer can
 * continue where another stopped. */
struct rk_fetch {
    struct rk_segment_id id;
    uint8_t *image; /* a blob; NULL: the slot is free */
    uint32_t received, requested;
    uint64_t peer;      /* number of the member that is being asked */
    uint32_t tried;     /* bit set of rk_member.at */
    uint64_t moved_ms;  /* boot time of the last progress or change of peer */
    uint64_t repeat_ms; /* boot time at which the request is repeated */
    bool is_rewound;    /* the request was repeated after a gap */
};

/* A segment that a peer is fetching from this node. */
struct rk_serve {
    struct rk_segment_id id;
    uint64_t peer;        /* member number; 0: the slot is free */
    const uint8_t *image; /* a verified blob; NULL: it is being read */
    uint32_t offset, end; /* requested and not yet sent */
    uint64_t asked_ms;    /* boot time of the last request */
};

/* A pass over a group's wanted segments. */
struct rk_scan {
    uint64_t after;  /* the number reached; 0: between two passes */
    uint64_t due_ms; /* boot time before which no pass begins */
};

struct rk_repair {
    /* Each segment belongs to one scan, so its failures do not delay the other scan. */
    struct rk_scan blocking, others;
    struct rk_segment_id lost; /* live, and no peer provided it; number 0: none */
    uint64_t lost_ms;          /* boot time since which that is so */
    bool is_reported;
    uint64_t asked_ms; /* boot time of the last request for a snapshot */
    uint32_t asked_at; /* rotates these requests over the members */
    uint64_t doubt_ms; /* boot time since which a salvage is called for; 0: it is not */
    uint64_t salvage_index, salvage_term; /* of the last proposal */
    uint64_t loss_digest; /* of the topic with lost messages that was logged; 0: none */
};

/* The segment for which a leader collects the pages that no member can read. */
struct rk_inquiry {
    struct rk_segment_id id;                       /* number 0: none */
    struct rk_page_bits unreadable;                /* on this node */
    struct rk_page_bits denied[RK_HOST_PEERS_MAX]; /* by rk_member.at */
    uint64_t applied[RK_HOST_PEERS_MAX];           /* as each peer reported it */
    uint64_t applied_max;                          /* see rk_group_applied_max */
    uint64_t begun_ms, asked_ms;                   /* boot times */
};

struct rk_segment_transfers {
    struct rk_fetch fetches[RK_FETCHES_MAX];
    struct rk_serve serves[RK_SERVES_MAX];
    uint64_t avoid_ms[RK_HOST_PEERS_MAX]; /* until then the peer is asked last */
    uint64_t moved_ms;                    /* boot time at which bytes last arrived */
    uint32_t peer_at, group_at;           /* for round robin */
    bool is_active;                       /* some segment is wanted */
    struct rk_inquiry inquiry;
    bool is_checking; /* a lost segment is being read */
    char lost_text[RK_LOST_TEXT_SIZE];
};

/* fetching.c */
void rk_files_segment_id_put(struct rk_buf *out, const struct rk_segment_id *id);
struct rk_segment_id rk_files_segment_id_read(struct rk_reader *in);
/* Whether the member is a reachable peer that knows the sections for segments. */
bool rk_files_is_source(const struct rk_files *files, const struct rk_member *member);
/* False: too many fetches are in progress. Does nothing for a segment that is among them.
 */
bool rk_files_fetch(struct rk_files *files, const struct rk_backlog_want *want);
void rk_files_fetches_beat(struct rk_files *files);
void rk_files_fetches_close(struct rk_files *files);
void rk_files_segment_chunk_receive(struct rk_files *files, struct rk_member *from,
                                    struct rk_slice body);

/* serving.c */
void rk_files_segment_request_receive(struct rk_files *files, struct rk_member *from,
                                      struct rk_slice body);
void rk_files_serves_beat(struct rk_files *files);
void rk_files_serves_close(struct rk_files *files);

/* salvage.c */
void rk_files_salvage_beat(struct rk_files_group *group);
void rk_files_salvage_run(struct rk_files *files);
void rk_files_page_receive(struct rk_files *files, const struct rk_member *from,
                           const struct rk_segment_id *id, uint32_t offset,
                           enum rk_segment_result result, struct rk_slice bytes);

/* repair.c */
void rk_files_repair_beat(struct rk_files *files);
void rk_files_repair_run(struct rk_files *files);
/* More segments of the group are wanted now. */
void rk_files_repair_wake(struct rk_files_group *group);
/* Whether the group's machine has the segment, and not as a lost one. */
bool rk_files_needs_segment(const struct rk_files_group *group,
                            const struct rk_segment_id *id);
/* Whether the group needs a corrupt segment that a fetch or a salvage may soon settle. */
bool rk_files_is_repairing(const struct rk_files_group *group);
/* The command that deletes a topic's lost messages. `size` is at least 64. */
void rk_files_discard_command(char *out, size_t size, struct rk_slice topic);
/* Every reachable peer was asked for the segment without success. */
void rk_files_fetch_failed(struct rk_files *files, const struct rk_segment_id *id);
/* Whether the group's next entry waits for a segment that no peer provided. */
bool rk_files_is_stranded(const struct rk_files_group *group);
/* Whether the received snapshot needs no further segment that can be obtained. */
bool rk_files_is_fetched(const struct rk_files_group *group);

/* --- Segment transfer
 *
 * A node pulls a backlog segment (state/queues/cold/cold.h) by its ID. Every member has
 * the same bytes under that ID, so the receiver rotates over all reachable members, and
 * one can continue where another stopped.
 *
 * The receiver requests ranges of at most 1 MiB. The sender checks the file's digest
 * first, and responds with *missing* if it is wrong. The receiver checks it again before
 * it writes the file.
 *
 * If no member provides a segment that a waiting log entry needs, the node sends
 * *snapshot request* to each member in turn, because they may have emptied and deleted
 * it. It makes that snapshot and its segments durable, and waits until the index is
 * committed and durable in its own log. Only then does it replace its state machine.
 *
 * Otherwise the leader salvages (core/state/backlog.h) the segment. It requests single
 * pages, and gets the *page*, or *no page* with `u64 applied index, u64 highest index
 * that the member may ever have applied`. */

#endif
