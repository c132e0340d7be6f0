// Host 1 hands its counter to host 2: it sends a copy, forwards the next change, and commits.
// Bug: the forwarded change is sent several times, but nothing checks that it has arrived.
#include "common.h"

enum { COPY = FIRST_OWN_KIND, FORWARD, COMMIT };
enum { RECEIVER = 2, FORWARDS = 8 };

static void hand_over(void) {
    long handover = random();
    sleep_ms(500 + random() % 500);
    say("copying");
    while (call(RECEIVER, (Message){.kind = COPY, .value = 1, .extra = handover}) < 0) {}
    say("forwarding");
    for (int sent = 0; sent < FORWARDS; sent++) {
        sleep_ms(2);
        post(RECEIVER, (Message){.kind = FORWARD, .value = 2, .extra = handover});
    }
    sleep_ms(100);
    say("committing");
    while (call(RECEIVER, (Message){.kind = COMMIT, .value = 2, .extra = handover}) < 0) {}
}

int main(int argc, char **argv) {
    start(argc, argv);
    if (self != RECEIVER) hand_over();
    long handover = 0, counter = 0;
    for (Message request; receive(&request, FOREVER);) {
        if (request.kind == REPLY) continue;
        if (request.kind == COPY && request.extra != handover) {
            handover = request.extra;
            counter = request.value;
        }
        if (request.extra != handover) continue;
        if (request.kind == FORWARD || (request.kind == COMMIT && !broken)) counter = request.value;
        if (request.kind == COMMIT) assert(counter == request.value);
        if (request.kind != FORWARD) reply(request, 0);
    }
}
