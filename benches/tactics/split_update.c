// A thread for each connection counts calls, and lets go of its lock between reading the count and writing it.
// In the version "logging", a system call lies between the two.
#include <arpa/inet.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char *version;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static long count;

static long add(long amount) {
    pthread_mutex_lock(&mutex);
    long sum = count + amount;
    if (strcmp(version, "correct") != 0) {
        pthread_mutex_unlock(&mutex);
        if (strcmp(version, "logging") == 0) access("log", F_OK);
        pthread_mutex_lock(&mutex);
    }
    count = sum;
    pthread_mutex_unlock(&mutex);
    return sum;
}

static void *answer(void *argument) {
    int connection = (int)(intptr_t)argument;
    long number;
    while (recv(connection, &number, sizeof number, MSG_WAITALL) == sizeof number) {
        number = add(number);
        send(connection, &number, sizeof number, MSG_NOSIGNAL);
    }
    close(connection);
    return NULL;
}

static int serve(struct sockaddr_in address) {
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 8)) return 1;
    for (;;) {
        pthread_t thread;
        pthread_create(&thread, NULL, answer, (void *)(intptr_t)accept(listener, NULL, NULL));
    }
}

// Performs the calls of the workload "counter". A read has no number as its value, and so adds 0.
static int call(struct sockaddr_in address) {
    int server = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(server, (struct sockaddr *)&address, sizeof address)) return 1;
    char line[256];
    while (fgets(line, sizeof line, stdin)) {
        long id = 0, number = 0;
        const char *value = strstr(line, "\"value\":");
        sscanf(strstr(line, "\"id\":"), "\"id\":%ld", &id);
        if (value) sscanf(value, "\"value\":%ld", &number);
        send(server, &number, sizeof number, 0);
        if (recv(server, &number, sizeof number, MSG_WAITALL) != sizeof number) return 1;
        printf("{\"id\":%ld,\"type\":\"ok\",\"value\":%ld}\n", id, number);
        fflush(stdout);
    }
    return 0;
}

int main(int argc, char **argv) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(7000)};
    version = argv[1];
    if (argc < 3) return serve(address);
    inet_pton(AF_INET, argv[2], &address.sin_addr);
    return call(address);
}
