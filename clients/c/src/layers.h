/* layers.h - assembles a client from its layers, and runs its I/O thread. */
#ifndef RUKUN_LAYERS_H
#define RUKUN_LAYERS_H

#include "shared/client.h"

/* layers.c */
/* A client without options or a thread. NULL: no memory. */
struct rukun_client *rk_client_new(void);

/* thread.c */
void *rk_io_main(void *client);
#endif
