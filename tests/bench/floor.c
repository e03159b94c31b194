/* floor.c - what the kernel alone takes for a replicated write.
 *
 *     bench_floor FOLDER [CALLERS [SECONDS [DEPTH [READS]]]]
 *
 * Three processes pass bytes on as the nodes of a cluster do: a socket for each caller, a
 * frame a turn to one follower and one in 3 ms to the other, one sync at a time on each
 * disk, and an answer once two disks have it. Each caller has DEPTH calls under way; for
 * each write READS calls are answered at once. Nothing is parsed, decided or kept. What a
 * node takes beyond this is its own. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    REQUEST = 160, /* bytes of a lock.acquire as the library sends it */
    ANSWER = 110,
    ENTRY = 190, /* and in the log */
    HEAD = 16,
    FOLLOWERS = 2,
    CALLERS_MAX = 1024,
    EVENTS = 256,
    SECTOR = 512,
    FILE_SIZE = 32 << 20,
    BUFFER = 4 << 20,
    ZEROS = 32 << 10,
    SOCKETS_MAX = 2 * CALLERS_MAX + 64,
    SPARE_MS = 3,
};

static uint8_t buffer[BUFFER];
static int depth = 1, reads;

static double now_s(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void die(const char *what)
{
    fprintf(stderr, "floor: %s: %s\n", what, strerror(errno));
    _exit(1);
}

/* --- a disk, with its thread */

struct disk {
    pthread_mutex_t lock;
    pthread_cond_t wake;
    uint64_t wanted, done; /* entries */
    int file, told;
};

static void *disk_run(void *context)
{
    static uint8_t batch[BUFFER];
    struct disk *disk = context;
    const uint64_t one = 1;
    off_t at = 0;
    pthread_mutex_lock(&disk->lock);
    for (;;) {
        while (disk->wanted == disk->done)
            pthread_cond_wait(&disk->wake, &disk->lock);
        uint64_t until = disk->wanted;
        size_t size = (size_t)(until - disk->done) * ENTRY;
        pthread_mutex_unlock(&disk->lock);
        size = (size + SECTOR - 1) / SECTOR * SECTOR;
        if (at + (off_t)size > FILE_SIZE) at = 0;
        if (pwrite(disk->file, batch, size, at) != (ssize_t)size ||
            fdatasync(disk->file) != 0)
            die("disk");
        at += (off_t)size;
        pthread_mutex_lock(&disk->lock);
        disk->done = until;
        if (write(disk->told, &one, sizeof(one)) != sizeof(one)) die("eventfd");
    }
    return NULL;
}

static void disk_open(struct disk *disk, const char *folder, int number)
{
    pthread_t thread;
    char path[1024];
    memset(disk, 0, sizeof(*disk));
    pthread_mutex_init(&disk->lock, NULL);
    pthread_cond_init(&disk->wake, NULL);
    (void)snprintf(path, sizeof(path), "%s/floor.%d.tmp", folder, number);
    disk->file = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (disk->file < 0) die(path);
    (void)unlink(path);
    for (off_t at = 0; at < FILE_SIZE; at += ZEROS)
        if (pwrite(disk->file, buffer, ZEROS, at) != ZEROS) die(path);
    if (fdatasync(disk->file) != 0) die(path);
    disk->told = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (disk->told < 0 || pthread_create(&thread, NULL, disk_run, disk) != 0) die("thread");
}

static void disk_want(struct disk *disk, uint64_t until)
{
    pthread_mutex_lock(&disk->lock);
    disk->wanted = until;
    pthread_mutex_unlock(&disk->lock);
    pthread_cond_signal(&disk->wake);
}

static uint64_t disk_take(struct disk *disk)
{
    uint64_t count;
    if (read(disk->told, &count, sizeof(count)) < 0 && errno != EAGAIN) die("eventfd");
    pthread_mutex_lock(&disk->lock);
    uint64_t done = disk->done;
    pthread_mutex_unlock(&disk->lock);
    return done;
}

/* --- sockets */

static void put(int fd, const void *from, size_t size)
{
    const uint8_t *at = from;
    while (size > 0) {
        ssize_t sent = send(fd, at, size, MSG_NOSIGNAL);
        if (sent <= 0) _exit(0); /* the other end is gone: it is over */
        at += sent;
        size -= (size_t)sent;
    }
}

/* Reads; how many messages of that size became whole. */
static size_t take(int fd, size_t size)
{
    static size_t begun[SOCKETS_MAX];
    ssize_t got = recv(fd, buffer, 65536, 0);
    if (got <= 0) _exit(0);
    size_t all = begun[fd] + (size_t)got;
    begun[fd] = all % size;
    return all / size;
}

static int watch(int epoll, int fd)
{
    struct epoll_event event = {.events = EPOLLIN, .data.fd = fd};
    int one = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    if (epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) != 0) die("epoll");
    return fd;
}

