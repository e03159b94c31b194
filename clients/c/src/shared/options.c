#include "shared/options.h"

#include <stdio.h>
#include <string.h>

enum { OPTIONS_SIZE_MAX = 65536 }; /* beyond it is no struct of any version */

/* rk_error_set fills all of it or nothing. */
_Static_assert(sizeof(rukun_error) == 416, "rukun_error does not grow");

/* The member to which that byte belongs: a newer header lists them in their order. */
static const char *name_at(const uint8_t *opts, size_t released, size_t at)
{
    const rukun_member *members =
        *(const rukun_member *const *)(const void *)(opts + released);
    const char *name = NULL;
    for (; members != NULL && members->name != NULL && members->offset <= at; members++)
        name = members->name;
    return name;
}

enum rk_status rk_options_take(void *out, size_t size, size_t released, const void *opts,
                               const char *name, rukun_error *err)
{
    if (opts == NULL) return RK_OK;
    uint32_t given = 0;
    memcpy(&given, opts, sizeof(given));
    if (given < released || given > OPTIONS_SIZE_MAX)
        return rk_error_set(err, RK_EINVAL,
                            "%s: invalid struct_size %u (minimum %zu); call the struct's "
                            "_init function first",
                            name, given, released);
    const uint8_t *bytes = opts;
    for (size_t at = size; at < given; at++) {
        if (bytes[at] == 0) continue;
        const char *member = name_at(bytes, released, at);
        (void)rk_error_set(
            err, RK_EUNSUPPORTED, "%s: librukun %s does not support %s; upgrade librukun",
            name, rukun_version(), member != NULL ? member : "an option that is set");
        if (err != NULL && member != NULL)
            (void)snprintf(err->field, sizeof(err->field), "%s", member);
        return RK_EUNSUPPORTED;
    }
    uint32_t own = (uint32_t)size;
    memcpy(out, opts, given < size ? given : size);
    memcpy(out, &own, sizeof(own)); /* struct_size is the first member of all */
    return RK_OK;
}
