// Begins a new log now and then, while a thread turns each full one into a table.
// Bug: after a table, that thread removes all full logs, also one that still waits for its table.
#include "common.h"

static _Atomic long active;
static int wakeups[2];

static const char *path_of(const char *kind, long number) {
    static _Thread_local char path[32];
    sprintf(path, "%s-%ld", kind, number);
    return path;
}

static bool exists(const char *kind, long number) {
    return access(path_of(kind, number), F_OK) == 0;
}

static void create_durably(const char *kind, long number) {
    int file = open_file(kind, O_TRUNC);
    store(file, 0, number);
    sync_file(file);
    close(file);
    need(!rename(kind, path_of(kind, number)), "rename");
    sync_folder();
}

static void *flush(void *unused) {
    for (long full; read(wakeups[0], &full, sizeof full) > 0;) {
        create_durably("table", full);
        long first_kept = broken ? active : full + 1;
        for (long number = full; number < first_kept; number++) unlink(path_of("log", number));
    }
    return unused;
}

int main(int argc, char **argv) {
    start(argc, argv);
    sync();
    while (exists("log", active) || exists("table", active)) active++;
    assert(!exists("log", active + 1) && !exists("log", active + 2));
    need(!pipe(wakeups), "pipe");
    spawn(flush, 0);
    create_durably("log", active);
    for (;;) {
        sleep_ms(400);
        create_durably("log", active + 1);
        long full = active++;
        need(write(wakeups[1], &full, sizeof full) > 0, "write");
    }
}
