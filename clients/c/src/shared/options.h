/* options.h - option structs of callers, which may be smaller or larger than this
 * library's: programs are built with other versions of rukun.h. */
#ifndef RUKUN_OPTIONS_H
#define RUKUN_OPTIONS_H

#include "shared/error.h"

/* *out: the defaults, as its `_init` leaves them; gets what `opts` says, all of it unless
 * that is NULL. name: for errors.
 * RK_EINVAL: no such struct.  RK_EUNSUPPORTED: it sets what this library does not know. */
#define RK_OPTIONS_TAKE(out, opts, name, err)                                              \
    rk_options_take((out), sizeof(*(out)), offsetof(__typeof__(*(out)), later), (opts),    \
                    (name), (err))

/* released: size of the struct in version 0.1.0, which is where `later` stands. */
enum rk_status rk_options_take(void *out, size_t size, size_t released, const void *opts,
                               const char *name, rukun_error *err);
#endif
