// Keeps state in every place that a plain fork would lose or share, and shows it all in its system calls.
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cassert>
#include <cfenv>
#include <cstring>
#include <fstream>
#include <initializer_list>
#include <iterator>
#include <string>
#include <thread>

static void show(long value) { lseek(-1, value, SEEK_SET); }

static long *page(int flags, int file = -1, int advice = MADV_NORMAL) {
    void *address = mmap(nullptr, 4096, PROT_READ | PROT_WRITE, flags | (file < 0 ? MAP_ANONYMOUS : 0), file, 0);
    assert(address != MAP_FAILED && madvise(address, 4096, advice) == 0);
    return static_cast<long *>(address);
}

static void other_thread() {
    static char room[1 << 16];
    stack_t stack = {room, 0, sizeof room};
    sigaltstack(&stack, nullptr);
    fesetround(FE_UPWARD);
    for (thread_local long laps = 0;; usleep(30000)) {
        raise(SIGUSR1);
        show(fegetround() + ++laps);
    }
}

static long microseconds(clockid_t clock) {
    timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void read_clocks() {
    long coarse = microseconds(CLOCK_REALTIME_COARSE), before = microseconds(CLOCK_REALTIME), seconds = time(nullptr);
    timeval now;
    gettimeofday(&now, nullptr);
    long between = now.tv_sec * 1000000 + now.tv_usec;
    assert(coarse % 4000 == 0 && coarse <= before && before <= between && between <= microseconds(CLOCK_REALTIME));
    assert(before / 1000000 <= seconds && seconds <= now.tv_sec && seconds / 86400 == 20089);
    for (int lap = 0; lap < 100; lap++) assert(microseconds(CLOCK_MONOTONIC) / 1000000 / 86400 == 1);
    show(between);
}

int main(int count, char **) {
    // A start that is worth a snapshot, even on a fast machine.
    volatile unsigned long work = 1;
    for (int lap = 0; lap < 6000000; lap++) work = work * work + 1;
    if (count > 1 && vfork() == 0) pause();

    int file = open("data", O_RDWR | O_CREAT, 0600);
    assert(ftruncate(file, 4096) == 0);
    long *shared = page(MAP_SHARED), *stored = page(MAP_SHARED, file);
    long *copied = page(MAP_PRIVATE, file), *uncopied = page(MAP_PRIVATE, file);
    long *omitted = page(MAP_PRIVATE, -1, MADV_DONTFORK), *wiped = page(MAP_PRIVATE, -1, MADV_WIPEONFORK);
    if (fork() == 0) for (;; usleep(40000)) show(++*shared);

    struct sigaction action = {};
    action.sa_handler = [](int local) { show(reinterpret_cast<long>(&local)); };
    action.sa_flags = SA_ONSTACK;
    sigaction(SIGUSR1, &action, nullptr);
    std::thread(other_thread).detach();
    for (;; usleep(50000)) {
        for (long *counter : {shared, stored, copied, copied, omitted, wiped}) show(++*counter);
        show(*uncopied);
        if (fork() == 0) _exit(*wiped + msync(omitted, 4096, MS_ASYNC) + 1);
        int status;
        assert(wait(&status) > 0 && status == 0);
        *page(MAP_PRIVATE) = 1;
        std::ifstream maps("/proc/self/maps");
        show(std::hash<std::string>()({std::istreambuf_iterator<char>(maps), {}}));
        read_clocks();
    }
}
