// A thread archives the records of a ring in memory.
// Bug: the writer does not wait for that thread, and laps it once it has fallen far behind.
#include "common.h"

enum { SLOTS = 12 };

static _Atomic long ring[SLOTS], archived;
static int wakeups[2];

static void *archive(void *unused) {
    for (char byte; read(wakeups[0], &byte, 1) == 1; archived++) {
        assert(ring[archived % SLOTS] == archived);
        int file = open_file("archive", 0);
        store(file, archived, archived);
        close(file);
    }
    return unused;
}

int main(int argc, char **argv) {
    start(argc, argv);
    need(!pipe(wakeups), "pipe");
    spawn(archive, 0);
    for (long next = 0;; sleep_ms(20)) {
        if (!broken && next - archived == SLOTS) continue;
        ring[next % SLOTS] = next;
        next++;
        need(write(wakeups[1], "", 1) == 1, "write");
    }
}
