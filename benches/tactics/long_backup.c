// A thread copies the newest generation of a table page by page. Old generations are kept for a grace period.
// Bug: nothing pins the generation, so a backup that takes longer than that reads pages that have been reused.
#include "common.h"

enum { PAGES = 60, GENERATION_MS = 100, KEPT = 4, UNPINNED = -1 };

static long newest, pinned = UNPINNED;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static long pin(bool is_needed) {
    pthread_mutex_lock(&lock);
    long generation = newest;
    pinned = is_needed ? generation : UNPINNED;
    pthread_mutex_unlock(&lock);
    return generation;
}

static void *back_up(void *unused) {
    for (int table = open_file("table", 0);; sleep_ms(500)) {
        long generation = pin(!broken);
        for (long page = 0; page < PAGES; page++) load(table, page);
        assert(pin(false) - generation <= KEPT);
    }
    return unused;
}

int main(int argc, char **argv) {
    start(argc, argv);
    spawn(back_up, 0);
    for (;; sleep_ms(GENERATION_MS)) {
        pthread_mutex_lock(&lock);
        if (pinned == UNPINNED) newest++;
        pthread_mutex_unlock(&lock);
    }
}
