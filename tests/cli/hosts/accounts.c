// A bank with a lock for each account, and a thread for each request. The test defines VERSION:
// BROKEN locks the source first, LOGGING is the same with one more log line, and CORRECT locks in order.
#include <arpa/inet.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>

#define ACCOUNTS 2

enum { BROKEN, LOGGING, CORRECT };

static pthread_mutex_t locks[ACCOUNTS] = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_MUTEX_INITIALIZER};
static int balances[ACCOUNTS] = {50, 50};

static void *serve(void *socket) {
    FILE *connection = fdopen((long)socket, "r");
    int from = 0, amount = 0;
    if (fscanf(connection, "%d %d", &from, &amount) == 2) {
        int first = VERSION == CORRECT ? 0 : from;
        if (VERSION == LOGGING) fputs("a request\n", stderr);
        pthread_mutex_lock(&locks[first]);
        fprintf(stderr, "has locked %d\n", first);
        pthread_mutex_lock(&locks[1 - first]);
        int is_covered = balances[from] >= amount;
        balances[from] -= is_covered * amount;
        balances[1 - from] += is_covered * amount;
        dprintf((long)socket, "[%d, %d, %d]\n", is_covered, balances[0], balances[1]);
        pthread_mutex_unlock(&locks[0]);
        pthread_mutex_unlock(&locks[1]);
    }
    fclose(connection);
    return NULL;
}

int main(void) {
    signal(SIGPIPE, SIG_IGN);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(7000)};
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 64)) return 1;
    for (;;) {
        pthread_t thread;
        long connection = accept(listener, NULL, NULL);
        if (connection >= 0 && pthread_create(&thread, NULL, serve, (void *)connection) == 0) pthread_detach(thread);
    }
}
