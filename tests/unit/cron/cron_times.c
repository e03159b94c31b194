/* cron_times ZONE_FILE: for each input line "AFTER COUNT EXPRESSION", prints the next COUNT
 * firing times in seconds since 1970, or "error" and the reason. */
#include "cron/cron.h"

#include <stdio.h>
#include <stdlib.h>

int main(int count, char **arguments)
{
    static uint8_t bytes[RK_ZONE_FILE_MAX];
    char line[1024], error[RK_CRON_ERROR_SIZE], *rest;
    struct rk_zone *zone;
    struct rk_cron cron;
    FILE *file = count == 2 ? fopen(arguments[1], "rb") : NULL;
    if (file == NULL) return 2;
    size_t size = fread(bytes, 1, sizeof(bytes), file);
    if (fclose(file) != 0 || rk_zone_new(&zone, rk_slice_of(bytes, size)) != RK_OK)
        return 1;
    while (fgets(line, sizeof(line), stdin) != NULL) {
        uint64_t time = strtoull(line, &rest, 10) * 1000;
        unsigned long left = strtoul(rest, &rest, 10);
        if (rk_cron_parse(&cron, rk_slice_of_string(rest), error) != RK_OK) {
            printf("error %s\n", error);
            continue;
        }
        while (left-- > 0 && (time = rk_cron_next(&cron, zone, time)) != 0)
            printf("%llu ", (unsigned long long)time / 1000);
        printf("\n");
    }
    rk_zone_free(zone);
    return 0;
}
