/* here.h - the nodes of this machine, for a client that was told of none. */
#ifndef RUKUN_HERE_H
#define RUKUN_HERE_H

/* A list of endpoints: that of a node with its defaults; where nothing listens there, those
 * of the three that `./dev up` and docker/docker-compose.yml start. Never both: they are
 * two clusters, and a client belongs to one. Asks the kernel, which answers at once. */
const char *rk_endpoints_here(void);
#endif
