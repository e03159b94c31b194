// exceptions.cc - a C++ exception passes through librukun, and leaves nothing held.
#include "check.h"

#include <pthread.h>
#include <stdexcept>

template <class Call> static void expect_exception(Call call)
{
    try {
        (void)!call();
    } catch (const std::runtime_error &) {
        return;
    }
    CHECK(false);
}

struct Held {
    rukun_lock *lock = nullptr;
    ~Held()
    {
        CHECK(rukun_lock_release(lock, nullptr) == RUKUN_OK);
        rukun_lock_free(lock);
    }
};

static void *release_when_cancelled(void *client)
{
    {
        Held held;
        CHECK(rukun_lock_acquire(&held.lock, static_cast<rukun_client *>(client), "scoped",
                                 nullptr, nullptr) == RUKUN_OK);
        CHECK(pthread_cancel(pthread_self()) == 0);
    }
    pthread_testcancel();
    return nullptr;
}

int main(int, char **argv)
{
    rukun_client *client = open_client(argv[1]);
    publish_job(client, "thrown", "1");
    expect_exception([&] {
        auto handler = [](rukun_work *, void *, rukun_error *) -> rukun_status {
            throw std::runtime_error("busy");
        };
        return rukun_queue_run(client, "thrown", handler, nullptr, nullptr, nullptr);
    });
    take_job(client, "thrown", 1, "threw an exception");
    CHECK(rukun_retry_use(RUKUN_RETRY_UNTIL_DEADLINE) == RUKUN_RETRY_UNTIL_DEADLINE);
    int state = -1;
    CHECK(pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, &state) == 0);
    CHECK(state == PTHREAD_CANCEL_ENABLE);

    expect_exception([&] {
        auto filler = [](rukun_filling *, void *, rukun_error *) -> rukun_status {
            throw std::runtime_error("busy");
        };
        rukun_value *value = nullptr;
        rukun_fill_opts opts;
        rukun_fill_opts_init(&opts);
        opts.wait_ms = 60000;
        return rukun_cache_fill(&value, client, nullptr, "thrown", filler, nullptr, &opts,
                                nullptr);
    });
    await_fill_token(client, "thrown");

    pthread_t thread;
    void *result = nullptr;
    CHECK(pthread_create(&thread, nullptr, release_when_cancelled, client) == 0);
    CHECK(pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);
    rukun_client_free(client);
}
