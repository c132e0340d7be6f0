// Commits records to a circular log, and writes a snapshot through stdio before the log wraps.
// Bug: the result of fflush is ignored, so on a full disk an empty snapshot replaces the good one.
#include "common.h"

enum { BATCH = 64 };

static int wal;
static long batch[BATCH];
static long count;

static void commit(void) {
    write_at(wal, batch, sizeof batch, 0);
    sync_file(wal);
}

static bool write_snapshot(void) {
    FILE *file = fopen("snapshot.new", "w");
    if (!file) return false;
    bool good = true;
    for (long record = 1; record <= count; record++)
        good &= fwrite(&record, sizeof record, 1, file) == 1;
    bool flushed = !fflush(file);
    if (!broken) good &= flushed;
    good &= !fsync(fileno(file));
    good &= !fclose(file);
    if (!good || rename("snapshot.new", "snapshot")) return false;
    sync_folder();
    return true;
}

static void recover(void) {
    int snapshot = open_file("snapshot", 0);
    count = count_records(snapshot);
    close(snapshot);
    wal = open_file("wal", 0);
    read_at(wal, batch, sizeof batch, 0);
    while (batch[count % BATCH] == count + 1) count++;
    commit();
    say("recovered %ld records", count);
}

static void append(long value) {
    bool wraps = count > 0 && count % BATCH == 0;
    if (wraps && !write_snapshot()) return;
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
