/* markdown.h - layout of the generated reference pages. Private to core/api. */
#ifndef RK_API_MARKDOWN_H
#define RK_API_MARKDOWN_H

#include "base/bytes.h"

#include <jansson.h>

/* Appends the text, wrapped at 100 columns, and an empty line. */
void rk_markdown_paragraph(struct rk_buf *out, struct rk_slice text);
/* Appends JSON on one line if it fits, and otherwise indented. */
void rk_markdown_json(struct rk_buf *out, const json_t *json);
#endif