static void pair(int out[2])
{
    struct sockaddr_in address = {.sin_family = AF_INET};
    socklen_t size = sizeof(address);
    int door = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (door < 0 || bind(door, (struct sockaddr *)&address, size) != 0 ||
        listen(door, 1) != 0 || getsockname(door, (struct sockaddr *)&address, &size) != 0)
        die("listen");
    out[0] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (out[0] < 0 || connect(out[0], (struct sockaddr *)&address, size) != 0)
        die("connect");
    out[1] = accept(door, NULL, NULL);
    if (out[1] < 0) die("accept");
    (void)close(door);
}

/* --- nodes */

static void follow(int leader, struct disk *disk)
{
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    struct epoll_event events[4];
    uint64_t last = 0, told = 0;
    size_t skip = 0; /* of the frame under way */
    watch(epoll, leader);
    watch(epoll, disk->told);
    for (;;) {
        int count = epoll_wait(epoll, events, 4, -1);
        for (int i = 0; i < count; i++) {
            if (events[i].data.fd != leader) {
                uint64_t done = disk_take(disk);
                if (done > told) put(leader, &done, sizeof(done));
                told = done;
                continue;
            }
            static uint8_t in[BUFFER];
            static size_t have;
            ssize_t size = read(leader, in + have, sizeof(in) - have);
            if (size <= 0) _exit(0);
            size_t end = have + (size_t)size, at = 0;
            while (at < end) {
                size_t step = skip < end - at ? skip : end - at;
                at += step;
                skip -= step;
                if (skip > 0 || end - at < HEAD) break;
                memcpy(&last, in + at, sizeof(last));
                memcpy(&skip, in + at + sizeof(last), sizeof(skip));
                at += HEAD;
            }
            have = end - at;
            memmove(in, in + at, have);
            if (skip == 0) disk_want(disk, last);
        }
    }
}

static uint64_t second_highest(uint64_t a, uint64_t b, uint64_t c)
{
    uint64_t low = a < b ? a : b, high = a < b ? b : a;
    return c < low ? low : c > high ? high : c;
}

static void pass_on(int follower, uint64_t *sent, uint64_t last)
{
    size_t size = (size_t)(last - *sent) * ENTRY;
    memcpy(buffer, &last, sizeof(last));
    memcpy(buffer + sizeof(last), &size, sizeof(size));
    put(follower, buffer, HEAD + size);
    *sent = last;
}

static void lead(const int *callers, int caller_count, const int *followers,
                 struct disk *disk)
{
    static int asked[CALLERS_MAX];   /* by whom, in order */
    static size_t owed[SOCKETS_MAX]; /* answers, by socket */
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    struct epoll_event events[EVENTS];
    uint64_t calls = 0, last = 0, answered = 0, own = 0;
    uint64_t sent[FOLLOWERS] = {0}, theirs[FOLLOWERS] = {0};
    double spare_s = 0;
    for (int i = 0; i < caller_count; i++)
        watch(epoll, callers[i]);
    for (int i = 0; i < FOLLOWERS; i++)
        watch(epoll, followers[i]);
    watch(epoll, disk->told);
    for (;;) {
        int count = epoll_wait(epoll, events, EVENTS, -1);
        for (int i = 0; i < count; i++) {
            int fd = events[i].data.fd;
            if (fd == disk->told) {
                own = disk_take(disk);
            } else if (fd == followers[0] || fd == followers[1]) {
                memcpy(&theirs[fd == followers[1]], buffer + (take(fd, 8) - 1) * 8, 8);
            } else {
                for (size_t left = take(fd, REQUEST); left > 0; left--)
                    if (calls++ % (uint64_t)(reads + 1) == 0)
                        asked[last++ % CALLERS_MAX] = fd;
                    else
                        owed[fd]++;
            }
        }
        if (last > sent[0]) {
            pass_on(followers[0], &sent[0], last);
            disk_want(disk, last);
        }
        if (last > sent[1] && now_s(CLOCK_MONOTONIC) >= spare_s) {
            pass_on(followers[1], &sent[1], last);
            spare_s = now_s(CLOCK_MONOTONIC) + SPARE_MS / 1e3;
        }
        for (; answered < second_highest(own, theirs[0], theirs[1]); answered++)
            owed[asked[answered % CALLERS_MAX]]++;
        for (int i = 0; i < caller_count; i++) {
            put(callers[i], buffer, owed[callers[i]] * ANSWER);
            owed[callers[i]] = 0;
        }
    }
}

