/* The two lists of a diagnosis, and the figures in their texts. */
#include "diagnosis/diagnosis.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>

void rk_diagnosis_init(struct rk_diagnosis *out)
{
    *out = (struct rk_diagnosis){.findings = json_array(), .unchecked = json_array()};
    out->is_failed = out->findings == NULL || out->unchecked == NULL;
}

void rk_diagnosis_fini(struct rk_diagnosis *diagnosis)
{
    json_decref(diagnosis->findings);
    json_decref(diagnosis->unchecked);
    *diagnosis = (struct rk_diagnosis){0};
}

/* JSON needs UTF-8, but a truncated text or a certificate may hold any bytes. */
__attribute__((format(printf, 1, 0))) static json_t *text_new(const char *format,
                                                              va_list arguments)
{
    char text[RK_FINDING_TEXT_SIZE];
    (void)vsnprintf(text, sizeof(text), format, arguments);
    if (!rk_slice_is_utf8(rk_slice_of_string(text)))
        for (char *at = text; *at != '\0'; at++)
            if ((unsigned char)*at > '~') *at = '?';
    return json_string(text);
}

json_t *rk_diagnosis_add(struct rk_diagnosis *diagnosis, const char *check,
                         enum rk_finding_level level, const char *node, const char *advice,
                         const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    json_t *finding =
        json_pack("{s:s,s:s?,s:o,s:s,s:s}", "level",
                  level == RK_FINDING_WRONG ? "wrong" : "note", "node", node, "what",
                  text_new(format, arguments), "advice", advice, "check", check);
    va_end(arguments);
    if (json_array_append_new(diagnosis->findings, finding) == 0) return finding;
    diagnosis->is_failed = true;
    return NULL;
}

void rk_finding_set(struct rk_diagnosis *diagnosis, json_t *finding, const char *key,
                    struct rk_slice text)
{
    if (text.size == 0 || !rk_slice_is_utf8(text)) return;
    json_t *value = json_stringn((const char *)text.data, text.size);
    diagnosis->is_failed |= json_object_set_new(finding, key, value) != 0;
}

void rk_diagnosis_skip(struct rk_diagnosis *diagnosis, const char *check,
                       const char *reason, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    json_t *entry = json_pack("{s:s,s:s,s:o}", "check", check, "reason", reason, "what",
                              text_new(format, arguments));
    va_end(arguments);
    bool is_new = true;
    for (size_t i = 0; i < json_array_size(diagnosis->unchecked); i++)
        is_new &= !json_equal(json_array_get(diagnosis->unchecked, i), entry);
    if (is_new) diagnosis->is_failed |= json_array_append(diagnosis->unchecked, entry) != 0;
    json_decref(entry);
}

bool rk_finding_is_wrong(const json_t *finding)
{
    return document_is(finding, "level", "wrong");
}

bool rk_diagnosis_is_ok(const struct rk_diagnosis *diagnosis)
{
    for (size_t i = 0; i < json_array_size(diagnosis->findings); i++)
        if (rk_finding_is_wrong(json_array_get(diagnosis->findings, i))) return false;
    return !diagnosis->is_failed;
}

const char *rk_bytes_text(char out[RK_FIGURE_TEXT_SIZE], double size)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    int unit = 0;
    for (; size >= 1024 && unit < 5; unit++)
        size /= 1024;
    (void)snprintf(out, RK_FIGURE_TEXT_SIZE, "%.*f %s", unit > 0 && size < 9.95 ? 1 : 0,
                   size, units[unit]);
    return out;
}

const char *rk_span_text(char out[RK_FIGURE_TEXT_SIZE], double ms)
{
    double seconds = fabs(ms) / 1000;
    if (seconds < 120)
        (void)snprintf(out, RK_FIGURE_TEXT_SIZE, "%.0f s", seconds);
    else if (seconds < 3600)
        (void)snprintf(out, RK_FIGURE_TEXT_SIZE, "%.0f min", seconds / 60);
    else if (seconds < 72 * 3600)
        (void)snprintf(out, RK_FIGURE_TEXT_SIZE, "%.1f h", seconds / 3600);
    else
        (void)snprintf(out, RK_FIGURE_TEXT_SIZE, "%.0f days", seconds / 86400);
    return out;
}
