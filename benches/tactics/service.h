// What the services share: files, non-blocking TCP, a protocol of lines, and the client.
// A request is "VERB A B C", and a reply "ok JSON", "fail null" or "info null".
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { PORT = 7000, BACKLOG = 64, LINE = 16384, WORD = 16, MAX_VALUES = 4096, CLIENT_TIMEOUT_MS = 400 };
#define DONE "ok null"
#define REFUSED "fail null"
#define UNKNOWN "info null"

typedef struct { char verb[WORD]; int a, b, c; } Request;
static bool broken;
static void handle(const Request *request, char *reply);

static bool is(const Request *request, const char *verb) { return !strcmp(request->verb, verb); }
static void sleep_ms(int ms) { usleep(ms * 1000); }

static long must(long result, const char *what) {
    if (result < 0) { perror(what); _exit(1); }
    return result;
}

static long now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void spawn(void *(*body)(void *), long argument) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, body, (void *)argument)) abort();
    pthread_detach(thread);
}

static void sync_folder(void) {
    int folder = must(open(".", O_RDONLY), "open folder");
    must(fsync(folder), "sync folder");
    close(folder);
}

static int open_durably(const char *path) {
    int file = must(open(path, O_RDWR | O_CREAT, 0644), path);
    must(fsync(file), path);
    sync_folder();
    return file;
}

static void put(int file, const void *data, long size, long offset) {
    must(pwrite(file, data, size, offset) == size ? 0 : -1, "write");
}

// Values are positive; a zero is an empty slot.
static void reply_list(char *reply, const int *values, int count) {
    const char *separator = "";
    reply += sprintf(reply, "ok [");
    for (int i = 0; i < count; i++)
        if (values[i]) { reply += sprintf(reply, "%s%d", separator, values[i]); separator = ","; }
    strcpy(reply, "]");
}

static void reply_register(char *reply, int value) {
    if (value) sprintf(reply, "ok %d", value); else strcpy(reply, DONE);
}

static bool await(int peer, short events, long deadline) {
    for (long left; (left = deadline - now_ms()) > 0;)
        if (poll(&(struct pollfd){peer, events}, 1, left) > 0) return true;
    return false;
}

static bool send_line(int peer, const char *text, long deadline) {
    char line[LINE];
    int size = sprintf(line, "%s\n", text);
    return await(peer, POLLOUT, deadline) && send(peer, line, size, MSG_NOSIGNAL) == size;
}

static bool read_line(int peer, char *line, long deadline) {
    for (int size = 0; await(peer, POLLIN, deadline);) {
        int got = read(peer, line + size, LINE - size);
        if (got <= 0) break;
        size += got;
        if (line[size - 1] == '\n') { line[size - 1] = 0; return true; }
    }
    return false;
}

// Makes one request on a new connection, and says whether the reply is "ok".
static bool ask(const char *host, const char *request, char *reply, int timeout_ms) {
    long deadline = now_ms() + timeout_ms;
    struct sockaddr_in address = {AF_INET, htons(PORT)};
    struct addrinfo *found;
    if (getaddrinfo(host, NULL, &(struct addrinfo){.ai_family = AF_INET}, &found)) abort();
    address.sin_addr = ((struct sockaddr_in *)found->ai_addr)->sin_addr;
    freeaddrinfo(found);
    int peer = must(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), "socket");
    connect(peer, (struct sockaddr *)&address, sizeof address);
    if (!send_line(peer, request, deadline)) strcpy(reply, REFUSED);
    else if (!read_line(peer, reply, deadline)) strcpy(reply, UNKNOWN);
    close(peer);
    return !strncmp(reply, "ok", 2);
}

static int listen_at_port(void) {
    struct sockaddr_in address = {AF_INET, htons(PORT)};
    int listener = must(socket(AF_INET, SOCK_STREAM, 0), "socket");
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    must(bind(listener, (struct sockaddr *)&address, sizeof address), "bind");
    must(listen(listener, BACKLOG), "listen");
    return listener;
}

static void *worker(void *listener) {
    for (;;) {
        char line[LINE];
        Request request = {0};
        int peer = accept4((long)listener, NULL, NULL, SOCK_NONBLOCK);
        if (peer < 0) continue;
        if (read_line(peer, line, now_ms() + CLIENT_TIMEOUT_MS)) {
            sscanf(line, "%15s %d %d %d", request.verb, &request.a, &request.b, &request.c);
            strcpy(line, DONE);
            handle(&request, line);
            send_line(peer, line, now_ms() + CLIENT_TIMEOUT_MS);
        }
        close(peer);
    }
}

static void serve(int threads) {
    long listener = listen_at_port();
    while (--threads) spawn(worker, listener);
    worker((void *)listener);
}

static const char *field(const char *json, const char *key) {
    const char *at = strstr(json, key);
    if (!at) return "";
    at += strlen(key);
    return at + strspn(at, ": \"");
}

// Performs each call at a random server, and goes on to the next if that one refuses.
static void run_client(int count, char **servers) {
    char call[LINE], request[LINE], reply[LINE], verb[WORD];
    while (fgets(call, LINE, stdin)) {
        sscanf(field(call, "\"f\""), "%15[a-z]", verb);
        sprintf(request, "%s %d %d %d", verb, atoi(field(call, strcmp(verb, "transfer") ? "\"value\"" : "\"amount\"")),
                atoi(field(call, "\"from\"")), atoi(field(call, "\"to\"")));
        unsigned short first;
        must(getrandom(&first, sizeof first, 0), "getrandom");
        for (int i = 0; i < count; i++) {
            ask(servers[(first + i) % count], request, reply, CLIENT_TIMEOUT_MS);
            if (strcmp(reply, REFUSED)) break;
        }
        char *value = strchr(reply, ' ');
        *value++ = 0;
        printf("{\"id\":%d,\"type\":\"%s\",\"value\":%s}\n", atoi(field(call, "\"id\"")), reply, value);
        fflush(stdout);
    }
    exit(0);
}

// The arguments are "client SERVER..", "broken .." or "correct ..".
static void start(int argc, char **argv) {
    if (!strcmp(argv[1], "client")) run_client(argc - 2, argv + 2);
    broken = !strcmp(argv[1], "broken");
}
