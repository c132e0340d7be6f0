// A server that syncs one write but not the next, and whose second thread crashes after two seconds.
#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <unistd.h>

int seconds;

static void *tick(void *nowhere) {
    for (; seconds < 2; seconds++) sleep(1);
    *(volatile int *)nowhere = 1;
    return 0;
}

int main(void) {
    int log = open("log", O_WRONLY | O_CREAT, 0644), server = socket(AF_INET, SOCK_STREAM, 0);
    write(log, "synced\n", 7);
    fsync(log);
    write(log, "\033pending\n", 9);
    unlink("missing");
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(80)};
    bind(server, (struct sockaddr *)&address, sizeof address);
    listen(server, 1);
    pthread_t thread;
    pthread_create(&thread, 0, tick, 0);
    return accept(server, 0, 0);
}
