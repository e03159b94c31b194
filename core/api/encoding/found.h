/* found.h - searches of people, the same over the log and over Redis: what matches, which
 * of it is shown, and how a line of queue.find, cache.list and cache.find looks. */
#ifndef RK_API_FOUND_H
#define RK_API_FOUND_H

#include "api/reply.h"

enum rk_topic_sort { /* as the words of the field `sort` */
                     RK_TOPIC_BY_NAME = 0,
                     RK_TOPIC_BY_READY,
                     RK_TOPIC_BY_IN_FLIGHT,
                     RK_TOPIC_BY_DELAYED,
                     RK_TOPIC_BY_DEAD,
                     RK_TOPIC_BY_BYTES,
};

/* Where the embedded engine keeps the messages of a topic, dead letters included. */
struct rk_topic_usage {
    uint64_t memory_bytes; /* the messages in memory, and the index of those on disk */
    uint64_t disk_bytes;   /* its share of the segment files, estimated */
    uint64_t disk_messages;
};

struct rk_topic_hit {
    struct rk_slice name; /* lent by whoever searches */
    uint64_t rank;        /* by which it was sorted; of names 0 */
    struct rk_topic_stats stats;
    struct rk_topic_usage usage; /* if the search has_usage */
};

/* The best hits so far. Dead letters count for their topic. */
struct rk_topic_search {
    struct rk_slice prefix;
    struct rk_strings scope; /* as in struct rk_request */
    struct rk_slice
        contains; /* a part of the name; the case of ASCII letters does not count */
    enum rk_topic_sort sort;
    /* Only what comes after that one: a further page. below_name empty: the first. */
    uint64_t below;
    struct rk_slice below_name;
    uint32_t looks; /* topics that may still be looked at */
    uint32_t limit; /* hits has so much room, and one more */
    struct rk_topic_hit *hits;
    uint32_t count;
    uint64_t matched;
    bool has_usage;
};

struct rk_entry_hit {
    struct rk_slice key; /* lent */
    uint64_t version;
    uint64_t size;
    uint64_t ttl_ms; /* 0: it stays */
};

/* Whether a part stands in a name. */
bool rk_name_contains(struct rk_slice name, struct rk_slice part);
/* By what a topic with these numbers stands in that order. */
uint64_t rk_topic_rank(enum rk_topic_sort sort, const struct rk_topic_stats *stats);
/* A topic that matches: its place among the hits, with zeroed stats, or NULL if others are
 * before it. */
struct rk_topic_hit *rk_topic_search_take(struct rk_topic_search *search,
                                          struct rk_slice name, uint64_t rank);

/* Cursors and places in an order are a number, a colon and a name. */
bool rk_place_read(struct rk_slice text, uint64_t *number, struct rk_slice *name);
/* `,"field":"number:name"` */
void rk_place_print(struct rk_buf *out, const char *field, uint64_t number,
                    struct rk_slice name);

void rk_found_text(struct rk_buf *out, struct rk_slice text); /* a JSON string */
/* `{"topics":[...],"matched":n`, left open. */
void rk_topic_search_print(struct rk_buf *out, const struct rk_topic_search *search);
/* Where a cache that cannot evict is closest to a limit: its share of a data group, or a
 * Redis master. */
struct rk_cache_fullest {
    uint64_t bytes;
    uint64_t bytes_max; /* 0: the cache evicts, or has no limit */
};
/* Replaces `fullest` if the other part has a limit and is closer to it. */
void rk_cache_fullest_merge(struct rk_cache_fullest *fullest, struct rk_cache_fullest part);
/* A line of a list. */
void rk_cache_found_print(struct rk_buf *out, bool is_first, struct rk_slice name,
                          const struct rk_cache_stats *stats,
                          struct rk_cache_fullest fullest);
void rk_entry_found_print(struct rk_buf *out, bool is_first,
                          const struct rk_entry_hit *hit);
#endif
