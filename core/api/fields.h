/* fields.h - the ids of request fields and what the table says of one in an operation.
 *
 * RK_HAS(request, NAME) asks and RK_SET(request, NAME) notes that a field was given, with
 * NAME as in fields.def, e.g. RK_HAS(request, IF_VERSION). */
#ifndef RK_API_FIELDS_H
#define RK_API_FIELDS_H

#include "base/bytes.h"

/* Its size is the highest field number plus one. */
union rk_field_numbers {
#define RK_FIELD(name, number, ...) char field_##name[(number) + 1];
#include "api/fields.def"
};

enum rk_field {
#define RK_FIELD(name, number, ...) RK_FIELD_##name = (number),
#include "api/fields.def"
    RK_FIELD_LAST_TRACKED = sizeof(union rk_field_numbers) - 1,
#define RK_FIELD_PLAIN(name, ...) RK_FIELD_##name,
#include "api/fields.def"
    RK_FIELD_END
};

/* A set of fields is an array of words: field n is bit n % 64 of word n / 64. */
enum { RK_FIELD_WORDS = RK_FIELD_LAST_TRACKED / 64 + 1 };
enum rk_field_bit {
#define RK_FIELD(name, number, ...) RK_FIELD_BIT_##name = UINT64_C(1) << (number) % 64,
#include "api/fields.def"
};

static inline bool rk_fields_have(const uint64_t set[RK_FIELD_WORDS], uint32_t field)
{
    return (set[field / 64] >> field % 64 & 1) != 0;
}
static inline void rk_fields_add(uint64_t set[RK_FIELD_WORDS], uint32_t field)
{
    set[field / 64] |= UINT64_C(1) << field % 64;
}

#define RK_SET(request, field)                                                             \
    ((void)((request)->given[RK_FIELD_##field / 64] |= RK_FIELD_BIT_##field))
#define RK_UNSET(request, field)                                                           \
    ((void)((request)->given[RK_FIELD_##field / 64] &= ~(uint64_t)RK_FIELD_BIT_##field))

enum rk_field_kind {
    RK_KIND_TEXT = 1, /* UTF-8 without NUL; bounds are bytes */
    RK_KIND_U64,      /* bounds are values */
    RK_KIND_U8,       /* likewise */
    RK_KIND_I64,      /* likewise, signed */
    RK_KIND_I32,      /* likewise, signed */
    RK_KIND_BOOL,
    RK_KIND_WORD,      /* one of the field's words, kept as its number */
    RK_KIND_VALUE,     /* anything; bounds are encoded bytes */
    RK_KIND_STRINGS,   /* bounds are the number of texts, each a name */
    RK_KIND_MESSAGES,  /* bounds are the number of messages */
    RK_KIND_RESOURCES, /* bounds are the number of locks */
    RK_KIND_HEADERS,   /* bounds are the number of pairs */
    RK_KIND_UNIQUE,    /* {key, scope, replace, delay_max_ms} */
    RK_KIND_DUE,       /* internal */
    RK_KIND_POSITION,  /* text of a position; bounds are bytes */
    RK_KIND_MESSAGE,   /* a pointer to one message with its topic */
    RK_KIND_ENTRIES,   /* bounds are the number of cache entries */
};

struct rk_field_info {
    const char *name;
    const char *alias;        /* or "" */
    const char *const *words; /* NULL-terminated, NULL if any; "" is never accepted */
    uint16_t offset;          /* in its owner: the request, a message or a resource */
    uint8_t name_size;
    uint8_t alias_size;
    uint8_t kind; /* enum rk_field_kind */
    uint16_t field;
};

enum {
    RK_RULE_REQUIRED = 1,
    RK_RULE_ONE_OF = 2, /* exactly one of the rules with this flag is given */
};

/* A field within an operation. For the signed kinds min, max and fallback are int64_t
 * in two's complement. */
struct rk_field_rule {
    uint16_t field;   /* enum rk_field */
    uint8_t flags;    /* RK_RULE_* */
    bool is_zero_new; /* only the value 0 needs `version` */
    uint32_t version; /* machine version that added the field; 0: that of the operation */
    uint64_t min;
    uint64_t max;
    uint64_t fallback;        /* value when not given */
    const char *new_word;     /* if set, only this value needs `version` */
    const char *not_on_redis; /* why the Redis engine rejects any value but new_word */
    /* Relations to the other fields of its object, as RK_PARTNER or 0. They apply when the
     * field differs from its default, because ignoring it would then change the request. */
    uint16_t needs[2]; /* one of these must be set */
    uint16_t excludes;
    bool is_zero_set; /* they also apply to an explicit 0, which is not the default */
};

#define RK_PARTNER(name) (RK_FIELD_##name + 1)

/* NULL if there is no such field. */
const struct rk_field_info *rk_field_info(enum rk_field field);
#endif
