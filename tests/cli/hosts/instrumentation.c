// A correct program that looks at what a simulator might change: its own code, and its clocks.
#include <assert.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>
#include <x86intrin.h>

__attribute__((noinline, aligned(64))) int stub(int it) { return it + 1; }

static unsigned char original[16];

static void copy(void) {
    void *page = mmap(0, 4096, PROT_READ | PROT_WRITE | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert(((int (*)(int))memcpy(page, stub, sizeof original))(1) == 2);
}

static void compare(void) { assert(!memcmp(stub, original, sizeof original)); }

static void pass_to_a_call(void) {
    int ends[2];
    unsigned char bytes[sizeof original];
    assert(!pipe(ends) && write(ends[1], stub, sizeof bytes) > 0 && read(ends[0], bytes, sizeof bytes) > 0);
    assert(!memcmp(bytes, original, sizeof original));
}

static void patch(void) {
    const unsigned char returns_seven[] = {0xb8, 7, 0, 0, 0, 0xc3};
    int (*volatile function)(int) = stub;
    assert(!mprotect((void *)((uintptr_t)stub & ~4095ul), 4096, PROT_READ | PROT_WRITE | PROT_EXEC));
    memcpy(stub, returns_seven, sizeof returns_seven);
    assert(function(1) == 7);
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

// Calibrates the counter in a busy loop, as quanta and Abseil do, and then measures a sleep with it.
static void calibrate(void) {
    double began = now();
    uint64_t first = __rdtsc(), last = first;
    // The loop is long enough for its host to stand still for being busy, which must not come between the two readings.
    for (double elapsed = 0; elapsed < 0.1;) {
        elapsed = now() - began;
        last = __rdtsc();
        assert((last - first) / 1e9 - elapsed < 1e-4);
    }
    double rate = (last - first) / (now() - began);
    sleep(2);
    double seconds = (__rdtsc() - last) / rate;
    assert(seconds > 1.98 && seconds < 2.02);
}

int main(int count, char **words) {
    memcpy(original, stub, sizeof original);
    sleep(1);
    const char *names[] = {"copy", "compare", "call", "patch", "calibrate"};
    void (*deeds[])(void) = {copy, compare, pass_to_a_call, patch, calibrate};
    for (int index = 0; index < 5; index++)
        if (!strcmp(words[1], names[index])) deeds[index]();
    // The plan's stall strikes here, if the function still has its breakpoint.
    int (*volatile function)(int) = stub;
    function(1);
    return write(1, "done\n", 5) != 5;
}
