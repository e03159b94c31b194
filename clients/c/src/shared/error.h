/* error.h - fills in the rukun_error of a caller, which may be NULL. */
#ifndef RUKUN_SHARED_ERROR_H
#define RUKUN_SHARED_ERROR_H

#include "api/api.h"
#include "rukun_private.h"

enum rk_status rk_error_set(rukun_error *err, enum rk_status status, const char *format,
                            ...) __attribute__((format(printf, 3, 4)));
enum rk_status rk_error_of_api(rukun_error *err, const struct rk_api_error *error);
/* Marks the error of an operation of which some part may have taken effect. */
void rk_error_set_unknown(rukun_error *err);
void rk_error_copy(rukun_error *err, const rukun_error *from);
/* Whether the status means that the cluster was unreachable or had no leader. */
bool rk_status_is_outage(enum rk_status status);
/* The message of a failure with this status, even if the caller has passed no `err`. */
const char *rk_error_text(const rukun_error *err, enum rk_status status);
#endif
