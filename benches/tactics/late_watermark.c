// A set on three nodes: adds and reads each use two. A background thread syncs each node's log for groups of adds.
// Bug: that thread takes the log's length after its sync, so an append during the sync counts as durable.
#include "service.h"

enum { NODES = 3, THREADS = 6, PEER_TIMEOUT_MS = 150 };
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static int values[MAX_VALUES], written, durable, file, self;
static char **nodes;

static void *sync_log(void *unused) {
    pthread_mutex_lock(&lock);
    for (;;) {
        while (durable == written) pthread_cond_wait(&changed, &lock);
        int covered = written;
        pthread_mutex_unlock(&lock);
        must(fdatasync(file), "sync");
        pthread_mutex_lock(&lock);
        durable = broken ? written : covered;
        pthread_cond_broadcast(&changed);
    }
}

static void append(int value) {
    pthread_mutex_lock(&lock);
    int slot = written++;
    values[slot] = value;
    put(file, &value, sizeof value, slot * sizeof value);
    pthread_cond_broadcast(&changed);
    while (durable <= slot) pthread_cond_wait(&changed, &lock);
    pthread_mutex_unlock(&lock);
}

static bool ask_another(const char *request, char *reply) {
    for (int step = 1; step < NODES; step++)
        if (ask(nodes[(self + step) % NODES], request, reply, PEER_TIMEOUT_MS)) return true;
    strcpy(reply, UNKNOWN);
    return false;
}

// Adds this node's values to those that the reply already lists.
static void merge_into(char *reply) {
    int merged[MAX_VALUES];
    pthread_mutex_lock(&lock);
    int count = durable;
    memcpy(merged, values, count * sizeof(int));
    pthread_mutex_unlock(&lock);
    for (char *at = reply; (at = strpbrk(at, "123456789"));) {
        int value = strtol(at, &at, 10), i = 0;
        while (i < count && merged[i] != value) i++;
        if (i == count) merged[count++] = value;
    }
    reply_list(reply, merged, count);
}

static void handle(const Request *request, char *reply) {
    if (is(request, "copy")) {
        append(request->a);
    } else if (is(request, "add")) {
        char copy[2 * WORD];
        sprintf(copy, "copy %d", request->a);
        append(request->a);
        ask_another(copy, reply);
    } else if (is(request, "list") || ask_another("list", reply)) {
        merge_into(reply);
    }
}

int main(int argc, char **argv) {
    start(argc, argv);
    self = atoi(argv[2]) - 1;
    nodes = argv + 3;
    file = open_durably("log");
    written = durable = must(read(file, values, sizeof values), "read") / sizeof(int);
    spawn(sync_log, 0);
    serve(THREADS);
}
