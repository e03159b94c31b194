#include "rukund/http/etags.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct tag {
    const char *text; /* between the quotes */
    size_t size;
    bool is_weak;
};

static bool is_any(const char *list)
{
    list += strspn(list, " \t");
    return list[0] == '*' && list[1 + strspn(list + 1, " \t")] == '\0';
}

/* The next tag of a list, in which empty places count for nothing; false at its end, and
 * *at is NULL where it is no list. */
static bool next_tag(const char **at, struct tag *tag)
{
    const char *text = *at + strspn(*at, " \t,");
    if (*text == '\0') return false;
    *tag = (struct tag){.is_weak = strncmp(text, "W/", 2) == 0};
    if (tag->is_weak) text += 2;
    *at = NULL;
    if (*text++ != '"') return false;
    tag->text = text;
    while (*text != '\0' && *text != '"' && (unsigned char)*text > 0x20 && *text != 0x7f)
        text++;
    if (*text != '"') return false;
    tag->size = (size_t)(text++ - tag->text);
    text += strspn(text, " \t");
    if (*text != ',' && *text != '\0') return false;
    *at = text;
    return true;
}

enum rk_status rk_etags_check(const char *list)
{
    struct tag tag;
    bool has_tag = false;
    if (is_any(list)) return RK_OK;
    while (next_tag(&list, &tag))
        has_tag = true;
    return has_tag && list != NULL ? RK_OK : RK_EINVAL;
}

bool rk_etags_match(const char *list, uint64_t version, bool is_weak)
{
    struct tag tag;
    char text[24];
    if (is_any(list)) return version != 0;
    size_t size = (size_t)snprintf(text, sizeof(text), "%llu", (unsigned long long)version);
    while (next_tag(&list, &tag))
        if ((is_weak || !tag.is_weak) && tag.size == size &&
            memcmp(tag.text, text, size) == 0)
            return true;
    return false;
}

bool rk_etags_single(const char *list, uint64_t *version)
{
    struct tag tag, other;
    if (is_any(list) || !next_tag(&list, &tag) || next_tag(&list, &other)) return false;
    if (tag.is_weak || tag.size == 0 || tag.size > 15) return false;
    if (strspn(tag.text, "0123456789") != tag.size) return false;
    *version = strtoull(tag.text, NULL, 10);
    return true;
}
