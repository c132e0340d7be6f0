// A durable register with a cache of its rendered reply, which each write invalidates.
// Bug: a reader fills the cache without checking that no write came while it rendered, so an old value stays cached.
#include "service.h"

enum { THREADS = 4 };
typedef struct { int value, generation; } Row;
static pthread_mutex_t memory = PTHREAD_MUTEX_INITIALIZER, writer = PTHREAD_MUTEX_INITIALIZER;
static Row row;
static char cached[WORD];
static int file;

bool cache_lookup(char *reply, Row *current) {
    pthread_mutex_lock(&memory);
    strcpy(reply, cached);
    *current = row;
    pthread_mutex_unlock(&memory);
    return *reply;
}

void cache_fill(const char *reply, int generation) {
    pthread_mutex_lock(&memory);
    if (broken || generation == row.generation) strcpy(cached, reply);
    pthread_mutex_unlock(&memory);
}

void publish(int value) {
    pthread_mutex_lock(&memory);
    row = (Row){value, row.generation + 1};
    *cached = 0;
    pthread_mutex_unlock(&memory);
}

static void handle(const Request *request, char *reply) {
    Row seen;
    if (is(request, "write")) {
        pthread_mutex_lock(&writer);
        put(file, &request->a, sizeof(int), 0);
        must(fdatasync(file), "sync");
        publish(request->a);
        pthread_mutex_unlock(&writer);
    } else if (!cache_lookup(reply, &seen)) {
        reply_register(reply, seen.value);
        cache_fill(reply, seen.generation);
    }
}

int main(int argc, char **argv) {
    start(argc, argv);
    file = open_durably("register");
    must(read(file, &row.value, sizeof(int)), "read");
    serve(THREADS);
}
