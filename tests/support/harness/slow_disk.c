/* slow_disk.c - for LD_PRELOAD: each fdatasync takes as many milliseconds longer as the
 * file says that RUKUN_SYNC_DELAY names, and goes on when that changes. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static long delay_ms(void)
{
    const char *path = getenv("RUKUN_SYNC_DELAY");
    int file = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    char text[32] = "";
    if (file < 0) return 0;
    if (read(file, text, sizeof(text) - 1) < 0) text[0] = '\0';
    (void)close(file);
    return strtol(text, NULL, 10);
}

int fdatasync(int file)
{
    int (*sync_it)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
    static const struct timespec step = {0, 1000000};
    struct timespec start;
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &start);
    do {
        (void)clock_gettime(CLOCK_MONOTONIC, &now);
        if ((now.tv_sec - start.tv_sec) * 1000 + (now.tv_nsec - start.tv_nsec) / 1000000 >=
            delay_ms())
            break;
        (void)nanosleep(&step, NULL);
    } while (1);
    return sync_it(file);
}
