/* usage.h - the figures that rukun doctor prints above its findings. */
#ifndef RUKUN_CLI_USAGE_H
#define RUKUN_CLI_USAGE_H

#include "cli/cli.h"
#include "cli/node/survey.h"

/* {backlog, memory, last_backup}. A member is missing if it is unknown, and `backlog` also
 * if no message is on disk. The client need not be open. */
json_t *usage_collect(const struct survey *survey, const struct cli *cli);
void usage_print(const json_t *usage);
#endif
