#include "rukund/commands/progress.h"

#include <stdio.h>
#include <string.h>

#include "base/secrets/stderr.h"

enum { LINES_MAX = 20, STEP_MIN = 64 << 20, STEP_UNKNOWN = 256 << 20 };

void rk_bytes_format(char out[RK_BYTES_TEXT_SIZE], uint64_t bytes)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double number = (double)bytes;
    int unit = 0;
    for (; number >= 1024 && unit < 4; unit++)
        number /= 1024;
    (void)snprintf(out, RK_BYTES_TEXT_SIZE, "%.*f %s", unit > 0 ? 1 : 0, number,
                   units[unit]);
}

static void print(void *context, const char *phase, uint64_t done, uint64_t total)
{
    struct rk_progress_printer *printer = context;
    char done_text[RK_BYTES_TEXT_SIZE], total_text[RK_BYTES_TEXT_SIZE];
    uint64_t step = total == 0 ? STEP_UNKNOWN : total / LINES_MAX;
    if (total != 0 && done > total) done = total;
    if (strcmp(phase, printer->phase) != 0 || done < printer->printed) printer->printed = 0;
    printer->phase = phase;
    if (done - printer->printed < (step > STEP_MIN ? step : STEP_MIN)) return;
    printer->printed = done;
    rk_bytes_format(done_text, done);
    rk_bytes_format(total_text, total);
    (void)fprintf(rk_stderr(), "rukund: progress: %s, %s%s%s\n", phase, done_text,
                  total != 0 ? " of " : "", total != 0 ? total_text : "");
}

void rk_progress_printer_init(struct rk_progress_printer *printer)
{
    *printer = (struct rk_progress_printer){.progress = {print, printer}, .phase = ""};
}
