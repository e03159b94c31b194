/* Loaded before libcrypto: SHA256 fails, as without memory, while the file
 * $RUKUN_FAIL_HASH exists. Its output then holds the previous digest, as a stack may. */
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

unsigned char *SHA256(const unsigned char *data, size_t size, unsigned char *out);

unsigned char *SHA256(const unsigned char *data, size_t size, unsigned char *out)
{
    static unsigned char previous[32];
    unsigned char *(*real)(const unsigned char *, size_t, unsigned char *);
    const char *path = getenv("RUKUN_FAIL_HASH");
    *(void **)&real = dlsym(RTLD_NEXT, "SHA256");
    int is_failed =
        (path != NULL && access(path, F_OK) == 0) || !real(data, size, previous);
    memcpy(out, previous, sizeof(previous));
    return is_failed ? NULL : out;
}
