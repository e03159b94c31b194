/* background.i - the functions of background.h that background.py calls. */
%{
#include <errno.h>
%}

%nothread background_expect;
%nothread background_begin;
%nothread background_is_native;

%inline %{
static uint64_t background_expect(void)
{
    return background_count_expected();
}

static void background_begin(uint64_t starter)
{
    background_count_begun(starter);
}

static int background_is_native(void)
{
    return background_own != BACKGROUND_NONE;
}

static void background_await_starts(void)
{
    (void)background_await(&background_starting_count, 0);
}

static void background_sleep(uint64_t ms)
{
    struct timespec left = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {}
}
%}
