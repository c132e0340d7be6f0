// Each run draws one of the bugs that BUGS has, as bits.
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

static void die(void) { exit(1); }

static void report(int signal_number) {
    signal(signal_number, SIG_DFL);
    raise(signal_number);
}

int main(void) {
    unsigned char byte;
    getrandom(&byte, 1, 0);
    int bug = atoi(getenv("BUGS")) & 1 << byte % 8;
    signal(SIGSEGV, report);
    if (bug == 1) *(volatile int *)0 = 1;
    if (bug == 2) puts((char *)8);
    if (bug == 4) die();
    if (bug == 8) die();
    for (;;) pause();
}
