// Two processes append to one table under a record lock, and a thread in each watches the table's size.
// Bug: the watcher's close releases its process's POSIX lock, so two appends can take the same slot.
#include "service.h"

enum { WATCH_INTERVAL_MS = 250, QUOTA_BYTES = 8192 };
static int table;

static void set_lock(short type) {
    must(fcntl(table, broken ? F_SETLKW : F_OFD_SETLKW, &(struct flock){.l_type = type}), "lock");
}

static void *watch_size(void *unused) {
    for (;;) {
        sleep_ms(WATCH_INTERVAL_MS);
        int file = must(open("table", O_RDONLY), "open");
        if (lseek(file, 0, SEEK_END) > QUOTA_BYTES) fputs("the table exceeds its quota\n", stderr);
        close(file);
    }
}

static void handle(const Request *request, char *reply) {
    set_lock(F_WRLCK);
    if (is(request, "add")) {
        put(table, &request->a, sizeof(int), lseek(table, 0, SEEK_END));
        must(fdatasync(table), "sync");
    } else {
        int values[MAX_VALUES];
        reply_list(reply, values, must(pread(table, values, sizeof values, 0), "read") / sizeof(int));
    }
    set_lock(F_UNLCK);
}

int main(int argc, char **argv) {
    start(argc, argv);
    long listener = listen_at_port();
    must(fork(), "fork");
    table = open_durably("table");
    spawn(watch_size, 0);
    worker((void *)listener);
}
