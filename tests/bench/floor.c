/* floor.c - what the kernel alone takes for a replicated write.
 *
 *     bench_floor FOLDER [CALLERS [SECONDS [DEPTH [READS [LEADERS]]]]]
 *
 * Three processes pass bytes on as the nodes of a cluster do: a socket for each caller and
 * leader, one sync at a time on each disk, a frame a sync to one follower and one in 3 ms
 * to the other, and an answer once two disks have it. Each caller has DEPTH calls under
 * way, each at any of LEADERS nodes; for each write READS calls are answered at once.
 * Nothing is parsed, decided or kept. What a node takes beyond this is its own. */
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
    NODES = 3,
    CALLERS_MAX = 1024,
    EVENTS = 256,
    SECTOR = 512,
    FILE_SIZE = 32 << 20,
    BUFFER = 4 << 20,
    ZEROS = 32 << 10,
    SOCKETS_MAX = 2 * NODES * CALLERS_MAX + 64,
    SPARE_MS = 3,
};

static uint8_t buffer[BUFFER];
static int caller_count = 64, depth = 1, reads, leaders = 1;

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

static void disk_take(struct disk *disk)
{
    uint64_t count;
    if (read(disk->told, &count, sizeof(count)) < 0 && errno != EAGAIN) die("eventfd");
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

/* Before the new entries of a frame. */
struct head {
    uint64_t last;    /* of the sender's entries */
    uint64_t durable; /* of the receiver's, at the sender */
};

/* A leader's entries as one node has them; also its own. */
struct peer {
    int fd;
    uint64_t last, writing, durable;
    uint64_t match; /* of this node's entries on that one's disk */
    struct head sent;
    double sent_s;
    size_t have;
    uint8_t in[BUFFER];
};

static struct peer peers[NODES]; /* this node first */

static void frames_take(struct peer *peer)
{
    ssize_t got = recv(peer->fd, peer->in + peer->have, sizeof(peer->in) - peer->have, 0);
    if (got <= 0) _exit(0);
    size_t at = 0, end = peer->have + (size_t)got;
    struct head head;
    while (end - at >= sizeof(head)) {
        memcpy(&head, peer->in + at, sizeof(head));
        size_t size = sizeof(head) + (size_t)(head.last - peer->last) * ENTRY;
        if (size > end - at) break;
        peer->last = head.last;
        peer->match = head.durable;
        at += size;
    }
    peer->have = end - at;
    memmove(peer->in, peer->in + at, peer->have);
}

static void frame_put(struct peer *peer, bool is_needed)
{
    const struct head head = {peers[0].last, peer->durable};
    double now = now_s(CLOCK_MONOTONIC);
    bool is_due = is_needed || now >= peer->sent_s + SPARE_MS / 1e3;
    if (head.durable == peer->sent.durable && !(is_due && head.last > peer->sent.last))
        return;
    memcpy(buffer, &head, sizeof(head));
    put(peer->fd, buffer, sizeof(head) + (size_t)(head.last - peer->sent.last) * ENTRY);
    peer->sent = head;
    peer->sent_s = now;
}

/* False: there is nothing new for the disk. */
static bool batch_begin(struct disk *disk)
{
    uint64_t all = 0;
    bool has_more = false;
    for (int i = 0; i < NODES; i++) {
        has_more |= peers[i].last > peers[i].writing;
        peers[i].writing = peers[i].last;
        all += peers[i].last;
    }
    if (has_more) disk_want(disk, all);
    return has_more;
}

static uint64_t committed(void)
{
    uint64_t a = peers[0].durable, b = peers[1].match, c = peers[2].match;
    uint64_t low = a < b ? a : b, high = a < b ? b : a;
    return c < low ? low : c > high ? high : c;
}

static void serve(const int *callers, int count, struct disk *disk)
{
    static int asked[CALLERS_MAX];   /* by whom, in order */
    static size_t owed[SOCKETS_MAX]; /* answers, by socket */
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    struct epoll_event events[EVENTS];
    uint64_t calls = 0, answered = 0;
    bool is_writing = false;
    for (int i = 0; i < count; i++)
        watch(epoll, callers[i]);
    for (int i = 1; i < NODES; i++)
        watch(epoll, peers[i].fd);
    watch(epoll, disk->told);
    for (;;) {
        int ready = epoll_wait(epoll, events, EVENTS, -1);
        for (int i = 0; i < ready; i++) {
            int fd = events[i].data.fd;
            if (fd == disk->told) {
                disk_take(disk);
                is_writing = false;
                for (int k = 0; k < NODES; k++)
                    peers[k].durable = peers[k].writing;
            } else if (fd == peers[1].fd || fd == peers[2].fd) {
                frames_take(&peers[fd == peers[1].fd ? 1 : 2]);
            } else {
                for (size_t left = take(fd, REQUEST); left > 0; left--)
                    if (calls++ % (uint64_t)(reads + 1) == 0)
                        asked[peers[0].last++ % CALLERS_MAX] = fd;
                    else
                        owed[fd]++;
            }
        }
        frame_put(&peers[1], !is_writing);
        if (!is_writing) is_writing = batch_begin(disk);
        frame_put(&peers[2], false);
        for (; answered < committed(); answered++)
            owed[asked[answered % CALLERS_MAX]]++;
        for (int i = 0; i < count; i++) {
            put(callers[i], buffer, owed[callers[i]] * ANSWER);
            owed[callers[i]] = 0;
        }
    }
}

/* --- the load */

static int ours[NODES][CALLERS_MAX]; /* the callers' ends of their sockets */
static int caller_of[SOCKETS_MAX];

static double spent(const pid_t *nodes)
{
    double sum = 0;
    for (int i = 0; i < NODES; i++) {
        clockid_t clock;
        if (clock_getcpuclockid(nodes[i], &clock) == 0) sum += now_s(clock);
    }
    return sum;
}

static void ask(int caller, size_t count)
{
    size_t shares[NODES] = {0};
    for (; count > 0; count--)
        shares[random() % leaders]++;
    for (int i = 0; i < leaders; i++)
        put(ours[i][caller], buffer, shares[i] * REQUEST);
}

static void load(double seconds, const pid_t *nodes)
{
    static size_t answered[CALLERS_MAX];
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    struct epoll_event events[EVENTS];
    uint64_t calls = 0;
    double begun = 0, before = 0, start = now_s(CLOCK_MONOTONIC);
    for (int i = 0; i < caller_count; i++) {
        for (int k = 0; k < leaders; k++)
            caller_of[watch(epoll, ours[k][i])] = i;
        ask(i, (size_t)depth);
    }
    for (;;) {
        int ready = epoll_wait(epoll, events, EVENTS, -1);
        for (int i = 0; i < ready; i++)
            answered[caller_of[events[i].data.fd]] += take(events[i].data.fd, ANSWER);
        for (int i = 0; i < ready; i++) {
            int caller = caller_of[events[i].data.fd];
            ask(caller, answered[caller]);
            calls += answered[caller];
            answered[caller] = 0;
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
               caller_count, (double)calls / (now - begun),
               (spent(nodes) - before) * 1e6 / (double)calls);
        return;
    }
}

int main(int argc, char **argv)
{
    const char *folder = argc > 1 ? argv[1] : ".";
    double seconds = argc > 3 ? strtod(argv[3], NULL) : 3;
    static int theirs[NODES][CALLERS_MAX];
    int ring[NODES][2], ends[2];
    pid_t nodes[NODES];
    if (argc > 2) caller_count = (int)strtol(argv[2], NULL, 10);
    if (argc > 4) depth = (int)strtol(argv[4], NULL, 10);
    if (argc > 5) reads = (int)strtol(argv[5], NULL, 10);
    if (argc > 6) leaders = (int)strtol(argv[6], NULL, 10);
    if (caller_count < 1 || depth < 1 || reads < 0 || caller_count > CALLERS_MAX / depth ||
        leaders < 1 || leaders > NODES)
        return 2;
    for (int k = 0; k < NODES; k++) {
        pair(ring[k]);
        for (int i = 0; i < caller_count && k < leaders; i++) {
            pair(ends);
            ours[k][i] = ends[0];
            theirs[k][i] = ends[1];
        }
    }
    for (int i = 0; i < NODES; i++) {
        nodes[i] = fork();
        if (nodes[i] < 0) die("fork");
        if (nodes[i] > 0) continue;
        struct disk disk;
        disk_open(&disk, folder, i);
        peers[1].fd = ring[i][0];
        peers[2].fd = ring[(i + NODES - 1) % NODES][1];
        serve(theirs[i], i < leaders ? caller_count : 0, &disk);
    }
    load(seconds, nodes);
    for (int i = 0; i < NODES; i++) {
        (void)kill(nodes[i], SIGKILL);
        (void)waitpid(nodes[i], NULL, 0);
    }
    return 0;
}
