/* What a call says beside its body: headers Rukun-*, and parameters in the address. Whoever
 * reads one names it; what nobody has named by the time the call starts is a mistake of its
 * sender, and refused, as unknown fields of a body are. */
#include "rukund/http/http_internal.h"

#include "base/assert.h"
#include "base/text/near.h"
#include "base/text/percent.h"

#include <stdio.h>
#include <strings.h>

static const char prefix[] = "Rukun-";
enum { PREFIX = sizeof(prefix) - 1 };

bool rk_http_decode(struct rk_arena *arena, struct rk_slice *out, struct rk_slice text,
                    bool is_query)
{
    enum rk_plus plus = is_query ? RK_PLUS_IS_SPACE : RK_PLUS_IS_LITERAL;
    return rk_percent_decode(out, text, plus, arena) == RK_OK;
}

static bool has_nul(struct rk_slice text)
{
    return memchr(text.data, 0, text.size) != NULL;
}

bool rk_http_parameters(struct rk_arena *arena, struct http_parameters *out,
                        const char *text)
{
    uint32_t count = 1;
    for (const char *at = text; *at != '\0'; at++)
        count += *at == '&';
    *out = (struct http_parameters){.items =
                                        rk_arena_calloc(arena, count, sizeof(*out->items))};
    if (out->items == NULL) return false;
    while (*text != '\0') {
        size_t size = strcspn(text, "&"), name_size = strcspn(text, "=&");
        size_t value_at = name_size < size ? name_size + 1 : size;
        struct rk_header *item = &out->items[out->count];
        if (size > 0) {
            if (!rk_http_decode(arena, &item->name, rk_slice_of(text, name_size), true) ||
                !rk_http_decode(arena, &item->value,
                                rk_slice_of(text + value_at, size - value_at), true) ||
                has_nul(item->name) || has_nul(item->value))
                return false;
            out->count++;
        }
        text += size + (text[size] == '&');
    }
    return true;
}

static void ask(struct http_request *in, const char *name, bool is_parameter)
{
    RK_ASSERT(in->asked_count < HTTP_ASKED_MAX);
    in->asked[in->asked_count].name = name;
    in->asked[in->asked_count++].is_parameter = is_parameter;
}

const char *rk_http_field(struct http_request *in, const char *parameter,
                          const char *header)
{
    const char *value = NULL;
    ask(in, header, false);
    if (parameter != NULL) {
        ask(in, parameter, true);
        struct rk_slice name = rk_slice_of_string(parameter);
        for (uint32_t i = 0; value == NULL && i < in->parameters.count; i++)
            if (rk_slice_is_equal(in->parameters.items[i].name, name))
                value = (const char *)in->parameters.items[i].value.data;
    }
    return value != NULL ? value : rk_http_header(in, header);
}

/* The name as fields of a body have it: wait_ms for Rukun-Wait-Ms. */
static struct rk_slice field_name(char out[static RK_NEAR_NAME_MAX + 1], const char *name)
{
    size_t size = 0;
    if (strncasecmp(name, prefix, PREFIX) == 0) name += PREFIX;
    for (; name[size] != '\0' && size < RK_NEAR_NAME_MAX; size++)
        out[size] = (char)(name[size] == '-' ? '_' : name[size] | 0x20);
    for (size_t i = 0; i < size; i++)
        if (name[i] == '_') out[i] = '_';
    return rk_slice_of(out, name[size] == '\0' ? size : 0);
}

static void refuse_unknown(struct http_request *in, const char *name, bool is_parameter)
{
    char unknown[RK_NEAR_NAME_MAX + 1], known[RK_NEAR_NAME_MAX + 1], plain[41];
    const char *kind = is_parameter ? "parameter" : "header", *best = NULL;
    uint32_t best_distance = RK_NEAR_NONE;
    struct rk_slice asked = field_name(unknown, name);
    for (uint32_t i = 0; asked.size > 0 && i < in->asked_count; i++) {
        uint32_t far = rk_near_distance(asked, field_name(known, in->asked[i].name));
        bool is_better =
            far < best_distance || (far == best_distance && far != RK_NEAR_NONE &&
                                    in->asked[i].is_parameter == is_parameter);
        if (!is_better) continue;
        best = in->asked[i].name;
        best_distance = far;
    }
    (void)snprintf(plain, sizeof(plain), "%s", name);
    for (char *at = plain; *at != '\0'; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    if (best != NULL)
        rk_http_problem(in, RK_EINVAL, plain, "%s: unknown %s; did you mean %s?", plain,
                        kind, best);
    else if (is_parameter && in->has_body_fields)
        rk_http_problem(
            in, RK_EINVAL, plain,
            "%s: unknown parameter; send the fields of this operation in the request body",
            plain);
    else
        rk_http_problem(in, RK_EINVAL, plain, "%s: unknown %s", plain, kind);
}

static bool is_asked(const struct http_request *in, const char *name, bool is_parameter)
{
    for (uint32_t i = 0; i < in->asked_count; i++)
        if (in->asked[i].is_parameter == is_parameter &&
            (in->asked[i].name[0] | 0x20) == (name[0] | 0x20) && /* saves most calls */
            (is_parameter ? strcmp(in->asked[i].name, name)
                          : strcasecmp(in->asked[i].name, name)) == 0)
            return true;
    return false;
}

static bool refuse_twice(struct http_request *in, const char *name)
{
    rk_http_problem(in, RK_EINVAL, name, "%.80s: given twice; send it only once", name);
    return false;
}

static bool check_headers(struct http_request *in)
{
    rk_http_each_header (header, in) {
        bool is_free =
            in->has_message_headers &&
            strncasecmp(header->name, HTTP_MESSAGE_HEADER, HTTP_MESSAGE_HEADER_SIZE) == 0;
        bool is_known = is_free || is_asked(in, header->name, false);
        if (!is_known && strncasecmp(header->name, prefix, PREFIX) != 0) continue;
        if (!is_known) {
            refuse_unknown(in, header->name, false);
            return false;
        }
        if (rk_http_parser_find(in->parser, header->name, header) != NULL)
            return refuse_twice(in, header->name);
    }
    return true;
}

bool rk_http_fields_check(struct http_request *in)
{
    if (!check_headers(in)) return false;
    for (uint32_t i = 0; i < in->parameters.count; i++) {
        struct rk_slice name = in->parameters.items[i].name;
        if (!is_asked(in, (const char *)name.data, true)) {
            refuse_unknown(in, (const char *)name.data, true);
            return false;
        }
        for (uint32_t j = 0; j < i && !in->has_lists; j++)
            if (rk_slice_is_equal(name, in->parameters.items[j].name))
                return refuse_twice(in, (const char *)name.data);
    }
    return true;
}
