// Helpers for time, files and datagrams, and a client that remembers what was acknowledged.
// Hosts are known by their numbers: host N has the address 10.0.0.N.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#define say(format, ...) fprintf(stderr, format "\n", ##__VA_ARGS__)

enum { PORT = 7000, FOREVER = -1 };
enum { REPLY, PUT, FIRST_OWN_KIND };

typedef struct {
    long kind, from, id, value, extra;
} Message;

static bool broken;
static bool is_judge;
static int self;
static int endpoint;

// An error of the environment ends the process without failing an assertion.
static inline void need(bool succeeded, const char *what) {
    if (succeeded) return;
    perror(what);
    exit(1);
}

static inline long now_ms(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static inline void sleep_ms(long duration) {
    usleep(duration * 1000);
}

static inline void start(int argc, char **argv) {
    assert(argc == 2 && getenv("HOST_NUMBER"));
    broken = !strcmp(argv[1], "broken");
    assert(broken || !strcmp(argv[1], "correct"));
    self = atoi(getenv("HOST_NUMBER"));
    is_judge = getenv("JUDGE");
    unsigned seed;
    need(getrandom(&seed, sizeof seed, 0) == sizeof seed, "getrandom");
    srandom(seed);
    endpoint = socket(AF_INET, SOCK_DGRAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    need(!bind(endpoint, (struct sockaddr *)&address, sizeof address), "bind");
}

static inline void spawn(void *(*work)(void *), long argument) {
    pthread_t thread;
    need(!pthread_create(&thread, NULL, work, (void *)argument), "pthread_create");
    pthread_detach(thread);
}

static inline int open_file(const char *path, int flags) {
    int file = open(path, O_RDWR | O_CREAT | flags, 0644);
    need(file >= 0, path);
    return file;
}

static inline void sync_file(int file) {
    need(!fsync(file), "fsync");
}

static inline void sync_folder(void) {
    int folder = open(".", O_RDONLY);
    sync_file(folder);
    close(folder);
}

static inline void write_at(int file, const void *data, long size, long offset) {
    need(pwrite(file, data, size, offset) == size, "pwrite");
}

// What lies beyond the end of the file reads as zeros.
static inline void read_at(int file, void *data, long size, long offset) {
    memset(data, 0, size);
    need(pread(file, data, size, offset) >= 0, "pread");
}

static inline void store(int file, long index, long value) {
    write_at(file, &value, sizeof value, index * sizeof value);
}

static inline long load(int file, long index) {
    long value;
    read_at(file, &value, sizeof value, index * sizeof value);
    return value;
}

// Counts the records 1, 2, 3 and so on at the start of a file.
static inline long count_records(int file) {
    long records[1024];
    read_at(file, records, sizeof records, 0);
    long count = 0;
    while (count < 1024 && records[count] == count + 1) count++;
    return count;
}

static inline void post(int host, Message message) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    address.sin_addr.s_addr = htonl(0x0a000000 + host);
    char text[128];
    int size = sprintf(text, "kind=%ld from=%d id=%ld value=%ld extra=%ld",
                       message.kind, self, message.id, message.value, message.extra);
    sendto(endpoint, text, size, 0, (struct sockaddr *)&address, sizeof address);
}

static inline bool receive(Message *message, long deadline) {
    long left = deadline == FOREVER ? FOREVER : deadline - now_ms();
    if (deadline != FOREVER && left <= 0) return false;
    if (poll(&(struct pollfd){endpoint, POLLIN, 0}, 1, left) != 1) return false;
    char text[128] = "";
    need(recv(endpoint, text, sizeof text - 1, 0) > 0, "recv");
    return sscanf(text, "kind=%ld from=%ld id=%ld value=%ld extra=%ld",
                  &message->kind, &message->from, &message->id, &message->value, &message->extra) == 5;
}

static inline void reply(Message request, long value) {
    post(request.from, (Message){.kind = REPLY, .id = request.id, .value = value});
}

// Returns the value of the reply, or -1 if none came within 100 ms.
static inline long ask(int host, Message request) {
    post(host, request);
    long deadline = now_ms() + 100;
    for (Message answer; receive(&answer, deadline);)
        if (answer.kind == REPLY && answer.id == request.id) return answer.value;
    return -1;
}

// Like `ask`, with a new id.
static inline long call(int host, Message request) {
    request.id = random();
    return ask(host, request);
}

// Puts the records 1, 2, 3 and so on to host 1, which replies with how many it has.
static inline _Noreturn void judge_records(void) {
    for (long acknowledged = 0;; sleep_ms(10 + random() % 10)) {
        long stored = call(1, (Message){.kind = PUT, .value = acknowledged + 1});
        if (stored < 0) continue;
        if (stored < acknowledged) say("error: %ld records acknowledged, %ld stored", acknowledged, stored);
        assert(stored >= acknowledged);
        acknowledged = stored;
    }
}
