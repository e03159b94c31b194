/* jobs.h - the queue commands that are implemented in this directory. */
#ifndef RUKUN_CLI_JOBS_JOBS_H
#define RUKUN_CLI_JOBS_JOBS_H

#include "cli/cli.h"

/* The options of `queue configure`. */
#define CLI_TOPIC_SETTINGS                                                                 \
    (CLI_BIT(VISIBILITY) | CLI_BIT(DELIVERIES_MAX) | CLI_BIT(RETRY) | CLI_BIT(RETRY_MAX) | \
     CLI_BIT(DEDUP) | CLI_BIT(TTL) | CLI_BIT(MESSAGES_MAX) | CLI_BIT(BYTES_MAX) |          \
     CLI_BIT(KEEP) | CLI_BIT(DEAD_TOPIC) | CLI_BIT(IN_FLIGHT_MAX) | CLI_BIT(RATE_MAX) |    \
     CLI_BIT(TENANT_IN_FLIGHT_MAX) | CLI_BIT(TENANT_RATE_MAX))

int cli_queue_configure(struct cli *cli);
int cli_queue_subscribe(struct cli *cli);
int cli_queue_ack_publish(struct cli *cli);
int cli_queue_peek(struct cli *cli);
#endif
