// Counts requests in one page, and now and then moves money between two others under a rollback journal.
// Bug: recovery discards the journal before the restored pages are durable.
#include "common.h"

enum { COUNT = 0, DEBIT = 512, CREDIT = 1024, TRANSFER_EVERY = 40 };

typedef struct {
    long valid, debit, credit;
} Undo;

static int data, journal;

static void discard_journal(void) {
    need(!ftruncate(journal, 0), "ftruncate");
    sync_file(journal);
}

static void transfer(long amount) {
    Undo undo = {true, load(data, DEBIT), load(data, CREDIT)};
    write_at(journal, &undo, sizeof undo, 0);
    sync_file(journal);
    store(data, DEBIT, undo.debit - amount);
    store(data, CREDIT, undo.credit + amount);
    sync_file(data);
    discard_journal();
}

static void recover(void) {
    data = open_file("data", 0);
    journal = open_file("journal", 0);
    Undo undo;
    read_at(journal, &undo, sizeof undo, 0);
    if (undo.valid) {
        say("rolling back a transfer");
        store(data, DEBIT, undo.debit);
        store(data, CREDIT, undo.credit);
        if (!broken) sync_file(data);
        discard_journal();
    }
    sync_file(data);
    assert(load(data, DEBIT) + load(data, CREDIT) == 0);
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (is_judge) judge_records();
    recover();
    long count = load(data, COUNT);
    for (Message request; receive(&request, FOREVER);) {
        if (request.value == count + 1) {
            store(data, COUNT, ++count);
            sync_file(data);
            if (count % TRANSFER_EVERY == 0) transfer(count);
        }
        reply(request, count);
    }
}
