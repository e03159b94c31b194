/* view.h - how each response is shown to people. */
#ifndef RUKUN_CLI_VIEW_H
#define RUKUN_CLI_VIEW_H

#include "cli/terminal/cell.h"
#include "cli.h"

/* A line of a summary, or a column of a table. Arrays of these end with a NULL key. */
struct view_field {
    const char *key;
    const char *label;
    enum cell_kind kind;
};

/* All documents here come from cell_load. An operation without a view of its own, such as
 * "", is shown with the API's field names and units. */
void view_print(const struct cli *cli, const char *operation, json_t *response);

/* Prints a line for each field that the object has. */
void view_print_fields(const struct view_field *fields, const json_t *object);
/* Prints an array of objects. Columns that no row has are left out. */
void view_print_table(const struct view_field *fields, const json_t *objects);
/* view_generic.c */
void view_print_generic(json_t *response);
/* jobs/jobset.c: adds the derived fields that the views of job sets show. */
void view_prepare_jobsets(json_t *response);
/* The same for the jobs of queue.job or queue.peek that wait for a set, which it reads. */
void view_prepare_jobs(const struct cli *cli, json_t *response);
/* view_cluster.c */
void view_print_cluster(const json_t *cluster);
/* jobs/memory.c: the largest lines of the `memory` of quota.list. */
void view_print_memory(const json_t *lines, size_t rows_max);
/* The first line of the last failure of each message of queue.peek that has one. */
void view_print_failures(const json_t *messages);
/* The whole last failure of queue.job. */
void view_print_reason(const json_t *job);
#endif