/* --- the load */

static double spent(const pid_t *nodes)
{
    double sum = 0;
    for (int i = 0; i <= FOLLOWERS; i++) {
        clockid_t clock;
        if (clock_getcpuclockid(nodes[i], &clock) == 0) sum += now_s(clock);
    }
    return sum;
}

static void load(const int *callers, int count, double seconds, const pid_t *nodes)
{
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    struct epoll_event events[EVENTS];
    uint64_t calls = 0;
    double begun = 0, before = 0, start = now_s(CLOCK_MONOTONIC);
    for (int i = 0; i < count; i++)
        put(watch(epoll, callers[i]), buffer, (size_t)depth * REQUEST);
    for (;;) {
        int ready = epoll_wait(epoll, events, EVENTS, -1);
        for (int i = 0; i < ready; i++) {
            size_t answers = take(events[i].data.fd, ANSWER);
            calls += answers;
            put(events[i].data.fd, buffer, answers * REQUEST);
        }
        double now = now_s(CLOCK_MONOTONIC);
        if (begun == 0 && now - start > 0.5) { /* warm */
            begun = now;
            before = spent(nodes);
            calls = 0;
        }
        if (begun == 0 || now - begun < seconds) continue;
        printf("{\"work\":\"replicated write, kernel "
               "alone\",\"workers\":%d,\"per_second\":%.0f,"
               "\"cpu_us\":%.1f}\n",
               count, (double)calls / (now - begun),
               (spent(nodes) - before) * 1e6 / (double)calls);
        return;
    }
}

int main(int argc, char **argv)
{
    const char *folder = argc > 1 ? argv[1] : ".";
    int count = argc > 2 ? (int)strtol(argv[2], NULL, 10) : 64;
    double seconds = argc > 3 ? strtod(argv[3], NULL) : 3;
    static int ours[CALLERS_MAX], theirs[CALLERS_MAX];
    int leaders[FOLLOWERS], followers[FOLLOWERS], ends[2];
    pid_t nodes[FOLLOWERS + 1];
    if (argc > 4) depth = (int)strtol(argv[4], NULL, 10);
    if (argc > 5) reads = (int)strtol(argv[5], NULL, 10);
    if (count < 1 || depth < 1 || reads < 0 || count > CALLERS_MAX / depth) return 2;
    for (int i = 0; i < count; i++) {
        pair(ends);
        ours[i] = ends[0];
        theirs[i] = ends[1];
    }
    for (int i = 0; i < FOLLOWERS; i++) {
        pair(ends);
        leaders[i] = ends[0];
        followers[i] = ends[1];
    }
    for (int i = 0; i <= FOLLOWERS; i++) {
        nodes[i] = fork();
        if (nodes[i] < 0) die("fork");
        if (nodes[i] > 0) continue;
        struct disk disk;
        disk_open(&disk, folder, i);
        if (i == FOLLOWERS)
            lead(theirs, count, leaders, &disk);
        else
            follow(followers[i], &disk);
    }
    load(ours, count, seconds, nodes);
    for (int i = 0; i <= FOLLOWERS; i++) {
        (void)kill(nodes[i], SIGKILL);
        (void)waitpid(nodes[i], NULL, 0);
    }
    return 0;
}
