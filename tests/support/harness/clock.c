/* Preloaded into a node or Redis: its wall clock is ahead by the seconds in
 * RUKUN_CLOCK_FILE. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>

int clock_gettime(clockid_t id, struct timespec *now)
{
    static int (*original)(clockid_t, struct timespec *);
    static const volatile int64_t *ahead;
    if (original == NULL) {
        const char *path = getenv("RUKUN_CLOCK_FILE");
        ahead = mmap(NULL, sizeof(*ahead), PROT_READ, MAP_SHARED,
                     path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1, 0);
        if (ahead == MAP_FAILED) abort();
        original = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    }
    int status = original(id, now);
    if (id == CLOCK_REALTIME) now->tv_sec += *ahead;
    return status;
}

int gettimeofday(struct timeval *out, void *zone)
{
    struct timespec now;
    (void)zone;
    int status = clock_gettime(CLOCK_REALTIME, &now);
    *out = (struct timeval){.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return status;
}
