// A set in numbered segments behind a log. Only two segments are open at once, and a checkpoint empties the log.
// Bug: a failed sync is fatal in a checkpoint, but ignored when a segment's descriptor is evicted.
#include "service.h"

enum { SEGMENT_SLOTS = 8, OPEN_SEGMENTS = 2, CHECKPOINT_RECORDS = 30 };
typedef struct { int slot, value; } Record;
static struct { int number, file; } segments[OPEN_SEGMENTS];
static int values[MAX_VALUES], count, wal, logged;

static const char *segment_path(int number) {
    static char path[2 * WORD];
    sprintf(path, "segment.%04d", number);
    return path;
}

static int segment_file(int number) {
    int place = number % OPEN_SEGMENTS, old = segments[place].file;
    if (old && segments[place].number == number) return old;
    if (old) {
        int result = fsync(old);
        if (!broken) must(result, "sync evicted segment");
        close(old);
    }
    segments[place].number = number;
    return segments[place].file = must(open(segment_path(number), O_RDWR | O_CREAT, 0644), "open segment");
}

static void apply(Record record) {
    put(segment_file(record.slot / SEGMENT_SLOTS), &record.value, sizeof(int), record.slot % SEGMENT_SLOTS * sizeof(int));
    values[record.slot] = record.value;
    if (record.slot >= count) count = record.slot + 1;
}

static void checkpoint(void) {
    for (int i = 0; i < OPEN_SEGMENTS; i++)
        if (segments[i].file) must(fsync(segments[i].file), "sync segment");
    sync_folder();
    must(ftruncate(wal, 0), "truncate log");
    must(fsync(wal), "sync log");
    logged = 0;
}

static void handle(const Request *request, char *reply) {
    if (is(request, "read")) return reply_list(reply, values, count);
    Record record = {count, request->a};
    put(wal, &record, sizeof record, logged++ * sizeof record);
    must(fdatasync(wal), "sync log");
    apply(record);
    if (logged == CHECKPOINT_RECORDS) checkpoint();
}

int main(int argc, char **argv) {
    start(argc, argv);
    for (int number = 0, file; (file = open(segment_path(number), O_RDONLY)) >= 0; number++) {
        int first = number * SEGMENT_SLOTS;
        count = first + must(read(file, values + first, SEGMENT_SLOTS * sizeof(int)), "read") / sizeof(int);
        close(file);
    }
    wal = open_durably("wal");
    for (Record record; read(wal, &record, sizeof record) == sizeof record;)
        if (record.value) apply(record);
    checkpoint();
    serve(1);
}
