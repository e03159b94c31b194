#include "shared/error.h"

#include "base/text/token.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *rukun_status_name(rukun_status status)
{
    return rk_status_info((enum rk_status)status)->wire;
}

const char *rukun_version(void)
{
    return RUKUN_VERSION_STRING;
}

enum rk_status rk_error_set(rukun_error *err, enum rk_status status, const char *format,
                            ...)
{
    if (err == NULL) return status;
    rukun_error_init(err);
    err->code = (rukun_status)status;
    err->retryable = rk_status_info(status)->is_retryable;
    err->outcome = status == RK_EUNKNOWN ? RUKUN_OUTCOME_UNKNOWN : RUKUN_NOT_DONE;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(err->message, sizeof(err->message), format, args);
    va_end(args);
    (void)rk_token_mask(err->message, strlen(err->message));
    return status;
}

enum rk_status rk_error_of_api(rukun_error *err, const struct rk_api_error *error)
{
    (void)rk_error_set(err, error->status, "%s", error->text);
    if (err != NULL) (void)snprintf(err->field, sizeof(err->field), "%s", error->field);
    return error->status;
}

void rk_error_set_unknown(rukun_error *err)
{
    if (err != NULL) err->outcome = RUKUN_OUTCOME_UNKNOWN;
}

void rk_error_copy(rukun_error *err, const rukun_error *from)
{
    if (err != NULL) *err = *from;
}

bool rk_status_is_outage(enum rk_status status)
{
    return status == RK_EUNAVAILABLE || status == RK_ECONNECT || status == RK_EUNKNOWN ||
           status == RK_ENOTLEADER || status == RK_EDROPPED;
}

const char *rk_error_text(const rukun_error *err, enum rk_status status)
{
    return err != NULL ? err->message : rk_status_info(status)->title;
}
