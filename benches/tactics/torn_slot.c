// Updates checksummed slots of a table in place, and relies on atomic writes of a sector.
// Bug: the file's header shifts the slots, so two of 64 span two sectors and can tear.
#include "common.h"

enum { SLOTS = 64, HEADER_SIZE = 8 };

typedef struct {
    long value, checksum;
} Slot;

static int table;

static long offset_of(long slot) {
    long first = broken ? HEADER_SIZE : sizeof(Slot);
    return first + slot * sizeof(Slot);
}

static long checksum(long value) {
    return value * 2654435761;
}

static long recover(void) {
    table = open_file("table", 0);
    need(!ftruncate(table, 4096), "ftruncate");
    sync_file(table);
    Slot slots[SLOTS];
    read_at(table, slots, sizeof slots, offset_of(0));
    long latest = 0;
    for (int i = 0; i < SLOTS; i++) {
        assert(slots[i].checksum == checksum(slots[i].value));
        if (slots[i].value > latest) latest = slots[i].value;
    }
    return latest;
}

static void update(long value) {
    Slot slot = {value, checksum(value)};
    write_at(table, &slot, sizeof slot, offset_of(random() % SLOTS));
    sync_file(table);
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (is_judge) judge_records();
    long count = recover();
    for (Message request; receive(&request, FOREVER);) {
        if (request.value == count + 1) update(++count);
        reply(request, count);
    }
}
