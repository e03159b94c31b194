/* Findings about the cluster's calendar time and the age of its last backup. */
#include "cli/diagnosis.h"

#include <math.h>
#include <time.h>

enum {
    CALENDAR_APART_MS = 5000,
    MACHINE_APART_MS = 60000, /* the survey itself can take some seconds */
    BACKUP_AGE_MAX_MS = 36 * 3600 * 1000,
    SPAN_SIZE = 32,
};

static const char *span(char out[SPAN_SIZE], double ms)
{
    double seconds = fabs(ms) / 1000;
    if (seconds < 120)
        (void)snprintf(out, SPAN_SIZE, "%.0f s", seconds);
    else if (seconds < 3600)
        (void)snprintf(out, SPAN_SIZE, "%.0f min", seconds / 60);
    else if (seconds < 72 * 3600)
        (void)snprintf(out, SPAN_SIZE, "%.1f h", seconds / 3600);
    else
        (void)snprintf(out, SPAN_SIZE, "%.0f days", seconds / 86400);
    return out;
}

static const json_t *health_of(const struct survey *survey, size_t node)
{
    const char *name = document_text(json_array_get(survey->nodes, node), "name");
    return survey_probe(survey, name, SURVEY_HTTP)->document;
}

/* A node whose clock differs from the others has its own finding. */
static void check_clocks(struct diagnosis *diagnosis)
{
    const struct survey *survey = diagnosis->survey;
    double now_ms = (double)time(NULL) * 1000, nearest = INFINITY, calendar_ms = 0;
    char text[SPAN_SIZE];
    for (size_t i = 0; i < json_array_size(survey->nodes); i++) {
        const json_t *health = health_of(survey, i);
        if (json_object_get(health, "clock_at") == NULL) continue;
        double ahead_ms = document_number(health, "clock_at") - now_ms;
        if (fabs(ahead_ms) < fabs(nearest)) nearest = ahead_ms;
        if (fabs(document_number(health, "calendar_ms")) > fabs(calendar_ms))
            calendar_ms = document_number(health, "calendar_ms");
    }
    if (isfinite(nearest) && fabs(nearest) > MACHINE_APART_MS)
        diagnosis_add(
            diagnosis, FINDING_NOTE, NULL,
            "Synchronize the clocks with a time service. Schedules and deliver_at "
            "follow the nodes' clocks as soon as those are corrected.",
            "the nodes' clocks are %s %s the clock of this machine", span(text, nearest),
            nearest > 0 ? "ahead of" : "behind");
    if (fabs(calendar_ms) > CALENDAR_APART_MS)
        diagnosis_add(diagnosis, FINDING_NOTE, NULL,
                      "Schedules and deliver_at are off by that much. The cluster corrects "
                      "this when all nodes are upgraded and a majority's clocks agree.",
                      "the cluster's calendar time is %s %s its leader's clock",
                      span(text, calendar_ms), calendar_ms > 0 ? "ahead of" : "behind");
}

json_t *diagnosis_last_backup(const struct diagnosis *diagnosis)
{
    const struct survey *survey = diagnosis->survey;
    double saved_at = 0, now_ms = 0;
    for (size_t i = 0; i < json_array_size(survey->nodes); i++) {
        const json_t *health = health_of(survey, i);
        if (document_number(health, "last_backup_at") <= saved_at) continue;
        saved_at = document_number(health, "last_backup_at");
        now_ms = document_number(health, "clock_at");
    }
    if (saved_at == 0) return NULL;
    return json_pack("{s:I,s:I}", "at", (json_int_t)saved_at, "age_ms",
                     (json_int_t)(now_ms > saved_at ? now_ms - saved_at : 0));
}

void diagnosis_print_last_backup(const json_t *backup)
{
    char text[SPAN_SIZE];
    printf("Last backup: %s ago.\n", span(text, document_number(backup, "age_ms")));
}

void diagnosis_check_times(struct diagnosis *diagnosis)
{
    char text[SPAN_SIZE];
    json_t *backup = diagnosis_last_backup(diagnosis);
    double age_ms = document_number(backup, "age_ms");
    json_decref(backup);
    if (age_ms > BACKUP_AGE_MAX_MS)
        diagnosis_add(diagnosis, FINDING_NOTE, NULL,
                      "Run the backup job by hand and read its error. Check its token and "
                      "its free space.",
                      "the last complete backup is %s old", span(text, age_ms));
    check_clocks(diagnosis);
}
