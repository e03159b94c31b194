/* stretch.c - the factor of stretch.h. */
#include "base/stretch.h"

#include <stdlib.h>

static uint64_t factor = 1;

#ifdef RK_STRETCH
/* Reading the variable in a client's thread would race with the application's setenv. */
__attribute__((constructor)) static void read_factor(void)
{
    const char *text = getenv("RUKUN_TEST_STRETCH");
    uint64_t value = text != NULL ? strtoull(text, NULL, 10) : 0;
    if (value != 0) factor = value;
}
#endif

uint64_t rk_stretched_ms(uint64_t ms)
{
    return ms * factor;
}
