// Appends records to a log, and acknowledges a repeated request without writing it again.
// Bug: recovery trusts a record that a killed process never synced, so a power cut can still lose it.
#include "common.h"

static int log_file;
static long count;

static void recover(void) {
    log_file = open_file("log", 0);
    count = count_records(log_file);
    long size = count * sizeof(long);
    if (lseek(log_file, 0, SEEK_END) > size) {
        say("dropping an incomplete record");
        need(!ftruncate(log_file, size), "ftruncate");
    }
    if (!broken) sync_file(log_file);
    say("recovered %ld records", count);
}

static void append(long value) {
    store(log_file, count, value);
    sync_file(log_file);
    count++;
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
