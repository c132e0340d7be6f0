// Logs records, and flushes each full batch to a table file in a thread of its own.
// Bug: a flush that overtakes a slow one moves the start of the log's replay past both batches.
#include "common.h"

enum { BATCH = 25 };

static int wal, manifest;
static long flushed;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t advanced = PTHREAD_COND_INITIALIZER;

static void *flush(void *argument) {
    long batch = (long)argument;
    char draft[32], name[32];
    sprintf(draft, "draft-%ld", batch);
    sprintf(name, "table-%ld", batch);
    int file = open_file(draft, O_TRUNC);
    store(file, 0, batch * BATCH);
    sync_file(file);
    close(file);
    need(!rename(draft, name), "rename");
    sync_folder();

    pthread_mutex_lock(&lock);
    while (!broken && flushed < batch - 1) pthread_cond_wait(&advanced, &lock);
    if (batch > flushed) flushed = batch;
    store(manifest, 0, flushed);
    sync_file(manifest);
    pthread_cond_broadcast(&advanced);
    pthread_mutex_unlock(&lock);
    return NULL;
}

static long recover(void) {
    wal = open_file("wal", 0);
    sync_file(wal);
    manifest = open_file("manifest", 0);
    flushed = load(manifest, 0);
    for (long batch = 1; batch <= flushed; batch++) {
        char table[32];
        sprintf(table, "table-%ld", batch);
        assert(access(table, F_OK) == 0);
    }
    long count = count_records(wal);
    while (flushed < count / BATCH) flush((void *)(flushed + 1));
    return count;
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (is_judge) judge_records();
    long count = recover();
    for (Message request; receive(&request, FOREVER);) {
        if (request.value == count + 1) {
            store(wal, count++, request.value);
            sync_file(wal);
            if (count % BATCH == 0) spawn(flush, count / BATCH);
        }
        reply(request, count);
    }
}
