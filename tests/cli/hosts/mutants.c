// Two processes take turns to raise a number: first in `data`, and then in `mark`, which must never be ahead.
// So the sync of `data` and the lock of `turn` are needed. The sync of `mark` is not, and `alone` has no rival.
#include <assert.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

static long load(int file) {
    long number = 0;
    return pread(file, &number, sizeof number, 0) == sizeof number ? number : 0;
}

static void store(int file, long number) {
    assert(pwrite(file, &number, sizeof number, 0) == sizeof number && !fsync(file));
}

int main(void) {
    int data = open("data", O_RDWR | O_CREAT, 0644), mark = open("mark", O_RDWR | O_CREAT, 0644);
    assert(!flock(open("alone", O_RDWR | O_CREAT, 0644), LOCK_EX));
    fork();
    for (int turn = open("turn", O_RDWR | O_CREAT, 0644);; usleep(30000)) {
        assert(!flock(turn, LOCK_EX));
        long number = load(data);
        assert(load(mark) <= number);
        usleep(10000);
        assert(load(data) == number);
        store(data, number + 1);
        store(mark, number + 1);
        assert(!flock(turn, LOCK_UN));
    }
}
