/* view_failures.c - the failure reasons of messages. */
#include "view.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/terminal/screen.h"

/* A reason comes from a worker and can contain anything, so it is always escaped. */
static void print_line(const char *text, size_t size)
{
    char *line = strndup(text, size);
    char *shown = line != NULL ? screen_visible(line) : NULL;
    printf("%s\n", shown != NULL ? shown : "?");
    free(shown);
    free(line);
}

void view_print_failures(const json_t *messages)
{
    bool is_first = true;
    for (size_t i = 0; i < json_array_size(messages); i++) {
        const json_t *message = json_array_get(messages, i);
        const char *id = json_string_value(json_object_get(message, "message_id"));
        const char *reason = json_string_value(
            json_object_get(json_object_get(message, "headers"), "rukun-reason"));
        if (id == NULL || reason == NULL) continue;
        if (is_first) printf("\nLast failures (rukun queue job ID shows more):\n");
        is_first = false;
        printf("%s  ", id);
        print_line(reason, strcspn(reason, "\n"));
    }
}

void view_print_reason(const json_t *job)
{
    const char *reason = json_string_value(json_object_get(job, "reason"));
    if (reason == NULL || reason[0] == '\0') return;
    printf("\nLast failure:\n");
    while (*reason != '\0') {
        size_t size = strcspn(reason, "\n");
        printf("  ");
        print_line(reason, size);
        reason += size + (reason[size] == '\n');
    }
}
