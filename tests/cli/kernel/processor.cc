// Spins on a flag, recovers from a fault, prints a random number and the time, and exits with 7.

#include <signal.h>
#include <sys/mman.h>

#include <atomic>
#include <chrono>
#include <iostream>
#include <random>
#include <thread>

static std::atomic<int> turn;

static void allow_writing(int, siginfo_t *info, void *) { mprotect(info->si_addr, 1, PROT_READ | PROT_WRITE); }

int main() {
    std::thread other([] {
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
        turn = 1;
        while (turn != 2) {}
    });
    while (turn != 1) {}
    turn = 2;
    other.join();

    struct sigaction action = {};
    action.sa_sigaction = allow_writing;
    action.sa_flags = SA_SIGINFO;
    sigaction(SIGSEGV, &action, nullptr);
    auto *code = static_cast<volatile char *>(mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
    *code = 7;

    std::cout << std::random_device{}() << " at " << std::chrono::steady_clock::now().time_since_epoch().count() << "\n";
    return *code;
}
