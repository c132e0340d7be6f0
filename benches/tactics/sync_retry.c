// Commits records to a circular log, which a checkpoint copies to a new page of a table.
// Bug: a checkpoint retries a failed fsync, although the kernel has already marked the page clean.
#include "common.h"

enum { BATCH = 64, PAGE = 4096 };

static int wal, table;
static long batch[BATCH];
static long count;

static void commit(void) {
    while (pwrite(wal, batch, sizeof batch, 0) != sizeof batch || fsync(wal)) {
        perror("commit");
        sleep_ms(20);
    }
}

static void checkpoint(void) {
    long offset = (count / BATCH - 1) * PAGE;
    write_at(table, batch, sizeof batch, offset);
    while (fsync(table)) {
        perror("checkpoint");
        sleep_ms(20);
        if (!broken) write_at(table, batch, sizeof batch, offset);
    }
}

static void recover(void) {
    wal = open_file("wal", 0);
    table = open_file("table", 0);
    while (load(table, count / BATCH * PAGE / sizeof(long)) == count + 1) count += BATCH;
    read_at(wal, batch, sizeof batch, 0);
    while (batch[count % BATCH] == count + 1) count++;
    commit();
    say("recovered %ld records", count);
}

static void append(long value) {
    if (count > 0 && count % BATCH == 0) checkpoint();
    batch[count++ % BATCH] = value;
    commit();
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (is_judge) judge_records();
    recover();
    for (Message request; receive(&request, FOREVER);) {
        if (request.value == count + 1) append(request.value);
        reply(request, count);
    }
}
