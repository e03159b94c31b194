/* document.h - members of a JSON object. They are "", 0 or false if they are missing. */
#ifndef RK_DIAGNOSIS_DOCUMENT_H
#define RK_DIAGNOSIS_DOCUMENT_H

#include <jansson.h>
#include <stdbool.h>
#include <string.h>

static inline const char *document_text(const json_t *object, const char *key)
{
    const char *value = json_string_value(json_object_get(object, key));
    return value != NULL ? value : "";
}

static inline bool document_is(const json_t *object, const char *key, const char *value)
{
    return strcmp(document_text(object, key), value) == 0;
}

static inline double document_number(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

static inline bool document_is_true(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}
#endif
