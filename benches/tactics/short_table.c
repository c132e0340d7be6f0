// Each host verifies its table at its start, and rebuilds a damaged one.
// Bug: it verifies only the records that the file has, and so accepts a truncated one.
#include "common.h"

enum { RECORDS = 64 };

int main(int argc, char **argv) {
    start(argc, argv);
    int table = open_file("table", 0);
    long expected = broken ? lseek(table, 0, SEEK_END) / (long)sizeof(long) : RECORDS;
    if (expected == 0 || count_records(table) < expected) {
        long records[RECORDS];
        for (long index = 0; index < RECORDS; index++) records[index] = index + 1;
        table = open_file("draft", O_TRUNC);
        write_at(table, records, sizeof records, 0);
        sync_file(table);
        need(!rename("draft", "table"), "rename");
    }
    assert(count_records(table) == RECORDS);
    pause();
}
