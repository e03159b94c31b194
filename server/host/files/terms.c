#include "host/files/terms.h"

#include "base/assert.h"

static uint64_t term_at(const struct rk_entry_log *log, uint64_t index)
{
    uint64_t term = 0;
    enum rk_status status = rk_entry_log_term(log, &term, index);
    RK_ASSERT(status == RK_OK);
    return term;
}

/* The last index in first..last that has the same term as `first`. */
static uint64_t end_of_term(const struct rk_entry_log *log, uint64_t first, uint64_t last)
{
    uint64_t term = term_at(log, first);
    while (first < last) {
        uint64_t middle = last - (last - first) / 2;
        if (term_at(log, middle) == term)
            first = middle;
        else
            last = middle - 1;
    }
    return first;
}

static void add_start(struct rk_terms *terms, uint64_t index, uint64_t term)
{
    if (terms->count > 0 && terms->starts[terms->count - 1].term >= term) return;
    if (terms->count == RK_TERMS_MAX)
        memmove(terms->starts, terms->starts + 1,
                --terms->count * sizeof(terms->starts[0]));
    terms->starts[terms->count].index = index;
    terms->starts[terms->count++].term = term;
}

void rk_terms_extend(struct rk_terms *terms, const struct rk_entry_log *log, uint64_t end)
{
    uint64_t base = rk_entry_log_first(log) - 1, next = terms->end + 1;
    RK_ASSERT(end <= rk_entry_log_last(log));
    if (next < base) { /* an older release has compacted the entries in between */
        terms->count = 0;
        next = base;
    }
    for (; next <= end; next = terms->end + 1) {
        add_start(terms, next, term_at(log, next));
        terms->end = end_of_term(log, next, end);
    }
}

/* Logs that agree at an index agree before it, so the last common index decides. */
bool rk_terms_contradict(const struct rk_terms *terms, const struct rk_entry_log *log,
                         uint64_t commit)
{
    uint64_t index = commit < terms->end ? commit : terms->end, own = 0;
    if (rk_entry_log_term(log, &own, index) != RK_OK) return false;
    for (uint32_t i = terms->count; i-- > 0;)
        if (terms->starts[i].index <= index) return terms->starts[i].term != own;
    return false;
}

void rk_terms_encode(struct rk_buf *out, const struct rk_terms *terms)
{
    rk_buf_varint(out, terms->end);
    rk_buf_varint(out, terms->count);
    for (uint32_t i = 0; i < terms->count; i++) {
        rk_buf_varint(out, terms->starts[i].index);
        rk_buf_varint(out, terms->starts[i].term);
    }
}

void rk_terms_decode(struct rk_terms *out, struct rk_reader *in)
{
    struct rk_reader rest = *in;
    uint64_t end = rk_read_varint(&rest), count = rk_read_varint(&rest), previous = 0;
    bool is_valid = count > 0 && count <= RK_TERMS_MAX && end < UINT64_MAX;
    out->count = 0;
    for (uint64_t i = 0; is_valid && i < count; i++) {
        uint64_t index = rk_read_varint(&rest);
        add_start(out, index, rk_read_varint(&rest));
        is_valid =
            !rest.is_failed && out->count == i + 1 && index > previous && index <= end;
        previous = index;
    }
    out->end = is_valid ? end : 0;
    if (!is_valid) out->count = 0;
}
