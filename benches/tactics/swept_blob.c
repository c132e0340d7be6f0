// Stores blobs once for each content, while a second process sweeps those without a reference.
// Bug: a put finds an old blob without taking the lock, and the sweep removes it before it is referenced.
#include "common.h"
#include <sys/file.h>

enum { CONTENTS = 64, KEYS = 48, SWEEP_EVERY_MS = 900 };

static const char *path_of(long content) {
    static char path[32];
    sprintf(path, "blob-%ld", content);
    return path;
}

static bool exists(long content) {
    return access(path_of(content), F_OK) == 0;
}

static void sweep(int index) {
    flock(index, LOCK_EX);
    long references[KEYS];
    read_at(index, references, sizeof references, 0);
    bool live[CONTENTS + 1] = {false};
    for (int key = 0; key < KEYS; key++) live[references[key]] = true;
    for (long content = 1; content <= CONTENTS; content++)
        if (!live[content]) unlink(path_of(content));
    flock(index, LOCK_UN);
}

static void put(int index, long key, long content) {
    bool known = exists(content);
    flock(index, LOCK_EX);
    if (!broken) known = exists(content);
    if (!known) {
        int blob = open_file(path_of(content), 0);
        store(blob, 0, content);
        close(blob);
    }
    store(index, key, content);
    flock(index, LOCK_UN);
}

static void get(int index, long key) {
    long content = load(index, key);
    bool found = !content || exists(content);
    if (!found) say("error: %s is missing", path_of(content));
    assert(found);
}

int main(int argc, char **argv) {
    start(argc, argv);
    bool is_sweeper = fork() == 0;
    int index = open_file("index", 0);
    while (is_sweeper) {
        sleep_ms(SWEEP_EVERY_MS);
        sweep(index);
    }
    for (;; sleep_ms(10 + random() % 20)) {
        put(index, random() % KEYS, 1 + random() % CONTENTS);
        get(index, random() % KEYS);
    }
}
